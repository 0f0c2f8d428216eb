package access

import (
	"encoding/hex"
	"errors"
	"regexp"
	"strings"
	"testing"
)

func TestStarNeverMatchesAColon(t *testing.T) {
	for _, c := range []struct {
		pattern, name string
		want          bool
	}{
		{"*", "email:charge", true}, {"email*", "email", true}, {"email*", "email_eu", true}, {"email*", "email:charge", false},
		{"*:email", "eu:email", true}, {"*:email", "email", false}, {"**", "a:b", false}, {"a*a", "a", false}, {"a*b*c", "abxbc", true}, {"email", "Email", false},
	} {
		if got := Match(c.pattern, c.name); got != c.want {
			t.Errorf("Match(%q, %q) = %v, want %v", c.pattern, c.name, got, c.want)
		}
	}
}

func FuzzMatchAgreesWithARegularExpression(f *testing.F) {
	f.Add("a*b*:c*", "axbxb:cc")
	f.Add("*ab*ab", "abab")
	f.Add("a*", "a\n:b")
	f.Fuzz(func(t *testing.T, pattern, name string) {
		expression, err := regexp.Compile("^" + strings.ReplaceAll(regexp.QuoteMeta(pattern), `\*`, "[^:]*") + "$")
		if err != nil || pattern == Everything || strings.ContainsAny(pattern+name, "\\\uFFFD") {
			return
		}
		if got, want := Match(pattern, name), expression.MatchString(name); got != want {
			t.Errorf("Match(%q, %q) = %v, want %v", pattern, name, got, want)
		}
	})
}

func FuzzTokenHasOneSpelling(f *testing.F) {
	token, credential := NewToken([TokenRandomBytes]byte{7: 0xab, 39: 0xcd})
	f.Add(token)
	f.Add(strings.ToUpper(token))
	f.Add(token + "_")
	f.Add("pawl__")
	f.Fuzz(func(t *testing.T, text string) {
		if got, ok := ParseToken(text); (ok && got == credential) != (text == token) {
			t.Errorf("ParseToken(%q) = %v, %v", text, got, ok)
		}
	})
}

func testRules() (*Rules, string) {
	token, credential := NewToken([TokenRandomBytes]byte{7: 1, 39: 2})
	return NewRules(Contents{
		Accounts: []Account{{Name: "off", Disabled: true}},
		Tokens: []Token{
			{Credential: credential, Subject: "user:sso/ann", Groups: []Subject{"group:sso/mail"}, Expires: 100},
			{Credential: Credential{ID: 2}, Subject: "account:off"}, {Credential: Credential{ID: 3}, Subject: "account:on", Disabled: true},
		},
		Bindings: []Binding{{Subject: "user:sso/ann", Role: RoleViewer}, {Subject: "group:sso/mail", Role: RoleWorker, Patterns: []string{"email*"}}},
	}), token
}

func TestOnlyAValidTokenAuthenticates(t *testing.T) {
	p, token := testRules()
	valid, _ := ParseToken(token)
	for name, c := range map[string]struct {
		credential Credential
		now        int64
		want       error
	}{
		"valid": {valid, 99, nil}, "expired": {valid, 100, ErrExpiredToken}, "wrong secret": {Credential{ID: valid.ID}, 100, ErrUnknownToken},
		"unknown": {Credential{ID: 9, Hash: valid.Hash}, 0, ErrUnknownToken}, "disabled account": {Credential{ID: 2}, 0, ErrDisabledToken},
		"disabled token": {Credential{ID: 3}, 0, ErrDisabledToken},
	} {
		if _, err := p.Authenticate(c.credential, c.now); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func TestPermissionsOfSubjectAndGroupsAddUpWithoutAllocation(t *testing.T) {
	p, token := testRules()
	var caller *Caller
	allocations := testing.AllocsPerRun(10, func() {
		credential, _ := ParseToken(token)
		caller, _ = p.Authenticate(credential, 0)
		if !p.AllowsAll(caller, ExecutionRead) || !p.AllowsName(caller, TaskWork, "email_eu") || p.AllowsName(caller, TaskWork, "charge") ||
			p.AllowsAll(caller, TaskWork) || p.Allows(caller, SecretWrite) {
			t.Error("want execution.read, and task.work for email* only")
		}
	})
	if allocations > 0 {
		t.Errorf("a decision makes %v allocations, want 0", allocations)
	}
	for _, c := range []struct {
		got  error
		want string
	}{
		{p.Deny(caller, TaskWork, "charge"), `user:sso/ann (token 0000000000000001) lacks the permission task.work for "charge"; it has the permission only for email*`},
		{p.Deny(&Caller{Subject: "cert:a"}, ExecutionRead, ""), "cert:a lacks the permission execution.read; the role viewer has it"},
	} {
		if c.got.Error() != c.want {
			t.Errorf("got %q, want %q", c.got, c.want)
		}
	}
}

// The expected value was computed with Python from the description at Record.Sum.
func TestRecordHashIsPermanent(t *testing.T) {
	r := Record{Chain: ChainWork, Number: 3, Index: 4, Time: 5, Token: 6, Count: 7, Subject: "s", Source: "so", Operation: "op", Action: "a", Target: "t", Outcome: "ok", Previous: Hash{1}}
	if sum := r.Sum(); hex.EncodeToString(sum[:]) != "6696c1aebd28e3396a681bd86aaeb42b142a0d8bb118196d8ac4af1a05526430" {
		t.Errorf("got %x", sum)
	}
}
