package pawl

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/stepbug"
	"github.com/pawlhq/pawl/sdk/internal/testhook"
)

const (
	// defaultConcurrency is how many tasks a worker runs at once: handlers mostly wait
	// for others.
	defaultConcurrency = 64
	// maxConcurrency is the most that one stream carries.
	maxConcurrency = maxLeases
	// maxWorkerName leaves room for what makes the name unique: nodes take 255 bytes.
	maxWorkerName = 200
	// defaultDrainTime is less than what orchestrators wait before they kill.
	defaultDrainTime = 10 * time.Second
	// lastWords is how long a worker that stops waits for the answers to its last
	// reports, after the drain time: two tries to reach a node.
	lastWords = 5 * time.Second
	// maxQueues bounds the task types of one stream, as nodes do.
	maxQueues = 256
	// maxOutput bounds an output, as the cluster does.
	maxOutput = 10 << 20
	// defaultLeaseTime is the time after which the tasks of a dead worker are retried. The cluster accepts
	// times from minLeaseTime to maxLeaseTime.
	defaultLeaseTime = 15 * time.Second
	minLeaseTime     = time.Second
	maxLeaseTime     = time.Hour
)

// Worker runs task handlers, steps and functions. Create it with NewWorker, call Handle or Add, and
// then call Run once.
type Worker struct {
	client  *Client
	options workerOptions
	killed  atomic.Bool
	health  *health

	invocation *invocation // set for the copy that serves one wake request

	// In a test cluster, a clone with a kit and its settings runs instead of the worker; see runInKit.
	clone    atomic.Pointer[Worker]
	kit      testhook.Kit
	settings testhook.Settings

	mu       sync.Mutex
	handlers map[string]*handler
	running  bool
	stop     context.CancelFunc // ends Run
}

type workerOptions struct {
	name        string
	domain      string
	stepDomain  string
	build       string
	buildIsSet  bool
	concurrency int
	drain       time.Duration
	hook        func(Completion)

	healthAddress *string // nil: PAWL_HEALTH_ADDR applies

	resources  resources
	middleware []Middleware
	onStall    []func(Stall)

	lease          time.Duration
	leaseOverrides bool

	eager           bool
	keep            *time.Duration // nil: it depends on the replay
	replayCheck     func(execution, difference string)
	stepInterceptor StepInterceptor
	stepHook        func(Attempt, error)
}

// handler is one task type with what runs it.
type handler struct {
	name        string
	concurrency int // 0: shares that of the worker
	log         taskLog
	client      *Client
	run         taskBody
	// function is set instead of run for the queue of a function.
	function *functionCode
	// step is set if run belongs to a Step.
	step *stepOptions
	// inline is set instead of run for an InlineStep.
	inline bool
	// receiver is the type of the resource that a method step needs.
	receiver reflect.Type
	// warnedOfRules is set once rulesWarning has logged its warning for the function.
	warnedOfRules atomic.Bool
	// warnedOfOrder is the same for messageOrderWarning and codeOrderWarning.
	warnedOfOrder atomic.Bool
	// needsInputs is set once a replay of the function has needed the recorded arguments. All later replays read them.
	needsInputs atomic.Bool
}

// queue returns the name of the handler's queue in a domain, which may be empty.
func (h *handler) queue(domain string) string {
	if domain == "" {
		return h.name
	}
	return domain + ":" + h.name
}

// location returns the file and line of the declaration of a step or function.
func (h *handler) location() string {
	if h.step != nil {
		return h.step.location
	}
	return h.function.location
}

// WorkerOption configures a Worker.
type WorkerOption interface{ applyWorker(o *workerOptions) }

// TaskOption configures one task type of a Worker.
type TaskOption interface{ applyTask(h *handler) }

type workerOption func(o *workerOptions)

func (f workerOption) applyWorker(o *workerOptions) { f(o) }

// Concurrency is an option for a worker or for a single task type; see WithConcurrency.
type Concurrency int

func (n Concurrency) applyWorker(o *workerOptions) { o.concurrency = int(n) }
func (n Concurrency) applyTask(h *handler)         { h.concurrency = int(n) }

// WithConcurrency limits the number of concurrent tasks, from 1 to 1,000. In NewWorker, it sets a
// limit that all task types share; the default is 64. In Handle, it gives that task type a
// separate limit.
func WithConcurrency(n int) Concurrency { return Concurrency(min(max(n, 1), maxConcurrency)) }

// WithName sets the worker's display name, truncated to 200 bytes. A random suffix makes it
// unique. The default is the host name and process id.
func WithName(name string) WorkerOption {
	name = validText(name)
	name = strings.ToValidUTF8(name[:min(len(name), maxWorkerName)], "") // the cut may split a character
	return workerOption(func(o *workerOptions) { o.name = name })
}

// WithDomain makes the worker process only tasks that are routed to the domain. By default, it
// processes the tasks without a domain. The worker does not change triggers, tools or step defaults
// that were registered from outside its domain.
func WithDomain(domain string) WorkerOption {
	return workerOption(func(o *workerOptions) { o.domain = domain })
}

// WithDrainTimeout sets how long Run waits for running handlers after its context ends, before it
// cancels their contexts. The default is 10 seconds.
func WithDrainTimeout(d time.Duration) WorkerOption {
	return workerOption(func(o *workerOptions) { o.drain = d })
}

// WithLeaseTime sets how soon the cluster retries the tasks of this worker if the worker dies, from one
// second to one hour. It applies to all task types, but never lengthens their response timeout. 0 leaves
// the response timeouts as they are. The default is 15 seconds, and applies only to task types that do
// not set responseTimeoutSeconds.
func WithLeaseTime(d time.Duration) WorkerOption {
	if d = max(d, 0); d > 0 {
		d = min(max(d, minLeaseTime), maxLeaseTime)
	}
	return workerOption(func(o *workerOptions) { o.lease, o.leaseOverrides = d, d > 0 })
}

// WithCompletionHook calls f once for each report that gets a final response from the cluster. f
// must be safe for concurrent use, and must return quickly because it blocks the worker.
func WithCompletionHook(f func(Completion)) WorkerOption {
	return workerOption(func(o *workerOptions) { o.hook = f })
}

// Outcome is the cluster's response to a report.
type Outcome string

const (
	// Acknowledged: the report was accepted and is durable on a quorum of nodes.
	Acknowledged Outcome = "acknowledged"
	// Stale: the task had been dispatched again or had ended, so the report changed nothing.
	Stale Outcome = "stale"
	// Refused: the report was rejected and changed nothing.
	Refused Outcome = "refused"
)

// Verdict is a handler's result for its task.
type Verdict string

// The verdicts: success, a retryable failure, a terminal failure, and a task that was returned to
// its queue.
const (
	VerdictCompleted Verdict = "completed"
	VerdictFailed    Verdict = "failed"
	VerdictTerminal  Verdict = "failed terminally"
	VerdictReturned  Verdict = "returned"
)

// Completion describes a report and the cluster's response to it.
type Completion struct {
	Task, Execution string
	Type, Ref       string
	Attempt         int
	Lease           uint64
	Verdict         Verdict
	Output          string // JSON object, when completed
	Reason          string // when failed
	Outcome         Outcome
	At              Position // of an acknowledged report
}

// Task is one attempt at one step of an execution, leased to this worker.
type Task[In any] struct {
	ID, Execution string
	Name          string // of the task type
	Ref           string // reference name in the definition
	Definition    string
	Attempt       int // from 1
	Iteration     int // of the loop it is in
	Correlation   string
	// Lease is a fencing token, which increases with every dispatch of the task. Store it with side
	// effects, and reject writes that have a smaller one.
	Lease uint64
	Input In
	// IdempotencyKey is the same for all attempts of this step, and different for every other step.
	// Pass it to services that deduplicate requests. It is empty until all nodes support it.
	IdempotencyKey string
	// Trace identifies the span of this attempt, and is empty while the cluster has tracing off. With a
	// Propagator, the handler's context already holds it.
	Trace TraceContext
}

// NewWorker returns a worker without handlers. By default, it runs 64 tasks at a time.
func NewWorker(c *Client, opts ...WorkerOption) *Worker {
	host, err := os.Hostname()
	if err != nil {
		host = "worker" // the name is for people
	}
	w := &Worker{client: c, health: new(health), handlers: make(map[string]*handler)}
	w.options = workerOptions{
		name: fmt.Sprintf("%s/%d", host, os.Getpid()), concurrency: defaultConcurrency, drain: defaultDrainTime,
		lease: defaultLeaseTime,
	}
	for _, opt := range opts {
		opt.applyWorker(&w.options)
	}
	return w
}

// Handle registers f as the handler for tasks of type name. It panics if it is called after Run,
// or twice for the same name.
//
// The result of f becomes the task's output. An error or a panic fails the attempt, and the task
// type's retry policy applies. An error from Terminal prevents a retry, and an error from Snooze
// postpones the same attempt. An input that cannot be decoded into In, or an output that is not a
// JSON object, is a terminal failure. The worker renews the lease while f runs. If the lease is
// lost anyway, the context of f is canceled with the cause ErrLeaseLost.
func Handle[In, Out any](w *Worker, name string, f func(context.Context, *Task[In]) (Out, error), opts ...TaskOption) {
	h := &handler{name: name, run: func(ctx context.Context, l *apiv1.LeasedTask) (string, error) {
		t := &Task[In]{
			ID: l.TaskId, Execution: l.ExecutionId, Name: l.Type, Ref: l.Ref, Definition: l.Definition,
			Attempt: int(l.Retry) + 1, Iteration: int(l.Iteration), Correlation: l.Correlation, Lease: l.Lease,
			IdempotencyKey: l.IdempotencyKey, Trace: traceOf(l),
		}
		if err := fit(l.Input, &t.Input); err != nil {
			return "", stepbug.Mark(stepbug.Retry, Terminal(fmt.Errorf("input: %w", err)))
		}
		out, err := f(ctx, t)
		if err != nil {
			return "", err
		}
		text, err := object(out)
		if err != nil {
			return "", stepbug.Mark(stepbug.Park, Terminal(fmt.Errorf("output: %w", err)))
		}
		return text, nil
	}}
	for _, opt := range opts {
		opt.applyTask(h)
	}
	w.add(h)
}

func (w *Worker) add(h *handler) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.running {
		panic("pawl: Handle or Add after Run")
	}
	if w.handlers[h.name] != nil {
		panic("pawl: two handlers for task type " + h.name)
	}
	h.log.log, h.log.taskType = w.client.log, h.name
	h.client = w.client
	w.handlers[h.name] = h
}

// Run registers the worker's declarations (see Register), and waits for the cluster if it is unavailable.
//
// Run receives tasks and runs their handlers until ctx ends. It then shuts down gracefully: it
// stops accepting tasks, returns those that have not started, waits for running handlers up to the
// drain timeout, and reports their results. If a handler returns an error because the drain
// timeout canceled it, its task returns to the queue for another worker. Functions are suspended or
// returned to their queue.
//
// Run returns nil after a graceful shutdown. It returns an error if the cluster rejects the
// worker, if the client's addresses now lead to another cluster (ErrWrongCluster), if its namespace does not
// exist (ErrNoNamespace), or if handlers outlive the drain timeout. Their tasks are dispatched again when their
// leases expire.
// It also returns an error if a declaration is invalid, or needs a newer cluster (errors.ErrUnsupported).
// Run retries the errors of a proxy or of a single address. If the worker has never been connected, Run returns such
// an error after five seconds, or when ctx ends. After a restart of "pawl dev", Run abandons its tasks and serves the new cluster.
//
// If the cluster refuses the worker's credential, Run cancels the handlers and returns
// ErrUnauthenticated or ErrPermissionDenied. With a token file, a token function or a client
// certificate, Run first logs the error and retries for five minutes, so that it recovers when the
// credential is replaced.
func (w *Worker) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if err := w.begin(cancel); err != nil {
		return fmt.Errorf("run worker: %w", err)
	}
	kit, err := w.findKit(ctx)
	if err != nil {
		return fmt.Errorf("run worker: %w", err)
	}
	stopHealth, err := w.serveHealth(kit != nil)
	if err != nil {
		return fmt.Errorf("run worker: %w", err)
	}
	defer stopHealth()
	if kit != nil {
		err = w.runInKit(ctx, kit)
	} else {
		w.options.useBuildFromEnvironment()
		err = w.serve(ctx)
	}
	for _, h := range w.handlers {
		h.log.flush()
	}
	if refusal := w.health.lastRefusal.Load(); err == nil && refusal != nil && !w.health.wasConnected.Load() {
		err = *refusal
	}
	if err != nil {
		return fmt.Errorf("run worker: %w", err)
	}
	return nil
}

// begin marks the worker as running. stop ends Run.
func (w *Worker) begin(stop context.CancelFunc) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.running {
		return errors.New("called twice")
	}
	if len(w.handlers) == 0 {
		return errors.New("no handlers")
	}
	if w.running, w.stop = true, stop; w.killed.Load() {
		stop()
	}
	return nil
}

// serve runs the worker until ctx ends, and starts again after each restart of a development server.
func (w *Worker) serve(ctx context.Context) error {
	if err := w.options.checkBuild(); err != nil {
		return err
	}
	handlers := w.servedHandlers()
	names := slices.Sorted(maps.Keys(handlers))
	for _, name := range names {
		if err := w.checkReceiver(handlers[name]); err != nil {
			return err
		}
	}
	w.client.log.Info("worker started", "types", names, "domain", w.options.domain, "worker", w.options.name, "build", w.options.build,
		"namespace", w.client.effectiveNamespace(ctx))
	w.warnOfRemoteDeclarations(handlers)
	for {
		g := w.client.nodes.generation()
		err := w.serveGeneration(ctx, g, handlers)
		if !errors.Is(err, ErrWrongCluster) || g == w.client.nodes.generation() {
			return err
		}
	}
}

func (w *Worker) serveGeneration(ctx context.Context, g generation, handlers map[string]*handler) error {
	ctx, cancel := context.WithCancel(g.bind(ctx))
	defer cancel()
	lanes, err := w.lanes(handlers)
	if err != nil {
		return err
	}
	err = w.registration().run(ctx, handlers)
	if err != nil && ctx.Err() == nil {
		return err
	}
	if err == nil && w.settings.Registered != nil {
		w.settings.Registered()
	}
	w.health.lanes.Store(&lanes)
	errs := make([]error, len(lanes))
	var all sync.WaitGroup
	for i, l := range lanes {
		l.generation = g
		all.Go(func() {
			if errs[i] = l.run(ctx); errs[i] != nil {
				cancel()
			}
		})
	}
	<-ctx.Done() // A test kit may have omitted all lanes.
	all.Wait()
	return errors.Join(errs...)
}

// lanes groups the handlers that share a concurrency limit. A node counts slots by stream, so each group needs its own.
func (w *Worker) lanes(handlers map[string]*handler) ([]*lane, error) {
	var lanes []*lane
	var functions []string
	shared := newLane(w, w.options.concurrency)
	for _, h := range handlers {
		l := shared
		if h.concurrency > 0 {
			l = newLane(w, h.concurrency)
			lanes = append(lanes, l)
		}
		if l.add(h, w.options.queueDomain()); h.function != nil {
			functions = append(functions, h.name)
		}
	}
	for _, l := range lanes {
		l.otherFunctions = functions
	}
	if len(shared.queues) > maxQueues {
		return nil, fmt.Errorf("%d task types share a stream; at most %d can", len(shared.queues), maxQueues)
	}
	if len(shared.queues) > 0 {
		lanes = append(lanes, shared)
	}
	needsStream := slices.ContainsFunc(lanes, func(l *lane) bool { return l.protocol != 0 })
	for _, l := range lanes {
		l.secondary = needsStream && l.protocol == 0
	}
	return lanes, nil
}

type terminalError struct{ err error }

func (e *terminalError) Error() string { return e.err.Error() }
func (e *terminalError) Unwrap() error { return e.err }

// Terminal wraps err so that the task fails without a retry. Terminal(nil) is nil.
func Terminal(err error) error {
	if err == nil {
		return nil
	}
	return &terminalError{err}
}

type retryAfterError struct {
	err  error
	wait time.Duration
}

func (e *retryAfterError) Error() string { return e.err.Error() }
func (e *retryAfterError) Unwrap() error { return e.err }

// RetryAfter wraps the error of a handler or a step with the delay that a provider has asked for, as in
// a Retry-After header. Under a policy with retryAfter, all tasks with the same key wait for d, and the
// failure uses no attempt. Without such a policy, err is an ordinary failure, and d delays only
// the next attempt of a forward-only function's call. RetryAfter(nil, d) is nil.
func RetryAfter(err error, d time.Duration) error {
	if err == nil {
		return nil
	}
	return &retryAfterError{err, d}
}

type snoozeError struct{ wait time.Duration }

func (e *snoozeError) Error() string { return "snoozed for " + e.wait.String() }

// Snooze returns an error that postpones the same attempt by d, rounded up to whole seconds. It
// does not count as a failure or use up an attempt.
func Snooze(d time.Duration) error { return &snoozeError{max(d, 0)} }

// ErrAbandon makes the worker drop a task without reporting it, as if the worker had crashed. The
// lease expires and the task is dispatched again. Use it to test how a workflow handles crashes.
var ErrAbandon = errors.New("task abandoned")

// errDrained is the cause of the context of a handler that outlived the drain time.
var errDrained = errors.New("worker is shutting down")

// validText makes a text fit into messages: they hold valid UTF-8 only.
func validText(s string) string {
	if utf8.ValidString(s) {
		return s
	}
	b := make([]rune, 0, len(s))
	for _, r := range s { // an invalid byte reads as U+FFFD
		b = append(b, r)
	}
	return string(b)
}
