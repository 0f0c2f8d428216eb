package service

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

func diffText(changes []*apiv1.FieldChange) string {
	var lines []string
	for _, c := range changes {
		lines = append(lines, c.Path+" "+c.OldValue+">"+c.NewValue)
	}
	return strings.Join(lines, "; ")
}

func TestDiffListsChangedFields(t *testing.T) {
	document := func(text string) []byte {
		if text == "" {
			return nil
		}
		return []byte(text)
	}
	for _, c := range []struct {
		kind                fsm.DocumentKind
		before, after, want string
	}{
		{fsm.DocumentPolicy, `{"policy":"p","concurrency":1,"fair":true}`, `{ "fair": true, "concurrency": 1, "policy": "p" }`, ``},
		{fsm.DocumentPolicy, `{"policy":"p"}`, `{"policy":"p","concurrency":0}`, `concurrency >0`},
		{fsm.DocumentPolicy, ``, `{"policy":"p","taskTypes":[ "a", "b" ],"circuitBreaker":{}}`, `circuitBreaker >{}; taskTypes >["a","b"]`},
		{fsm.DocumentPolicy, `{"policy":"p","rate":{"limit":1,"seconds":2}}`, ``, `rate.limit 1>; rate.seconds 2>`},
		{fsm.DocumentPolicy, `{"circuitBreaker":{},"retryAfter":{}}`, `{"circuitBreaker":{"of":30},"retryAfter":{}}`, `circuitBreaker.of >30`},
		{fsm.DocumentPolicy, `{"overrides":{"a.example":{"weight":2}}}`, `{"overrides":{"a.example":{"weight":3},"":{"weight":1}}}`,
			`overrides[""].weight >1; overrides["a.example"].weight 2>3`},
		{fsm.DocumentTaskType, `{"name":"t"}`, `{"name":"t","retryCount":3,"backoffScaleFactor":1,"createTime":17,"description":null,"retryDelaySeconds":5}`, `retryCount >3; retryDelaySeconds >5`},
		{fsm.DocumentTaskType, `{"name":"t","inputTemplate":{"n":12345678901234567890}}`, `{"name":"t","inputTemplate":{"n":12345678901234567891}}`,
			`inputTemplate.n 12345678901234567890>12345678901234567891`},
	} {
		if got, truncated := diffDocuments(c.kind, document(c.before), document(c.after)); diffText(got) != c.want || truncated {
			t.Errorf("%s to %s: got %q, truncated %v; want %q", c.before, c.after, diffText(got), truncated, c.want)
		}
	}
}

func TestDiffIsBounded(t *testing.T) {
	var overrides []string
	for i := range maxFieldChanges + 1 {
		overrides = append(overrides, fmt.Sprintf(`"k%d":{"weight":2}`, i))
	}
	for _, n := range []int{maxFieldChanges, maxFieldChanges + 1} {
		got, truncated := diffDocuments(fsm.DocumentPolicy, nil, []byte(`{"overrides":{`+strings.Join(overrides[:n], ",")+`}}`))
		if len(got) != maxFieldChanges || truncated != (n > maxFieldChanges) {
			t.Errorf("%d overrides: got %d changes, truncated %v; want %d", n, len(got), truncated, maxFieldChanges)
		}
	}
}
