package pipeline

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm"
)

var errStep = errors.New("step failed")

// fixture is a Log with the steps a, b and c. Each step handles the rejection whose code is its name. Prepare appends
// the name to the command's Reason, and Recover appends it in upper case.
type fixture struct {
	steps      []Step
	replies    string   // one per attempt: a rejection code, or ? for an unknown outcome; later attempts succeed
	proposed   []string // the Reason of each attempt
	background []func() // the work that was passed to Step.Go
}

func newFixture(replies string) *fixture {
	f := &fixture{replies: replies}
	for _, name := range []string{"a", "b", "c"} {
		f.steps = append(f.steps, Step{
			Prepare: func(ctx context.Context, c *fsm.Command, mayBlock bool) (*fsm.Command, error) {
				if !mayBlock && strings.HasPrefix(c.Reason, "slow-"+name) {
					return nil, ErrWouldBlock
				}
				return &fsm.Command{Reason: c.Reason + name}, ctx.Err()
			},
			Handles: func(r *fsm.Rejection) bool { return string(r.Code) == name },
			Recover: func(ctx context.Context, c *fsm.Command, _ fsm.Outcome) (*fsm.Command, error) {
				return &fsm.Command{Reason: c.Reason + strings.ToUpper(name)}, ctx.Err()
			},
			MaxRetries: 2,
			Go: func(ctx context.Context, work func(context.Context)) error {
				f.background = append(f.background, func() { work(context.WithoutCancel(ctx)) })
				return nil
			},
		})
	}
	return f
}

func (f *fixture) Propose(_ context.Context, c *fsm.Command) (out fsm.Outcome, err error) {
	n := len(f.proposed)
	f.proposed = append(f.proposed, c.Reason)
	if n < len(f.replies) {
		out.Result.Rejection = &fsm.Rejection{Code: fsm.Code(f.replies[n : n+1])}
		if f.replies[n] == '?' { // The error must take precedence over a retryable rejection.
			out.Result.Rejection.Code, err = "b", fsm.ErrUnknown
		}
	}
	return out, err
}

func (f *fixture) ProposeAsync(c *fsm.Command, done func(fsm.Outcome, error)) {
	done(f.Propose(context.Background(), c))
}

func (f *fixture) runBackground() {
	for i := 0; i < len(f.background); i++ { // The list can grow.
		f.background[i]()
	}
}

// proposeAsync returns the result of ProposeAsync for a caller that has already disconnected.
func (f *fixture) proposeAsync(t *testing.T, reason string) (out fsm.Outcome, err error) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	calls := 0
	New(f, f.steps...).ProposeAsync(ctx, &fsm.Command{Reason: reason}, func(o fsm.Outcome, e error) { out, err, calls = o, e, calls+1 })
	if f.runBackground(); calls != 1 {
		t.Errorf("got %d calls of done, want 1", calls)
	}
	return out, err
}

func (f *fixture) wantAttempts(t *testing.T, want string) {
	t.Helper()
	if got := strings.Join(f.proposed, " "); got != want {
		t.Errorf("got the attempts %q, want %q", got, want)
	}
}

func TestOnlyHandledRejectionsAreRetried(t *testing.T) {
	stopRecovery := func(err error) func(*Step) {
		return func(s *Step) {
			s.Recover = func(context.Context, *fsm.Command, fsm.Outcome) (*fsm.Command, error) { return nil, err }
		}
	}
	failPrepare := func(s *Step) {
		s.Prepare = func(context.Context, *fsm.Command, bool) (*fsm.Command, error) { return nil, errStep }
	}
	failFinish := func(s *Step) {
		s.Finish = func(context.Context, fsm.Outcome) (fsm.Outcome, error) { return fsm.Outcome{}, errStep }
	}
	for name, tc := range map[string]struct {
		reason, replies, attempts string
		changeB                   func(*Step)
		code                      fsm.Code
		err                       error
	}{
		"accepted":                  {attempts: "abc"},
		"unrelated rejection":       {replies: "x", attempts: "abc", code: "x"},
		"first step to last":        {replies: "abc", attempts: "abc aAbc aAbBc aAbBcC"},
		"last step to first":        {replies: "cba", attempts: "abc abcC abBc aAbc"},
		"retries exhausted":         {replies: "bbbb", attempts: "abc abBc abBBc", code: "b"},
		"later step counts again":   {replies: "ccacc", attempts: "abc abcC abcCC aAbc aAbcC aAbcCC"},
		"earlier step keeps count":  {replies: "acacac", attempts: "abc aAbc aAbcC aAAbc aAAbcC", code: "a"},
		"blocking Prepare":          {reason: "slow-b:", replies: "ca", attempts: "slow-b:abc slow-b:abcC slow-b:aAbc"},
		"unknown outcome":           {replies: "?", attempts: "abc", err: fsm.ErrUnknown},
		"unknown outcome of retry":  {replies: "ab?", attempts: "abc aAbc aAbBc", err: fsm.ErrUnknown},
		"no Prepare":                {changeB: func(s *Step) { s.Prepare = nil }, replies: "b", attempts: "ac aBc"},
		"Prepare fails":             {changeB: failPrepare, err: errStep},
		"Recover fails":             {changeB: stopRecovery(errStep), replies: "b", attempts: "abc", err: errStep},
		"final rejection":           {changeB: stopRecovery(nil), replies: "b", attempts: "abc", code: "b"},
		"Finish after last attempt": {changeB: failFinish, replies: "bbb", attempts: "abc abBc abBBc", err: errStep},
		"no Finish after an error":  {changeB: failFinish, replies: "b?", attempts: "abc abBc", err: fsm.ErrUnknown},
	} {
		for mode, propose := range map[string]func(*fixture, *testing.T, string) (fsm.Outcome, error){
			"async": (*fixture).proposeAsync,
			"sync": func(f *fixture, t *testing.T, reason string) (fsm.Outcome, error) {
				return New(f, f.steps...).Propose(t.Context(), &fsm.Command{Reason: reason})
			},
		} {
			t.Run(name+"/"+mode, func(t *testing.T) {
				f := newFixture(tc.replies)
				if tc.changeB != nil {
					tc.changeB(&f.steps[1])
				}
				out, err := propose(f, t, tc.reason)
				var code fsm.Code
				if r := out.Result.Rejection; err == nil && r != nil {
					code = r.Code
				}
				if code != tc.code || !errors.Is(err, tc.err) {
					t.Errorf("got the rejection %q and the error %v, want %q and %v", code, err, tc.code, tc.err)
				}
				f.wantAttempts(t, tc.attempts)
			})
		}
	}
}

func TestSlowCommandsDoNotDelayOrReorderOthers(t *testing.T) {
	f := newFixture("c")
	p := New(f, f.steps...)
	for _, reason := range []string{"1:", "slow-b:", "2:", "3:"} {
		p.ProposeAsync(t.Context(), &fsm.Command{Reason: reason}, func(fsm.Outcome, error) {})
	}
	f.wantAttempts(t, "1:abc 2:abc 3:abc")
	f.runBackground()
	f.wantAttempts(t, "1:abc 2:abc 3:abc 1:abcC slow-b:abc")
}

func TestProposalFailsIfItsStepCannotStartAGoroutine(t *testing.T) {
	for reason, attempts := range map[string]string{"": "abc", "slow-b:": ""} {
		f := newFixture("b")
		f.steps[1].Go = func(context.Context, func(context.Context)) error { return errStep }
		if _, err := f.proposeAsync(t, reason); !errors.Is(err, errStep) {
			t.Errorf("got %v, want %v", err, errStep)
		}
		f.wantAttempts(t, attempts)
	}
}

func TestFastPathAllocatesOnlyCallbacks(t *testing.T) {
	f := newFixture("")
	for i := range f.steps {
		f.steps[i].Prepare = func(_ context.Context, c *fsm.Command, _ bool) (*fsm.Command, error) { return c, nil }
	}
	f.proposed = make([]string, 0, 1000)
	p, ctx, c := New(f, f.steps...), t.Context(), &fsm.Command{}
	if n := testing.AllocsPerRun(100, func() { _, _ = p.Propose(ctx, c) }); n != 0 {
		t.Errorf("Propose: got %v allocations, want 0", n)
	}
	if n := testing.AllocsPerRun(100, func() { p.ProposeAsync(ctx, c, func(fsm.Outcome, error) {}) }); int(n) > len(f.steps) {
		t.Errorf("ProposeAsync: got %v allocations, want at most one for each of %d steps", n, len(f.steps))
	}
	if len(f.background) != 0 {
		t.Errorf("got %d goroutines, want 0", len(f.background))
	}
}
