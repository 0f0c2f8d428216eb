package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
)

// What somebody sent is found and shown the same in all spellings, also what version 1 kept as
// it was spelled.
func TestTextIsFoundHoweverItWasSpelled(t *testing.T) {
	for _, s := range []*state.State{apply.NewState(1), apply.BlankState(1)} {
		g := &ground{t: t, s: s}
		g.apply(&command.PutDefinition{Source: []byte(`{"name":"w","schemaVersion":2,"tasks":[{"name":"h","taskReferenceName":"h","type":"HUMAN"}]}`)})
		input := `{"name":"\u0141ukasz \u00d6deg\u00e5rd","firm":"R\u0026D <\/b>","note":"first\nsecond \"third\"","n":1.10,"id":1234567890123456789}`
		exec := g.apply(&command.StartExecution{Name: "w", Input: []byte(input), Correlation: "o-17"})[0].Exec
		g.apply(&command.StartExecution{Name: "w", Input: []byte(`{"name":"Ada"}`), Correlation: "o-18"})
		v := view.Snapshot(s)
		for _, q := range []view.Query{
			{Text: "Łukasz"}, {Text: "łukasz ödegård"}, {Text: "O\u0308DEGA\u030ARD"}, {Text: `"R&D"`}, {Text: "second"}, {Text: "third"}, {Text: "1.10"},
			{Text: `correlationId:"o-17"`}, {Text: "correlationId:o-17 NOT ada"}, {Text: "-ada"}, {Text: "status:running AND (łukasz OR nobody)"},
			{Where: `input = "*Łukasz*"`}, {Where: `input = "*R&D </b>*"`}, {Where: `input = 'second "third"'`},
			{Where: `input = '{"id":1234567890123456789,"n":1.10,"note":"first\\nsecond \\"third\\"","firm":"R&D </b>","name":"Łukasz Ödegård"}'`},
		} {
			q.Limit = 10
			page, err := v.Search(q)
			if err != nil || len(page.Items) != 1 || page.Items[0].ID != exec {
				t.Errorf("version %d: %+v found %d: %v", s.Version, q, len(page.Items), err)
			}
		}
		want := `{"name":"Łukasz Ödegård","firm":"R&D </b>","note":"first\nsecond \"third\"","n":1.10,"id":1234567890123456789}`
		if e, _ := v.Execution(exec); string(e.Input) != want {
			t.Errorf("version %d: shown as %s, want %s", s.Version, e.Input, want)
		}
		for _, text := range []string{"nofield:x", "startTime:[1 TO 2]", "version:x", "(ada"} {
			if _, err := v.Search(view.Query{Text: text, Limit: 10}); err == nil {
				t.Errorf("%s: answered", text)
			}
		}
	}
}
