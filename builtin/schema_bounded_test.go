package builtin

import (
	"fmt"
	"strings"
	"testing"
)

const orderSchema = `{"$schema":"https://json-schema.org/draft/2020-12/schema","type":"object","required":["id"],"additionalProperties":false,
	"properties":{"id":{"type":"string","pattern":"^o-[0-9]{1,8}$","title":"Id"},"at":{"type":"string","format":"date-time"},
	"items":{"type":"array","uniqueItems":true,"items":{"$ref":"#/$defs/Item"}},"tip":{"anyOf":[{"type":"number","minimum":0},{"type":"null"}],"default":null}},
	"$defs":{"Item":{"type":"object","properties":{"kind":{"enum":["book","pen"]},"cents":{"type":"integer"}}}}}`

func TestNodeAcceptsExactlyWhatAChildAcceptsForAnOrdinarySchema(t *testing.T) {
	var v boundedValidator
	for payload, valid := range map[string]bool{
		`{"id":"o-1"}`: true, `{"id":"o-1","at":"soon","tip":1.5e2,"items":[{"kind":"pen","cents":3}]}`: true,
		`{}`: false, `{"id":"x"}`: false, `{"id":"o-1","tip":-1}`: false, `{"id":"o-1","items":[{"kind":"ink"}]}`: false,
		`{"id":"o-1","items":[{},{}]}`: false, `{"id":"o-1","other":1}`: false, `{"id":`: false,
	} {
		inChild := string(runSchema(&Job{Source: orderSchema, Input: []byte(payload)}, proveWithin).Result) == "[]"
		if got := v.accepts([]byte(orderSchema), []byte(payload)); got != valid || inChild != valid {
			t.Errorf("%s: got %v in the node and %v in a child, want %v", payload, got, inChild, valid)
		}
	}
}

// doublingSchema has n definitions, each of which applies the next one twice.
func doublingSchema(n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, `"d%d":{"allOf":[{"$ref":"#/$defs/d%d"},{"$ref":"#/$defs/d%d"}]},`, i, i+1, i+1)
	}
	return fmt.Sprintf(`{"$ref":"#/$defs/d0","$defs":{%s"d%d":true}}`, b.String(), n)
}

// Each payload matches its schema, so only a limit can make the node leave it to a child process.
func TestNodeLeavesUnboundedValidationsToAChild(t *testing.T) {
	list := func(item string, n int) string { return "[" + strings.Repeat(item+",", n-1) + item + "]" }
	var v boundedValidator
	for name, c := range map[string]struct{ schema, payload string }{
		"a recursive reference":        {`{"$ref":"#/$defs/a","$defs":{"a":{"items":{"$ref":"#/$defs/a"}}}}`, `[]`},
		"a reference to the root":      {`{"items":{"$ref":"#"}}`, `[]`},
		"an escaped reference":         {`{"$ref":"#/$defs/%61","$defs":{"%61":true,"a":true}}`, `1`},
		"references that double":       {doublingSchema(12), `1`},
		"a dynamic reference":          {`{"$dynamicAnchor":"a","items":{"$dynamicRef":"#a"}}`, `[]`},
		"a nested base address":        {`{"items":{"$id":"other"}}`, `[]`},
		"a registered schema":          {`[{"$ref":"other"},{"other":true}]`, `1`},
		"a draft that asserts formats": {`{"$schema":"http://json-schema.org/draft-07/schema#","format":"regex"}`, `"a"`},
		"a pattern that backtracks":    {`{"pattern":"^(?=a)(a+)+$"}`, `"a"`},
		"a pattern that expands":       {`{"pattern":"(abc|d){0,900}"}`, `"a"`},
		"a pattern for names":          {`{"patternProperties":{"a":true}}`, `{}`},
		"deep nesting":                 {strings.Repeat(`{"items":`, 40) + "true" + strings.Repeat("}", 40), `[]`},
		"a long enumeration":           {`{"not":{"enum":` + list("1", 3_000) + `}}`, `2`},
		"a large product":              {`{"items":{"allOf":` + list("true", 100) + `}}`, list("1", 4_000)},
		"a large payload":              {`{}`, list("1", 9_000)},
		"a large schema":               {`{"title":"` + strings.Repeat("x", maxBoundedBytes) + `"}`, `1`},
		"a huge exponent":              {`{"type":"integer"}`, `1e99999`},
		"a huge exponent in the rule":  {`{"maximum":1e99999}`, `1`},
		"a long number":                {`{"type":"integer"}`, strings.Repeat("9", 100)},
	} {
		if o := runSchema(&Job{Source: c.schema, Input: []byte(c.payload)}, proveWithin); string(o.Result) != "[]" {
			t.Errorf("%s: got %s %s from a child, want a match", name, o.Result, o.Message)
		}
		if v.accepts([]byte(c.schema), []byte(c.payload)) {
			t.Errorf("%s: the node has validated it", name)
		}
	}
}

func TestNodeKeepsABoundedNumberOfSchemas(t *testing.T) {
	var v boundedValidator
	for i := range 2 * maxBoundedSchemas {
		if !v.accepts(fmt.Appendf(nil, `{"const":%d}`, i), fmt.Append(nil, i)) {
			t.Fatalf("schema %d: got no match", i)
		}
	}
	if got := len(v.bySource); got != maxBoundedSchemas {
		t.Errorf("got %d schemas, want %d", got, maxBoundedSchemas)
	}
}
