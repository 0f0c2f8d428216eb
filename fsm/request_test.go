package fsm

import (
	"encoding/binary"
	"math"
	"testing"
)

func (w *twin) startAs(id byte) Result {
	w.t.Helper()
	return w.send(&Command{RequestID: RequestID{id}, Body: &StartExecution{Name: "two"}})
}

func TestAnswersOutliveTheUpgradeToVersion6AndExpireInTheirOrder(t *testing.T) {
	w := newTwin(t)
	w.begin(blankState(1), blankState(1))
	w.must(&RaiseVersion{To: Version5})
	w.define(twoSteps)
	before := w.startAs(1)
	w.tick(keepRequests / 2)
	w.must(&RaiseVersion{To: Version6})
	after := w.startAs(2)
	loaded, err := loadAll(copyTables(w.a.View()), w.a.Digest())
	if err != nil {
		t.Fatal(err)
	}
	w.follow(loaded)
	if w.startAs(1).Exec != before.Exec || w.startAs(2).Exec != after.Exec {
		t.Fatal("a repeated start has made another execution")
	}
	if w.tick(keepRequests / 2); w.startAs(1).Repeated || !w.startAs(2).Repeated {
		t.Error("want the older answer forgotten, and the newer one kept")
	}
	if w.tick(keepRequests); w.a.answers.Len()+w.a.requests.Len()+len(w.a.requestIDs.byHash) != 0 {
		t.Error("something stays of answers that have expired")
	}
}

func TestAnswersAreFoundWhenTheirNumbersOutgrow32Bits(t *testing.T) {
	w := newTwin(t)
	w.alter(func(s *State) { s.nextRequest = math.MaxUint32 - 2 })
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
func twoOfOneHash() (a, b RequestID) {
	seen := map[uint32]RequestID{}
	for n := uint64(1); ; n++ {
		binary.BigEndian.PutUint64(b[:], n)
		if a, ok := seen[hashOfID(b)]; ok {
			return a, b
		}
		seen[hashOfID(b)] = b
	}
}

func TestRequestsOfOneHashHaveTheirOwnAnswers(t *testing.T) {
	w := newTwin(t)
	w.define(twoSteps)
	a, b := twoOfOneHash()
	start := func(id RequestID) Result { return w.send(&Command{RequestID: id, Body: &StartExecution{Name: "two"}}) }
	first := start(a)
	w.tick(keepRequests / 2)
	second := start(b)
	if second.Repeated || start(a).Exec != first.Exec || start(b).Exec != second.Exec {
		t.Fatal("one has the answer of the other")
	}
	if w.tick(keepRequests / 2); start(b).Exec != second.Exec || start(a).Repeated {
		t.Fatal("want the older answer forgotten, and the newer one kept")
	}
	if w.tick(keepRequests / 2); !start(a).Repeated || start(b).Repeated {
		t.Error("want the same the other way round")
	}
}

func TestRequestsThatComeTwiceInOneEntryAreDoneOnce(t *testing.T) {
	w := newTwin(t)
	w.define(twoSteps)
	e := &Entry{}
	for n := range MaxCommands {
		e.Commands = append(e.Commands, &Command{RequestID: RequestID{byte(n), 1}, Body: &StartExecution{Name: "two"}})
	}
	first := w.apply(e).Results
	for i, got := range append(first, w.apply(e).Results...) {
		if want := first[i%256]; got.Exec != want.Exec || got.Index != want.Index || got.Repeated != (i >= 256) {
			t.Fatalf("start %d: got %+v, want that of %+v", i, got, want)
		}
	}
	if _, list, _ := w.a.answers.Max(); list.len() != 256 || len(list.ids)+len(list.rest) > 30*256 {
		t.Errorf("%d answers take %d bytes, want 256 of 30 at most", list.len(), len(list.ids)+len(list.rest))
	}
}
