package expr

import (
	"reflect"
	"testing"
)

func TestRestoreKeepsValuesInTheirArrayElements(t *testing.T) {
	const a, b, c = `{"id":1,"pin":"***"}`, `{"id":2,"pin":"***"}`, `{"id":3,"pin":"***"}`
	const distinct, alike = `{"id":1,"pin":7},{"id":2,"pin":8}`, `{"id":1,"pin":7},{"id":1,"pin":8}`
	list := func(elements string) []byte { return []byte(`{"list": [` + elements + `]}`) }
	for name, x := range map[string]struct{ stored, edited, want string }{
		"unchanged": {alike, a + " , " + a, alike},
		"edited":    {distinct, a + "," + c, `{"id":1,"pin":7},{"id":3,"pin":8}`},
		"replaced":  {distinct, `{"pin":9}`, `{"pin":9}`},
		"swapped":   {distinct, b + "," + a, ""},
		"removed":   {distinct, b, ""},
		"inserted":  {distinct, c + "," + a + "," + b, ""},
		"copied":    {distinct, b + "," + b, ""},
		"shifted":   {alike, a + `,{"pin":9}`, ""},
	} {
		r := Restore(list(x.edited), list(x.stored), []string{"pin"})
		if (r.Ambiguous == "list") != (x.want == "") || x.want != "" && string(AppendAlike(nil, r.JSON)) != `{"list":[`+x.want+`]}` {
			t.Errorf("%s: got %s with the ambiguous path %q, want %q", name, r.JSON, r.Ambiguous, x.want)
		}
	}
}

func TestRestoreDoesNotConfirmAGuess(t *testing.T) {
	guess, names := []byte(`{"card":"***","pin":"1"}`), []string{"card", "pin"}
	right, wrong := Restore(guess, []byte(`{"card":4,"pin":"1"}`), names), Restore(guess, []byte(`{"card":4,"pin":"2"}`), names)
	if !reflect.DeepEqual(right, wrong) {
		t.Errorf("got %+v for a correct guess, want %+v as for a wrong one", right, wrong)
	}
}

func TestRestoreDoesNotTurnTextIntoAReference(t *testing.T) {
	text := []byte(`{"key":"${workflow.secrets.K}"}`)
	if r := Restore(text, text, nil); HasReference(r.JSON) || r.Unmatched != "" {
		t.Errorf("got %s with the unmatched path %q, want the unchanged text", r.JSON, r.Unmatched)
	}
}
