package service

import (
	"context"
	"sync"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

type sessionConn = connect.BidiStream[apiv1.SessionRequest, apiv1.SessionResponse]

// session is one busy client. The handler's goroutine reads, a second one writes.
type session struct {
	node *node.Node
	conn *sessionConn
	box  *wire.Outbox[sessionAnswer]
	// lookups counts the goroutines that check the permission for a wait.
	lookups sync.WaitGroup

	mu      sync.Mutex
	waiting map[*node.Waiter]struct{} // to be taken out when the stream ends

	// The writer's own.
	answers  []sessionAnswer
	msg      apiv1.SessionResponse
	started  wire.Pool[apiv1.SessionStarted]
	ended    wire.Pool[apiv1.SessionEnded]
	position wire.TextCache[fsm.Position]
}

// sessionAnswer is the answer to a start, or the end of an execution.
type sessionAnswer struct {
	call uint64
	exec fsm.ExecID
	at   fsm.Position
	err  error
	// x is set when the execution has ended.
	x *fsm.ExecutionInfo
	// isEnd tells the two kinds apart also when err is set.
	isEnd bool
	// wait asks the writer to watch the execution that was started.
	wait     bool
	existing bool
	differs  bool
	// definition is the argument of Gate.RequireResult for the end of the execution.
	definition string
}

// Session takes starts and waits until either side ends the stream.
func (x *executions) Session(ctx context.Context, conn *sessionConn) error {
	if x.node.IsDraining() {
		return wire.ChangeError(wire.ErrDraining)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ss := &session{node: x.node, conn: conn, box: wire.NewOutbox[sessionAnswer](), waiting: make(map[*node.Waiter]struct{})}
	var writer sync.WaitGroup
	writer.Go(func() {
		ss.write(ctx)
		cancel()
	})
	err := ss.read(ctx)
	ss.box.Close()
	if err != nil {
		cancel()
	}
	writer.Wait()
	ss.lookups.Wait()
	ss.forget()
	return err
}

// forget takes out what is still waited for.
func (ss *session) forget() {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	for w := range ss.waiting {
		ss.node.Waiters.Remove(w)
	}
}

// read takes messages until the client closes its side, which gives nil.
func (ss *session) read(ctx context.Context) error {
	for {
		msg, err := ss.conn.Receive()
		if err != nil {
			return wire.IgnoreEOF(err)
		}
		calls := len(msg.Starts) + len(msg.Waits)
		if calls > wire.MaxBatch {
			return wire.ChangeError(wire.BadField("starts", "at most 1000 starts and waits in one message"))
		}
		if err := ss.box.Begin(ctx, calls); err != nil {
			return err
		}
		for _, st := range msg.Starts {
			ss.start(ctx, st)
		}
		for _, w := range msg.Waits {
			id, err := wire.ParseExecID("executionId", w.ExecutionId)
			if err != nil {
				ss.box.Put(sessionAnswer{call: w.Call, err: err, isEnd: true}, true)
				continue
			}
			ss.wait(ctx, w.Call, id)
		}
	}
}

// wait watches an execution that an earlier call has started, if the caller may see its result.
func (ss *session) wait(ctx context.Context, call uint64, id fsm.ExecID) {
	if !ss.node.Gate.DependsOnDefinition(ctx) {
		ss.watch(ctx, call, id, 0, "")
		return
	}
	ss.lookups.Go(func() { // the lookup may need the leader or the archive
		lookup, cancel := context.WithTimeout(ctx, wire.DefaultDeadline)
		defer cancel()
		definition, err := ss.node.AdmitWait(lookup, id)
		if err != nil {
			ss.box.Put(sessionAnswer{call: call, exec: id, err: err, isEnd: true}, true)
			return
		}
		ss.watch(ctx, call, id, 0, definition)
	})
}

// start proposes a start. Its errors are answers.
func (ss *session) start(ctx context.Context, st *apiv1.SessionStart) {
	call, wait := st.Call, st.Wait
	refuse := func(err error) { ss.box.Put(sessionAnswer{call: call, err: err}, true) }
	if st.Start == nil {
		refuse(wire.BadField("start", "required"))
		return
	}
	body, err := wire.StartBody(st.Start)
	if err != nil {
		refuse(err)
		return
	}
	id, err := wire.RequestID(st.Start.RequestId)
	if err != nil {
		refuse(err)
		return
	}
	propose := func() {
		ss.node.Async(ctx, gate.Proposal{ID: id, Body: body, Trace: traceOfStart(st.Start), Streamed: true}, func(out fsm.Outcome, err error) {
			if err != nil {
				refuse(err)
				return
			}
			ss.box.Put(sessionAnswer{
				call: call, exec: out.Result.Exec, at: out.Position, existing: out.Result.Repeated, differs: out.Result.Mismatch != 0, wait: wait,
				definition: gate.StartedDefinition(body),
			}, !wait)
		})
	}
	if len(body.Definition) == 0 {
		propose()
		return
	}
	ss.node.Background.Go(func() { // parsing takes another process
		if err := ss.node.CheckInline(ctx, body); err != nil {
			refuse(err)
			return
		}
		propose()
	})
}

// watch answers call when the execution has ended.
// The execution ran at index since; 0 when that is not known.
func (ss *session) watch(ctx context.Context, call uint64, id fsm.ExecID, since uint64, definition string) {
	w := &node.Waiter{Exec: id, Brief: true}
	w.Ended = func(x *fsm.ExecutionInfo, at fsm.Position) {
		ss.mu.Lock()
		delete(ss.waiting, w)
		ss.mu.Unlock()
		ss.box.Put(sessionAnswer{call: call, exec: id, at: at, x: x, isEnd: true, definition: definition}, true)
	}
	ss.mu.Lock()
	ss.waiting[w] = struct{}{}
	ss.mu.Unlock()
	known, err := ss.node.Waiters.Watch(ctx, w, since)
	if err != nil {
		ss.unwatch(w, call, err)
		return
	}
	if !known {
		// A start that another node answered may be ahead of this one.
		ss.node.Background.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, wire.DefaultDeadline)
			defer cancel()
			if err := ss.node.Waiters.MustExist(ctx, w); err != nil && ss.node.Waiters.Remove(w) {
				ss.unwatch(w, call, err)
			}
		})
	}
}

func (ss *session) unwatch(w *node.Waiter, call uint64, err error) {
	ss.mu.Lock()
	delete(ss.waiting, w)
	ss.mu.Unlock()
	ss.box.Put(sessionAnswer{call: call, exec: w.Exec, err: err, isEnd: true}, true)
}

// write sends answers until the stream is done or broken.
func (ss *session) write(ctx context.Context) {
	if ss.conn.Send(nil) != nil { // the headers tell the client that it is connected
		return
	}
	draining, adrift := ss.node.Draining, ss.node.Deps.Cluster.Adrift()
	sent := false // elsewhere
	for {
		goElsewhere := false
		select {
		case <-ss.box.Wake:
		case <-draining:
			draining, adrift, goElsewhere = nil, nil, true
		case <-adrift:
			adrift, goElsewhere = nil, true
		case <-ctx.Done():
			return
		}
		ss.box.Gather()
		sent = sent || goElsewhere
		done := ss.fill(ctx, goElsewhere)
		if len(ss.msg.Started)+len(ss.msg.Ended) > 0 || goElsewhere {
			if ss.conn.Send(&ss.msg) != nil {
				return
			}
		}
		// A client that was sent elsewhere and has closed waits for nothing here.
		if done || sent && ss.box.IsClosed() {
			return
		}
	}
}

// fill makes the next message and reports whether it is the last.
func (ss *session) fill(ctx context.Context, goElsewhere bool) (done bool) {
	ss.answers, done = ss.box.Take(ss.answers)
	ends := 0
	for i := range ss.answers {
		if ss.answers[i].isEnd {
			ends++
		}
	}
	ss.msg.Started = ss.started.Get(len(ss.answers) - ends)
	ss.msg.Ended = ss.ended.Get(ends)
	started, ended := ss.msg.Started, ss.msg.Ended
	for i := range ss.answers {
		a := &ss.answers[i]
		if a.isEnd {
			if a.err == nil {
				a.err = ss.node.Gate.RequireResult(ctx, a.definition)
			}
			ss.fillEnded(ended[0], a)
			ended = ended[1:]
			continue
		}
		ss.fillStarted(started[0], a)
		started = started[1:]
		switch {
		case a.wait && a.existing: // see node/result_access.go
			ss.wait(ctx, a.call, a.exec)
		case a.wait:
			ss.watch(ctx, a.call, a.exec, a.at.Index, a.definition)
		}
	}
	ss.msg.GoElsewhere = nil
	if goElsewhere {
		ss.msg.GoElsewhere = ss.node.Elsewhere()
	}
	return done
}

func (ss *session) fillStarted(m *apiv1.SessionStarted, a *sessionAnswer) {
	m.Call, m.ExecutionId, m.Position, m.Existing, m.DifferentInput, m.Error = a.call, "", "", a.existing, a.differs, nil
	if a.err != nil {
		m.Error = ss.node.DescribeRefusal(a.err)
		return
	}
	m.ExecutionId = a.exec.String()
	m.Position = ss.position.Get(a.at, a.at.String)
}

func (ss *session) fillEnded(m *apiv1.SessionEnded, a *sessionAnswer) {
	m.Call, m.ExecutionId, m.Error = a.call, wire.ExecIDText(a.exec), nil
	m.Status, m.Output, m.Reason, m.Position = 0, "", "", ""
	if a.err != nil {
		m.Error = ss.node.DescribeRefusal(a.err)
		return
	}
	if err := a.x.OutputError(); err != nil {
		m.Error = ss.node.DescribeRefusal(err)
		return
	}
	m.Status = apiv1.Execution_Status(a.x.Status)
	m.Output = wire.Text(a.x.Output)
	m.Reason = wire.ValidText(a.x.Reason)
	m.Position = ss.position.Get(a.at, a.at.String)
}
