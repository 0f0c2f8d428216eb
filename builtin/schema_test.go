package builtin

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
)

func TestSchemaTellsWhereAndNotWhat(t *testing.T) {
	p := newPool(t, 0)
	const schema = `{"type":"object","required":["id","to"],"additionalProperties":false,"properties":{
 "id":{"type":"integer","minimum":1},"to":{"pattern":"^[a-z]+$"},"kind":{"enum":["a",2]},
 "items":{"type":"array","maxItems":2,"items":{"$ref":"#/$defs/item"}}, "one":{"oneOf":[{"type":"string"},{"type":"null"}]}},
 "$defs":{"item":{"properties":{"price":{"type":"number"}}}}}`
	for doc, want := range map[string]string{
		`{"id":1,"to":"you","kind":2,"items":[{"price":1.5}],"one":null}`: ``,
		`{"id":12345678901234567890123,"to":"a"}`:                         ``,
		`{}`:                                `: lacks id, to`,
		`{"id":"s3cret","to":"S3CRET"}`:     `id: is string, allowed is integer|to: does not match the pattern ^[a-z]+$`,
		`{"id":0,"to":"a","kind":"s3cret"}`: `id: breaks the rule minimum 1|kind: is not one of the allowed values "a",2`,
		`{"id":1,"to":"a","items":[{"price":1},{"price":"s3cret"},{}]}`: `items: breaks the rule maxItems 2|items[1].price: is string, allowed is number`,
		`{"id":1,"to":"a","one":7,"more":1}`:                            `: has more, which is not allowed|one: is number, allowed is string or null`,
	} {
		wantMismatches(t, p, schema, doc, want)
	}
}

func TestStringThatIsNoNumberIsReportedWithTheDeclaredType(t *testing.T) {
	p := newPool(t, 0)
	const integer = `{"type":["integer","string","boolean"],"pattern":"[0-9]"}`
	const schema = `{"properties":{"cents":` + integer + `,"parts":{"items":{"anyOf":[` + integer + `,{"type":"null"}]}},
 "rate":{"type":["number","string","boolean"],"pattern":"[0-9]|[Ii][Nn][Ff]|[Nn][Aa][Nn]"},
 "password":{"type":"string","pattern":"[0-9]"},"code":{"pattern":"[0-9]"}}}`
	for doc, want := range map[string]string{
		`{"cents":"12","rate":"inf"}`:     ``,
		`{"cents":"abc","rate":"abc"}`:    `cents: must be an integer|rate: must be a number`,
		`{"parts":[1,"abc"]}`:             `parts[1]: must be an integer`,
		`{"password":"abc","code":"abc"}`: `code: does not match the pattern [0-9]|password: does not match the pattern [0-9]`,
	} {
		wantMismatches(t, p, schema, doc, want)
	}
}

// wantMismatches checks the problems of a document. want separates them with "|".
func wantMismatches(t *testing.T, p *Pool, schema, doc, want string) {
	t.Helper()
	o, err := p.Evaluate(t.Context(), Job{Language: JSONSchema, Source: schema, Input: json.RawMessage(doc)})
	var list []fsm.Problem
	if err != nil || o.Failure != fsm.JobDone || json.Unmarshal(o.Result, &list) != nil {
		t.Fatalf("%s: got %+v, %v", doc, o, err)
	}
	var got []string
	for _, x := range list {
		got = append(got, x.Path+": "+x.Message)
	}
	if text := strings.Join(got, "|"); text != want {
		t.Errorf("%s:\ngot  %s\nwant %s", doc, text, want)
	}
}

func TestSchemasReachNothingBeyondThemselves(t *testing.T) {
	p := newPool(t, 0)
	for source, want := range map[string]string{
		`{"$schema":"http://json-schema.org/draft-07/schema#","type":"object"}`: "",
		`{"type":"objekt"}`:                          "is not a valid JSON Schema: type: is not one of",
		`{"$ref":"http://127.0.0.1:1/x.json"}`:       "is not a valid JSON Schema: $ref to http://127.0.0.1:1/x.json: a reference must point into the schema itself",
		`{"$ref":"file:///etc/passwd"}`:              "is not a valid JSON Schema: $ref to file:///etc/passwd",
		`{"properties":{"a":{"$ref":"other.json"}}}`: "", // whoever registers it knows whether there is one
	} {
		found, err := p.Check(t.Context(), []def.Program{{Path: "data", Language: def.LanguageSchema, Source: source}})
		switch {
		case err != nil:
			t.Fatal(err)
		case want == "" && len(found) > 0 || want != "" && (len(found) != 1 || !strings.HasPrefix(found[0].Message, want)):
			t.Errorf("%s: got %v, want %q", source, found, want)
		}
	}
}

func TestSchemaThatTakesForEverIsStopped(t *testing.T) {
	p := newPool(t, 200*time.Millisecond)
	// Each level is looked at twice as often as the one above it.
	defs := `"d0":{"type":"string"}`
	for i := 1; i < 40; i++ {
		ref := `{"$ref":"#/$defs/d` + itoa(i-1) + `"}`
		defs += `,"d` + itoa(i) + `":{"allOf":[` + ref + `,` + ref + `]}`
	}
	o, err := p.Evaluate(t.Context(), Job{Language: JSONSchema, Source: `{"$ref":"#/$defs/d39","$defs":{` + defs + `}}`, Input: json.RawMessage(`"x"`)})
	if err != nil || o.Failure != fsm.JobTimedOut {
		t.Errorf("got %+v, %v, want it timed out", o, err)
	}
}

func TestSchemaIsReadWithThoseThatItRefersTo(t *testing.T) {
	p := newPool(t, 0)
	const others = `{"address":{"required":["zip"],"properties":{"zip":{"$ref":"zip code@2#/$defs/code"}}},"zip code@2":{"$defs":{"code":{"type":"string"}}}}`
	for _, x := range []struct{ schema, doc, want string }{
		{`{"properties":{"to":{"$ref":"address"}}}`, `{"to":{"zip":"1"}}`, `[]`},
		{`{"properties":{"to":{"$ref":"address"}}}`, `{"to":{"zip":1}}`, `[{"Path":"to.zip","Message":"is number, allowed is string","Legacy":""}]`},
		{`{"$id":"https://example.com/order","properties":{"to":{"$ref":"address"}}}`, `{"to":{}}`, `[{"Path":"to","Message":"lacks zip","Legacy":""}]`},
		{`{"$ref":"nothing"}`, `1`, "$ref to nothing: no schema of that name is registered"},
	} {
		o, err := p.Evaluate(t.Context(), Job{Language: JSONSchema, Source: "[" + x.schema + "," + others + "]", Input: json.RawMessage(x.doc)})
		if got := string(o.Result) + o.Message; err != nil || got != x.want {
			t.Errorf("%s: got %s, %v, want %s", x.schema, got, err, x.want)
		}
	}
}

func TestPatternsOfSchemasAreThoseOfJavaScript(t *testing.T) {
	for _, c := range []struct{ pattern, right, wrong string }{
		{`^(?=.*[0-9])(?=.*[a-z]).{8,}$`, "passw0rds", "password"},
		{`^[\\u4e00-\\u9fa5]+$`, "中文", "latin"},
		{`^(a|b)\\1$`, "aa", "ab"},
		{`^(?<!x)y(?!z)`, "ya", "yz"},
		{`^\\p{L}+$`, "Łódź", "a1"},
		{`(?i)^abc$`, "ABC", "abd"}, // Go's own engine takes it, as before
	} {
		schema := `{"type": "object", "properties": {"p": {"pattern": "` + c.pattern + `"}}}`
		for value, want := range map[string]int{c.right: 0, c.wrong: 1} {
			o := Evaluate(Job{Language: JSONSchema, Source: schema, Input: json.RawMessage(`{"p": "` + value + `"}`)}, time.Second)
			var list []fsm.Problem
			if err := json.Unmarshal(o.Result, &list); err != nil || o.Failure != fsm.JobDone || len(list) != want {
				t.Errorf("%s on %s: %+v, want %d problems", c.pattern, value, o, want)
			}
		}
	}
}
