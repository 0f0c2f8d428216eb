package fsm_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// requestWorld sends requests to functions while clients, workers and operators act at random. Its workers keep their
// own record of the requests that they have processed, and the outcomes must agree with that record.
type requestWorld struct {
	*twin
	r        *rand.Rand
	requests []types.ExecID
	targets  []types.ExecID
	leases   []command.Leased
	// processed has the wait through which a worker has processed a request, and replied has the reply.
	processed map[types.ExecID]types.TaskID
	replied   map[types.ExecID]string
	// unread holds the requests that have ended as unread, and have not been retried.
	unread   map[types.ExecID]bool
	outcomes map[string]int
}

func TestRandomRequestsAreProcessedAtMostOnceAndEndTruthfully(t *testing.T) {
	first, outcomes := seed.Of(t), map[string]int{}
	for run := range seed.Runs(t, 12) {
		w := &requestWorld{twin: newTwin(t), r: rand.New(rand.NewPCG(first, run)), outcomes: outcomes,
			processed: map[types.ExecID]types.TaskID{}, replied: map[types.ExecID]string{}, unread: map[types.ExecID]bool{}}
		w.restoreEvery, w.told = 97, w.checkEnds
		w.must(registerCart())
		w.must(editedRequest(`"timeoutSeconds":8,"timeoutPolicy":"TIME_OUT_WF",`))
		if run%3 == 2 {
			policyRig{w.twin}.policy(`"workflows":["cart"],"concurrency":1`)
		}
		for range 400 {
			w.act()
			if err := verify.PendingRequests(w.a); err != nil {
				t.Fatalf("run %d, index %d: %v", run, w.index, err)
			}
		}
		w.endTargets()
	}
	for _, want := range []string{"reply", "moved", "BadRequest", "NotRunning", "Unanswered", "Canceled", "TimedOut"} {
		if outcomes[want] == 0 {
			t.Errorf("got the outcomes %v, want %s among them", outcomes, want)
		}
	}
	t.Log(outcomes)
}

// try applies a command. Some entries have almost no budget, so that other commands overtake their background work.
func (w *requestWorld) try(b command.Body) command.Result {
	if w.r.IntN(3) > 0 {
		return w.do(b)
	}
	w.index++
	budget, entry := w.r.IntN(6), (&command.Entry{Time: w.now, Commands: []*command.Command{{Body: b}}}).AppendTo(nil)
	var out *state.Applied
	for _, s := range []*state.State{w.b, w.a} {
		e := w.decode(entry)
		apply.Begin(s, w.index, e)
		s.Scratch.Left = budget
		apply.Run(s, e)
		out = apply.Finish(s)
	}
	w.checkEnds(out)
	return out.Results[0]
}

func (w *requestWorld) recent(ids []types.ExecID, n int) types.ExecID {
	return ids[len(ids)-1-w.r.IntN(min(n, len(ids)))]
}

func (w *requestWorld) act() {
	switch n := w.r.IntN(100); {
	case n < 20 || len(w.targets) == 0:
		start := []string{"null", "{}", "{}"}[w.r.IntN(3)]
		input := fmt.Appendf(nil, `{"key":"k%d","start":%s,"payload":%d}`, w.r.IntN(2), start, w.index)
		w.requests = append(w.requests, w.try(&command.StartExecution{Name: "cart.add", Input: input}).Exec)
	case n < 30:
		w.try(w.operation(w.recent(w.requests, 6)))
	case n < 35:
		w.try(w.operation(w.recent(w.targets, 3)))
	case n < 38:
		w.tick(3000)
	case n < 45 || len(w.leases) == 0:
		if l, ok := w.poll("cart.v1"); ok {
			w.leases = append(w.leases, l)
		}
	default:
		l := w.leases[0]
		if w.leases = w.leases[1:]; w.work(l) {
			w.leases = append(w.leases, l)
		}
	}
}

func (w *requestWorld) operation(id types.ExecID) command.Body {
	if x, _ := view.Snapshot(w.a).Execution(id); x.Status == types.Paused && w.r.IntN(4) > 0 {
		return &command.ResumeExecution{Exec: id}
	}
	all := []command.Body{&command.CancelExecution{Exec: id}, &command.CancelExecution{Exec: id, Force: true}, &command.TerminateExecution{Exec: id}, &command.PauseExecution{Exec: id},
		&command.RetryExecution{Exec: id}, &command.RetryExecution{Exec: id}, &command.RestartExecution{Exec: id}, &command.DeleteExecution{Exec: id, Force: true}}
	return all[w.r.IntN(len(all))]
}

// work sends one report, and returns whether the lease continues.
func (w *requestWorld) work(l command.Leased) bool {
	page, _ := view.Snapshot(w.a).Calls(view.CallQuery{Exec: l.Task.Exec})
	if view.Snapshot(w.a).CheckFunctionLease(l.Task, l.Lease, []command.Queue{l.Queue}) != nil {
		return false
	}
	report := &command.AdvanceFunction{Task: l.Task, Lease: l.Lease, Protocol: 2, Known: page.Entries}
	if w.execution(l.Task.Exec).Status == types.Paused {
		return w.try(report).Rejection != nil
	}
	if w.r.IntN(7) == 0 {
		report.Then = []command.Then{command.ThenReturn, command.ThenReturn, command.ThenContinue, command.ThenFail}[w.r.IntN(4)]
	} else if w.r.IntN(3) > 0 {
		report.Calls = []command.Call{{Kind: def.CallRequest, Name: "add", Ref: fmt.Sprint("add__", w.index), Millis: types.Millis(w.r.IntN(2) * 2000)}}
	}
	for _, c := range page.Calls {
		if c.Kind == def.CallRequest && len(report.Calls)+len(report.Notes)+len(report.Drops) < function.AlwaysAdmittedCalls {
			w.handle(report, c)
		}
	}
	r := w.try(report)
	if r.Rejection != nil && report.Then == command.ThenContinue { // the flow still holds a result
		report.Then = command.ThenRun
		r = w.try(report)
	}
	if r.Rejection != nil {
		w.t.Fatalf("index %d: the report was rejected: %v", w.index, r.Rejection)
	}
	if w.r.IntN(5) == 0 { // the response was lost
		w.try(report)
	}
	return !r.Advance.Released
}

// handle adds the worker's reaction to one wait to a report.
func (w *requestWorld) handle(report *command.AdvanceFunction, c state.RecordedCall) {
	id, wait := c.Request.Exec, types.TaskID{Exec: report.Task.Exec, Serial: c.ID}
	fresh := c.Outcome == state.CallCompleted && w.processed[id] != wait
	switch {
	case (fresh || c.Outcome == state.CallOpen) && (report.Then != command.ThenRun || w.r.IntN(6) == 0):
		report.Drops = append(report.Drops, c.Ref)
	case c.Outcome != state.CallCompleted || w.replied[id] != "" && !fresh || w.r.IntN(4) == 0:
	case fresh && (!w.processed[id].IsZero() || w.unread[id] || !c.Unvalidated):
		w.t.Fatalf("index %d: got request %s in %s, but it was processed in %s or has ended as unread", w.index, id, wait, w.processed[id])
	case fresh && w.r.IntN(5) == 0:
		report.Notes = append(report.Notes, noteOn(c.Ref, command.NoteRejectedSignal)...)
	case fresh && w.r.IntN(2) == 0:
		w.processed[id], report.Notes = wait, append(report.Notes, noteOn(c.Ref, command.NoteAccepted)...)
	default:
		w.processed[id], w.replied[id] = wait, string(c.Output)
		report.Calls = append(report.Calls, command.Call{Kind: def.CallReply, Name: "reply.add", Ref: "reply." + c.Ref, Request: c.Request, Input: c.Output})
	}
}

func (w *requestWorld) checkEnds(out *state.Applied) {
	for _, e := range out.Events {
		switch {
		case e.Kind == command.ExecutionStarted && e.Ref == "cart":
			w.targets = append(w.targets, e.Exec)
		case e.Kind == command.ExecutionRetried, e.Kind == command.ExecutionRestarted:
			delete(w.unread, e.Exec)
		}
	}
	for _, end := range out.Ends {
		x := w.execution(end.Exec)
		if x.RequestFunction == "" {
			continue
		}
		if execAt(w.twin, end.Exec).RequestLinks().Deliveries > 1+execAt(w.twin, end.Exec).Lineage().Revivals {
			w.outcomes["moved"]++
		}
		object, _ := expr.Get(x.Output, "error")
		typ, read := function.ErrorMember(object, "type"), bytes.Contains(object, []byte(`"read":true`))
		truthful := typ != "" && (read || w.processed[end.Exec].IsZero()) && (typ != function.RequestUnanswered || w.replied[end.Exec] == "")
		if x.Status == types.Completed {
			typ, read, truthful = "reply", true, string(x.Output) == w.replied[end.Exec] && bytes.HasSuffix(x.Input, x.Output[1:])
		}
		if !truthful {
			w.t.Fatalf("index %d: request %s ended with %s, but was processed in %s with the reply %q", w.index, x.Input, x.Output, w.processed[end.Exec], w.replied[end.Exec])
		}
		w.unread[end.Exec] = !read
		w.outcomes[typ]++
	}
}

// endTargets checks that no request outlives the functions. No time passes, so no timeout can hide a lost request.
func (w *requestWorld) endTargets() {
	w.settle()
	for _, id := range w.requests {
		if x, _ := view.Snapshot(w.a).Execution(id); x.Status == types.Paused {
			w.must(&command.ResumeExecution{Exec: id})
		}
	}
	w.settle()
	for id := range view.StateOf(view.Snapshot(w.a)).Executions.All() { // w.targets lacks those that have started in settle
		if x, ok := view.Snapshot(w.a).Execution(id); ok && x.RequestFunction == "" && !x.Status.Terminal() {
			w.do(&command.TerminateExecution{Exec: id})
		}
	}
	w.settle()
	if n, err := view.Snapshot(w.a).Count(types.Running, "cart.add"), verify.State(w.a, verify.Full); n != 0 || err != nil {
		for id, e := range w.a.Executions.All() {
			if why, _ := view.Snapshot(w.a).ExplainExecution(id); !e.Status.Terminal() {
				w.t.Logf("index %d: execution %s is open: %+v", w.index, id, why.Reasons)
			}
		}
		w.t.Fatalf("got %d open requests without a function, and the error %v", n, err)
	}
}

// startReceiver adds a function with a callback and two requests to a history, for its random operations to act on.
func (c *chaos) startReceiver(completed bool) {
	f := startCallback(c.twin)
	f.receive("add")
	c.execs = append(c.execs, f.id, f.send(1), f.send(`2,"start":{}`))
	if c.met.done["*command.IssueCallback"]++; completed {
		c.must(f.post)
		c.met.done["*command.CompleteCallback"]++
	}
}
