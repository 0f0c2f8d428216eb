package node

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

// callTime is the timeout of the calls in these tests.
const callTime = 9 * time.Second

// insist lets a server retry an attempt within a call, and returns the result and the elapsed time.
func insist(t *testing.T, by Caller, stopping bool, try func() (fsm.Outcome, error)) (fsm.Outcome, time.Duration, error) {
	s := New(Deps{}, nil, nil)
	if stopping {
		s.Drain()
	}
	ctx, cancel := context.WithTimeout(t.Context(), callTime)
	defer cancel()
	began := time.Now()
	out, err := s.Repeat(ctx, by, try)
	return out, time.Since(began), err
}

func TestEachCallerWaitsAsLongAsAnObstacleIsWorth(t *testing.T) {
	refused := func(code fsm.Code) fsm.Result { return fsm.Result{Rejection: &fsm.Rejection{Code: code}} }
	for _, test := range []struct {
		name   string
		result fsm.Result
		err    error
		told   retryTimes // the time until the error is returned, by caller
	}{
		{"done", fsm.Result{}, nil, retryTimes{0, 0}},
		{"refused", refused(fsm.Conflict), nil, retryTimes{0, 0}},
		{"overloaded", fsm.Result{}, &fsm.OverloadedError{}, retryTimes{0, 0}},
		{"busy", refused(fsm.Busy), nil, retryTimes{BusyTime, BusyTime}},
		{"busy with one of a Bulk", fsm.Result{Items: []fsm.BulkItem{{}, {Rejection: refused(fsm.Busy).Rejection}}}, nil, retryTimes{BusyTime, callTime}},
		{"no leader", fsm.Result{}, fsm.ErrNoLeader, retryTimes{0, callTime}},
		{"another node leads", fsm.Result{}, &fsm.NotLeaderError{}, retryTimes{0, callTime}},
		{"adrift", fsm.Result{}, fsm.ErrAdrift, retryTimes{0, 1500 * time.Millisecond}},
		{"outcome unknown", fsm.Result{}, fsm.ErrUnknown, retryTimes{0, callTime}},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				for by, want := range test.told {
					try := func() (fsm.Outcome, error) { return fsm.Outcome{Result: test.result}, test.err }
					if _, took, err := insist(t, Caller(by), false, try); took != want || !errors.Is(err, test.err) {
						t.Errorf("caller %d is told %v after %s, want %v after %s", by, err, took, test.err, want)
					}
					if want < callTime {
						want = 0
					}
					if _, took, _ := insist(t, Caller(by), true, try); took != want {
						t.Errorf("at a node that stops, caller %d is told after %s, want %s", by, took, want)
					}
				}
			})
		})
	}
}

func TestATryAfterAllObstaclesIsTheAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		errs := []error{fsm.ErrNoLeader, fsm.ErrUnknown, fsm.ErrAdrift, nil}
		out, _, err := insist(t, ByREST, false, func() (fsm.Outcome, error) {
			err := errs[0]
			errs = errs[1:]
			return fsm.Outcome{Position: fsm.Position{Index: 7}}, err
		})
		if err != nil || out.Position.Index != 7 || len(errs) > 0 {
			t.Errorf("got %v, %v with %d tries left", out, err, len(errs))
		}
	})
}

func TestARefusalDoesNotHideThatAnEarlierTryMayHaveBeenTaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		next := fsm.ErrUnknown
		_, _, err := insist(t, ByREST, false, func() (fsm.Outcome, error) {
			err := next
			next = fsm.ErrNoLeader
			return fsm.Outcome{}, err
		})
		if !errors.Is(err, fsm.ErrUnknown) {
			t.Errorf("got %v, want %v", err, fsm.ErrUnknown)
		}
	})
}
