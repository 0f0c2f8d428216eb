package view

import (
	"bytes"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/admin"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// AccessSettings returns the cluster-wide switches of access control.
//
//go:noinline
func (v View) AccessSettings() access.Settings {
	a := admin.SettingsOfAccess(StateOf(v))
	return access.Settings{KeyRequired: StateOf(v).Access != nil, Enforced: a.Enforced, Revision: a.Revision()}
}

// AccessRules copies and indexes all access tables. A node calls it only after an entry with
// state.Applied.AccessChanged, and shares the result.
func (v View) AccessRules() *access.Rules {
	s := StateOf(v)
	return access.NewRules(access.Contents{
		Settings: v.AccessSettings(), Namespaces: admin.Namespaces(s), Accounts: admin.CollectValues(s.Accounts.All()), Tokens: admin.CollectValues(s.APITokens.All()),
		Roles: admin.CollectValues(s.Roles.All()), Bindings: admin.CollectValues(s.Bindings.All()), Providers: admin.CollectValues(s.Providers.All()),
	})
}

// TaskAllowed reports whether a task exists and matches the patterns, by the rule for command.Stamp.Queues.
func (v View) TaskAllowed(id types.TaskID, patterns []string) bool {
	t, ok := StateOf(v).FindTask(id)
	return ok && admin.TaskAllowed(StateOf(v), t, patterns)
}

// StartName returns the name that permissions use for an execution: its definition's name, with access.JobPrefix
// for a job. It returns "" for an unknown execution.
func (v View) StartName(id types.ExecID) string {
	e, ok := StateOf(v).Find(id)
	if !ok {
		return ""
	}
	p := StateOf(v).PlanOf(e)
	if def.IsJob(p.Source) && !v.isRegistered(p) {
		return command.Join(access.JobPrefix, p.Name)
	}
	return p.Name
}

func (v View) isRegistered(p *def.Plan) bool {
	d, _ := v.Definition(p.Name, p.Version)
	return bytes.Equal(d.Source, p.Source)
}

// maxGrantScan bounds the steps that HasWorkflowWith looks at.
const maxGrantScan = 100_000

// HasWorkflowWith reports whether a pattern matches a registered workflow that has the name of a task type, or
// that uses the type in a step or a compensation. It also returns true if there are too many steps to check.
func (v View) HasWorkflowWith(pattern, taskType string) bool {
	prefix, _, wildcard := strings.Cut(pattern, "*")
	left := maxGrantScan
	for k, d := range StateOf(v).Definitions.From(state.DefinitionKey{Name: prefix}) {
		if !strings.HasPrefix(k.Name, prefix) || !wildcard && k.Name != prefix {
			break
		}
		p, _ := StateOf(v).Plans.Get(d.Plan)
		if left -= len(p.Compiled.Nodes); left < 0 || access.Match(pattern, k.Name) && (k.Name == taskType || p.Compiled.Uses(taskType)) {
			return true
		}
	}
	return false
}

// StepUse lists the ways in which programs that serve one step can affect each other.
//
// Two programs may declare different steps with one name, and these steps share a queue. An own step is a step that the
// worker of the calling function also serves. The package dispatch leases it only to a worker that serves that
// function, or that serves no function at all.
type StepUse struct {
	// Unrestricted means that a worker with functions has recently received a task that any worker may run.
	Unrestricted bool
	// InWorkflow means that a registered JSON workflow uses the step.
	InWorkflow bool
	// DefaultsInCode means that a worker has made the most recent change to the step's task type.
	DefaultsInCode bool
}

// unrestrictedLeaseAge is how long a lease counts for StepUse.Unrestricted. It covers a daily job.
const unrestrictedLeaseAge types.Millis = 25 * 3_600_000

// ServedCallers returns the sorted callers for the queues of a worker. A step can have a name such as charge.v2, so
// registered reports whether any of the queues belongs to a registered function.
func (v View) ServedCallers(queues []command.Queue) (callers []command.CallerID, registered bool) {
	for _, q := range queues {
		name, _, ok := def.ParseFunctionQueue(string(q))
		if !ok {
			continue
		}
		p, _ := build.HighestPlan(StateOf(v), name)
		for !p.Function && strings.Contains(name, ":") { // Both a domain and a name may contain colons.
			_, name, _ = strings.Cut(name, ":")
			p, _ = build.HighestPlan(StateOf(v), name)
		}
		callers, registered = append(callers, dispatch.FunctionCaller(name)), registered || p.Function
		if dot := strings.LastIndexByte(name, '.'); dot > 0 && (p.Entity != "" || !p.Function) { // The View may be stale.
			callers = append(callers, dispatch.EntityCaller(name[:dot]))
		}
	}
	slices.Sort(callers)
	return slices.Compact(callers), registered
}

// StepUse describes the step of a queue. It examines a bounded number of workflows.
func (v View) StepUse(name command.Queue) (u StepUse) {
	s, step := StateOf(v), string(name[strings.LastIndexByte(string(name), ':')+1:])
	if q, ok := s.FindQueue(name); ok {
		u.Unrestricted = q.UnrestrictedAt != 0 && s.Now-q.UnrestrictedAt < unrestrictedLeaseAge
	}
	_, r := s.NewestRevision(state.DocumentTaskType, step)
	u.DefaultsInCode = r.InCode || r.IsDefault && r.Source.Size() == 0
	left := maxGrantScan
	for _, d := range s.Definitions.All() {
		p, _ := s.Plans.Get(d.Plan)
		if left -= len(p.Compiled.Nodes); left < 0 || u.InWorkflow {
			break
		}
		u.InWorkflow = p.Compiled.Uses(step)
	}
	return u
}
