package fsm

import (
	"math"
	"testing"
)

func (w *twin) startAs(id byte) Result {
	w.t.Helper()
	return w.send(&Command{RequestID: RequestID{id}, Body: &StartExecution{Name: "two"}})
}

func TestAnswersOutliveTheUpgradeToVersion6AndExpireInTheirOrder(t *testing.T) {
	w := newTwin(t)
	w.begin(Blank(1), Blank(1))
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
	if w.tick(keepRequests); w.a.answers.Len()+w.a.requests.Len()+len(w.a.requestIDs) != 0 {
		t.Error("something stays of answers that have expired")
	}
}

func TestAnswersAreFoundWhenTheirNumbersOutgrow32Bits(t *testing.T) {
	w := newTwin(t)
	w.define(twoSteps)
	w.alter(func(s *State) { s.nextRequest = math.MaxUint32 - 2 })
	for _, repeated := range []bool{false, true} {
		for id := range byte(5) {
			if got := w.startAs(1 + id).Repeated; got != repeated {
				t.Errorf("request %d: got repeated %v, want %v", id, got, repeated)
			}
		}
	}
}
