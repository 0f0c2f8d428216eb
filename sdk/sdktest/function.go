package sdktest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/internal/testhook"
)

// replayAdvice ends the message about a function that is not deterministic.
const replayAdvice = `A function runs again from its first line in every replay, and must make the same calls each time.
Use pawl.Now, pawl.Random and pawl.UUID instead of time.Now and rand, sort the keys of a map before
you loop over it, and move all I/O into steps.`

// kit is the state of the functions that a Cluster serves.
type kit struct {
	ctx  context.Context // ends when a function has failed the test
	fail context.CancelCauseFunc

	injector atomic.Pointer[injector] // set during a run of Explore
	explored string                   // the execution of the last such run; only the test's goroutine uses it
	awaited  sync.Map                 // the ids of the tasks that WaitParked has returned, and the callID of each expected stall

	mu      sync.Mutex
	workers int            // started so far
	crashes map[string]int // pending calls of CrashAfter, by step
}

// errReported is the cause of kit.ctx. The test has already logged the details.
var errReported = errors.New("a function has failed the test")

// Option configures Serve.
type Option func(*serving)

// serving is one call of Serve: a worker, and those that replace it after crashes.
type serving struct {
	cluster                  *Cluster
	declared                 []pawl.Declaration
	mocks                    []pawl.Declaration
	remoteMocks              []string // the names of mocked remote functions
	options                  []pawl.WorkerOption
	only, noReplay, triggers bool

	ctx        context.Context // ends with the test
	background sync.WaitGroup
	stalled    sync.Map // ids of the executions whose stall was reported
}

// Mock replaces the body of a step with f, in every worker of the process that connects to the cluster. The
// step keeps its retries and timeouts, and middleware wraps f. A later mock of the same step replaces an earlier one.
func Mock[In, Out any](step *pawl.Step[In, Out], f func(context.Context, In) (Out, error)) Option {
	return func(s *serving) { s.mocks = append(s.mocks, step.Mock(f)) }
}

// MockInline is like Mock for an inline step. f runs instead of the closures, and receives the input of each call.
func MockInline[In, Out any](step *pawl.InlineStep[Out], f func(context.Context, In) (Out, error)) Option {
	mock := step.Mock(func(ctx context.Context, input json.RawMessage) (out Out, err error) {
		var in In
		if err := json.Unmarshal(input, &in); err != nil {
			return out, pawl.Terminal(fmt.Errorf("input of the mock of %s: %w", step.Queue(), err))
		}
		return f(ctx, in)
	})
	return func(s *serving) { s.mocks = append(s.mocks, mock) }
}

// MockFunction replaces the body of a function, such as a child of the function under test. body follows the rules of
// pawl.NewFunction, so it may run several times for one call. Serve fails the test if the mock cannot apply, because f
// is a remote function and the test serves a higher version than 1.
func MockFunction[In, Out any](f *pawl.Function[In, Out], body func(*pawl.Context, In) (Out, error)) Option {
	return func(s *serving) {
		if body == nil {
			s.cluster.t.Fatalf("sdktest: the mock of %s has no body", f.Name)
		}
		if s.mocks = append(s.mocks, f.Mock(body)); f.Version == 0 {
			s.remoteMocks = append(s.remoteMocks, f.Name)
		}
	}
}

// Only serves the given steps and functions, and the mocks, instead of all that are declared.
// Without arguments, it leaves all other steps and functions to the application's workers.
func Only(ds ...pawl.Declaration) Option {
	return func(s *serving) { s.declared, s.only = slices.Clone(ds), true }
}

// WithoutReplay turns off the replay after every result, whose cost grows with the square of the
// number of calls. Use it for a function with thousands of calls.
func WithoutReplay() Option { return func(s *serving) { s.noReplay = true } }

// WithTriggers registers the cron and event triggers of the functions. By default they are ignored, so that skipped
// time starts no executions.
func WithTriggers() Option { return func(s *serving) { s.triggers = true } }

// WithWorkerOptions passes options, such as pawl.WithResource and pawl.WithMiddleware, to the kit's own worker. Serve
// overrides the name, the keep time, the step hook and the step interceptor.
func WithWorkerOptions(opts ...pawl.WorkerOption) Option {
	return func(s *serving) { s.options = append(s.options, opts...) }
}

// Serve starts a cluster of three nodes, and serves all declared steps and functions until the end of
// the test. See Cluster.Serve.
func Serve(t testing.TB, opts ...Option) *Cluster {
	t.Helper()
	c := Start(t, 3)
	c.Serve(opts...)
	return c
}

// Serve runs a worker for all declared steps and functions until the end of the test. If a name is
// declared twice, the later declaration counts.
//
// The worker replays a function after every result, and the test fails if a replay makes other calls
// than the previous run. The test also fails as soon as a function stalls, which happens if it panics or
// returns an error that is neither a *pawl.CallError nor terminal. In both cases the execution is
// terminated with the reason, so that every wait for it returns. The closure of an inline step always runs in a
// separate replay, so the function never sees the changes that it makes to variables.
//
// If the source of a function reads the system clock, Serve prints a warning with the line. The test does not fail.
//
// A possible repeat counts as a stall, unless WaitParked returns it or the test resolves it within five seconds.
// The same applies to a stalled call of a forward-only function; see WaitStalled.
//
// These checks and CrashAfter also apply to the application's own workers, if they start after Serve and in this
// process. While such a worker serves a step or function, the kit's worker does not, so steps get the application's
// resources and middleware. Start it with Work, which waits for that handover. If the application starts it in the
// background, pass Only(). The kit's worker also omits method steps whose receiver it lacks.
//
// If the kit's worker serves anything, the other workers use its application name instead of their own. That name is
// empty unless WithWorkerOptions sets it. To test several named applications, pass Only() and no mocks.
func (c *Cluster) Serve(opts ...Option) {
	c.t.Helper()
	s := &serving{cluster: c, declared: pawl.Declared()}
	for _, opt := range opts {
		opt(s)
	}
	byQueue := map[string]pawl.Declaration{}
	for _, d := range append(s.declared, s.mocks...) {
		byQueue[d.Queue()] = d
	}
	if len(byQueue) == 0 && !s.only {
		c.t.Fatal("sdktest: no step or function is declared; use pawl.NewStep and pawl.NewFunction")
	}
	for _, mock := range s.mocks {
		c.workers.mocks.Store(mock.Queue(), mock)
	}
	var cancel context.CancelFunc
	s.ctx, cancel = context.WithCancel(context.Background())
	c.workers.setServing(s)
	s.background.Go(s.watchRepeats)
	s.background.Go(s.watchStalledCalls)
	c.t.Cleanup(func() {
		c.workers.setServing(nil)
		cancel()
		s.background.Wait()
	})
	if len(byQueue) > 0 {
		w := pawl.NewWorker(c.Client, s.options...)
		w.Add(slices.Collect(maps.Values(byQueue))...)
		c.launch(context.WithValue(s.ctx, fallbackKey{}, s), w)
	}
	s.checkRemoteMocks()
}

// checkRemoteMocks fails the test if a call by name would reach another version than the mock.
func (s *serving) checkRemoteMocks() {
	c := s.cluster
	c.t.Helper()
	for _, name := range s.remoteMocks {
		resp, err := c.Client.Definitions().Get(s.ctx, &apiv1.GetDefinitionRequest{Name: name})
		if err != nil {
			c.t.Fatalf("sdktest: the mock of %s cannot apply: %v", name, err)
		}
		if version := resp.Definition.GetVersion(); version != 1 {
			c.t.Fatalf("sdktest: the mock of %s cannot apply, because calls use version %d; pass that version's declaration to MockFunction", name, version)
		}
	}
}

// run runs w with the kit's checks, and replaces it after each crash, until ctx ends.
func (s *serving) run(ctx context.Context, w testhook.Worker, settings testhook.Settings) error {
	settings.SkipTriggers, settings.ReplayClosures = !s.triggers, true
	settings.BeginMethod = func(execution, name string) {
		if x := s.cluster.kit.injector.Load(); x != nil {
			x.beginMethod(execution, name)
		}
	}
	settings.Options = func(kill func()) any { return s.workerOptions(kill) }
	for {
		if err := w.Run(ctx, settings); !errors.Is(err, pawl.ErrAbandon) || ctx.Err() != nil {
			return err
		}
	}
}

func (s *serving) workerOptions(kill func()) []pawl.WorkerOption {
	c := s.cluster
	name := c.kit.nextName()
	crash := func() {
		kill()
		c.inner.Crashed(name + "/")
	}
	opts := []pawl.WorkerOption{
		pawl.WithName(name), pawl.WithKeepTime(0),
		pawl.WithOnStall(func(stall pawl.Stall) {
			s.stall(stall.Execution, "the function stalled: "+stall.Message, "\n"+stall.Stack)
		}),
		pawl.WithStepHook(func(a pawl.Attempt, err error) {
			if err == nil && c.kit.takeCrash(a.Step) {
				crash()
			}
		}),
		pawl.WithStepInterceptor(func(a pawl.Attempt, run func() error) error {
			if x := c.kit.injector.Load(); x != nil {
				return x.runStep(a, run, crash)
			}
			return run()
		}),
	}
	if !s.noReplay {
		opts = append(opts, pawl.WithReplayCheck(func(execution, difference string) {
			s.stall(execution, "the function is not deterministic: "+difference, "\n"+replayAdvice)
		}))
	}
	return opts
}

// stall fails the test, and terminates the execution in the background, because hooks must not block.
func (s *serving) stall(execution, reason, advice string) {
	if _, reported := s.stalled.LoadOrStore(execution, true); reported {
		return
	}
	c, name := s.cluster, "execution"
	if e, ok := c.inner.Execution(execution); ok {
		name = e.Definition
	}
	c.t.Errorf("sdktest: %s %s: %s%s", name, execution, reason, advice)
	c.kit.fail(errReported)
	s.background.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		_ = pawl.Definition[struct{}, struct{}]{}.Execution(c.Client, execution).Terminate(ctx, reason) // The test has already failed.
	})
}

// CrashAfter makes the worker that runs step crash when the step's body next succeeds, before the worker
// reports the result. A new worker replaces it, and runs the step again with the same idempotency key.
// Use it to test that a step can safely run twice. Each call causes one crash, and the test fails if
// that crash never happens. Wait and Skip skip the time until the crashed worker's leases expire.
func (c *Cluster) CrashAfter(step pawl.Declaration) {
	c.kit.mu.Lock()
	defer c.kit.mu.Unlock()
	if c.kit.crashes == nil {
		c.kit.crashes = map[string]int{}
	}
	c.kit.crashes[step.Queue()]++
}

func (k *kit) nextName() string {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.workers++
	return fmt.Sprint("sdktest-", k.workers)
}

func (k *kit) takeCrash(step string) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.crashes[step] == 0 {
		return false
	}
	k.crashes[step]--
	return true
}

// check fails the test for crashes that did not happen.
func (k *kit) check(t testing.TB) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, step := range slices.Sorted(maps.Keys(k.crashes)) {
		if k.crashes[step] > 0 && k.ctx.Err() == nil {
			t.Errorf("sdktest: the worker did not crash after step %s, because the step did not succeed after the call of CrashAfter", step)
		}
	}
}
