package repair

import (
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/advice"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/effects"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A warning describes a risk for which released scripts send no confirmation. It changes neither the digest of a plan
// nor the outcome of a request. The CLI and the console ask a person before they send such a repair.

// lostMessages counts the acknowledged messages that a repair does not deliver again.
type lostMessages struct {
	signals, requests, others int
	receivers                 []types.ExecID // the first two executions that have received them
	// decided is an execution whose signals and requests need no warning. The operator has chosen to discard or replace
	// them, or DiscardedApprovals reports them.
	decided types.ExecID
}

func (m *lostMessages) add(e *state.Execution, counter *int) {
	if *counter++; len(m.receivers) < 2 && !slices.Contains(m.receivers, e.ID) {
		m.receivers = append(m.receivers, e.ID)
	}
}

// loseMessage counts the message that has completed the wait t.
func (p *Planner) loseMessage(e *state.Execution, t *state.Task) {
	switch n, m := p.S.NodeOf(e, t.Node), &p.lost; {
	case e.ID == m.decided && n.Called != def.CallCallback:
	case n.Called == def.CallRequest:
		m.add(e, &m.requests)
	case n.Called == def.CallSignal, !e.IsCall(t) && n.Kind == def.Wait:
		m.add(e, &m.signals)
	default:
		m.add(e, &m.others)
	}
}

// loseInbox counts the unread signals of a child that a new one replaces. The sender of an unread request got an error.
func (p *Planner) loseInbox(child *state.Execution) {
	for _, m := range function.MessagesOf(p.S, child) {
		if m.Request == nil {
			p.lost.add(child, &p.lost.signals)
		}
	}
}

// addWarnings must follow the other parts of the plan, and needs c.Move.
func (p *Planner) addWarnings(c *state.Change) {
	if !p.S.Since(command.RepairAdviceIsChecked) {
		return
	}
	p.warnOfLostMessages(c)
	p.warnOfOtherCode(c)
	p.warnOfOtherCompensations(c)
	p.warnOfDismissedWork(c)
	if p.keptLater > 0 {
		p.Warn(command.Join("the rerun keeps the results of ", state.Plural(p.keptLater, "later call", "later calls"),
			" in other batch items or branches (add `--all-later` to repeat every later call)"))
	}
}

func (p *Planner) warnOfLostMessages(c *state.Change) {
	var counts []string
	for i, n := range []int{p.lost.signals, p.lost.requests, p.lost.others} {
		if noun := command.Join("acknowledged ", []string{"signal", "request", "message"}[i]); n > 0 {
			counts = append(counts, state.Plural(n, noun, command.Join(noun, "s")))
		}
	}
	if counts == nil {
		return
	}
	remedy := "send again whatever still applies"
	if t := p.rerunThatKeepsMessages(c); t != nil {
		remedy = command.Join("`", RerunCommandLine(t), "` keeps the messages")
	}
	p.Warn(command.Join("the ", c.Op.String(), " loses ", strings.Join(counts, " and "), " (", remedy, ")"))
}

// rerunThatKeepsMessages returns a call from which a rerun keeps or redelivers all lost messages, or nil.
func (p *Planner) rerunThatKeepsMessages(c *state.Change) *state.Task {
	if len(p.lost.receivers) != 1 || p.lost.others > 0 {
		return nil
	}
	e, _ := p.S.Find(p.lost.receivers[0])
	if e.ID != c.E.ID && c.Op != state.OpRetry || e.UsedModel() || e.Options().Compensable {
		return nil
	}
	return RerunPoint(p.S, e)
}

// warnOfOtherCode covers the functions that replay their recorded calls with another build or version.
func (p *Planner) warnOfOtherCode(c *state.Change) {
	var lenient, strict bool
	var undeclared effects.Names
	for _, e := range replayedWithOtherCode(p.S, c) {
		started, names := build.RecordedEffects(p.S, e, c.Build)
		lenient, strict = lenient || started && !e.Function.Strict, strict || started && e.Function.Strict
		for _, name := range names {
			undeclared.Add(name, 1)
		}
	}
	text := "the plan cannot know which calls the new code adds"
	if names := undeclared.String(); names != "" {
		text = command.Join("build ", c.Build, " does not declare the completed work ", names, ", and ", text)
	}
	switch {
	case lenient:
		p.Warn(command.Join(text, ", so a renamed or replaced step runs in addition to the recorded one, and can repeat its effect (first replay the execution with the new code)"))
	case !strict && c.Build != "" && c.E.Function != nil && startsOver(p.S, c):
		p.Note(text)
	case strict:
		p.Note(command.Join(text, " (a strict function stalls if the code omits a recorded effect)"))
	}
}

// warnOfOtherCompensations covers a rerun from a failed compensation, which runs all listed ones.
func (p *Planner) warnOfOtherCompensations(c *state.Change) {
	if c.From == nil || !p.S.IsUndoTask(p.S.ExecOf(c.From), c.From) {
		return
	}
	e := p.S.ExecOf(c.From)
	if n := e.FailedCompensations() - 1; n > 0 {
		p.Warn(command.Join("the rerun also runs ", state.Plural(n, "other compensation", "other compensations"), ", whose work may still be valid ",
			"(`pawl execution compensate ", e.ID.String(), " --dry-run` lists them; use its `--run` instead, or first its `--dismiss`)"))
	}
}

// retriesNameManualWork is the State version from which the plan of a retry names the work that it cannot know to be
// undone.
const retriesNameManualWork = command.Version20

// warnOfDismissedWork covers a retry that keeps the work of a dismissed compensation. A dismissal does not record whether
// the work must stay in effect, or was undone by hand.
func (p *Planner) warnOfDismissedWork(c *state.Change) {
	if c.Op != state.OpRetry || !p.S.Since(retriesNameManualWork) {
		return
	}
	for _, id := range slices.Concat([]types.ExecID{c.E.ID}, p.resumed.Relatives) {
		if e, _ := p.S.Find(id); flow.HasDismissal(e) {
			p.Warn(command.Join("a compensation of execution ", id.String(), " was dismissed, and the retry assumes that its work is still in effect ",
				"(if you have undone that work yourself, review ", advice.To("execution restart", id.String()).WithSwitch("dry-run").Excerpt(), " instead)"))
			return
		}
	}
}

// noteUnresumableChild explains why ResumeSubworkflows replaces a JSON child that has ended between two steps. Resuming
// it would break released programs that undo the child's work, and rely on the new child to repeat it.
func (p *Planner) noteUnresumableChild(e, child *state.Execution) {
	s := p.S
	if !s.Since(retriesNameManualWork) || e.Function != nil || child.Function != nil || child.Status != types.Terminated || mustBeReplaced(s, child) || s.HasNoTasks(child) {
		return
	}
	if left := p.Left; !retriable(s, child, &left) {
		p.Note(command.Join("child ", child.ID.String(), " has no failed or canceled task, so even `--resume-children` starts a new child ",
			"(unless its completed steps have been undone or are safe to repeat, finish the work yourself instead)"))
	}
}

// warnOfMistakenCall covers a rerun from a dropped call. The replay gives that call the next record of the same step, and
// cannot take the record back once it has dropped the call again. State does not record whether the drop preceded the
// later call, so the rerun cannot be refused.
func (p *Planner) warnOfMistakenCall(e *state.Execution, c *state.Change, x *state.CallRerun) {
	s, from := p.S, p.S.CallOf(c.From)
	if !s.Since(command.RepairAdviceIsChecked) || len(c.TaskInput) > 0 || !from.Call.Kind.HasEffect() || !wasDropped(&from.Call, s.NewestAttempt(e, from)) {
		return
	}
	if later := x.Facts().KeptNamesake(flow.HistoryOf(s, e), from.Facts(), state.MaxRetryScan); later != 0 {
		p.Warn(command.Join("the function stopped waiting for ", command.Quote(c.From.Ref), ", so the replay can mistake it for the later call ",
			command.Quote(s.NewestAttemptOf(e, later).Ref), " and stall (retry the execution instead, which keeps the idempotency keys)"))
	}
}

func startsOver(s *state.State, c *state.Change) bool {
	return c.Op == state.OpRestart || c.Op == state.OpRerun && (c.From == nil || s.ExecOf(c.From).IsFunctionTask(c.From))
}

// replayedWithOtherCode omits a drain, which has checked the replay, and the functions that keep no calls or run no code.
func replayedWithOtherCode(s *state.State, c *state.Change) (list []*state.Execution) {
	switch {
	case build.IsDrain(c), startsOver(s, c), c.From != nil && s.IsUndoTask(s.ExecOf(c.From), c.From):
		return nil
	case c.E.Function != nil && c.NewPlan(s).Version != s.PlanOf(c.E).Version:
		return []*state.Execution{c.E}
	case c.Build == "":
		return nil
	}
	for _, e := range slices.Compact(build.MovedExecutions(s, c)) { // A rerun also lists its own execution as a relative.
		if e.Function != nil && !e.Compensating() && build.RunsIn(s, e, c.Build) && build.OfExecution(s, e) != c.Build {
			list = append(list, e)
		}
	}
	return list
}
