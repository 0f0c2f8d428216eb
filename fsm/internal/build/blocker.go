package build

import (
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A blocker is open or registered work that needs a function or a step which a deployment removes. Such work is not
// pinned to the old build, so the build's counters do not include it.

// maxBlockerScan limits the open executions of one workflow that a search reads. The workflow then counts as a blocker.
const maxBlockerScan = 10_000

// These constants limit the rows of a whole search. A search that exceeds its limit reports every removed name as blocked.
const (
	MaxBlockerRows           = 2_000_000
	MaxCollectionBlockerRows = 100_000 // lower, because a collection delays other log entries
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

// FindBlockers implements View.Blockers, and also returns the number of rows that it has read.
func FindBlockers(s *state.State, q BlockerQuery, limit int) (found map[string]string, rows int) {
	x := blockerSearch{s: s, BlockerQuery: q, app: ApplicationOf(q.Next[0]), rowsLeft: limit, missing: map[codeUse]string{}, found: map[string]string{}}
	for _, name := range q.Queues {
		x.addQueue(name)
	}
	if len(x.missing) == 0 {
		return nil, 0
	}
	for id := range Executions(s, command.Join(x.app, "/", PendingID), types.ExecID{}) {
		if !x.readRow() {
			break
		}
		e, _ := x.s.Executions.Get(id)
		x.reportExecution(functionUse(x.s, e), e)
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
	state.CodeName
	version int32
}

func stepUse(name string) codeUse { return codeUse{CodeName: state.CodeName{Name: name, Step: true}} }

func childUse(name string, version int32) codeUse {
	return codeUse{state.CodeName{Name: name}, version}
}

func functionUse(s *state.State, e *state.Execution) codeUse {
	if e.Pin().AnyVersion {
		return childUse(s.PlanOf(e).Name, 0)
	}
	return childUse(s.PlanOf(e).Name, s.PlanOf(e).Version)
}

type blockerSearch struct {
	BlockerQuery
	s        *state.State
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
		x.found[x.missing[u]] = command.Join(command.Join(subject...), " needs ", u.Kind(), " ", command.VersionedName(command.Quote(u.Name), u.version))
	}
}

func (x *blockerSearch) reportExecution(u codeUse, e *state.Execution) {
	if x.wants(u) {
		x.report(u, "execution ", e.ID.String(), " (", x.s.PlanOf(e).Name, ")")
	}
}

func (x *blockerSearch) isServed(u codeUse) bool {
	if owner := x.s.OwnerOf(u.CodeName); owner != x.app && (owner != "" || u.Step) {
		return owner != ""
	}
	return slices.ContainsFunc(x.Next, func(build string) bool {
		return u.Step && declaresStep(x.s, build, u.Name) || !u.Step && DeclaredVersion(x.s, build, u.Name, u.version) != 0
	})
}

// addQueue records the uses of a queue that no build will serve, and looks for work that already waits for it.
func (x *blockerSearch) addQueue(name string) {
	uses := []codeUse{stepUse(name)}
	function, version, ok := def.ParseFunctionQueue(name)
	p, _ := HighestPlan(x.s, function)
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
	if !uses[0].Step {
		x.functionExecutions(p, name)
	}
}

// functionExecutions finds executions without a build, and entity calls that the promotion would leave without one.
func (x *blockerSearch) functionExecutions(p *def.Plan, queue string) {
	s := x.s
	unowned := s.OwnerOf(state.CodeName{Name: p.Name}) == ""
	a, _ := s.Applications.Get(x.app)
	movesEntity := p.Entity != "" && a.Current != x.Next[0] && declaresEntity(s, x.Next[0], p.Entity)
	if !unowned && !movesEntity {
		return
	}
	for e := range openExecutionsNamed(s, p.Name) {
		if !x.readRow() {
			return
		}
		if !alwaysHasDomain(s, e) && (unowned && e.Build() == "" || movesEntity && !e.HasBegun() && !e.Pin().Explicit) {
			x.reportExecution(functionUse(s, e), e)
		}
		if x.found[queue] != "" {
			return
		}
	}
}

// compensations finds the pending compensations that no build has retained.
func (x *blockerSearch) compensations() {
	for k, row := range x.s.Compensations.All() {
		if !x.readRow() {
			return
		}
		u := codeUse{CodeName: state.CodeName{Name: row.Call.Name, Step: !row.Call.Child}}
		if row.Call.Child {
			u.version = row.Call.Version
		} else if u.Name == "" {
			u = stepUse(command.DefinitionName(row.Step.Bytes()))
		}
		if !x.wants(u) {
			continue
		}
		e, ok := x.s.Executions.Get(k.Exec)
		if ok && e.NeedsWorkers() && !keepsCompensationCode(x.s, e, &row, u) {
			x.report(u, "a pending compensation of execution ", e.ID.String())
		}
	}
}

// keepsCompensationCode reports whether a compensation runs on a build that e keeps. A method always runs on a promoted build.
func keepsCompensationCode(s *state.State, e *state.Execution, row *state.RecordedCompensation, u codeUse) bool {
	if u.Step {
		return routedStepOf(s, e, row) == "" || buildOfCompensation(s, e, row, u.Name) != ""
	}
	f := CodeOf(s, e.Build()).Function(u.Name, u.version)
	return f != nil && f.Entity == ""
}

// workflows reads the open executions of only those JSON workflows and jobs whose plans refer to a missing name.
func (x *blockerSearch) workflows() {
	s := x.s
	for _, p := range s.Plans.All() {
		if !x.readRow() {
			return
		}
		uses, read := slices.DeleteFunc(remainingUses(s, p.Compiled, nil), func(u codeUse) bool { return !x.wants(u) }), 0
		if len(uses) == 0 || p.Compiled.Function {
			continue
		}
		for e := range openExecutionsNamed(s, p.Compiled.Name) {
			if !x.readRow() {
				return
			}
			if read++; read > maxBlockerScan || !slices.ContainsFunc(uses, x.wants) {
				break
			}
			for _, u := range remainingUses(s, s.PlanOf(e), e) {
				if x.wants(u) && !keepsWorkersFor(s, e, u) {
					x.reportExecution(u, e)
				}
			}
		}
		for _, u := range uses {
			if read > maxBlockerScan && !def.IsJob(p.Compiled.Source) {
				x.report(u, "workflow ", command.Quote(p.Compiled.Name), ", which has too many open executions to check,")
			}
		}
	}
}

// keepsWorkersFor reports whether e sends a step to a build that it keeps until it ends.
func keepsWorkersFor(s *state.State, e *state.Execution, u codeUse) bool {
	return u.Step && usedBuildWith(s, e, u.Name) != "" && (e.Build() != "" || s.HasCompensations(e))
}

// registered checks the queues, the default version of each definition, the triggers and the schedules.
func (x *blockerSearch) registered() {
	s := x.s
	for _, name := range x.Queues {
		if q, ok := s.FindQueue(command.Queue(name)); ok && q.HasTasks() {
			x.report(stepUse(name), "an open task")
		}
	}
	for k, d := range s.Definitions.All() {
		if !x.readRow() {
			return
		}
		if latest, _ := LookupDefinition(s, k.Name, 0); latest.Version == k.Version {
			p, _ := s.Plans.Get(d.Plan)
			for _, u := range remainingUses(s, p.Compiled, nil) {
				x.report(u, "definition ", command.Quote(k.Name))
			}
		}
	}
	for k, t := range s.Triggers.All() {
		if !x.readRow() {
			return
		}
		if k.Kind != command.CronTrigger && !t.Removed && s.ManagingBuild(k.Function) == "" && s.TriggerState(k, t) != state.TriggerDeleted {
			x.report(childUse(k.Function, 0), "event handler ", command.Quote(k.DocumentName()))
		}
	}
	for name, row := range s.Schedules.All() {
		if !x.readRow() {
			return
		}
		start := row.Parsed.Start
		k := state.TriggerKey{Function: start.Name, Name: strings.TrimPrefix(name, command.Join(start.Name, ".")), Kind: command.CronTrigger}
		if t, declared := s.Triggers.Get(k); row.Paused || declared && s.ManagingBuild(k.Function) != "" && s.TriggerState(k, t) != state.TriggerEdited {
			continue // A promotion deletes the triggers of the functions that it removes.
		}
		uses := []codeUse{childUse(start.Name, start.Version)}
		if start.Plan != nil {
			uses = remainingUses(s, start.Plan, nil)
		}
		for _, u := range uses {
			x.report(u, "schedule ", command.Quote(name))
		}
	}
}

// remainingUses lists the steps and children that a plan names. If e is not nil, it omits those that e has completed.
func remainingUses(s *state.State, p *def.Plan, e *state.Execution) (uses []codeUse) {
	if p.FailureWorkflow != nil {
		uses = append(uses, childUse(literal(p.FailureWorkflow.Raw()), p.FailureWorkflowVersion))
	}
	if p.Function || e != nil && e.Compensating() {
		return uses
	}
	for i := range p.Nodes {
		n := &p.Nodes[i]
		if e != nil && n.Loop == def.None {
			if t, ok := s.LatestOf(e, n.Ref); ok && (t.Status.Successful() || t.Open() && !t.Child.IsZero()) {
				continue
			}
		}
		uses = appendUses(s, uses, n)
	}
	return uses
}

func appendUses(s *state.State, uses []codeUse, n *def.Node) []codeUse {
	var name, version []byte
	switch {
	case n.Gone:
		return uses
	case n.Kind == def.Worker:
		uses = append(uses, stepUse(n.Queue()))
	case n.SubInline != nil:
		if p, _ := def.CompileInline(n.SubInline); p != nil {
			uses = append(uses, remainingUses(s, p, nil)...)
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
		uses = append(uses, stepUse(command.DefinitionName(n.Compensation.Step)))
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

func openExecutionsNamed(s *state.State, name string) iter.Seq[*state.Execution] {
	return func(yield func(*state.Execution) bool) {
		for _, status := range [...]types.Status{types.Running, types.Paused} {
			for k := range s.ByStatus.From(state.StatusKey{Status: status, Name: name, Created: state.LastTime, Exec: state.NewestExec}) {
				if k.Status != status || k.Name != name {
					break
				}
				if e, ok := s.Executions.Get(k.Exec); ok && !yield(e) {
					return
				}
			}
		}
	}
}
