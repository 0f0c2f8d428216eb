package fsm_test

import (
	"encoding/binary"
	"math"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
)

func (w *twin) startAs(id byte) command.Result {
	w.t.Helper()
	return w.send(&command.Command{RequestID: command.RequestID{id}, Body: &command.StartExecution{Name: "two"}})
}

func TestAnswersOutliveTheUpgradeToVersion6AndExpireInTheirOrder(t *testing.T) {
	w := newTwin(t)
	w.begin(apply.BlankState(1), apply.BlankState(1))
	w.must(&command.RaiseVersion{To: command.Version5})
	w.define(twoSteps)
	before := w.startAs(1)
	w.tick(state.KeepRequests / 2)
	w.must(&command.RaiseVersion{To: command.Version6})
	after := w.startAs(2)
	loaded, err := loadAll(copyTables(view.Snapshot(w.a)), w.a.Digest())
	if err != nil {
		t.Fatal(err)
	}
	w.follow(loaded)
	if w.startAs(1).Exec != before.Exec || w.startAs(2).Exec != after.Exec {
		t.Fatal("a repeated start has made another execution")
	}
	if w.tick(state.KeepRequests / 2); w.startAs(1).Repeated || !w.startAs(2).Repeated {
		t.Error("want the older answer forgotten, and the newer one kept")
	}
	if w.tick(state.KeepRequests); w.a.Answers.Len()+w.a.Requests.Len()+len(w.a.RequestIDs.ByHash) != 0 {
		t.Error("something stays of answers that have expired")
	}
}

func TestAnswersAreFoundWhenTheirNumbersOutgrow32Bits(t *testing.T) {
	w := newTwin(t)
	w.alter(func(s *state.State) { s.NextRequest = math.MaxUint32 - 2 })
	w.define(twoSteps)
	for _, repeated := range []bool{false, true} {
		for id := range byte(5) {
			if got := w.startAs(1 + id).Repeated; got != repeated {
				t.Errorf("request %d: got repeated %v, want %v", id, got, repeated)
			}
		}
	}
}

// twoOfOneHash finds two request ids whose hashes collide in the index.
func twoOfOneHash() (a, b command.RequestID) {
	seen := map[uint32]command.RequestID{}
	for n := uint64(1); ; n++ {
		binary.BigEndian.PutUint64(b[:], n)
		if a, ok := seen[state.HashRequestID(b)]; ok {
			return a, b
		}
		seen[state.HashRequestID(b)] = b
	}
}

func TestRequestsOfOneHashHaveTheirOwnAnswers(t *testing.T) {
	w := newTwin(t)
	w.define(twoSteps)
	a, b := twoOfOneHash()
	start := func(id command.RequestID) command.Result {
		return w.send(&command.Command{RequestID: id, Body: &command.StartExecution{Name: "two"}})
	}
	first := start(a)
	w.tick(state.KeepRequests / 2)
	second := start(b)
	if second.Repeated || start(a).Exec != first.Exec || start(b).Exec != second.Exec {
		t.Fatal("one has the answer of the other")
	}
	if w.tick(state.KeepRequests / 2); start(b).Exec != second.Exec || start(a).Repeated {
		t.Fatal("want the older answer forgotten, and the newer one kept")
	}
	if w.tick(state.KeepRequests / 2); !start(a).Repeated || start(b).Repeated {
		t.Error("want the same the other way round")
	}
}

func TestRequestsThatComeTwiceInOneEntryAreDoneOnce(t *testing.T) {
	w := newTwin(t)
	w.define(twoSteps)
	e := &command.Entry{}
	for n := range command.MaxCommands {
		e.Commands = append(e.Commands, &command.Command{RequestID: command.RequestID{byte(n), 1}, Body: &command.StartExecution{Name: "two"}})
	}
	first := w.apply(e).Results
	for i, got := range append(first, w.apply(e).Results...) {
		if want := first[i%256]; got.Exec != want.Exec || got.Index != want.Index || got.Repeated != (i >= 256) {
			t.Fatalf("start %d: got %+v, want that of %+v", i, got, want)
		}
	}
	if _, list, _ := w.a.Answers.Max(); list.Len() != 256 || len(list.IDs)+len(list.Rest) > 30*256 {
		t.Errorf("%d answers take %d bytes, want 256 of 30 at most", list.Len(), len(list.IDs)+len(list.Rest))
	}
}
