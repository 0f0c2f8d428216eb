package view

import (
	"math"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// CallQuery selects the calls of a function's execution.
type CallQuery struct {
	Exec       types.ExecID
	From       uint32 // the lowest id
	AboveEntry uint32 // if not 0, only calls with a higher journal number
	Masked     bool   // hide the definition's MaskedFields and the encrypted references; see also DecryptCalls
	// Protocol is that of the worker which will replay the calls, or 0 for any other reader.
	Protocol uint32
	// OrderedInbox means that the worker follows RecordedCall.DeliverAt.
	OrderedInbox bool
	// Inputs adds the arguments and all field histories if the function is forward-only.
	Inputs bool
}

// CallPage is a page of the calls of an execution, in the order in which they were made.
type CallPage struct {
	Entries uint32 // the highest journal number of the execution
	Calls   []state.RecordedCall
	Next    uint32                // the id at which the next page starts; 0 on the last page
	Rules   command.FunctionRules // unspecified until the function has reported
	// CodeOrder means that the execution follows the code order of messages.
	CodeOrder    bool
	Began        types.Millis // see function.BeganAt
	FieldOrigins string       // as in command.Leased
}

const (
	// CallPageBytes limits a page, unless its only call is larger.
	CallPageBytes = 1 << 20
	// callOverhead is the approximate size of a call in a page, without its names and payload.
	callOverhead = 32
	// maxCallScan limits the calls that one page examines.
	maxCallScan = 1 << 15
)

// Calls returns a page of the calls of a function's execution.
func (v View) Calls(q CallQuery) (CallPage, *command.Rejection) {
	s := StateOf(v)
	e, ok := s.Find(q.Exec)
	switch {
	case !ok:
		return CallPage{}, state.NoExecution(q.Exec)
	case e.Function == nil:
		return CallPage{}, command.Reject(command.Conflict, "execution ", e.ID.String(), " is not a function")
	case e.Sweep == state.SweepReviving && !e.RevivalQueued(): // the journal is complete only after the sweep
		return CallPage{}, flow.BusyRejection(e)
	}
	if rej := command.FirstRejection(function.RefuseOldProtocol(e, q.Protocol), refuseUnorderedReplay(e, q)); rej != nil && q.Protocol != 0 {
		return CallPage{}, rej
	}
	page, size, scanned := CallPage{Entries: e.Function.Entries, Rules: function.KnownRules(s, e)}, 0, 0
	page.CodeOrder, page.Began = !flow.FollowsArrivalOrder(s, e), function.BeganAt(s, e)
	page.FieldOrigins = dispatch.FieldOrigins(s, e, q.Inputs)
	attempt := store.Peek(s.Tasks.Records, (*state.Task).Result)
	for id, f := range s.Fragments.From(types.TaskID{Exec: e.ID, Serial: q.From}) {
		if id.Exec != e.ID {
			break
		}
		t := attempt(id)
		if t.Retried || e.ForwardOnly() && t.Entry > q.AboveEntry { // Task.Result omits the time.
			t = s.NewestAttempt(e, f)
		}
		var c state.RecordedCall
		selected := q.AboveEntry == 0 || t.Entry > q.AboveEntry
		if selected {
			c = v.recordedCall(e, f, t, q)
			size += callOverhead + len(t.Ref) + len(f.Call.Name) + len(c.Key) + len(t.Reason) + t.Output.Size() + callOverhead*len(c.Branch) +
				len(c.ResultHistory) + len(c.Input) + len(c.ChildKey) + len(c.ArgumentHistories)
		}
		if scanned++; scanned > maxCallScan || size > CallPageBytes && len(page.Calls) > 0 {
			page.Next = id.Serial
			break
		}
		if selected {
			page.Calls = append(page.Calls, c)
		}
	}
	return page, nil
}

func (v View) recordedCall(e *state.Execution, f *state.Fragment, t *state.Task, q CallQuery) state.RecordedCall {
	s := StateOf(v)
	c := function.RecordedCall(s, e, f, t)
	if q.Inputs && e.ForwardOnly() && s.Since(command.PayloadsAreDeclared) { // An older State cannot store Call.AfterNewField.
		function.AddInput(s, e, f, &c)
	}
	if q.Masked && c.Output != nil {
		c.Output = render.Masked(s, e, c.Output)
	}
	if q.Masked && c.Input != nil {
		c.Input = render.Masked(s, e, c.Input)
	}
	return c
}

// refuseUnorderedReplay rejects the read of a worker that would ignore RecordedCall.DeliverAt.
func refuseUnorderedReplay(e *state.Execution, q CallQuery) *command.Rejection {
	if !e.Function.ReorderedResults || q.OrderedInbox {
		return nil
	}
	return command.Reject(command.Conflict, "execution ", e.ID.String(), " has read messages of several names in arrival order, which this worker cannot replay; upgrade this worker's SDK")
}

// InlineCaller describes the function that has called an inline step.
//
// The body of an inline step is a closure in its function's code. A worker that receives a queued attempt replays the
// function to find that closure, so the step's lease may read the function's input and calls.
type InlineCaller struct {
	// Function has the task, queue, definition name, input, value seed and most recent lease of the function.
	// View.Complete resolves the secrets in its input.
	Function command.Leased
	Version  int32
	// Held means that a worker still holds that lease.
	Held bool
}

// InlineCaller returns the function of an inline step or a replay job, or nil for any other task. It does not check a lease.
func (v View) InlineCaller(step types.TaskID) *InlineCaller {
	s := StateOf(v)
	t, ok := s.FindTask(step)
	if !ok || !s.IsInlineStep(s.ExecOf(t), t) && !s.ExecOf(t).IsReplayJob() {
		return nil
	}
	e, ok := s.Find(v.ReplayedExecution(step.Exec))
	if !ok {
		return nil
	}
	fn, ok := s.FunctionTask(e)
	if !ok {
		return nil
	}
	queue := fn.Queue
	if e.ID != step.Exec { // The worker of a replay needs no permission for the old build.
		queue = t.Queue
	}
	p := s.PlanOf(e)
	c := &InlineCaller{Version: p.Version, Held: fn.Lease != 0 && !e.Over(fn), Function: command.Leased{
		Task: fn.ID, Lease: fn.Last, Queue: command.Queue(def.FunctionQueue(p.Name, p.Version)), Definition: p.Name,
		Input: state.InputOfTask(e, fn, s.NodeOf(e, fn.Node)).Bytes(), ValueSeed: dispatch.ValueSeed(s, e, fn),
	}}
	if q, ok := s.Queues.Get(queue); ok { // it may have a domain
		c.Function.Queue = q.Name
	}
	return c
}

// CountParked returns the number of calls that a valid command would resolve, or its rejection. It checks no schema.
func (v View) CountParked(c *command.ResolveParked) (int, *command.Rejection) {
	s := StateOf(v)
	calls, rej := function.CheckParkedResolution(s, apply.CanonicalBody(s, c).(*command.ResolveParked))
	return s.CountParkedCalls(calls), rej
}

// EncodeDeltas returns a report that has the effect of the valid report c, with a delta wherever that saves space.
// It also returns the last large input of each name, which is the best base for later reports once c is applied.
// cached returns such a base; the View is the fallback. An outdated base is safe; see function.RejectsDelta.
func (v View) EncodeDeltas(c *command.AdvanceFunction, cached func(name string) function.Arguments) (encoded *command.AdvanceFunction, last []function.Arguments) {
	if v.Index() == 0 || !StateOf(v).Since(command.SharedArguments) {
		return c, nil
	}
	encoded = c.Clone()
	for i := range encoded.Calls {
		call := &encoded.Calls[i]
		if !call.HasLargeArguments() || call.IsAgentTool() { // AgentToolIdentity needs the whole input
			continue
		}
		at := slices.IndexFunc(last, func(a function.Arguments) bool { return a.Name == call.Name })
		if at < 0 {
			if at, last = len(last), append(last, cached(call.Name)); last[at].Ref == "" {
				last[at] = v.lastArguments(c.Task.Exec, call.Name)
			}
		}
		input := call.Input
		if c.ReferenceKey == nil { // otherwise it is canonical, and its references must be preserved
			input = expr.Keep(input)
		}
		if call.Delta = function.NewDelta(last[at], input); call.Delta != nil {
			call.Input = nil
		}
		last[at] = function.Arguments{Ref: call.Ref, Name: call.Name, Input: input}
	}
	if encoded.InputBytes() > command.MaxPayload { // the canonical form can be longer than the original
		return c, nil
	}
	return encoded, last
}

// maxBaseScan limits the calls that lastArguments examines.
const maxBaseScan = 256

// lastArguments returns the newest large input among the recent calls with a name.
func (v View) lastArguments(id types.ExecID, name string) function.Arguments {
	s, scanned := StateOf(v), 0
	for k, f := range s.Fragments.Before(types.TaskID{Exec: id, Serial: math.MaxUint32}) {
		if scanned++; k.Exec != id || scanned > maxBaseScan {
			break
		}
		if f.Call.Name != name {
			continue
		}
		if t, ok := s.FindTask(k); ok && t.Input.FullSize() >= command.MinSharedInput {
			return function.Arguments{Ref: t.Ref, Name: name, Input: s.FullInput(id, t.Input).Given()}
		}
	}
	return function.Arguments{}
}
