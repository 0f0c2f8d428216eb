package worker

import (
	"cmp"
	"context"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// MaxCredit bounds the room that a worker may announce at once: more than one
// process keeps busy.
const MaxCredit = 4096

// Service serves WorkerService.
type Service struct {
	node      *node.Node
	reclaimer *reclaimer
}

// NewService returns the worker service of a node. It starts no goroutine.
func NewService(n *node.Node) *Service {
	return &Service{node: n, reclaimer: newReclaimer(n.Gate, n.Deps.After)}
}

// Run returns the leases that reconnected workers no longer hold, until ctx ends.
func (w *Service) Run(ctx context.Context) { w.reclaimer.run(ctx) }

type workConn = connect.BidiStream[apiv1.WorkRequest, apiv1.WorkResponse]

// workStream is one connected worker. The handler's goroutine reads, a second one
// writes; reports under way have none of their own when the Proposer is asynchronous.
type workStream struct {
	request *gate.Request // selects the namespace for checks that have no context
	node    *node.Node
	conn    *workConn
	box     *wire.Outbox[reportAnswer]
	worker  string
	lease   fsm.LeaseRequest
	id      fsm.StreamID
	leases  <-chan fsm.Leased
	leave   context.CancelFunc // no more tasks
	credit  atomic.Int64       // announced and not used
	feed    *node.JournalFeed
	reader  sync.WaitGroup // of answerReads

	reclaimer *reclaimer
	ownSteps  map[string]bool  // read only
	program   *programRecorder // after the stream has begun, only the liveness check uses it
	session   *workerSession
	probe     chan struct{} // makes the writer ask a silent worker to reconnect
	heartbeat atomic.Bool   // a heartbeat is unanswered

	// The writer's own.
	answers  []reportAnswer
	batch    []fsm.Leased
	bytes    int // of the inputs in batch
	msg      apiv1.WorkResponse
	tasks    wire.Pool[apiv1.LeasedTask]
	results  wire.Pool[apiv1.ReportResult]
	position wire.TextCache[fsm.Position]
}

// reportAnswer is the answer to one report.
type reportAnswer struct {
	call   uint64
	at     fsm.Position
	err    error
	notice fsm.LeaseNotice // of a renewal
	// The responses to the reports of a function.
	advance *apiv1.AdvanceResult
	journal *apiv1.Journal
	// The execution and the receipts of an advance, which identify the leases of its local steps.
	exec     fsm.ExecID
	receipts []fsm.CallReceipt
	// unreceived lists the local steps of a repeated advance whose receipts the worker will never get.
	unreceived []fsm.Extension
}

// Work connects a worker until either side ends the stream.
func (w *Service) Work(ctx context.Context, conn *workConn) error {
	if w.node.IsDraining() {
		return wire.ChangeError(wire.ErrDraining)
	}
	first, err := conn.Receive()
	if err != nil {
		return wire.IgnoreEOF(err)
	}
	spec, err := helloSpec(first)
	if err != nil {
		return wire.ChangeError(err)
	}
	functions := ServedFunctions(ctx, w.node, first.Hello)
	if spec.Functions, err = servedCallers(ctx, w.node, first.Hello, functions); err != nil {
		return wire.ChangeError(err)
	}
	spec.Shared = sharedQueues(first.Hello)
	spec.Busy = busySlots(ctx, w.node, first.Hello)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	parked, leave := context.WithCancel(ctx)
	defer leave()
	ws := &workStream{node: w.node, request: gate.RequestOf(ctx), conn: conn, box: wire.NewOutbox[reportAnswer](), worker: spec.Worker, lease: spec.Lease, leave: leave,
		reclaimer: w.reclaimer, session: newWorkerSession(first.Hello), probe: make(chan struct{}, 1), ownSteps: ownSteps(first.Hello)}
	if ws.id, ws.leases, err = w.node.Gate.Park(parked, spec); err != nil {
		return wire.ChangeError(w.node.LogInternal(err))
	}
	ws.credit.Store(int64(spec.Credit))
	ws.program = newProgramRecorder(ctx, w.node, first.Hello, len(functions) > 0)
	ws.program.check(time.Now())
	var stopFeed func()
	ws.feed, stopFeed = w.node.Waiters.Journals.Open(ctx, spec, ws.box.Wake)
	defer stopFeed()

	var writer sync.WaitGroup
	writer.Go(func() {
		ws.write(ctx, parked)
		cancel()
	})
	err = ws.read(ctx, first)
	ws.box.Close()
	leave()
	if err != nil {
		cancel()
	}
	writer.Wait()
	ws.reader.Wait()
	w.node.Background.Go(func() { ReturnRemainingLeases(w.node, ws.leases) })
	return err
}

func helloSpec(first *apiv1.WorkRequest) (fsm.SlotSpec, error) {
	h := first.Hello
	if h == nil {
		return fsm.SlotSpec{}, wire.BadField("hello", "required in the first message")
	}
	if first.Credit < 0 || first.Credit > MaxCredit {
		return fsm.SlotSpec{}, wire.BadField("credit", "must be from 0 to 4096")
	}
	if len(h.Held) > wire.MaxBatch {
		return fsm.SlotSpec{}, wire.BadField("hello.held", "at most 1000 in one message")
	}
	if max(len(h.SharedSteps), len(h.OtherFunctions)) > fsm.MaxQueuesPerWorker {
		return fsm.SlotSpec{}, wire.BadField("hello", "shared_steps and other_functions may each have at most 256 entries")
	}
	lease, err := leaseRequest(h)
	if err = cmp.Or(err, checkHeartbeat(h)); err != nil {
		return fsm.SlotSpec{}, err
	}
	spec := fsm.SlotSpec{Worker: h.Worker, Number: h.Stream, Credit: int(first.Credit), Lease: lease}
	for _, q := range h.Queues {
		spec.Queues = append(spec.Queues, fsm.Queue(q))
	}
	return spec, checkSpec(&spec, "hello.queues")
}

// read takes messages until the client closes its side, which gives nil.
func (ws *workStream) read(ctx context.Context, first *apiv1.WorkRequest) error {
	defer ws.watchLiveness(ctx, first.Hello)()
	held := make([]*apiv1.Report, len(first.Hello.Held))
	leases := make([]fsm.Lease, len(held))
	for i, h := range first.Hello.Held {
		leases[i] = fsm.Lease(h.Lease)
		held[i] = &apiv1.Report{Call: h.Call, TaskId: h.TaskId, Lease: h.Lease, What: &apiv1.Report_Extend{}}
	}
	if first.Hello.ReturnOthers {
		ws.reclaimer.add(ws.id, leases)
		defer ws.reclaimer.drop(ws.id)
	}
	if err := ws.report(ctx, held); err != nil {
		return err
	}
	msg, err := first, error(nil)
	for {
		if err := ws.report(ctx, msg.Reports); err != nil {
			return err
		}
		if err := checkBlock(msg.Heartbeat); err != nil {
			return err
		}
		if ws.returnUnreceived(ctx, ws.session.received(msg)); msg.Heartbeat != nil {
			ws.heartbeat.Store(true)
			wire.Notify(ws.box.Wake)
		}
		if msg, err = ws.conn.Receive(); err != nil {
			return wire.IgnoreEOF(err)
		}
		if msg.Hello != nil {
			return wire.ChangeError(wire.BadField("hello", "only in the first message"))
		}
		if err := ws.addCredit(msg.Credit); err != nil {
			return err
		}
	}
}

func (ws *workStream) addCredit(n int32) error {
	if n == 0 {
		return nil
	}
	if n < 0 || ws.credit.Add(int64(n)) > MaxCredit {
		return wire.ChangeError(wire.BadField("credit", "must not be negative, and at most 4096 may be outstanding"))
	}
	ws.node.Gate.Credit(ws.id, int(n))
	return nil
}

// report proposes a batch of reports.
func (ws *workStream) report(ctx context.Context, reports []*apiv1.Report) error {
	if len(reports) == 0 {
		return nil
	}
	if len(reports) > wire.MaxBatch {
		return wire.ChangeError(wire.BadField("reports", "at most 1000 in one message"))
	}
	if err := ws.box.Begin(ctx, len(reports)); err != nil {
		return err
	}
	var batch renewals
	reports = slices.DeleteFunc(reports, batch.add)
	ws.session.confirm(batch.items)
	ws.renew(ctx, batch) // first, because another report may end one of these leases
	for _, r := range reports {
		if _, reads := r.What.(*apiv1.Report_Read); reads {
			if ws.feed.QueueRead(r) {
				ws.reader.Go(func() { ws.answerReads(ctx) })
			}
			continue
		}
		call := r.Call
		body, err := ws.body(r)
		if err == nil {
			err = ws.node.RedactReport(ctx, body)
		}
		if err != nil {
			ws.box.Put(reportAnswer{call: call, err: err}, true)
			continue
		}
		answer := func(out fsm.Outcome, err error) {
			a := reportAnswer{call: call, at: out.Position, err: err}
			if x := out.Result.Advance; x != nil && err == nil {
				a.advance, a.exec, a.receipts = wire.AdvanceResult(out.Result.Exec, x), out.Result.Exec, x.Receipts
			}
			if c, advances := body.(*fsm.AdvanceFunction); advances {
				ws.session.advanced(c, &a)
			}
			ws.box.Put(a, true)
		}
		ws.node.Async(ctx, gate.Proposal{Body: body}, func(out fsm.Outcome, err error) {
			fail, told := FailureForOversizeOutput(body, err)
			if fail == nil {
				answer(out, err)
				return
			}
			ws.node.Gate.Detach(ctx, answer, func(ctx context.Context) { // this callback must not block
				ws.node.Async(ctx, gate.Proposal{Body: fail}, func(out fsm.Outcome, late error) { answer(out, cmp.Or(late, told)) })
			})
		})
	}
	return nil
}

// body gives the command of a report. Its lease makes it repeatable without a request
// id.
func (ws *workStream) body(r *apiv1.Report) (fsm.Body, error) {
	id, err := wire.ParseTaskID("taskId", r.TaskId)
	if err != nil {
		return nil, err
	}
	lease := fsm.Lease(r.Lease)
	switch what := r.What.(type) {
	case *apiv1.Report_Complete:
		return &fsm.CompleteTask{Task: id, Lease: lease, Output: wire.Payload(what.Complete.GetOutput()), Worker: ws.worker}, nil
	case *apiv1.Report_Fail:
		f := what.Fail
		return &fsm.FailTask{Task: id, Lease: lease, Reason: f.GetReason(), Terminal: f.GetTerminal(), CodeMismatch: CodeMismatch(ws.node, f.GetCodeMismatch()),
			Output: wire.Payload(f.GetOutput()), Worker: ws.worker, RetryAfter: RetryAfter(ws.node, f.GetRetryAfterMillis()), UnusableResult: UnusableResult(ws.node, f),
			Park: requestsParking(ws.node, f), Outdated: f.GetOutdated() && ws.node.Gate.StateVersion() >= fsm.PayloadsAreDeclared}, nil
	case *apiv1.Report_Progress:
		p := what.Progress
		return &fsm.ProgressTask{Task: id, Lease: lease, Output: wire.Payload(p.GetOutput()),
			CallbackSeconds: p.GetCallbackSeconds(), Worker: ws.worker}, nil
	case *apiv1.Report_Extend: // an invalid one, which renewals did not accept
		return &fsm.ExtendLeases{Items: []fsm.Extension{{Task: id, Lease: lease}}}, nil
	case *apiv1.Report_Return:
		return &fsm.ReturnLease{Task: id, Lease: lease, ByWorker: ws.node.Gate.StateVersion() >= fsm.ReturnsRestartPollTimeouts}, nil
	case *apiv1.Report_Advance:
		c, err := wire.AdvanceBody(id, lease, what.Advance, ws.lease)
		if err != nil {
			return nil, err
		}
		ws.markOwnSteps(c)
		omitUnsupportedFields(ws.node, c)
		return c, nil
	}
	return nil, wire.BadField("reports", "one of complete, fail, progress, extend, return, advance, read is required")
}

// write sends tasks and answers until the stream is done or broken. Leases come until parked
// ends, or the worker is known to have a newer stream.
func (ws *workStream) write(ctx, parked context.Context) {
	if ws.conn.Send(nil) != nil { // the headers tell the worker that it is connected
		return
	}
	draining, adrift := ws.node.Draining, ws.node.Deps.Cluster.Adrift()
	leases := ws.leases
	for {
		var goElsewhere *apiv1.GoElsewhere
		ws.batch, ws.bytes = ws.batch[:0], 0
		select {
		case l, ok := <-leases:
			if ok {
				ws.add(l)
				break
			}
			if leases = nil; parked.Err() != nil {
				continue
			}
			goElsewhere = &apiv1.GoElsewhere{Reason: "the worker has a newer stream"}
		case <-ws.box.Wake:
		case <-ws.probe:
			goElsewhere = &apiv1.GoElsewhere{Reason: "the worker did not renew a lease", LeaderAddress: ws.node.Deps.Cluster.LeaderAddr()}
		case <-draining:
			draining, adrift, goElsewhere = nil, nil, ws.node.Elsewhere()
			ws.leave()
		case <-adrift:
			adrift, goElsewhere = nil, ws.node.Elsewhere()
			ws.leave()
		case <-ctx.Done():
			return
		}
		ws.gather(leases)
		done := ws.fill(ctx, goElsewhere)
		if ws.heartbeat.Swap(false) || len(ws.msg.Tasks)+len(ws.msg.Results)+len(ws.msg.Journals) > 0 || ws.msg.JournalsDropped || goElsewhere != nil {
			ws.session.sending(ws.batch, ws.answers, proto.Size(&ws.msg))
			if err := ws.conn.Send(&ws.msg); err != nil {
				ReturnLeases(ws.node, ws.batch)
				return
			}
		}
		if done {
			return
		}
	}
}

// gather waits for no time, but lets others run as long as that brings more: the entry
// that woke the writer usually has many tasks and answers for one worker, and a message
// costs far more than what is in it.
func (ws *workStream) gather(leases <-chan fsm.Leased) {
	for range wire.BatchTasks {
		before := len(ws.batch) + ws.box.Len()
		ws.takeLeases(leases)
		runtime.Gosched()
		ws.takeLeases(leases)
		if len(ws.batch)+ws.box.Len() == before {
			return
		}
	}
}

// takeLeases takes the leases that are there, up to the bounds of a message.
func (ws *workStream) takeLeases(leases <-chan fsm.Leased) {
	for len(ws.batch) < wire.BatchTasks && ws.bytes < wire.BatchBytes {
		select {
		case l, ok := <-leases:
			if !ok {
				return
			}
			ws.add(l)
		default:
			return
		}
	}
}

func (ws *workStream) add(l fsm.Leased) {
	ws.batch = append(ws.batch, l)
	ws.bytes += l.PayloadBytes()
}

// fill makes the next message and reports whether it is the last.
func (ws *workStream) fill(ctx context.Context, goElsewhere *apiv1.GoElsewhere) (done bool) {
	if ws.box.IsClosed() && len(ws.batch) > 0 {
		// The worker has no way to report any more.
		ReturnLeases(ws.node, ws.batch)
		ws.batch = ws.batch[:0]
	}
	had := len(ws.batch)
	ws.batch = prepareLeases(ctx, ws.node, ws.batch)
	if back := had - len(ws.batch); back > 0 { // the worker still has room for them
		ws.node.Gate.Credit(ws.id, back)
	}
	ws.credit.Add(-int64(len(ws.batch)))
	ws.msg.Tasks = ws.tasks.Get(len(ws.batch))
	for i := range ws.batch {
		wire.FillLeasedTask(ws.msg.Tasks[i], &ws.batch[i])
	}
	ws.feed.Take(&ws.msg)
	ws.answers, done = ws.box.Take(ws.answers)
	ws.msg.Results = ws.results.Get(len(ws.answers))
	for i := range ws.answers {
		a, m := &ws.answers[i], ws.msg.Results[i]
		m.Call, m.Position, m.Error, m.Advance, m.Journal = a.call, "", nil, a.advance, a.journal
		m.CancelRequested, m.Dropped = a.notice.CancelRequested, a.notice.Dropped
		if a.err != nil {
			m.Error = ws.node.DescribeRefusal(a.err)
		} else {
			m.Position = ws.position.Get(a.at, a.at.String)
		}
	}
	ws.msg.GoElsewhere = goElsewhere
	if skipped := ws.node.Deps.Skipped; skipped != nil {
		ws.msg.SkippedMillis = skipped().Milliseconds()
	}
	return done
}
