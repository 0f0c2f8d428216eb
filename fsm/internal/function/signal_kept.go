package function

import (
	"bytes"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/admin"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/stream"
	"github.com/pawlhq/pawl/fsm/types"
)

// A WAIT with keepSignals receives the signals that name it and arrive before it waits. The execution's inbox keeps
// them, apart from its messages. It never holds a signal for a WAIT that is waiting.

// keepEarlySignal keeps a signal that no task waits for, in the execution or in one of its running children. It
// returns refusal if no step keeps signals with that name.
func keepEarlySignal(s *state.State, c *command.Signal, refusal *command.Rejection) (command.Result, *command.Rejection) {
	e, ok := s.Find(c.Exec)
	if !ok || c.Ref == "" || !s.Since(command.StepOptions) {
		return command.Result{}, refusal
	}
	left, family := flow.MaxSignalWalk, []types.ExecID{e.ID}
	flow.FindWait(s, e, func(*state.Execution, *state.Task) bool { return false }, &left, &family)
	i := slices.IndexFunc(family, func(id types.ExecID) bool { return s.KeepingStep(id, c.Ref) != nil })
	if i < 0 {
		return command.Result{}, refusal
	}
	res, rej := keepForStep(s, family[i], state.Message{Name: c.Ref, Body: state.RawData(c.Output), Status: c.EffectiveStatus(), Reason: c.Reason}, refusal)
	if rej != nil {
		return command.Result{}, rej
	}
	return res, copySignalUp(s, family[i], e)
}

// keepForStep stores a signal for a step that keeps signals. If the step cannot receive it any more, the rejection
// has the code and Conductor's message of refusal.
func keepForStep(s *state.State, id types.ExecID, m state.Message, refusal *command.Rejection) (command.Result, *command.Rejection) {
	e, rej := flow.SignalReceiver(s, id)
	if rej != nil {
		return command.Result{}, rej
	}
	if why := cannotKeep(s, e, s.KeepingStep(id, m.Name)); why != "" {
		refused := *refusal
		refused.Message = command.Join("execution ", e.ID.String(), " cannot keep a signal for step ", command.Quote(m.Name), ": ", why)
		return command.Result{}, &refused
	}
	m.At, m.Body, m.Sender = s.Now, state.RawData(m.Body.Bytes()), stream.SenderToKeep(s, e)
	if why := fullInbox(s, e, m.Body.Size()); why != "" {
		return command.Result{}, command.Reject(command.Exhausted, why)
	}
	e = s.Executions.Mut(e)
	e.Updated = s.Now
	putInbox(s, e, state.InboxSignals, e.NextMessageNumber(), m)
	s.Emit(command.Event{Kind: command.MessageStored, Exec: e.ID, Ref: state.MessageID(e.ID, e.Received).String()})
	return command.Result{Exec: e.ID}, nil
}

// cannotKeep returns the reason why a step would never receive another early signal, or "".
func cannotKeep(s *state.State, e *state.Execution, n *def.Node) string {
	if e.Compensating() {
		return "the execution is compensating"
	}
	p, outermost := s.PlanOf(e), n
	for outermost.Loop != def.None {
		outermost = &p.Nodes[outermost.Loop]
	}
	t, reached := s.LatestOf(e, outermost.Ref)
	reached = reached && !queuedToRepeat(e, t)
	_, _, kept := s.FirstInboxRow(e.ID, state.InboxSignals, flow.WithName(n.Ref))
	switch {
	case reached && !t.Open() && outermost != n:
		return "its loop has ended"
	case reached && !t.Open():
		return "the step has ended"
	case !reached && s.Since(state.EarlySignalsHaveOneRule) && inUntakenBranch(s, e, outermost):
		return "its branch was not taken"
	case outermost == n && (kept || reached && s.Questions.Has(t.ID)):
		return "it already has one"
	}
	return ""
}

// inUntakenBranch reports whether a SWITCH around a step has selected another branch, or whether the flow has
// skipped a step around it. The step must not be in a loop, because a later iteration could select its branch.
func inUntakenBranch(s *state.State, e *state.Execution, n *def.Node) bool {
	p := s.PlanOf(e)
	for ; n.In != def.None && e.Jumped == 0; n = &p.Nodes[n.In] { // a jump can enter any branch
		around := &p.Nodes[n.In]
		t, reached := s.LatestOf(e, around.Ref)
		if !reached || queuedToRepeat(e, t) {
			continue
		}
		for _, head := range around.Heads {
			// After an upgrade, a branch can run although the SWITCH has not selected it.
			_, begun := s.LatestOf(e, p.Nodes[head].Ref)
			if p.Nodes[head].List == n.List && (begun || head == flow.TakenList(t, around)) {
				return false
			}
		}
		return around.Kind == def.Switch && t.Status == types.TaskStatusCompleted || t.Status == types.TaskStatusSkipped && t.PassedOn
	}
	return false
}

// A kept signal lasts as long as the work that it was sent for. If a descendant keeps a signal, the executions up to
// the one that the sender addressed keep a copy, and give it to a child that replaces a failed one. The name of a
// copy is the path to the WAIT step, such as "payment > approval".

// copySignalUp copies the newest kept signal of an execution to its ancestors, up to the addressed one.
func copySignalUp(s *state.State, keeper types.ExecID, addressed *state.Execution) *command.Rejection {
	e, _ := s.Find(keeper)
	m, _ := s.Inbox.Get(state.InboxKey{Exec: e.ID, List: state.InboxSignals, N: e.Received})
	for t, ok := flow.StartingTask(s, e); ok && e.Depth > addressed.Depth && t.Open(); t, ok = flow.StartingTask(s, e) {
		e = s.Executions.Mut(s.ExecOf(t))
		if why := fullInbox(s, e, m.Body.Size()); why != "" {
			return command.Reject(command.Exhausted, why)
		}
		m.Name = command.Join(flow.SignalPrefix(s, t), m.Name)
		putInbox(s, e, state.InboxSignals, e.NextMessageNumber(), m)
	}
	return nil
}

// copySignalsDown gives the new child of t the signals that an earlier child of its step did not receive.
func copySignalsDown(s *state.State, e *state.Execution, t *state.Task, child *state.Execution) {
	if e.InboxBytes == 0 || child.Function != nil || !s.Since(state.KeptSignalsFollowWork) {
		return
	}
	prefix := flow.SignalPrefix(s, t)
	for _, m := range MessagesOf(s, e) {
		name, found := strings.CutPrefix(m.Name, prefix)
		if m.List == state.InboxSignals && found && (strings.Contains(name, state.SignalPathSeparator) || s.KeepingStep(child.ID, name) != nil) {
			m.Name = name
			putInbox(s, child, state.InboxSignals, child.NextMessageNumber(), m.Message)
			s.Spend(1)
		}
	}
}

// DiscardSignals deletes the kept signals whose names have a prefix, if an operation changes the input that they were
// sent for. The interventions record that.
func DiscardSignals(s *state.State, e *state.Execution, prefix string, before, after []byte) {
	if len(after) == 0 || bytes.Equal(before, after) || !s.Since(state.KeptSignalsFollowWork) {
		return
	}
	e, discarded := s.Executions.Mut(e), 0
	for _, m := range MessagesOf(s, e) {
		if m.List == state.InboxSignals && strings.HasPrefix(m.Name, prefix) {
			flow.TakeInbox(s, e, state.InboxSignals, flow.WithName(m.Name))
			flow.DropSignalCopies(s, e, m.Message)
			discarded++
		}
	}
	if s.Spend(discarded); discarded > 0 {
		flow.RecordIntervention(s, e.ID, state.Intervention{Verb: "discard", At: s.Now, By: s.Scratch.Principal,
			Reason: command.Join(state.Plural(discarded, "kept signal was", "kept signals were"), " sent for the earlier input")})
	}
}

// DiscardOutdatedSignals deletes the kept signals of an execution if the change gives it a different input.
func DiscardOutdatedSignals(s *state.State, c *state.Change) {
	before := c.E.Input
	if defaults := s.PlanOf(c.E).InputDefaults; c.Op == state.OpRerun && defaults != nil && s.Since(flow.RepairsFillDefaults) {
		before = state.WithInputTemplate(admin.MarkSecrets(s, c.E, defaults), before) // the new input already has its defaults
	}
	DiscardSignals(s, c.E, "", before.Bytes(), c.Input)
}

// queuedToRepeat reports whether the step of t gets a new attempt when e is admitted.
func queuedToRepeat(e *state.Execution, t *state.Task) bool {
	return e.RevivalQueued() && (state.IsPendingFailure(t) || e.RunsAgain(t))
}
