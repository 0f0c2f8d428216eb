package stablejson

import (
	"encoding/json"
	"reflect"
	"testing"
)

type (
	label    string
	textual  struct{ text string }
	document struct {
		Name  string
		Label *label
		Any   any
		Raw   json.RawMessage
	}
)

func (t textual) MarshalText() ([]byte, error) { return []byte(t.text), nil }

// The expected values are the results of json.Marshal in Go 1.26. "make next-go-test" runs the next Go version.
func TestInvalidUTF8IsEscaped(t *testing.T) {
	const valid = "\ufffd"
	for _, c := range []struct {
		value any
		want  string
	}{
		{valid, `"` + valid + `"`},
		{"<\xff" + valid + "\xe2\x80\n\\ufffd", `"\u003c\ufffd` + valid + `\ufffd\ufffd\n\\ufffd"`},
		{[]any{"\xff", nil, 1.5, map[string]any{"\xff": "\xfe"}}, `["\ufffd",null,1.5,{"\ufffd":"\ufffd"}]`},
		{map[label]int{"b\xff": 1, "a": 2, "b" + valid: 3}, `{"a":2,"b` + valid + `":3,"b\ufffd":1}`},
		{map[string]int{"\xff": 1, "😀": 2, "\xfe": 3}, `{"😀":2,"\ufffd":3,"\ufffd":1}`},
		{map[textual]textual{{"\xff"}: {"\xff"}}, `{"\ufffd":"\ufffd"}`},
		{[]*textual{nil, {"\xff"}}, `[null,"\ufffd"]`},
		{document{"\xff", new(label("\xff")), label("\xff"), json.RawMessage("\"\xff\"")},
			`{"Name":"\ufffd","Label":"\ufffd","Any":"\ufffd","Raw":"` + "\xff" + `"}`},
	} {
		if got, err := Marshal(c.value); string(got) != c.want || err != nil {
			t.Errorf("%#v: got %+q and %v, want %+q", c.value, got, err, c.want)
		}
	}
}

func TestStringOptionKeepsItsValue(t *testing.T) {
	type quoted struct {
		Name string `json:",string"`
	}
	text, err := Marshal(quoted{"a\xff"})
	var got quoted
	if want := (quoted{"a\ufffd"}); err != nil || json.Unmarshal(text, &got) != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%s decodes to %+q (%v), want %+q", text, got, err, want)
	}
}
