package pawl

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/sdk/internal/replay"
)

type profile struct {
	Limit int               `json:"limit"`
	Note  string            `json:"note,omitempty"`
	Flags map[string]int    `json:"flags"`
	Home  struct{ Zip int } `json:"home,omitzero"`
	Cards []struct{ N int } `json:"cards,omitempty"`
}

var profiles = NewEntity("Profile", InitialState(profile{Limit: 7, Flags: map[string]int{"new": 1}}))

// runMethod runs a method without calls, and returns its new state, its failure or the reason for its stall.
func runMethod(stored, input string, body func(*Context, *profile) error) string {
	m := NewMethod(profiles, "edit", func(c *Context, p *profile, _ struct{ N int }) (int, error) { return 0, body(c, p) })
	c := m.callee.code.load(history{input: input, entityState: stored}, replay.Config{}, slog.Default())
	defer c.unload()
	c.machine.Run()
	return c.machine.Fault() + c.machine.Ending().GetFail().GetReason() + c.machine.Ending().GetReturn().GetEntityState()
}

func TestMethodStoresItsChangesAndKeepsUnknownFields(t *testing.T) {
	for _, test := range []struct {
		stored string
		edit   func(*profile)
		want   string
	}{
		{`{}`, func(p *profile) { p.Flags["x"] = 2 }, `{"flags":{"new":1,"x":2},"limit":7}`},
		{`{}`, func(p *profile) { p.Limit = 0 }, `{"flags":{"new":1},"limit":0}`},
		{`{"other":1}`, func(*profile) {}, ``},
		{`{"flags":{},"LIMIT":1}`, func(p *profile) { p.Limit++ }, `{"flags":{},"limit":2}`},
		{`{"flags":{"a":1},"note":"x","other":9007199254740993}`, func(p *profile) { p.Note = ""; clear(p.Flags) },
			`{"flags":{},"limit":7,"other":9007199254740993}`},
		{`{"flags":{},"home":{"Zip":1,"city":"x"},"cards":[{"N":1},{"N":2,"pin":3}]}`, func(p *profile) { p.Home.Zip, p.Cards = 2, p.Cards[1:] },
			`{"cards":[{"N":2,"pin":3}],"flags":{},"home":{"Zip":2,"city":"x"},"limit":7}`},
	} {
		if got := runMethod(test.stored, `{"entityKey":"a"}`, func(_ *Context, p *profile) error { test.edit(p); return nil }); got != test.want {
			t.Errorf("%s: got %s, want %s", test.stored, got, test.want)
		}
	}
}

func TestMethodChecksItsInputAndState(t *testing.T) {
	for _, test := range [][3]string{
		{`{}`, `{"entityKey":42}`, `"note":"42"`},
		{`{}`, `{"entityKey":"a","N":"x"}`, "BadRequest: input: field N"},
		{`{"limit":"x"}`, `{"entityKey":"a"}`, "state of Profile does not fit its type: field limit"},
		{``, `{"entityKey":"a"}`, "has not sent a state"},
	} {
		got := runMethod(test[0], test[1], func(c *Context, p *profile) error {
			Spawn(c, func(c *Context) (int, error) { p.Note = EntityKey(c); return 0, nil }) // It runs after the return.
			return nil
		})
		if !strings.Contains(got, test[2]) {
			t.Errorf("%q: got %q", test, got)
		}
	}
}

func TestMisuseOfCallOptionsNamesTheFix(t *testing.T) {
	method, function, request := RemoteMethod[any, int](profiles, "edit"), RemoteFunction[any, int]("other"), NewRequest[any, int]("other", "ask")
	errorOf := func(_ any, err error) error { return err }
	for want, body := range map[string]func(*Context) error{
		"cannot use ContinueWith":     func(*Context) error { return ContinueWith(1) },
		"request of another function": func(c *Context) error { return errorOf(request.Wait(c)) },
		"same entity type":            func(c *Context) error { return errorOf(method.On("a").CompensatedBy(function).Call(c, 1)) },
		"Compensate after the reply":  func(c *Context) error { return errorOf(request.ToKey("a").CompensatedBy(function).Call(c, 1)) },
		"only with Call and Go":       func(c *Context) error { return errorOf(function.CompensatedBy(function).Detach(c, 1)) },
		"only with Request.ToKey":     func(c *Context) error { return errorOf(request.ToID("a").OrStart(1).Call(c, 1)) },
		"remove WithKey":              func(c *Context) error { function.WithKey("k").Compensate(c, 1); return nil },
		"both a key and a comp":       func(c *Context) error { return errorOf(function.CompensatedBy(function).WithKey("k").Call(c, 1)) },
		"not valid UTF-8":             func(c *Context) error { return errorOf(method.On("\xff").Call(c, 1)) },
		"reserved field":              func(c *Context) error { return errorOf(method.On("a").Call(c, map[string]int{"entityKey": 1})) },
		"with WithStepDomain":         func(c *Context) error { return errorOf(RemoteStep[int, int]("s").InDomain("").Call(c, 1)) },
		"call a method instead":       func(c *Context) error { return errorOf(profiles.State(c, nil, "a")) },
		"pass the handle":             func(c *Context) error { return errorOf(NewCallback[int](c).Handle.URL(c)) },
	} {
		if got := runMethod("{}", `{"entityKey":"a"}`, func(c *Context, _ *profile) error { return body(c) }); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
