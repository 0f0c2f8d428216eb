package explain

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/advice"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// applicationAdvice returns the sentences that explain which named application a ready task waits for. It is empty if
// no named application is involved.
func (x *Explainer) applicationAdvice(q *state.Queue, t *state.Task) advice.Text {
	s, e, caller := x.S, x.S.ExecOf(t), q.LaneCaller(t)
	n := state.CodeName{Name: q.Limit, Step: true}
	if e.IsFunctionTask(t) {
		n = state.CodeName{Name: s.PlanOf(e).Name}
	}
	app, d := s.ApplicationName(caller), s.DeclarersOf(n)
	other := ""
	for _, name := range append(append([]string(nil), d.Private...), d.Shared...) {
		if name != app {
			other = name
		}
	}
	text := advice.Join(" Only application ", command.Quote(app), " may run the task, so start one of its workers that serves ", command.Quote(n.Name), ".")
	const otherIsRight = "that application has the right code for it"
	switch followsOwner := dispatch.FollowsOwner(s, q, t); {
	case app == "" && other == "":
		return advice.Text{}
	case app == "":
		text = advice.Join(" The task belongs to a program without a name, so start its workers.")
		fallthrough
	case other != "":
		text = advice.Join(text, " Application ", command.Quote(other), " also declares ", command.Quote(n.Name), ". If ", otherIsRight, ", run ")
		switch {
		case followsOwner:
			return advice.Join(text, state.AdviseOnBuild("promote", other).WithSwitch("take").If(otherIsRight), ".")
		case e.IsFunctionTask(t), s.IsOwnStep(e, t) && s.DeclarersOf(state.CodeName{Name: s.PlanOf(e).Name}).Has(other):
			return advice.Join(text, state.AdviseMove(e.ID, other).If(otherIsRight), ".")
		case s.IsOwnStep(e, t):
			return advice.Join(" The task is an own step of its function, so only the caller's program may run it. Serve ", command.Quote(n.Name), " there until the task has finished.")
		}
		const sameProvider = "the step's owner can repeat and undo the earlier calls of all executions"
		return advice.Join(text, s.AdviseRelease(app, []string{n.Name}).If(sameProvider), ", but only if ", sameProvider,
			". With another provider, it would repeat a payment, or refund one that it has not made.")
	}
	const unnamed = "its workers no longer have that name"
	return advice.Join(text, " If ", unnamed, ", run ", state.AdviseOnBuild("delete", app).If(unnamed), ".")
}

// remoteBuildAdvice explains how fixed code reaches the retry of another application's step. It is empty for any other task.
func (x *Explainer) remoteBuildAdvice(e *state.Execution, t *state.Task) advice.Text {
	if t.IsParkedCall() && t.RetriedOf != 0 {
		t = x.S.TaskAt(e, t.RetriedOf)
	}
	used, current := build.OfRemoteRetry(x.S, e, t)
	if used == "" {
		return advice.Text{}
	}
	const hasFix = "that build has the fix"
	move, drain := state.AdviseRetry(e.ID), state.AdviseOnBuild("drain", used)
	if e.IsCompensation(t) || !e.ForwardOnly() {
		move = state.AdviseMove(e.ID, current)
	}
	text := command.Join("The step runs on build ", command.Quote(used), ", and its retries stay there. ")
	if used == current {
		const promoted = "a build with the fix is current"
		return advice.Join(text, "If its code is wrong, promote a fixed build of ", command.Quote(build.ApplicationOf(used)), ", and then run ", drain.If(promoted), ". ")
	}
	return advice.Join(text, "If build ", command.Quote(current), " has the fix, and cannot repeat the effect at another provider, move the call there with ", move.If(hasFix),
		", or all such calls with ", drain.If(hasFix), ". ")
}

// missingCompensations adds the remote calls that no compensation undoes, although the owners of their steps declare one.
func (x *Explainer) missingCompensations(e *state.Execution) {
	list := x.S.MissingCompensations(e)
	if len(list) == 0 {
		return
	}
	var refs, calls []string
	for _, m := range list[:min(len(list), MaxNamed)] {
		refs, calls = append(refs, m.Ref), append(calls, command.Join(command.Quote(m.Ref), " (", m.Compensation, ")"))
	}
	x.add(Reason{Kind: WhyMissingCompensation, Count: len(list), Names: refs, Text: command.Join("No compensation undoes ", state.Plural(len(list), "remote call", "remote calls"),
		", although the step's owner declares one: ", strings.Join(calls, ", "), ". Undo that work manually, and add the option compensation to the remote declaration.")})
}
