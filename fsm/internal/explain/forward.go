package explain

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// Remedy lists the operations that apply to a stall or an unknown outcome of a forward-only execution.
type Remedy struct {
	Definition string
	// CallID identifies the call for command.ResolveCall, because a later round may reuse its reference name. It is zero
	// for the function's own code, unless that has Actions.
	CallID types.TaskID
	// Call is the reference name of a stalled call, and the id of any other. Name is its step or child.
	Call, Name string
	Key        string // the idempotency key of a step
	Retry      bool   // a retry of the execution continues the work
	Actions    []command.Resolution
	Error      state.MaskedJSON // nil if the worker has reported none
	// ResultShape describes the result that the code expects. It is set if Actions has command.ResolveResult, and the type is known.
	ResultShape string
	child       types.ExecID // of a call with an unknown outcome
}

// forwardStall is stalled for a forward-only execution.
func (x *Explainer) forwardStall(e *state.Execution, t *state.Task) (inBackoff bool) {
	m := x.remedyOf(e, t)
	r := Reason{Kind: WhyStalled, Count: int(t.Stalls()), Remedy: m, Text: "The function is stalled"}
	if e.IsCompensation(t) {
		r.Text = command.Join(r.Text, " at the compensation ", command.Quote(t.Ref))
	} else if e.IsCall(t) {
		r.Text = command.Join(r.Text, " at ", command.Quote(t.Ref))
	}
	if function.AwaitsCorrection(x.S, t) {
		r.Count, r.Names, r.Text = int(t.Retry), []string{t.Ref}, command.Join(r.Text, ", which waits for corrected arguments")
		fn, ok := x.S.FunctionTask(e)
		r.awaitsReplay = ok && (fn.Place == state.PlaceReady || fn.Place == state.PlaceLeased)
	} else if t.IsParkedCall() {
		r.Count, r.Names, r.Text = int(t.Retry), []string{t.Ref}, command.Join(r.Text, ", which waits for an operator")
	} else if function.IsOverdueWait(x.S, e, t) {
		r.Names, r.Text = []string{t.Ref}, command.Join(r.Text, ", whose code cannot read a signal")
	} else if t.Place == state.PlaceDelayed && t.Ready-t.Scheduled >= state.MinStallBackoff && !e.Stopping() {
		r.Until, r.Text = t.Ready, command.Join(r.Text, ", and is tried again", x.in(t.Ready))
	}
	r = r.withParts(TextParts{Summary: r.Text + ".", LastError: t.Reason, HasRun: m.Retry || !function.IsParkedRepeat(e, t)}, x.stallDetails(e, t, m))
	if q, ok := x.S.Queues.Get(t.Queue); ok {
		r.Queue = q.Name
	}
	if x.add(r); r.Until != 0 {
		x.due(t.Ready)
	}
	x.replaceableResult(e, t)
	return r.Until != 0 || len(r.Names) > 0
}

func (x *Explainer) remedyOf(e *state.Execution, t *state.Task) *Remedy {
	m := &Remedy{Definition: x.S.PlanOf(e).Name, Name: def.FunctionRef, Retry: function.NeedsPerson(x.S, e, t) == ""}
	if object := function.TaskError(x.S, t); string(object) != state.EmptyObject {
		m.Error = render.Masked(x.S, e, object)
	}
	if function.HasDeclinedInput(x.S, e, t) {
		m.CallID, m.Actions = t.ID, []command.Resolution{command.ResolveAgain}
	}
	if e.IsCall(t) {
		c := flow.UncertainCall(x.S, t, state.UnknownOutcome)
		if earlier, repeats := function.RepeatedCall(x.S, e, t); repeats && function.IsParkedRepeat(e, t) {
			c = earlier // The provider has never seen the key of the repeat.
		}
		m.CallID = types.TaskID{Exec: e.ID, Serial: t.Node.Fragment}
		if m.Call, m.Name, m.Actions = t.Ref, c.Name, function.Resolutions(x.S, e, t); command.IsStepKind(x.S.CallOf(t).Call.Kind) {
			m.Key = c.Key
		}
		if slices.Contains(m.Actions, command.ResolveResult) {
			m.ResultShape = function.ResultShape(x.S, e, t)
		}
	}
	return m
}

// hangingAge is the duration after which an attempt without a timeout may be hanging.
const hangingAge types.Millis = 60_000

// withAttemptAge adds the age of a forward-only step's leased attempt to its reason, and the remedy if it may be hanging.
func (x *Explainer) withAttemptAge(e *state.Execution, t *state.Task, r Reason) Reason {
	age := x.S.Now - t.Start
	if age >= 1000 {
		r.Text = command.Join(r.Text, " The attempt has been running for ", dispatch.DurationText(age), ".")
	}
	if age < hangingAge || !slices.Contains(function.Resolutions(x.S, e, t), command.ResolveAbandon) {
		return r
	}
	r.Remedy = x.remedyOf(e, t)
	r.Remedy.Retry, r.Remedy.Error = false, nil
	if build.TypeOfTask(x.S, t, x.S.NodeOf(e, t.Node)).Timeout == 0 {
		r.Text = command.Join(r.Text, " The step has no timeout.")
	}
	return r.saying(r.Text, r.Remedy.offer("it hangs", command.ResolveAbandon),
		" Its outcome is then unknown, and a retry has the same idempotency key. The worker may keep running it, so also restart that worker.", x.keyWarning(t))
}

// verdictRemedy returns the remedy for a call with an unknown outcome.
func (x *Explainer) verdictRemedy(e *state.Execution, c state.UncertainCall) *Remedy {
	id := types.TaskID{Exec: e.ID, Serial: c.ID}
	m := &Remedy{Definition: x.S.PlanOf(e).Name, CallID: id, Call: id.String(), Name: c.Name, Key: c.Key}
	if c.ID < e.Linked().ContinuedBelow {
		m.Actions, m.child = function.EarlierResolutions(e, c.ID), c.Exec
	} else if t := x.S.NewestAttemptOf(e, c.ID); e.Over(t) {
		m.Actions, m.child = function.Resolutions(x.S, e, t), flow.AttemptWithChild(x.S, e, t).Child
	}
	if !m.child.IsZero() { // No provider has seen the key of a child.
		m.Key = ""
	}
	return m
}

// ForwardNotes adds the unreadable signals, old errors, remaining effects and unknown outcomes of a forward-only execution.
func (x *Explainer) ForwardNotes(e *state.Execution) {
	x.at, x.ref = types.TaskID{Exec: e.ID}, ""
	x.unreadableSignals(e)
	x.earlierErrors(e)
	if e.Status.Terminal() && e.Status != types.Completed {
		text, refs := function.DescribeEffects(x.S, e)
		x.add(Reason{Kind: WhyRemainingEffects, Count: len(refs), Names: refs, Text: command.Join("The execution cannot run again; ", text, ".")})
		x.blockingSteps(e)
	}
	for _, c := range function.UnknownOutcomes(e) {
		if m := x.verdictRemedy(e, c); len(m.Actions) > 0 {
			warning := ""
			if function.MayBeRepeated(e, c.ID) {
				warning = "A later round may have repeated that work with a new idempotency key. "
			}
			x.add(Reason{Kind: WhyUnknownOutcome, Count: 1, Names: []string{c.Ref}, Remedy: m}.
				saying("The code has not learned the outcome of ", command.Quote(c.Ref), ". ", warning, m.verdictAdvice()))
		}
	}
}

// HiddenStalls adds up to MaxNamed stalls of forward-only executions that the reasons so far omit. They are deep below e,
// or in the executions that hold a lock or a permit for which it waits.
func (x *Explainer) HiddenStalls(e *state.Execution) {
	roots, shown, left := []types.ExecID{e.ID}, map[types.TaskID]bool{}, MaxNamed
	for _, r := range x.Reasons {
		shown[r.Task] = true
		for _, holder := range r.Of {
			if (r.Kind == WhyEntity || r.Kind == WhyQuota || r.Kind == WhyRequest) && len(roots) <= MaxNamed && !slices.Contains(roots, holder.Exec) {
				roots = append(roots, holder.Exec)
			}
		}
	}
	for i, root := range roots {
		for t, depth := range function.StalledBelow(x.S, root, MaxSteps/len(roots)) {
			if shown[t.ID] || !x.S.ExecOf(t).ForwardOnly() {
				continue
			}
			if left--; left < 0 {
				return
			}
			shown[t.ID] = true
			x.Stall(t, depth+min(i, 1))
		}
	}
}

// Stall adds the reason of a stalled attempt at a depth.
func (x *Explainer) Stall(t *state.Task, depth int) {
	x.at, x.ref, x.depth = t.ID, t.Ref, depth
	x.stalled(x.S.ExecOf(t), t)
	x.depth = 0
}
