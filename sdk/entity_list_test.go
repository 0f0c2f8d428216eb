package pawl

import "testing"

func TestListElementIsIdentifiedByItsID(t *testing.T) {
	const stored, before = `[{"s":"open","id":1,"x":1},{"s":"done","id":2,"x":2}]`, `[{"s":"open","id":1},{"s":"done","id":2}]`
	got := mergeJSON(stored, before, `[{"s":"open","id":2},{"s":"done","id":3}]`)
	if want := `[{"id":2,"s":"open","x":2},{"s":"done","id":3}]`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestChangedListElementWithoutAUniqueIDGetsNoUnknownFields(t *testing.T) {
	for _, id := range []string{"", `"id":1,`} {
		stored, before := `[{`+id+`"n":1,"x":1},{`+id+`"n":2,"x":2}]`, `[{`+id+`"n":1},{`+id+`"n":2}]`
		if after := `[{` + id + `"n":3}]`; mergeJSON(stored, before, after) != after {
			t.Errorf("got %s, want %s", mergeJSON(stored, before, after), after)
		}
	}
}
