package pawl

import (
	"cmp"
	"container/list"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"maps"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/replay"
)

// maxLeases limits the dispatched tasks of a lane: those that it holds, those whose verdict is
// unanswered, and those that it has granted credit for. All must fit into a hello, because a node
// revokes the leases that are missing there. Local steps do not count, because a node never revokes them.
const maxLeases = maxBatch

// creditPart says which room is worth a message of its own: more than this part of what the node may
// still use. Less goes with the next report.
const creditPart = 16

// A proxy that limits request bodies closes the stream at a large report. After maxInterruptions, a report above
// largeReport bytes waits for largeReportDelay on each new stream, so that it does not block the other reports.
const (
	largeReport      = 512 << 10
	maxInterruptions = 2
	largeReportDelay = 3 * time.Second
)

// lane is a part of a worker with room of its own: one stream at a time, the tasks
// that came by it, and the reports that are to be answered. Tasks and reports outlive
// the stream.
type lane struct {
	worker      *Worker
	name        string
	concurrency int
	queues      []string
	handlers    map[string]*handler
	protocol    uint32 // the function protocol; 0 if the lane serves no function
	secondary   bool   // the lane may poll, but another lane needs a stream
	generation  generation

	sharedSteps, otherFunctions []string // as in Hello

	skippedMillis atomic.Int64 // the time that a test cluster has skipped
	connected     atomic.Bool  // a node has responded on the current stream

	wake chan struct{} // there is something to send, or nothing is left to do

	mu       sync.Mutex
	jobs     map[*job]struct{}  // leases that the lane renews
	reports  map[uint64]*report // unanswered
	verdicts int                // those of them that end the lease of a dispatched task
	queue    []*report          // to send on this stream
	last     uint64             // call number
	streams  uint64             // begun so far
	open     int                // room that the node may still use on this stream
	leaving  bool               // takes nothing new

	busy       int                     // slots in use, at most concurrency
	results    int                     // step results that keep a slot until they are acknowledged; busy does not include them
	uncredited int                     // those of them that have not been sent on this stream
	backlog    []*job                  // jobs that wait for a slot
	locals     int                     // jobs that are local steps
	runs       map[string]*functionRun // by task id
	waiting    list.List               // the runs that wait without a local step, oldest first
	renewer    *time.Timer
	renewAt    time.Time // zero if renewer is not running
	freeze     freezeDetector
}

func newLane(w *Worker, concurrency int) *lane {
	return &lane{
		// Nodes tell by the name which leases are whose, so no two streams share one.
		name:   w.options.name + "/" + rand.Text()[:8],
		worker: w, concurrency: concurrency, handlers: make(map[string]*handler),
		wake: make(chan struct{}, 1), jobs: make(map[*job]struct{}), reports: make(map[uint64]*report),
		runs: make(map[string]*functionRun),
	}
}

func (l *lane) add(h *handler, domain string) {
	l.handlers[h.name] = h
	if h.function != nil || h.inline {
		l.protocol = replay.Protocol
	}
	if h.step != nil && h.step.shared || h.step == nil && h.function == nil { // A task handler belongs to no function.
		l.sharedSteps = append(l.sharedSteps, h.name)
	}
	l.queues = append(l.queues, h.queue(domain))
	if extra := l.worker.options.stepQueueDomain(); h.step != nil && extra != "" && extra != domain {
		l.queues = append(l.queues, h.queue(extra))
	}
	slices.Sort(l.queues)
}

// run serves until ctx ends and drains then.
func (l *lane) run(ctx context.Context) error {
	defer l.watch()()
	err := l.keep(ctx)
	l.leave()
	if l.worker.killed.Load() {
		l.cancelJobs(ErrLeaseLost)
		return ErrAbandon
	}
	if errors.Is(err, ErrWrongCluster) || isDenial(err) || isNamespaceError(err) { // nobody can accept the results
		l.cancelJobs(ErrLeaseLost)
		refusal := *fault(err)
		refusal.Definite = true // the error concerns the worker, not one of its reports
		return &refusal
	}
	drainErr := l.drain(context.WithoutCancel(ctx))
	if errors.Is(drainErr, ErrWrongCluster) {
		l.cancelJobs(ErrLeaseLost)
	}
	return cmp.Or(err, drainErr)
}

// leave returns the backlog and all tasks that arrive from now on, and evicts the functions.
func (l *lane) leave() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.leaving = true
	for _, j := range l.backlog {
		delete(l.jobs, j)
		l.returnLocked(j)
	}
	l.backlog = nil
	for _, r := range l.runs {
		l.evictLocked(r)
	}
}

// drain lets handlers finish and waits until their reports are answered.
func (l *lane) drain(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, l.worker.options.drain+lastWords)
	defer cancel()
	late := time.AfterFunc(l.worker.options.drain, func() { l.cancelJobs(errDrained) })
	defer late.Stop()
	err := l.keep(ctx)
	l.mu.Lock()
	jobs, reports := len(l.jobs), len(l.reports)
	l.mu.Unlock()
	if jobs+reports > 0 && err == nil {
		err = fmt.Errorf("stopped with %d tasks running and %d reports unacknowledged", jobs, reports)
	}
	return err
}

func (l *lane) cancelJobs(cause error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for j := range l.jobs {
		j.cancel(cause)
	}
}

// idle reports whether a draining lane has nothing left to report. A killed worker reports nothing.
func (l *lane) idle() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.leaving && (len(l.jobs)+len(l.reports) == 0 || l.worker.killed.Load())
}

// keep connects again and again until ctx ends or the lane is idle.
func (l *lane) keep(ctx context.Context) error {
	pause := backoff{first: reconnectFirst, most: reconnectMost}
	refusals := refusals{client: l.worker.client, health: l.worker.health, message: "worker stream failed; reconnecting"}
	for ctx.Err() == nil && !l.idle() {
		began := time.Now()
		err := l.serve(ctx)
		if ctx.Err() != nil || l.idle() {
			break
		}
		refusals.attempted(began)
		switch {
		case err == nil:
		case !refused(err):
			refusals.warn(err)
		case !refusals.tolerate(err):
			return err
		}
		if time.Since(began) > reconnectMost {
			pause.reset()
		}
		_ = sleep(ctx, pause.next(0)) // the loop looks at ctx
		if err := l.worker.registerBuildAgain(ctx); err != nil && ctx.Err() == nil {
			return err
		}
	}
	return nil
}

// refused reports whether the error of a stream can stop the worker. See refusals.tolerate.
func refused(err error) bool {
	var e *Error
	if !errors.As(err, &e) {
		return false
	}
	switch e.Code {
	case "malformed", codeWrongCluster, connect.CodeUnimplemented.String(), connect.CodeInvalidArgument.String(),
		codeUnauthenticated, codePermissionDenied, codeTLSRequired, codeNoStreams, codeNoNamespace, codeNamespacesUnsupported:
		return true
	}
	return false
}

// serve sends and receives on one stream until it ends. When ctx ends it closes its
// side and takes the last answers.
func (l *lane) serve(ctx context.Context) error {
	if err := l.worker.client.locate(withHTTP2Probe(ctx)); err != nil {
		return err
	}
	alive, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	if l.protocol != 0 {
		alive = context.WithValue(alive, needsStreamKey{}, "durable functions")
	} else if l.worker.options.application() != "" { // A poll cannot carry the name.
		alive = context.WithValue(alive, needsStreamKey{}, "the workers of a named application")
	}
	conn, err := l.worker.client.workers.Work(alive)
	if err != nil {
		return err
	}
	// A node that does not read must not hold up the end.
	unguard := context.AfterFunc(ctx, func() { time.AfterFunc(2*closeTime, cancel) })
	defer unguard()
	s := &workStream{lane: l, conn: conn, ended: make(chan error, 1), elsewhere: make(chan struct{}), sending: make(chan struct{}, 1)}
	var receiver sync.WaitGroup
	receiver.Go(func() { s.ended <- s.receive() })
	err = s.send(ctx)
	cancel()
	receiver.Wait()
	s.heartbeats.Wait()
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// hello is the first message of a stream: it names the leases that are still held, also
// those whose verdict has no answer. Everything unanswered is queued, as the node knows nothing of earlier streams.
func (l *lane) hello() *apiv1.WorkRequest {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.streams++
	h := &apiv1.Hello{
		Worker: l.name, Stream: l.streams, Queues: l.queues, ReturnOthers: true, FunctionProtocol: l.protocol,
		LeaseMillis: l.worker.options.lease.Milliseconds(), LeaseOverrides: l.worker.options.leaseOverrides,
		HeartbeatMillis: heartbeatInterval.Milliseconds(), SharedSteps: l.sharedSteps, OtherFunctions: l.otherFunctions,
		Application: l.worker.options.application(),
	}
	l.markStaleLocked()
	l.queue = l.queue[:0]
	holders := make([]*job, 0, len(l.jobs)+l.verdicts)
	for _, r := range l.reports {
		if r.extends() { // to be named as held
			l.dropLocked(r)
			continue
		}
		l.resendLocked(r)
		if r.endsDispatch() {
			holders = append(holders, r.job)
		}
	}
	slices.SortFunc(l.queue, func(a, b *report) int { return cmp.Compare(a.call, b.call) })
	holders = slices.AppendSeq(holders, maps.Keys(l.jobs))
	for _, j := range holders {
		r := l.renewLocked(j)
		if j.caller != nil { // It may not fit into the hello.
			l.queueLocked(r)
			continue
		}
		r.sent = true
		h.Held = append(h.Held, heldLease(j.task, r.call))
	}
	l.listLocalLocked(h)
	l.open, l.uncredited = 0, l.results
	msg := &apiv1.WorkRequest{Hello: h, Credit: l.creditLocked()}
	token(l.wake)
	return msg
}

// resendLocked schedules an unanswered report for a new stream.
func (l *lane) resendLocked(r *report) {
	if r.sent && r.payloadBytes() > largeReport {
		if r.interruptions++; r.interruptions == maxInterruptions {
			r.job.handler.log.warn("a large report was interrupted repeatedly; the connection is unstable, "+
				"or a proxy limits request bodies (client_max_body_size in nginx)", "task", r.body.TaskId)
		}
	}
	r.sent, r.queued, r.uncredited = false, false, r.holdsSlot
	if r.interruptions >= maxInterruptions {
		l.laterLocked(r, largeReportDelay)
	} else {
		l.queueLocked(r)
	}
}

// roomLocked returns the credit that the lane could grant. The credit for a result's slot travels with the result, so
// one commit can store the result and dispatch the next task. That task waits in the backlog for the acknowledgement.
func (l *lane) roomLocked() int {
	if l.leaving {
		return 0
	}
	dispatched := len(l.jobs) - l.locals + l.verdicts
	return max(min(l.concurrency-l.busy-l.uncredited-len(l.backlog), maxLeases-dispatched)-l.open, 0)
}

// creditLocked announces that room.
func (l *lane) creditLocked() int32 {
	n := l.roomLocked()
	l.open += n
	return int32(n) //nolint:gosec // at most maxConcurrency
}

// reportLocked numbers a report. It is not queued yet.
func (l *lane) reportLocked(j *job, body *apiv1.Report) *report {
	l.last++
	body.Call = l.last
	r := &report{call: l.last, job: j, body: body, pause: backoff{first: reconnectFirst, most: pauseMost}}
	l.reports[r.call] = r
	if r.endsDispatch() {
		l.verdicts++
	}
	return r
}

func (l *lane) dropLocked(r *report) {
	delete(l.reports, r.call)
	if r.endsDispatch() {
		l.verdicts--
	}
	if r.holdsSlot {
		l.results--
		l.releaseLocked(0)
	}
}

func (l *lane) queueLocked(r *report) {
	if r.queued {
		return
	}
	r.queued = true
	if r.extends() { // A renewal must not wait for the upload of results.
		l.queue = slices.Insert(l.queue, 0, r)
	} else {
		l.queue = append(l.queue, r)
	}
	token(l.wake)
}

// hasMessageLocked reports whether there are reports or enough new credit to send.
func (l *lane) hasMessageLocked() bool { return len(l.queue) > 0 || l.roomLocked()*creditPart > l.open }

// wakeSenderLocked wakes the sender if it has a message to send, or if a draining lane may have become idle.
func (l *lane) wakeSenderLocked() {
	if l.leaving || l.hasMessageLocked() {
		token(l.wake)
	}
}

// mayBatch reports whether other jobs are running, whose reports could share the next message.
func (l *lane) mayBatch() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.jobs) > 1
}

// next takes the next message from the queue, nil when there is nothing to say.
func (l *lane) next() *apiv1.WorkRequest {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.hasMessageLocked() || l.worker.killed.Load() {
		return nil
	}
	msg := new(apiv1.WorkRequest)
	size, n, now := 0, 0, time.Now()
	for _, r := range l.queue {
		if n == maxBatch || size > batchBytes {
			break
		}
		n++
		if r.uncredited {
			l.uncredited--
		}
		r.queued, r.sent, r.uncredited = false, true, false
		if r.firstSent.IsZero() {
			r.firstSent = now
		}
		size += r.payloadBytes()
		msg.Reports = append(msg.Reports, r.body)
	}
	l.queue = slices.Delete(l.queue, 0, n)
	msg.Credit = l.creditLocked()
	return msg
}

// answered takes the answer to a report, and gives what to tell the hook.
func (l *lane) answered(res *apiv1.ReportResult) (c Completion, tell bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.reports[res.Call]
	if r == nil {
		return Completion{}, false
	}
	outcome := outcomeOf(res.Error)
	if outcome == "" {
		l.laterLocked(r, time.Duration(res.Error.GetRetryAfterMillis())*time.Millisecond)
		return Completion{}, false
	}
	l.worker.invocation.noteResult(r, res)
	l.dropLocked(r)
	if r.response != nil {
		r.response <- res
		return Completion{}, false
	}
	if r.isRequest() {
		r.job.run.trackGrantsLocked(r.body.GetAdvance(), res.Advance)
		r.job.run.inbox.answer = res
		token(r.job.run.wake)
		return Completion{}, false
	}
	if r.extends() {
		l.renewedLocked(r.job, res)
		return Completion{}, false
	}
	if _, completes := r.body.What.(*apiv1.Report_Complete); completes && outcome == Refused && res.Error.Code != codePermissionDenied {
		// Without a verdict that can be taken, the task would come again and again.
		l.queueLocked(l.reportLocked(r.job, &apiv1.Report{
			TaskId: r.body.TaskId, Lease: r.body.Lease,
			What: failed(fmt.Errorf("output refused: %s", res.Error.Message), true),
		}))
	}
	return r.completion(outcome, res.Position), true
}

// outcomeOf classifies the response to a report. It returns "" if the report must be sent again.
func outcomeOf(refusal *apiv1.ErrorDetail) Outcome {
	if refusal == nil {
		return Acknowledged
	}
	switch e := fromDetail(refusal, nil); {
	case errors.Is(e, ErrLeaseLost), errors.Is(e, ErrNotFound):
		return Stale
	case e.passes(), !e.Definite, e.Code == codeUnauthenticated: // The next stream may have a new token.
		return ""
	}
	return Refused
}

// tell passes the answer to a report on: to the hook, and to the log when work was in vain.
func (l *lane) tell(c Completion, refusal *apiv1.ErrorDetail) {
	if c.Verdict == VerdictCompleted && c.Outcome != Acknowledged {
		l.handlers[c.Type].log.warn("task result was rejected", "execution", c.Execution, "task", c.Task, "attempt", c.Attempt, "err", refusal.GetMessage())
	}
	if hook := l.worker.options.hook; hook != nil {
		hook(c)
	}
}

// laterLocked sends a report again after a pause. Its lease makes that safe.
func (l *lane) laterLocked(r *report, atLeast time.Duration) {
	r.sent = false
	stream := l.streams // A later stream schedules the report itself.
	time.AfterFunc(r.pause.next(atLeast), func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.reports[r.call] == r && !r.sent && l.streams == stream {
			l.queueLocked(r)
		}
	})
}

// workStream is one stream of a lane. It has one goroutine each for reports, heartbeats and responses.
type workStream struct {
	lane      *lane
	conn      *connect.BidiStreamForClientSimple[apiv1.WorkRequest, apiv1.WorkResponse]
	ended     chan error    // gets the error of the stream's end
	elsewhere chan struct{} // closed when the node is about to stop

	received     atomic.Uint64 // responses that have been handled
	sending      chan struct{} // a semaphore for the sending side of conn
	heartbeats   sync.WaitGroup
	heartbeatDue atomic.Bool
}

// send says hello and sends whatever there is to say, at once when the stream is idle
// and else with what has gathered. It gives the error of the stream's end.
func (s *workStream) send(ctx context.Context) error {
	l := s.lane
	if s.conn.Send(l.hello()) != nil {
		return late(s.ended) // Receive has the reason
	}
	done := make(chan struct{})
	defer close(done)
	s.heartbeats.Go(func() { s.sendHeartbeats(done) })
	for {
		select {
		case <-l.wake:
		case err := <-s.ended:
			return err
		case <-s.elsewhere:
			return s.close()
		case <-ctx.Done():
			l.leave()
			return s.close()
		}
		if l.mayBatch() {
			runtime.Gosched() // handlers that end together share a message
		}
		if s.flush() != nil {
			return late(s.ended)
		}
		if l.idle() {
			return s.close()
		}
	}
}

// flush sends all queued messages.
func (s *workStream) flush() error {
	s.sending <- struct{}{}
	defer func() { <-s.sending }()
	for {
		msg := s.withHeartbeat(s.lane.next())
		if msg == nil {
			return nil
		}
		if err := s.conn.Send(msg); err != nil {
			return err
		}
	}
}

// close ends this side: the node sends no more tasks, answers what it has, and ends
// its own.
func (s *workStream) close() error {
	s.sending <- struct{}{}   // It is never released, so no heartbeat follows.
	_ = s.conn.CloseRequest() // a stream that is broken has ended as well
	return late(s.ended)
}

func (s *workStream) receive() error {
	l, leaving := s.lane, false
	defer l.connected.Store(false)
	for {
		msg, err := s.conn.Receive()
		if err != nil {
			return err
		}
		if !l.connected.Swap(true) && !l.secondary {
			l.worker.health.wasConnected.Store(true)
		}
		l.worker.invocation.noteResponse(l)
		l.skippedMillis.Store(msg.SkippedMillis)
		for _, res := range msg.Results {
			l.worker.client.logCallWarnings(res.GetAdvance().GetCalls())
			if c, tell := l.answered(res); tell {
				l.tell(c, res.Error)
			}
		}
		if len(msg.Journals) > 0 || msg.JournalsDropped {
			l.receiveJournals(msg.Journals, msg.JournalsDropped)
		}
		for _, t := range msg.Tasks {
			l.begin(t)
		}
		s.received.Add(1)
		l.mu.Lock()
		l.wakeSenderLocked()
		l.mu.Unlock()
		if msg.GoElsewhere != nil && !leaving {
			leaving = true
			close(s.elsewhere)
		}
	}
}
