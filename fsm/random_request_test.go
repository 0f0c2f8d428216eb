package fsm

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// requestWorld sends requests to functions while clients, workers and operators act at random. Its workers keep their
// own record of the requests that they have processed, and the outcomes must agree with that record.
type requestWorld struct {
	*twin
	r        *rand.Rand
	requests []ExecID
	targets  []ExecID
	leases   []Leased
	// processed has the wait through which a worker has processed a request, and replied has the reply.
	processed map[ExecID]TaskID
	replied   map[ExecID]string
	// unread holds the requests that have ended as unread, and have not been retried.
	unread   map[ExecID]bool
	outcomes map[string]int
}

func TestRandomRequestsAreProcessedAtMostOnceAndEndTruthfully(t *testing.T) {
	first, outcomes := seed.Of(t), map[string]int{}
	for run := range seed.Runs(t, 12) {
		w := &requestWorld{twin: newTwin(t), r: rand.New(rand.NewPCG(first, run)), outcomes: outcomes,
			processed: map[ExecID]TaskID{}, replied: map[ExecID]string{}, unread: map[ExecID]bool{}}
		w.restoreEvery, w.told = 97, w.checkEnds
		w.must(registerCart())
		w.must(editedRequest(`"timeoutSeconds":8,"timeoutPolicy":"TIME_OUT_WF",`))
		if run%3 == 2 {
			policyRig{w.twin}.policy(`"workflows":["cart"],"concurrency":1`)
		}
		for range 400 {
			w.act()
			if err := w.a.verifyPendingRequests(); err != nil {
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
func (w *requestWorld) try(b Body) Result {
	if w.r.IntN(3) > 0 {
		return w.do(b)
	}
	w.index++
	budget, entry := w.r.IntN(6), (&Entry{Time: w.now, Commands: []*Command{{Body: b}}}).AppendTo(nil)
	var out *Applied
	for _, s := range []*State{w.b, w.a} {
		e := w.decode(entry)
		s.begin(w.index, e)
		s.scratch.left = budget
		s.work(e)
		out = s.finish()
	}
	w.checkEnds(out)
	return out.Results[0]
}

func (w *requestWorld) recent(ids []ExecID, n int) ExecID {
	return ids[len(ids)-1-w.r.IntN(min(n, len(ids)))]
}

func (w *requestWorld) act() {
	switch n := w.r.IntN(100); {
	case n < 20 || len(w.targets) == 0:
		start := []string{"null", "{}", "{}"}[w.r.IntN(3)]
		input := fmt.Appendf(nil, `{"key":"k%d","start":%s,"payload":%d}`, w.r.IntN(2), start, w.index)
		w.requests = append(w.requests, w.try(&StartExecution{Name: "cart.add", Input: input}).Exec)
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

func (w *requestWorld) operation(id ExecID) Body {
	if x, _ := w.a.View().Execution(id); x.Status == Paused && w.r.IntN(4) > 0 {
		return &ResumeExecution{Exec: id}
	}
	all := []Body{&CancelExecution{Exec: id}, &CancelExecution{Exec: id, Force: true}, &TerminateExecution{Exec: id}, &PauseExecution{Exec: id},
		&RetryExecution{Exec: id}, &RetryExecution{Exec: id}, &RestartExecution{Exec: id}, &DeleteExecution{Exec: id, Force: true}}
	return all[w.r.IntN(len(all))]
}

// work sends one report, and returns whether the lease continues.
func (w *requestWorld) work(l Leased) bool {
	page, _ := w.a.View().Calls(CallQuery{Exec: l.Task.Exec})
	if w.a.View().CheckFunctionLease(l.Task, l.Lease, []Queue{l.Queue}) != nil {
		return false
	}
	report := &AdvanceFunction{Task: l.Task, Lease: l.Lease, Protocol: 2, Known: page.Entries}
	if w.execution(l.Task.Exec).Status == Paused {
		return w.try(report).Rejection != nil
	}
	if w.r.IntN(7) == 0 {
		report.Then = []Then{ThenReturn, ThenReturn, ThenContinue, ThenFail}[w.r.IntN(4)]
	} else if w.r.IntN(3) > 0 {
		report.Calls = []Call{{Kind: def.CallRequest, Name: "add", Ref: fmt.Sprint("add__", w.index), Millis: Millis(w.r.IntN(2) * 2000)}}
	}
	for _, c := range page.Calls {
		if c.Kind == def.CallRequest && len(report.Calls)+len(report.Notes)+len(report.Drops) < alwaysAdmittedCalls {
			w.handle(report, c)
		}
	}
	r := w.try(report)
	if r.Rejection != nil && report.Then == ThenContinue { // the flow still holds a result
		report.Then = ThenRun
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
func (w *requestWorld) handle(report *AdvanceFunction, c RecordedCall) {
	id, wait := c.Request.Exec, TaskID{Exec: report.Task.Exec, Serial: c.ID}
	fresh := c.Outcome == CallCompleted && w.processed[id] != wait
	switch {
	case (fresh || c.Outcome == CallOpen) && (report.Then != ThenRun || w.r.IntN(6) == 0):
		report.Drops = append(report.Drops, c.Ref)
	case c.Outcome != CallCompleted || w.replied[id] != "" && !fresh || w.r.IntN(4) == 0:
	case fresh && (!w.processed[id].IsZero() || w.unread[id] || !c.Unvalidated):
		w.t.Fatalf("index %d: got request %s in %s, but it was processed in %s or has ended as unread", w.index, id, wait, w.processed[id])
	case fresh && w.r.IntN(5) == 0:
		report.Notes = append(report.Notes, noteOn(c.Ref, NoteRejectedSignal)...)
	case fresh && w.r.IntN(2) == 0:
		w.processed[id], report.Notes = wait, append(report.Notes, noteOn(c.Ref, NoteAccepted)...)
	default:
		w.processed[id], w.replied[id] = wait, string(c.Output)
		report.Calls = append(report.Calls, Call{Kind: def.CallReply, Name: "reply.add", Ref: "reply." + c.Ref, Request: c.Request, Input: c.Output})
	}
}

func (w *requestWorld) checkEnds(out *Applied) {
	for _, e := range out.Events {
		switch {
		case e.Kind == ExecutionStarted && e.Ref == "cart":
			w.targets = append(w.targets, e.Exec)
		case e.Kind == ExecutionRetried, e.Kind == ExecutionRestarted:
			delete(w.unread, e.Exec)
		}
	}
	for _, end := range out.Ends {
		x := w.execution(end.Exec)
		if x.RequestFunction == "" {
			continue
		}
		if execAt(w.twin, end.Exec).requestLinks().deliveries > 1+execAt(w.twin, end.Exec).lineage().revivals {
			w.outcomes["moved"]++
		}
		object, _ := expr.Get(x.Output, "error")
		typ, read := errorMember(object, "type"), bytes.Contains(object, []byte(`"read":true`))
		truthful := typ != "" && (read || w.processed[end.Exec].IsZero()) && (typ != requestUnanswered || w.replied[end.Exec] == "")
		if x.Status == Completed {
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
		if x, _ := w.a.View().Execution(id); x.Status == Paused {
			w.must(&ResumeExecution{Exec: id})
		}
	}
	w.settle()
	for id := range stateOf(w.a.View()).executions.All() { // w.targets lacks those that have started in settle
		if x, ok := w.a.View().Execution(id); ok && x.RequestFunction == "" && !x.Status.Terminal() {
			w.do(&TerminateExecution{Exec: id})
		}
	}
	w.settle()
	if n, err := w.a.View().Count(Running, "cart.add"), w.a.Verify(Full); n != 0 || err != nil {
		for id, e := range w.a.executions.All() {
			if why, _ := w.a.View().ExplainExecution(id); !e.status.Terminal() {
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
	if c.met.done["*fsm.IssueCallback"]++; completed {
		c.must(f.post)
		c.met.done["*fsm.CompleteCallback"]++
	}
}
