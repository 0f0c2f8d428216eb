package view

import (
	"cmp"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

const (
	// MaxPreviewed limits the open tasks, or executions, that a preview examines.
	MaxPreviewed = 100_000
	// maxPreviewScan limits the tasks that a preview reads to find those that the change applies to.
	maxPreviewScan = 5 * MaxPreviewed
	// PreviewKeys is the maximum length of Preview.Keys.
	PreviewKeys = 10
)

// Preview describes the immediate effect of a change on open work. It assumes that workers have capacity for every
// task that the limits allow.
type Preview struct {
	// Tasks counts the open tasks that the change applies to, or the open executions for a policy with workflows.
	Tasks int
	// Held counts those that can start now, but not after the change. Running work is never held.
	Held int
	// Released counts those that wait for a limit or a retry delay now, and can start after the change.
	Released int
	// TimedOut counts the tasks that are over a timeout only after the change.
	TimedOut int
	// MissingKey counts those for which the new policy's key has no value.
	MissingKey int
	// Truncated means that the counts cover only a part of the open work.
	Truncated bool
	// Keys lists the blocked and the largest keys of the new policy.
	Keys []KeyInfo
}

// PreviewChange applies a PutPolicy, DeletePolicy, PutTaskType or DeleteTaskType to a copy of the View, and compares
// the open work before and after it. The rejections are those of the real command.
func PreviewChange(v View, b command.Body) (Preview, *command.Rejection) {
	if rej := command.ValidateBody(b); rej != nil {
		return Preview{}, rej
	}
	before, after := v.Shelf(), v.Shelf()
	if res := TryCommand(after, b); res.Rejection != nil {
		return Preview{}, res.Rejection
	}
	p := previewer{before: StateOf(before.view), after: StateOf(after.view)}
	apply.Begin(p.before, p.after.Index, &command.Entry{})
	switch c := b.(type) {
	case *command.PutTaskType:
		p.taskTypes = []string{command.DefinitionName(c.Source)}
	case *command.DeleteTaskType:
		p.taskTypes = []string{c.Name}
	case *command.PutPolicy:
		parsed, _ := def.ParsePolicy(c.Source)
		p.selectPolicy(parsed.Name)
	case *command.DeletePolicy:
		p.selectPolicy(c.Name)
	default:
		panic("fsm: a command that has no preview")
	}
	p.compareTasks(p.openTasks(StateOf(v)))
	p.compareExecutions(p.openExecutions(StateOf(v)))
	if p.policy != nil {
		p.Keys = after.View().PolicyKeys(p.policy.Name, PreviewKeys)
	}
	return p.Preview, nil
}

// previewer computes a Preview from two forks of a View. It does the work of the OpenSweep, but only for the tasks
// and executions that the change applies to.
type previewer struct {
	Preview
	before, after        *state.State
	taskTypes, workflows []string    // sorted
	policy               *def.Policy // as it is after the change, or nil
}

// selectPolicy selects the targets that a policy has before or after the change.
func (p *previewer) selectPolicy(name string) {
	for _, s := range []*state.State{p.before, p.after} {
		if x, ok := s.Policies.Get(name); ok {
			p.taskTypes, p.workflows = append(p.taskTypes, x.Parsed.TaskTypes...), append(p.workflows, x.Parsed.Workflows...)
			if s == p.after {
				p.policy = x.Parsed
			}
		}
	}
	slices.Sort(p.taskTypes)
	slices.Sort(p.workflows)
	p.taskTypes, p.workflows = slices.Compact(p.taskTypes), slices.Compact(p.workflows)
}

// count adds one to Tasks, unless the preview is full.
func (p *previewer) count() bool {
	if p.Truncated = p.Truncated || p.Tasks == MaxPreviewed; !p.Truncated {
		p.Tasks++
	}
	return !p.Truncated
}

// openTasks returns the open tasks of the selected types. Running tasks come first, because they hold the permits.
func (p *previewer) openTasks(s *state.State) (ids []types.TaskID) {
	if len(p.taskTypes) == 0 {
		return nil
	}
	scanned := 0
	visit := func(id types.TaskID, leased bool) (name string) {
		t, _ := s.Tasks.Get(id)
		e := s.ExecOf(t)
		name = s.NodeOf(e, t.Node).Name
		_, selected := slices.BinarySearch(p.taskTypes, name)
		if selected && (t.Place == state.PlaceLeased) == leased && t.Place != state.PlaceParked && !e.Over(t) && p.count() {
			ids = append(ids, id)
		}
		scanned++
		p.Truncated = p.Truncated || scanned > maxPreviewScan
		return name
	}
	for k := range s.Leases.All() {
		if visit(k.Task, true); p.Truncated {
			return ids
		}
	}
	for from, more := (state.OpenKey{}), true; more; {
		more = false
		for k := range s.OpenTasks.From(from) {
			name := visit(k.Task, false)
			if p.Truncated {
				return ids
			}
			// Tasks of workers are indexed by their name, so those of another name need no scan.
			if _, selected := slices.BinarySearch(p.taskTypes, name); !selected && name == k.TaskType && !def.IsBuiltIn(name) {
				from, more = state.OpenKey{TaskType: command.Join(name, "\x00")}, true
				break
			}
		}
	}
	return ids
}

func (p *previewer) compareTasks(ids []types.TaskID) {
	before, after := prospectsOf(p.before, ids), prospectsOf(p.after, ids)
	for i, id := range ids {
		switch {
		case before[i] == after[i] || before[i] == prospectTimeout:
		case after[i] == prospectTimeout:
			p.TimedOut++
		case after[i] == prospectLease:
			p.Released++
		default:
			p.Held++
		}
		t, _ := p.after.Tasks.Get(id)
		e := p.after.ExecOf(t)
		n := p.after.NodeOf(e, t.Node)
		if flow.RunsOnWorker(t, n) && p.lacksKey(e, n.Name, state.InputOfTask(e, t, n), false) {
			p.MissingKey++
		}
	}
}

// lacksKey reports whether the new policy applies to a task type or a workflow, and its key has no value.
func (p *previewer) lacksKey(e *state.Execution, target string, input state.Data, workflow bool) bool {
	if p.policy == nil || p.policy.Key == nil {
		return false
	}
	sc, _ := p.after.Scopes.Get(state.ScopeKey{Workflow: workflow, Name: target})
	return slices.Contains(sc.Policies, p.policy.Name) && dispatch.PolicyKey(p.after, p.policy, e, input) == ""
}

// prospect is the next event of an open task, if no time passes.
type prospect uint8

const (
	prospectNone prospect = iota
	prospectLease
	prospectTimeout
)

// prospectsOf brings open tasks of a fork up to date with their policies and types, and returns their prospects.
func prospectsOf(s *state.State, ids []types.TaskID) []prospect {
	type candidate struct {
		state.ReadyKey
		n int
	}
	prospects := make([]prospect, len(ids))
	var ready []candidate
	for n, id := range ids {
		t, _ := s.Tasks.Get(id)
		dispatch.Revisit(s, t)
		if t, _ = s.Tasks.Get(id); t.Place == state.PlaceDelayed && t.Queue != 0 && t.Ready <= s.Now {
			function.EndDelay(s, t)
		}
		switch t, _ = s.Tasks.Get(id); {
		case overTimeout(s, t):
			prospects[n] = prospectTimeout
		case t.Place == state.PlaceReady && t.Job == state.JobNone:
			ready = append(ready, candidate{t.ReadyKey(), n})
		}
		discardEffects(s)
	}
	dispatch.EndRecount(s, dispatch.PhaseLeases)
	slices.SortFunc(ready, func(a, b candidate) int { return cmp.Or(cmp.Compare(a.Rank, b.Rank), a.Task.Compare(b.Task)) })
	taken := map[state.LimitKey]int{}
	for _, c := range ready {
		if t, _ := s.Tasks.Get(c.Task); reservePermits(s, t, taken) {
			prospects[c.n] = prospectLease
		}
	}
	return prospects
}

// discardEffects releases the undo log, the events and the follow-up work that a fork has accumulated.
func discardEffects(s *state.State) {
	s.Commit()
	s.Out.Events, s.Scratch.Soon = s.Out.Events[:0], s.Scratch.Soon[:0]
	s.TouchedLimits, s.TouchedQueues = s.TouchedLimits[:0], s.TouchedQueues[:0]
}

// overTimeout reports whether a timeout of a task's type has passed.
func overTimeout(s *state.State, t *state.Task) bool {
	n := s.NodeOf(s.ExecOf(t), t.Node)
	list, count := dispatch.Deadlines(s, t, n, build.TypeOfTask(s, t, n))
	return slices.ContainsFunc(list[:count], func(d dispatch.Deadline) bool {
		return d.At <= s.Now && (d.What == dispatch.DueTotal || d.What == dispatch.DueAttempt || d.What == dispatch.DuePoll || d.What == dispatch.DueResponse || d.What == dispatch.DueProgress)
	})
}

// reservePermits reports whether all limits of a ready task have a permit beyond those in taken, and adds them to it.
func reservePermits(s *state.State, t *state.Task, taken map[state.LimitKey]int) bool {
	q, _ := s.Queues.Get(t.Queue)
	keys := append(make([]state.LimitKey, 0, 1+dispatch.MaxPoliciesOfType), dispatch.TypeLimit(dispatch.LimitOf(s, t, q)))
	for x := range dispatch.EachLimit(t.Limits()) {
		keys = append(keys, x.Name)
	}
	for _, k := range keys {
		if free := dispatch.PolicyPermits(s, dispatch.RuleOf(s, k).Policy).And(dispatch.FreePermits(s, k)).Free; q.Paused || free >= 0 && taken[k] >= free {
			return false
		}
	}
	for _, k := range keys {
		taken[k]++
	}
	return true
}

// openExecutions returns the open executions of the selected workflows.
func (p *previewer) openExecutions(s *state.State) (ids []types.ExecID) {
	for _, name := range p.workflows {
		for _, status := range []types.Status{types.Running, types.Paused} {
			for k := range s.ByStatus.Before(state.StatusKey{Status: status, Name: name}) { // oldest first
				if k.Status != status || k.Name != name {
					break
				}
				if !p.count() {
					return ids
				}
				ids = append(ids, k.Exec)
			}
		}
	}
	return ids
}

func (p *previewer) compareExecutions(ids []types.ExecID) {
	admitAll(p.before, ids)
	admitAll(p.after, ids)
	for _, id := range ids {
		before, _ := p.before.Executions.Get(id)
		after, _ := p.after.Executions.Get(id)
		if before.QuotaState == state.QuotaWaits && after.QuotaState != state.QuotaWaits {
			p.Released++
		}
		if p.lacksKey(after, p.after.PlanOf(after).Name, state.Data{}, true) {
			p.MissingKey++
		}
	}
}

// admitAll moves open executions of a fork to their current limits, and gives the free permits to those that wait.
func admitAll(s *state.State, ids []types.ExecID) {
	for _, id := range ids {
		dispatch.ReassignStartLimit(s, id)
		discardEffects(s)
	}
	dispatch.EndRecount(s, dispatch.PhaseExecutions)
	for _, id := range ids {
		if e, _ := s.Executions.Get(id); e.QuotaState == state.QuotaWaits {
			dispatch.AdmitNext(s, e.Quota)
			discardEffects(s)
		}
	}
}
