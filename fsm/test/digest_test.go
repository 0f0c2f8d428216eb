package fsm_test

import (
	"bytes"
	"iter"
	"slices"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// TestAnEntryHashesNoPayloadAnew completes one task of forks of two widths. The input of
// the execution, and of the fork, holds the whole list.
func TestAnEntryHashesNoPayloadAnew(t *testing.T) {
	seed.SkipIfShort(t)
	hashed := func(width int) uint64 {
		s := apply.NewState(1)
		index, now := uint64(1), types.Millis(1000)
		id, grants := wideFork(s, &index, &now, width, command.MaxOffers)
		before := s.Log.Hashed()
		g := grants[len(grants)/2]
		applyNext(s, &index, &now, &command.Entry{Commands: []*command.Command{{Body: &command.CompleteTask{Task: g.Task, Lease: g.Lease, Output: []byte(`{"ok":true}`)}}}})
		if e, _ := s.Executions.Get(id); len(e.Input.Raw) < 6*width || e.OpenAll != uint32(width) {
			t.Fatalf("an input of %d bytes, %d open records", len(e.Input.Raw), e.OpenAll)
		}
		return s.Log.Hashed() - before
	}
	narrow, wide := hashed(100), hashed(envInt(t, "PAWL_WIDTH", 20_000))
	const digits = 64 // larger numbers take more bytes
	if wide > narrow+digits {
		t.Errorf("finishing a task hashed %d bytes of a wide fork, %d of a narrow one", wide, narrow)
	}
}

func TestVerifyFindsAPayloadThatIsNotWhatItsHashSays(t *testing.T) {
	w := lived(t)
	payloads := map[string]*state.Data{}
	for _, e := range w.a.Executions.All() {
		if e.Input.Kind == state.DataRaw {
			payloads["input of an execution"] = &e.Input
		}
	}
	for _, x := range w.a.Tasks.All() {
		if x.Input.Kind == state.DataRaw {
			payloads["input of a task"] = &x.Input
		}
	}
	for _, p := range w.a.Plans.All() {
		payloads["source of a plan"] = &p.Source
	}
	for name, d := range payloads {
		if err := verify.State(w.a, verify.Full); err != nil {
			t.Fatal(err)
		}
		good := d.Raw
		d.Raw = bytes.Clone(good)
		d.Raw[0] ^= 1
		if verify.State(w.a, verify.Full) == nil {
			t.Errorf("%s: a flipped bit is not found", name)
		}
		d.Raw = good
	}
}

func TestLoadRefusesAFlippedBitOfAPayload(t *testing.T) {
	v := view.Snapshot(lived(t).a)
	for _, part := range []string{`{"p":1}`, `{"y":1}`, `"taskReferenceName":"d"`, `"responseTimeoutSeconds":10`} {
		tables := copyTables(v)
		flipped := false
		bad := func(yield func(store.TableID, iter.Seq[[]byte]) bool) {
			for id, rows := range tables {
				list := slices.Collect(rows)
				for i, row := range list {
					if at := bytes.Index(row, []byte(part)); at >= 0 && !flipped {
						list[i], flipped = bytes.Clone(row), true
						list[i][at+len(part)-2] ^= 1
					}
				}
				if !yield(id, slices.Values(list)) {
					return
				}
			}
		}
		if _, err := loadAll(bad, v.Digest()); err == nil || !flipped {
			t.Errorf("%s: flipped %v, and loaded", part, flipped)
		}
	}
}
