package explain

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/advice"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// This file explains the data of a forward-only execution that does not fit its code.

// unreadableSignals adds a reason for each wait whose code could not read a signal, unless it has read the signal since.
func (x *Explainer) unreadableSignals(e *state.Execution) {
	for _, id := range function.RoundOf(e).UnreadableWaits {
		f, ok := x.S.Fragments.Get(types.TaskID{Exec: e.ID, Serial: id})
		if !ok {
			continue
		}
		t, u := x.S.NewestAttempt(e, f), f.Call.Unreadable()
		r := Reason{Kind: WhyUnreadableSignal, Names: []string{f.Call.Name}, Count: u.Waiting() + int(u.Discarded)}
		for _, kept := range u.Kept {
			if !kept.Offered {
				r.Of = append(r.Of, types.TaskID{Exec: e.ID, Serial: kept.Attempt})
			}
		}
		if u.Caught {
			r.Count, r.Of = r.Count+1, append(r.Of, t.ID)
		}
		if r.Count == 0 {
			continue
		}
		text := advice.Join("The function could not read ", state.Plural(r.Count, "signal", "signals"), " named ", command.Quote(f.Call.Name), ": ", u.Reason, ".")
		if len(r.Of) > 0 {
			text = advice.Join(text, " See the payload with ", advice.To("task get", r.Of[len(r.Of)-1].String()), ".")
		}
		x.add(r.saying(text, x.fateOfSignals(e, t, u)))
	}
}

func (x *Explainer) fateOfSignals(e *state.Execution, t *state.Task, u state.UnreadableSignals) (text advice.Text) {
	switch {
	case u.Caught:
		return advice.Join(" The code has received an error instead.")
	case e.Over(t):
		return advice.Join(" The wait has ended, so no code will receive it.")
	case u.Discarded > 0:
		text = advice.Join(" The wait has discarded the newest ", command.Itoa(int64(u.Discarded)), ".")
	}
	if u.Overdue { // The reason of the stall has the advice.
		return text
	}
	return advice.Join(text, " ", x.buildOfFix(e, t), keptSignalAdvice(u, command.ResolveAgain.Advice(t.ID)))
}

// keptSignalAdvice explains how to continue a wait that keeps the signals u. deliver is the command that offers them.
func keptSignalAdvice(u state.UnreadableSignals, deliver advice.Command) advice.Text {
	text := advice.Join("The wait keeps the signal until it ends. If its type is wrong, deploy a fix, and deliver the signal with ",
		deliver.If("the cause is fixed"), " instead of sending it again.")
	if u.Waiting() > 1 {
		text = advice.Join(text, " That delivers all ", command.Itoa(int64(u.Waiting())), ", so first check whether the sender has repeated one without a key.")
	}
	return advice.Join(text, " If the sender is wrong, send a valid signal.")
}

// overdueAdvice explains a wait that has stalled instead of timing out.
func overdueAdvice(e *state.Execution, u state.UnreadableSignals, m *Remedy) advice.Text {
	return advice.Join("Its timeout would fail the function, although a signal has arrived. ", keptSignalAdvice(u, state.AdviseRetry(e.ID)),
		" Fixed code also receives it without a retry, within five minutes.",
		m.offer("the wait should time out", command.ResolveError), " The function then fails and compensates.")
}

// declinedAdvice explains a step or a function whose workers are older than its arguments.
func declinedAdvice(m *Remedy) advice.Text {
	text := advice.Join("It has not run on this worker, which would drop an argument. It continues by itself on a worker with the newer code.")
	if slices.Contains(m.Actions, command.ResolveAgain) {
		text = advice.Join(text, m.offer("it should run without that argument", command.ResolveAgain))
	}
	return text
}

// replaceableResult adds a reason if an operator can replace the result on which the function's task t may have stalled.
func (x *Explainer) replaceableResult(e *state.Execution, t *state.Task) {
	call := x.suspectedResult(e, t)
	if call == nil || !function.IsReplaceableResult(x.S, e, call) {
		return
	}
	m := x.remedyOf(e, call)
	m.Retry, m.Error, m.Actions = false, nil, []command.Resolution{command.ResolveResult}
	x.add(Reason{Kind: WhySuppliedResult, Count: 1, Of: []types.TaskID{call.ID}, Remedy: m}.
		saying("An operator has supplied the result of ", command.Quote(call.Ref), ", and no call depends on it yet.", m.offer("it is wrong", command.ResolveResult)))
}
