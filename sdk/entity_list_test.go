package pawl

import (
	"slices"
	"testing"
)

func TestListElementWithoutAKeyKeepsItsUnknownFields(t *testing.T) {
	for _, test := range []struct {
		stored string
		edit   func(*profile)
		want   string
	}{
		{`{"N":1,"pin":1},{"N":1,"pin":2}`, func(p *profile) { p.Cards[0].N = 5 }, `{"N":5,"pin":1},{"N":1,"pin":2}`},
		{`{"N":1,"pin":1}`, func(p *profile) { p.Cards[0].N = 5; p.Cards = append(p.Cards, struct{ N int }{6}) }, `{"N":5,"pin":1},{"N":6}`},
		{`{"N":1,"pin":1},{"N":2,"pin":2}`, func(p *profile) { p.Cards = append(slices.Delete(p.Cards, 0, 1), struct{ N int }{3}) }, `{"N":2,"pin":2},{"N":3}`},
	} {
		got := runMethod(`{"cards":[`+test.stored+`]}`, `{"entityKey":"a"}`, func(_ *Context, p *profile) error { test.edit(p); return nil })
		if got, want := string(parseObject(got)["cards"]), "["+test.want+"]"; got != want {
			t.Errorf("%s: got %s, want %s", test.stored, got, want)
		}
	}
}

func TestListElementIsIdentifiedByItsID(t *testing.T) {
	const stored, before = `[{"s":"open","id":1,"x":1},{"s":"done","id":2,"x":2}]`, `[{"s":"open","id":1},{"s":"done","id":2}]`
	got := elementEdits{}.mergeJSON(stored, before, `[{"s":"open","id":2},{"s":"done","id":3}]`)
	if want := `[{"id":2,"s":"open","x":2},{"s":"done","id":3}]`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
