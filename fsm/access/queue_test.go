package access

import (
	"strings"
	"testing"
)

// workerWith returns a caller that has the first pattern through a group, and the others itself.
func workerWith(patterns ...string) (*Rules, *Caller) {
	bindings := []Binding{{Subject: "group:sso/shop", Role: RoleWorker, Patterns: patterns[:1]}}
	if len(patterns) > 1 {
		bindings = append(bindings, Binding{Subject: "user:sso/ann", Role: RoleWorker, Patterns: patterns[1:]})
	}
	return NewRules(Contents{Bindings: bindings}), &Caller{Subject: "user:sso/ann", Groups: []Subject{"group:sso/shop"}}
}

func TestBuildPatternGrantsOnlyTheNamesOfOtherPatterns(t *testing.T) {
	for _, c := range []struct{ patterns, allowed, refused string }{
		{"shop/*:* mail f.v*", "mail shop/v1:mail shop/v1:f.v2 shop/v1@host:mail", "shop/v1:charge shop/v1@host:charge shop/v1@mail:charge hr/v1:mail eu:mail"},
		{"shop/*:*", "", "charge shop/v1:charge shop/v1: shop/v1@shop/v1:charge"},
		{"shop/*:* hr/*:* mail", "hr/v1:mail", "hr/v1:charge shop/v1@hr/v1:charge"},
		{"shop/*:* eu:* host-*:copy", "eu:charge shop/v1@eu:charge shop/v1@host-1:copy", "shop/v1:charge shop/v1:copy shop/v1@us:charge"},
		{"*/*:* mail", "hr/v1:mail", "hr/v1:charge"},
		{"shop/**:** mail", "shop/v1:mail", "shop/v1:charge"},
		{"shop/*:* shop/*", "shop/report", "shop/v1:charge"},
		{"shop/*:* shop/v1:*", "shop/v1:charge", "shop/v2:charge"},
		{"shop/*:* *", "shop/v1:charge", ""},
		{"shop/*:* *:*", "shop/v1:charge eu:charge", "charge"},
		{"shop/*:mail", "shop/v1:mail", "shop/v1:charge mail"},
		{"sh*:*", "shop/v1:charge", "charge"},
		{"shop/eu-*:*", "shop/eu-1:charge", "shop/v1:charge"},
		{"shop/*@eu:*", "shop/v1@eu:charge", "shop/v1:charge"},
	} {
		rs, caller := workerWith(strings.Fields(c.patterns)...)
		patterns := rs.QueuePatterns(caller)
		if len(patterns) == 0 {
			t.Errorf("%s: got no queue patterns, which a stamp treats as no restriction", c.patterns)
		}
		for queues, want := range map[string]bool{c.allowed: true, c.refused: false} {
			for queue := range strings.FieldsSeq(queues) {
				if got, matched := rs.AllowsName(caller, TaskWork, queue), MatchAny(patterns, queue); got != want || matched != want {
					t.Errorf("%s: got %v from AllowsName and %v from QueuePatterns for %s, want %v", c.patterns, got, matched, queue, want)
				}
			}
		}
	}
}

func TestBuildPatternIsOrdinaryForOtherPermissions(t *testing.T) {
	rs := NewRules(Contents{Bindings: []Binding{{Subject: "account:a", Role: RolePublisher, Patterns: []string{"shop/*:*"}}}})
	if !rs.AllowsName(&Caller{Subject: "account:a"}, EventPublish, "shop/eu:paid") {
		t.Error("the pattern shop/*:* does not grant the event shop/eu:paid")
	}
}

func TestRefusalOfABuildQueueNamesTheMissingPattern(t *testing.T) {
	rs, caller := workerWith("shop/*:*", "mail")
	for queue, want := range map[string]string{
		"shop/v1@eu:charge": `shop/*:* covers only the names that another pattern grants, so this queue also needs the pattern "charge"`,
		"":                  "shop/*:* covers only the names that another pattern grants",
		"hr/v1:mail":        "it has the permission only for mail, shop/*:*",
	} {
		if got := rs.Deny(caller, TaskWork, queue).Error(); !strings.HasSuffix(got, want) {
			t.Errorf("got %q, want the suffix %q", got, want)
		}
	}
}
