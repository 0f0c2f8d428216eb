package fsm

import (
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
)

// A blocker is open or registered work that needs a function or a step which a deployment removes. Such work is not
// pinned to the old build, so the build's counters do not include it.

// maxBlockerScan limits the open executions of one workflow that a search reads. The workflow then counts as a blocker.
const maxBlockerScan = 10_000

// These constants limit the rows of a whole search. A search that exceeds its limit reports every removed name as blocked.
const (
	maxBlockerRows           = 2_000_000
	maxCollectionBlockerRows = 100_000 // lower, because a collection delays other log entries
)

// BlockerQuery describes a deployment, either before or after its promotion.
type BlockerQuery struct {
	// Next lists the builds of one application that receive its new work. It must not be empty.
	Next []string
	// Queues lists the functions and steps of the old code, as queue names without a build.
	Queues []string
	// Unpinned means that the old code includes workers without a build.
	Unpinned bool
}

// Blockers describes one blocker for each queue that has any. It cannot find names that code or expressions compute.
func (v View) Blockers(q BlockerQuery) map[string]string {
	found, _ := stateOf(v).findBlockers(q, maxBlockerRows)
	return found
}

// findBlockers implements Blockers, and also returns the number of rows that it has read.
func (s *State) findBlockers(q BlockerQuery, limit int) (found map[string]string, rows int) {
	x := blockerSearch{s: s, BlockerQuery: q, app: ApplicationOf(q.Next[0]), rowsLeft: limit, missing: map[codeUse]string{}, found: map[string]string{}}
	for _, name := range q.Queues {
		x.addQueue(name)
	}
	if len(x.missing) == 0 {
		return nil, 0
	}
	for id := range s.buildExecutions(join(x.app, "/", pendingBuild), ExecID{}) {
		if !x.readRow() {
			break
		}
		e, _ := x.s.executions.Get(id)
		x.reportExecution(x.s.functionUse(e), e)
	}
	x.compensations()
	x.workflows()
	x.registered()
	if x.rowsLeft < 0 {
		for _, u := range x.uses {
			x.report(u, "there is too much work to check, so Pawl assumes that it")
		}
	}
	return x.found, limit - x.rowsLeft
}

// codeUse refers to a step or a function. Version 0 accepts any version.
type codeUse struct {
	codeName
	version int32
}

func stepUse(name string) codeUse { return codeUse{codeName: codeName{name: name, step: true}} }

func childUse(name string, version int32) codeUse { return codeUse{codeName{name: name}, version} }

func (s *State) functionUse(e *execution) codeUse {
	if e.pin().anyVersion {
		return childUse(s.planOf(e).Name, 0)
	}
	return childUse(s.planOf(e).Name, s.planOf(e).Version)
}

type blockerSearch struct {
	BlockerQuery
	s        *State
	app      string
	missing  map[codeUse]string // the old queue of each use that no build will serve
	uses     []codeUse          // the keys of missing, in a deterministic order
	found    map[string]string
	rowsLeft int // negative if the search is incomplete
}

// readRow counts one row, and reports whether the search may continue.
func (x *blockerSearch) readRow() bool {
	x.rowsLeft--
	return x.rowsLeft >= 0
}

// wants reports whether u is missing and has no blocker yet.
func (x *blockerSearch) wants(u codeUse) bool {
	name, missing := x.missing[u]
	return missing && x.found[name] == ""
}

func (x *blockerSearch) report(u codeUse, subject ...string) {
	if x.wants(u) {
		x.found[x.missing[u]] = join(join(subject...), " needs ", u.kind(), " ", versioned(quote(u.name), u.version))
	}
}

func (x *blockerSearch) reportExecution(u codeUse, e *execution) {
	if x.wants(u) {
		x.report(u, "execution ", e.id.String(), " (", x.s.planOf(e).Name, ")")
	}
}

func (x *blockerSearch) isServed(u codeUse) bool {
	if owner := x.s.ownerOf(u.codeName); owner != x.app && (owner != "" || u.step) {
		return owner != ""
	}
	return slices.ContainsFunc(x.Next, func(build string) bool {
		return u.step && x.s.declaresStep(build, u.name) || !u.step && x.s.declaredVersion(build, u.name, u.version) != 0
	})
}

// addQueue records the uses of a queue that no build will serve, and looks for work that already waits for it.
func (x *blockerSearch) addQueue(name string) {
	uses := []codeUse{stepUse(name)}
	function, version, ok := def.ParseFunctionQueue(name)
	p, _ := x.s.highestPlan(function)
	if ok && p.Function {
		uses = []codeUse{childUse(function, version), childUse(function, 0)}
	}
	if uses = slices.DeleteFunc(uses, x.isServed); len(uses) == 0 {
		return
	}
	for _, u := range uses {
		x.missing[u] = name
	}
	x.uses = append(x.uses, uses...)
	if !uses[0].step {
		x.functionExecutions(p, name)
	}
}

// functionExecutions finds executions without a build, and entity calls that the promotion would leave without one.
func (x *blockerSearch) functionExecutions(p *def.Plan, queue string) {
	s := x.s
	unowned := s.ownerOf(codeName{name: p.Name}) == ""
	a, _ := s.applications.Get(x.app)
	movesEntity := p.Entity != "" && a.current != x.Next[0] && s.declaresEntity(x.Next[0], p.Entity)
	if !unowned && !movesEntity {
		return
	}
	for e := range s.openExecutionsNamed(p.Name) {
		if !x.readRow() {
			return
		}
		if !s.alwaysHasDomain(e) && (unowned && e.build() == "" || movesEntity && !e.hasBegun() && !e.pin().explicit) {
			x.reportExecution(s.functionUse(e), e)
		}
		if x.found[queue] != "" {
			return
		}
	}
}

// compensations finds the pending compensations that no build has retained.
func (x *blockerSearch) compensations() {
	for k, row := range x.s.compensations.All() {
		if !x.readRow() {
			return
		}
		u := codeUse{codeName: codeName{name: row.call.name, step: !row.call.child}}
		if row.call.child {
			u.version = row.call.version
		} else if u.name == "" {
			u = stepUse(DefinitionName(row.step.bytes()))
		}
		if !x.wants(u) {
			continue
		}
		e, ok := x.s.executions.Get(k.Exec)
		if ok && e.needsWorkers() && !x.s.keepsCompensationCode(e, &row, u) {
			x.report(u, "a pending compensation of execution ", e.id.String())
		}
	}
}

// keepsCompensationCode reports whether a compensation runs on a build that e keeps. A method always runs on a promoted build.
func (s *State) keepsCompensationCode(e *execution, row *recordedCompensation, u codeUse) bool {
	if u.step {
		return s.routedStepOf(e, row) == "" || s.usedBuildWith(e, u.name) != ""
	}
	f := s.codeOf(e.build()).function(u.name, u.version)
	return f != nil && f.Entity == ""
}

// workflows reads the open executions of only those JSON workflows and jobs whose plans refer to a missing name.
func (x *blockerSearch) workflows() {
	s := x.s
	for _, p := range s.plans.All() {
		if !x.readRow() {
			return
		}
		uses, read := slices.DeleteFunc(s.remainingUses(p.compiled, nil), func(u codeUse) bool { return !x.wants(u) }), 0
		if len(uses) == 0 || p.compiled.Function {
			continue
		}
		for e := range s.openExecutionsNamed(p.compiled.Name) {
			if !x.readRow() {
				return
			}
			if read++; read > maxBlockerScan || !slices.ContainsFunc(uses, x.wants) {
				break
			}
			for _, u := range s.remainingUses(s.planOf(e), e) {
				if x.wants(u) && !s.keepsWorkersFor(e, u) {
					x.reportExecution(u, e)
				}
			}
		}
		for _, u := range uses {
			if read > maxBlockerScan && !def.IsJob(p.compiled.Source) {
				x.report(u, "workflow ", quote(p.compiled.Name), ", which has too many open executions to check,")
			}
		}
	}
}

// keepsWorkersFor reports whether e sends a step to a build that it keeps until it ends.
func (s *State) keepsWorkersFor(e *execution, u codeUse) bool {
	return u.step && s.usedBuildWith(e, u.name) != "" && (e.build() != "" || s.hasCompensations(e))
}

// registered checks the queues, the default version of each definition, the triggers and the schedules.
func (x *blockerSearch) registered() {
	s := x.s
	for _, name := range x.Queues {
		if q, ok := s.findQueue(Queue(name)); ok && q.hasTasks() {
			x.report(stepUse(name), "an open task")
		}
	}
	for k, d := range s.definitions.All() {
		if !x.readRow() {
			return
		}
		if latest, _ := s.lookup(k.name, 0); latest.version == k.version {
			p, _ := s.plans.Get(d.plan)
			for _, u := range s.remainingUses(p.compiled, nil) {
				x.report(u, "definition ", quote(k.name))
			}
		}
	}
	for k, t := range s.triggers.All() {
		if !x.readRow() {
			return
		}
		if k.kind != CronTrigger && !t.removed && s.managingBuild(k.function) == "" && s.triggerState(k, t) != TriggerDeleted {
			x.report(childUse(k.function, 0), "event handler ", quote(k.documentName()))
		}
	}
	for name, row := range s.schedules.All() {
		if !x.readRow() {
			return
		}
		start := row.parsed.Start
		k := triggerKey{start.Name, strings.TrimPrefix(name, join(start.Name, ".")), CronTrigger}
		if t, declared := s.triggers.Get(k); row.paused || declared && s.managingBuild(k.function) != "" && s.triggerState(k, t) != TriggerEdited {
			continue // A promotion deletes the triggers of the functions that it removes.
		}
		uses := []codeUse{childUse(start.Name, start.Version)}
		if start.Plan != nil {
			uses = s.remainingUses(start.Plan, nil)
		}
		for _, u := range uses {
			x.report(u, "schedule ", quote(name))
		}
	}
}

// remainingUses lists the steps and children that a plan names. If e is not nil, it omits those that e has completed.
func (s *State) remainingUses(p *def.Plan, e *execution) (uses []codeUse) {
	if p.FailureWorkflow != nil {
		uses = append(uses, childUse(literal(p.FailureWorkflow.Raw()), p.FailureWorkflowVersion))
	}
	if p.Function || e != nil && e.compensating() {
		return uses
	}
	for i := range p.Nodes {
		n := &p.Nodes[i]
		if e != nil && n.Loop == def.None {
			if t, ok := s.latestOf(e, n.Ref); ok && (t.status.Successful() || t.open() && !t.child.IsZero()) {
				continue
			}
		}
		uses = s.appendUses(uses, n)
	}
	return uses
}

func (s *State) appendUses(uses []codeUse, n *def.Node) []codeUse {
	var name, version []byte
	switch {
	case n.Gone:
		return uses
	case n.Kind == def.Worker:
		uses = append(uses, stepUse(n.Queue()))
	case n.SubInline != nil:
		if p, _ := def.CompileInline(n.SubInline); p != nil {
			uses = append(uses, s.remainingUses(p, nil)...)
		}
	case n.Kind == def.StartWorkflow:
		request, _ := expr.Get(n.Input.Raw(), "startWorkflow")
		if expr.KindOf(request) == expr.Map {
			name, _ = expr.Get(request, "name")
			version, _ = expr.Get(request, "version")
		}
	case n.SubName != nil:
		if name = n.SubName.Raw(); n.SubVersion != nil {
			version = n.SubVersion.Raw()
		}
	}
	if name != nil {
		number, _ := strconv.ParseInt(literal(version), 10, 32)
		uses = append(uses, childUse(literal(name), int32(number)))
	}
	if n.Compensation != nil {
		uses = append(uses, stepUse(DefinitionName(n.Compensation.Step)))
	}
	return uses
}

// literal returns the text of a JSON string or number.
func literal(value []byte) string {
	if text, ok := expr.Unquote(value); ok {
		return text
	}
	return string(value)
}

func (s *State) openExecutionsNamed(name string) iter.Seq[*execution] {
	return func(yield func(*execution) bool) {
		for _, status := range [...]Status{Running, Paused} {
			for k := range s.byStatus.From(statusKey{status, name, lastTime, newestExec}) {
				if k.status != status || k.name != name {
					break
				}
				if e, ok := s.executions.Get(k.exec); ok && !yield(e) {
					return
				}
			}
		}
	}
}
