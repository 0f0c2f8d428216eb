package node

import (
	"testing"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

func TestRecentEndsForgetTheOldest(t *testing.T) {
	var r recentEnds
	id := func(n int) fsm.ExecID { return fsm.ExecID{Hi: uint64(n)} }
	if r.runs(id(1), 5) {
		t.Error("ends that were never followed say that something runs")
	}
	r.reset(10)
	for n := range keptEnds + 3 {
		r.add(id(n), uint64(11+n))
	}
	for _, test := range []struct {
		n     int
		since uint64
		want  bool
	}{
		{keptEnds + 100, 14, true},  // not seen to end
		{keptEnds + 100, 13, false}, // its end may be forgotten
		{keptEnds, 14, false},       // has ended
		{0, 11, false},              // forgotten
	} {
		if got := r.runs(id(test.n), test.since); got != test.want {
			t.Errorf("runs(%d, since %d): got %v, want %v", test.n, test.since, got, test.want)
		}
	}
	if len(r.at) != keptEnds || len(r.ring) != keptEnds {
		t.Errorf("kept %d and %d, want %d", len(r.at), len(r.ring), keptEnds)
	}
}

func TestTooManyWaitersAreRefused(t *testing.T) {
	ws := NewWaiters(nil, nil)
	ws.size = maxWaiters
	_, err := ws.Watch(t.Context(), &Waiter{}, 0)
	if f := wire.Describe(err); f.Code != wire.CodeOverloaded {
		t.Errorf("got %v, want overloaded", err)
	}
}
