package fsm

import (
	"cmp"
	"slices"

	"github.com/pawlhq/pawl/fsm/def"
)

const (
	// MaxPreviewed limits the open tasks, or executions, that a preview examines.
	MaxPreviewed = 100_000
	// maxPreviewScan limits the tasks that a preview reads to find those that the change applies to.
	maxPreviewScan = 5 * MaxPreviewed
	// previewKeys is the maximum length of Preview.Keys.
	previewKeys = 10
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
func PreviewChange(v View, b Body) (Preview, *Rejection) {
	if rej := validateBody(b); rej != nil {
		return Preview{}, rej
	}
	before, after := v.Shelf(), v.Shelf()
	if res := after.try(b); res.Rejection != nil {
		return Preview{}, res.Rejection
	}
	p := previewer{before: stateOf(before.view), after: stateOf(after.view)}
	p.before.begin(p.after.index, &Entry{})
	switch c := b.(type) {
	case *PutTaskType:
		p.taskTypes = []string{DefinitionName(c.Source)}
	case *DeleteTaskType:
		p.taskTypes = []string{c.Name}
	case *PutPolicy:
		parsed, _ := def.ParsePolicy(c.Source)
		p.selectPolicy(parsed.Name)
	case *DeletePolicy:
		p.selectPolicy(c.Name)
	default:
		panic("fsm: a command that has no preview")
	}
	p.compareTasks(p.openTasks(stateOf(v)))
	p.compareExecutions(p.openExecutions(stateOf(v)))
	if p.policy != nil {
		p.Keys = after.View().PolicyKeys(p.policy.Name, previewKeys)
	}
	return p.Preview, nil
}

// previewer computes a Preview from two forks of a View. It does the work of the openSweep, but only for the tasks
// and executions that the change applies to.
type previewer struct {
	Preview
	before, after        *State
	taskTypes, workflows []string    // sorted
	policy               *def.Policy // as it is after the change, or nil
}

// selectPolicy selects the targets that a policy has before or after the change.
func (p *previewer) selectPolicy(name string) {
	for _, s := range []*State{p.before, p.after} {
		if x, ok := s.policies.Get(name); ok {
			p.taskTypes, p.workflows = append(p.taskTypes, x.parsed.TaskTypes...), append(p.workflows, x.parsed.Workflows...)
			if s == p.after {
				p.policy = x.parsed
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
func (p *previewer) openTasks(s *State) (ids []TaskID) {
	if len(p.taskTypes) == 0 {
		return nil
	}
	scanned := 0
	visit := func(id TaskID, leased bool) (name string) {
		t, _ := s.tasks.Get(id)
		e := s.execOf(t)
		name = s.nodeOf(e, t.node).Name
		_, selected := slices.BinarySearch(p.taskTypes, name)
		if selected && (t.place == placeLeased) == leased && t.place != placeParked && !e.over(t) && p.count() {
			ids = append(ids, id)
		}
		scanned++
		p.Truncated = p.Truncated || scanned > maxPreviewScan
		return name
	}
	for k := range s.leases.All() {
		if visit(k.task, true); p.Truncated {
			return ids
		}
	}
	for from, more := (openKey{}), true; more; {
		more = false
		for k := range s.openTasks.From(from) {
			name := visit(k.task, false)
			if p.Truncated {
				return ids
			}
			// Tasks of workers are indexed by their name, so those of another name need no scan.
			if _, selected := slices.BinarySearch(p.taskTypes, name); !selected && name == k.taskType && !def.IsBuiltIn(name) {
				from, more = openKey{taskType: join(name, "\x00")}, true
				break
			}
		}
	}
	return ids
}

func (p *previewer) compareTasks(ids []TaskID) {
	before, after := p.before.prospectsOf(ids), p.after.prospectsOf(ids)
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
		t, _ := p.after.tasks.Get(id)
		e := p.after.execOf(t)
		n := p.after.nodeOf(e, t.node)
		if byWorker(t, n) && p.lacksKey(e, n.Name, inputOfTask(e, t, n), false) {
			p.MissingKey++
		}
	}
}

// lacksKey reports whether the new policy applies to a task type or a workflow, and its key has no value.
func (p *previewer) lacksKey(e *execution, target string, input Data, workflow bool) bool {
	if p.policy == nil || p.policy.Key == nil {
		return false
	}
	sc, _ := p.after.scopes.Get(scopeKey{workflow: workflow, name: target})
	return slices.Contains(sc.policies, p.policy.Name) && p.after.policyKey(p.policy, e, input) == ""
}

// prospect is the next event of an open task, if no time passes.
type prospect uint8

const (
	prospectNone prospect = iota
	prospectLease
	prospectTimeout
)

// prospectsOf brings open tasks of a fork up to date with their policies and types, and returns their prospects.
func (s *State) prospectsOf(ids []TaskID) []prospect {
	type candidate struct {
		readyKey
		n int
	}
	prospects := make([]prospect, len(ids))
	var ready []candidate
	for n, id := range ids {
		t, _ := s.tasks.Get(id)
		s.revisit(t)
		if t, _ = s.tasks.Get(id); t.place == placeDelayed && t.queue != 0 && t.ready <= s.now {
			s.endDelay(t)
		}
		switch t, _ = s.tasks.Get(id); {
		case s.overTimeout(t):
			prospects[n] = prospectTimeout
		case t.place == placeReady && t.job == jobNone:
			ready = append(ready, candidate{t.readyKey(), n})
		}
		s.discardEffects()
	}
	s.endRecount(sweepLeases)
	slices.SortFunc(ready, func(a, b candidate) int { return cmp.Or(cmp.Compare(a.rank, b.rank), a.task.Compare(b.task)) })
	taken := map[limitKey]int{}
	for _, c := range ready {
		if t, _ := s.tasks.Get(c.task); s.reservePermits(t, taken) {
			prospects[c.n] = prospectLease
		}
	}
	return prospects
}

// discardEffects releases the undo log, the events and the follow-up work that a fork has accumulated.
func (s *State) discardEffects() {
	s.Commit()
	s.out.Events, s.scratch.soon = s.out.Events[:0], s.scratch.soon[:0]
	s.scratch.limits, s.scratch.queues = s.scratch.limits[:0], s.scratch.queues[:0]
}

// overTimeout reports whether a timeout of a task's type has passed.
func (s *State) overTimeout(t *task) bool {
	n := s.nodeOf(s.execOf(t), t.node)
	list, count := s.deadlines(t, n, s.typeOfTask(t, n))
	return slices.ContainsFunc(list[:count], func(d deadline) bool {
		return d.at <= s.now && (d.what == dueTotal || d.what == dueAttempt || d.what == duePoll || d.what == dueResponse || d.what == dueProgress)
	})
}

// reservePermits reports whether all limits of a ready task have a permit beyond those in taken, and adds them to it.
func (s *State) reservePermits(t *task, taken map[limitKey]int) bool {
	q, _ := s.queues.Get(t.queue)
	keys := append(make([]limitKey, 0, 1+MaxPoliciesOfType), typeLimit(s.limitOf(t, q)))
	for x := range t.limits().all() {
		keys = append(keys, x.name)
	}
	for _, k := range keys {
		if free := s.policyPermits(s.ruleOf(k).policy).and(s.free(k)).free; q.paused || free >= 0 && taken[k] >= free {
			return false
		}
	}
	for _, k := range keys {
		taken[k]++
	}
	return true
}

// openExecutions returns the open executions of the selected workflows.
func (p *previewer) openExecutions(s *State) (ids []ExecID) {
	for _, name := range p.workflows {
		for _, status := range []Status{Running, Paused} {
			for k := range s.byStatus.Before(statusKey{status: status, name: name}) { // oldest first
				if k.status != status || k.name != name {
					break
				}
				if !p.count() {
					return ids
				}
				ids = append(ids, k.exec)
			}
		}
	}
	return ids
}

func (p *previewer) compareExecutions(ids []ExecID) {
	p.before.admitAll(ids)
	p.after.admitAll(ids)
	for _, id := range ids {
		before, _ := p.before.executions.Get(id)
		after, _ := p.after.executions.Get(id)
		if before.quotaState == quotaWaits && after.quotaState != quotaWaits {
			p.Released++
		}
		if p.lacksKey(after, p.after.planOf(after).Name, Data{}, true) {
			p.MissingKey++
		}
	}
}

// admitAll moves open executions of a fork to their current limits, and gives the free permits to those that wait.
func (s *State) admitAll(ids []ExecID) {
	for _, id := range ids {
		s.reassignStartLimit(id)
		s.discardEffects()
	}
	s.endRecount(sweepExecutions)
	for _, id := range ids {
		if e, _ := s.executions.Get(id); e.quotaState == quotaWaits {
			s.admitNext(e.quota)
			s.discardEffects()
		}
	}
}
