package fsm_test

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// TestRandomFunctionHistories is TestRandomHistories with mostly functions, so that their calls meet every
// operation, timer and limit. It also checks the explanations, and that no journal entry ever changes.
func TestRandomFunctionHistories(t *testing.T) {
	first, runs := seed.Of(t), seed.Runs(t, 40)
	met := &coverage{done: map[string]int{}, refused: map[command.Code]int{}}
	outcomes := map[state.CallOutcome]int{}
	for i := range runs {
		functionHistory(t, first+i, met, outcomes)
	}
	t.Logf("%d runs: outcomes %v, refused %v, ended %v", runs, outcomes, met.refused, met.ended)
	for outcome := state.CallOpen; outcome <= state.CallDropped && runs >= 40; outcome++ {
		if outcomes[outcome] == 0 {
			t.Errorf("no call had the outcome %d", outcome)
		}
	}
}

func functionHistory(t *testing.T, seed uint64, met *coverage, outcomes map[state.CallOutcome]int) {
	c := newChaos(t, seed, met)
	defer func() {
		if v := recover(); v != nil || t.Failed() {
			t.Logf("PAWL_SEED=%d PAWL_RUNS=1, index %d", seed, c.index)
			if v != nil {
				panic(v)
			}
		}
	}()
	if c.a.Version < command.Newest {
		c.must(&command.RaiseVersion{To: command.Newest})
	}
	c.setUp()
	c.functionShare = 70
	results := map[types.TaskID]state.RecordedCall{}
	for n := range 200 {
		c.step()
		c.leaseFunctions()
		c.checkJournals(results, outcomes)
		if n%10 == 0 {
			(&prober{chaos: c, v: view.Snapshot(c.a), met: map[string]int{}}).probe()
		}
	}
	c.rest()
}

func (c *chaos) setUpFunctions() {
	if !c.a.Since(command.DurableFunctions) {
		return
	}
	for _, b := range []command.Body{&command.RegisterFunction{Name: "fn", Version: 1}, &command.RegisterFunction{Name: "fn", Version: 2}} {
		c.must(b)
		c.met.done[fmt.Sprintf("%T", b)]++
	}
	c.define(`{"name":"caller","tasks":[{"name":"c","taskReferenceName":"c","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"fn"}}]}`,
		`{"name":"lonely","rateLimitConfig":{"rateLimitKey":"k","concurrentExecLimit":1},"failureWorkflow":"fn","timeoutSeconds":90,"timeoutPolicy":"TIME_OUT_WF",
		"tasks":[{"name":"fn.v1","taskReferenceName":"$function","type":"$function"}]}`)
}

func (c *chaos) leaseFunctions() {
	e := &command.Entry{Work: [...]uint32{0, command.MaxWork}[c.r.IntN(2)]}
	for _, q := range []command.Queue{"fn.v1", "fn.v2", "s1", "hot"}[:2+c.r.IntN(3)] {
		c.slot++
		e.Offers = append(e.Offers, command.Offer{Slot: command.Slot{Node: testNode, Boot: 1 + c.boot, N: c.slot}, Queue: q, Worker: "w"})
	}
	c.note(e, c.apply(e))
}

// checkJournals requires that a result stays as it is until an operation or a drop takes it back.
func (c *chaos) checkJournals(results map[types.TaskID]state.RecordedCall, outcomes map[state.CallOutcome]int) {
	v := view.Snapshot(c.a)
	for id, e := range c.a.Executions.All() {
		page, rej := v.Calls(view.CallQuery{Exec: id})
		if rej != nil {
			continue
		}
		c.checkRecording(v, id, page)
		for _, call := range page.Calls {
			outcomes[call.Outcome]++
			key := types.TaskID{Exec: id, Serial: call.ID}
			old, seen := results[key]
			changed := old.Entry != call.Entry || old.Outcome != call.Outcome || string(old.Output) != string(call.Output)
			if seen && changed && e.Trace == nil && e.Parent.IsZero() && !c.signalTakenBack(key, call) {
				c.t.Fatalf("index %d: call %s changed from %+v to %+v", c.index, key, old, call)
			}
			if delete(results, key); call.Entry != 0 {
				results[key] = call
			}
		}
	}
}

// checkRecording requires that a recording has the calls that a worker reads, and that each inline step has a caller.
func (c *chaos) checkRecording(v view.View, id types.ExecID, page view.CallPage) {
	if c.index%8 != 0 {
		return
	}
	r, _ := v.Recording(id)
	if !slices.EqualFunc(slices.Collect(r.Calls()), page.Calls, func(got view.RecordingCall, want state.RecordedCall) bool {
		got.Call.Output = reflect.ValueOf(got.Output).FieldByName("raw").Bytes() // unmasked, as in the journal
		return reflect.DeepEqual(got.Call, want) && want.Inline == (v.InlineCaller(types.TaskID{Exec: id, Serial: want.ID}) != nil)
	}) {
		c.t.Fatalf("index %d: the recording of %s differs from its calls %+v", c.index, id, page.Calls)
	}
}

// signalTakenBack reports whether a wait was dropped or has rejected a signal.
func (c *chaos) signalTakenBack(id types.TaskID, call state.RecordedCall) bool {
	first, _ := c.a.Tasks.Get(id)
	return call.Kind == def.CallSignal && (call.Outcome == state.CallDropped || first.Status == types.TaskStatusFailed && first.Retried)
}

func (c *chaos) functionExec() types.ExecID {
	return c.pick(func(e *state.Execution) bool { return e.Function != nil && !e.Status.Terminal() })
}

func (c *chaos) functionBody() command.Body {
	ended := func() types.ExecID {
		return c.pick(func(e *state.Execution) bool { return e.Function != nil && e.Status.Terminal() })
	}
	switch x := c.r.IntN(100); {
	case x < 10:
		return &command.StartExecution{Name: []string{"fn", "fn", "caller", "lonely"}[c.r.IntN(4)], Version: 1, Input: c.output()}
	case x < 11:
		return &command.StartExecution{Definition: def.JobDefinition("s1"), Input: c.output()}
	case x < 13:
		return c.compensateCommand()
	case x < 22:
		return &command.Signal{Exec: c.functionExec(), Ref: []string{"a", "b"}[c.r.IntN(2)], Output: c.output()}
	case x < 25:
		return &command.CancelExecution{Exec: c.functionExec(), Reason: "stop", Force: c.a.Since(command.FunctionSagas) && c.r.IntN(3) == 0}
	case x < 26:
		return &command.Bulk{Verb: command.BulkCancel, IDs: []types.ExecID{c.exec(), c.functionExec()}}
	case x < 28:
		return &command.PauseExecution{Exec: c.functionExec()}
	case x < 32:
		return &command.ResumeExecution{Exec: c.pick(func(e *state.Execution) bool { return e.Status == types.Paused })}
	case x < 34:
		return &command.UpgradeExecution{Exec: c.functionExec()}
	case x < 35:
		return &command.TerminateExecution{Exec: c.functionExec()}
	case x < 38:
		return &command.RetryExecution{Exec: ended()}
	case x < 42:
		b := &command.RerunExecution{Exec: ended()}
		if b.Task = c.anyTask(b.Exec); c.r.IntN(3) == 0 {
			b.TaskInput = c.output()
		} else if step := c.lastStep(b.Exec); !step.IsZero() && c.index%2 == 0 && c.a.Since(command.RerunResults) {
			b.Task, b.TaskInput, b.AsResult = step, []byte(`{"given":1}`), true
		}
		return b
	}
	return c.advance()
}

// lastStep returns the newest attempt of a function's steps and tasks, or the zero id.
func (c *chaos) lastStep(id types.ExecID) (last types.TaskID) {
	if e, ok := c.a.Find(id); ok {
		for t := range view.StateOf(view.Snapshot(c.a)).RecordsOf(e, 1) {
			if kind := c.a.NodeOf(e, t.Node).Called; kind == def.CallStep || kind == def.CallTask {
				last = t.ID
			}
		}
	}
	return last
}

// advance returns a report on a leased function, which is usually valid.
func (c *chaos) advance() command.Body {
	var leased []*state.Task
	for k := range c.a.Leases.All() {
		if t, _ := c.a.Tasks.Get(k.Task); c.a.ExecOf(t).IsFunctionTask(t) {
			leased = append(leased, t)
		}
	}
	if len(leased) == 0 || c.r.IntN(20) == 0 {
		t, l := c.held()
		return &command.AdvanceFunction{Task: t, Lease: l}
	}
	fn := leased[c.r.IntN(len(leased))]
	if c.r.IntN(12) == 0 {
		return &command.FailTask{Task: fn.ID, Lease: fn.Lease, Reason: "stalled", Output: forwardFailure(c.a, fn), CodeMismatch: c.r.IntN(3) > 0}
	}
	e := c.a.ExecOf(fn)
	b := &command.AdvanceFunction{Task: fn.ID, Lease: fn.Lease, Known: e.Function.Entries - uint32(c.r.IntN(10)/9)}
	b.Then = [...]command.Then{command.ThenSuspend, command.ThenSuspend, command.ThenSuspend, command.ThenReturn, command.ThenFail, command.ThenCanceled, command.ThenContinue, 15: command.ThenRun}[c.r.IntN(16)]
	for t := range view.StateOf(view.Snapshot(c.a)).RecordsOf(e, 1) {
		switch {
		case !e.IsCall(t):
		case t.Local && t.Lease != 0 && c.r.IntN(3) == 0:
			return [...]command.Body{&command.CompleteTask{Task: t.ID, Lease: t.Lease}, &command.FailTask{Task: t.ID, Lease: t.Lease, Terminal: c.r.IntN(2) == 0, CodeMismatch: c.r.IntN(3) == 0,
				Output: forwardFailure(c.a, t), UnusableResult: c.a.Since(state.CallsCanBeParked) && t.ID.Serial%2 == 0}}[c.r.IntN(2)]
		case t.Local && t.Lease != 0:
			b.Done = &command.StepResult{Task: t.ID, Lease: t.Lease, Output: c.output()}
		case c.r.IntN(15) == 0, b.Then == command.ThenContinue && t.Open():
			b.Drops = append(b.Drops, t.Ref)
		case t.Entry != 0 && !t.Status.Successful():
			b.Cause = t.Ref
		}
	}
	if b.Payload = c.output(); b.Then != command.ThenContinue {
		for range c.r.IntN(4) {
			b.Calls = append(b.Calls, c.call(b.Then == command.ThenRun))
		}
	}
	// Two thirds of the executions prefer protocol 2, and each sometimes gets a worker of the other protocol.
	if c.a.Since(command.FunctionSagas) && (e.Function.Pinned || state.Splitmix64(e.ID.Hi^e.ID.Lo)%3 > 0) == (c.r.IntN(12) > 0) {
		c.useProtocol2(e, b)
	}
	if e.ForwardOnly() {
		c.useForwardRules(e, b)
	}
	return b
}

// useProtocol2 adds the fields of protocol 2 to a report.
func (c *chaos) useProtocol2(e *state.Execution, b *command.AdvanceFunction) {
	b.Protocol, b.Partial, b.OnContinue = 2, c.r.IntN(10) == 0, command.OnContinue(c.r.IntN(3))
	for i := range b.Calls {
		x := &b.Calls[i]
		x.Compensation, x.Shielded, x.Interrupted = false, c.r.IntN(8) == 0, c.r.IntN(15) == 0
		x.Inline = x.Kind == def.CallStep && c.index%3 == 0 && c.a.Since(command.InlineSteps)
		if x.Kind == def.CallStep && c.r.IntN(3) == 0 {
			x.CompensatedBy = "s1"
		}
	}
	undo := command.Call{Kind: def.CallCompensation, Name: "s1", Ref: fmt.Sprint("compensate.s1__", c.r.IntN(30)), Input: c.output()}
	for t := range view.StateOf(view.Snapshot(c.a)).RecordsOf(e, 1) {
		switch {
		case !e.IsCall(t) || c.r.IntN(4) > 0:
		case t.Open() && c.r.IntN(2) == 0:
			b.Interrupts = append(b.Interrupts, t.Ref)
		case t.Open():
			b.Drops = append(b.Drops, t.Ref)
		case c.a.CallOf(t).Call.Kind == def.CallSignal:
			b.Notes = append(b.Notes, command.CallNote{Ref: t.Ref, Kind: command.NoteRejectedSignal, Reason: "malformed"})
		case c.a.CallOf(t).Call.CompensatedBy != "":
			undo.Replaces = t.Ref
		default:
			b.Notes = append(b.Notes, command.CallNote{Ref: t.Ref, Kind: command.NoteKind(1 + c.r.IntN(2))})
		}
	}
	if c.r.IntN(5) == 0 {
		b.Calls = append(b.Calls, undo)
	}
}

func (c *chaos) call(mayBeLocal bool) command.Call {
	x := command.Call{Kind: def.CallKind(1 + c.r.IntN(10)%8), Input: c.output(), Compensation: c.r.IntN(20) == 0}
	names := []string{"a", "b"}
	switch x.Kind {
	case def.CallStep:
		names, x.Local = []string{"s1", "s2", "hot"}, mayBeLocal && c.r.IntN(4) > 0
	case def.CallTask:
		names = []string{"s1", "hot", "HTTP", "HUMAN", "INLINE", "EVENT", "JSON_JQ_TRANSFORM", "WAIT_FOR_WEBHOOK"}
	case def.CallChild, def.CallStart:
		names = []string{"fn", "fn", "wait", "d0", "nobody", "lonely"}
	case def.CallSleep, def.CallSignal:
		x.Millis = types.Millis(c.r.IntN(3) * c.r.IntN(9000))
	}
	x.Name = names[c.r.IntN(len(names))]
	x.Ref = fmt.Sprint(x.Name, "__", 100*int(x.Kind)+c.r.IntN(30))
	x.Own = x.Kind == def.CallStep && x.Ref[len(x.Ref)-1]%2 == 0
	return x
}
