//go:build corpus

package builtin

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/internal/corpus"
)

func TestCorpusProgramsCanBeParsed(t *testing.T) {
	p := newPool(t, 0)
	checked := 0
	for name, src := range corpus.Files(t, "definitions") {
		for i, part := range def.Split(src) {
			programs := def.Sniff(part).Programs(part)
			checked += len(programs)
			found, err := p.Check(t.Context(), programs)
			if err != nil {
				t.Fatal(err)
			}
			for _, f := range found {
				t.Errorf("%s[%d]: %s: %s", name, i, f.Path, f.Message)
			}
		}
	}
	if checked < 50 {
		t.Errorf("got %d programs, want at least 50", checked)
	}
}
