package flow

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/registry"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/stream"
	"github.com/pawlhq/pawl/fsm/types"
)

// MaxAgenda refuses starts while more background work than this waits.
const MaxAgenda = 100_000

// StartExecution starts an execution for a client. If another execution has its idempotency key, the command's strategy
// decides the result. It rejects the start while the agenda has more than MaxAgenda items.
func StartExecution(s *state.State, c *command.StartExecution) (command.Result, *command.Rejection) {
	if c.Context != "" && !s.Since(command.RequestContexts) {
		return command.Result{}, command.FeatureRequestContext.Unavailable()
	}
	if c.Delay != 0 && !s.Since(command.Interaction) {
		return command.Result{}, command.FeatureInteraction.Unavailable()
	}
	if c.Tool != nil && !s.Since(command.Tools) {
		return command.Result{}, command.FeatureTools.Unavailable()
	}
	if s.Agenda.Len() > MaxAgenda {
		return command.Result{}, command.Reject(command.Exhausted, "the server has too much pending background work; try again later").
			InVersion7("too much unfinished background work: ask again later")
	}
	res, rej := Start(s, c, true, s.Scratch.Principal, stream.CallerOrigin(s), command.WorkID{})
	if rej == nil && !res.Repeated {
		res.Version = unservedVersion(s, res.Exec)
	}
	return res, rej
}

// Start runs the rules of state.OpStart. proven means that the proposer has already checked the input against its
// schema.
func Start(s *state.State, c *command.StartExecution, proven bool, startedBy string, origin state.TraceOrigin, work command.WorkID) (command.Result, *command.Rejection) {
	return s.ApplyChange(state.Change{Op: state.OpStart, Start: state.StartChange{Request: c, Proven: proven, StartedBy: startedBy, Origin: origin, Work: work}})
}

// StartUnproven starts an execution for an event handler. Unlike StartExecution, it ignores MaxAgenda, and the input is
// checked against its schema after the execution is created.
func StartUnproven(s *state.State, c *command.StartExecution, origin state.TraceOrigin) (command.Result, *command.Rejection) {
	return Start(s, c, false, "", origin, command.WorkID{})
}

// StartFor starts an execution on behalf of the task of caller with the given serial.
func StartFor(s *state.State, caller *state.Execution, serial uint32, c *command.StartExecution, work command.WorkID, undoes bool) (command.Result, *command.Rejection) {
	return s.ApplyChange(state.Change{Op: state.OpStart, Start: state.StartChange{
		Request: c, Caller: caller, CallerTask: serial, StartedBy: caller.StartedBy, Origin: caller.Origin(serial), Work: work, Undoes: undoes,
	}})
}

// addChild creates a sub-workflow, the child of a function or a failure workflow from its draft. The caller begins it.
// parent is nil for a failure workflow. anyVersion means that the caller has named no version.
func addChild(s *state.State, p *state.Plan, anyVersion bool, draft *state.Execution, parent *state.Task, origin state.TraceOrigin) *state.Execution {
	res := s.MustApplyChange(state.Change{Op: state.OpStartChild, E: draft, From: parent, Plan: p.ID, Start: state.StartChange{Compiled: p.Compiled, Origin: origin, AnyVersion: anyVersion}})
	e, _ := s.Executions.Get(res.Exec)
	return e
}

// PlanToStart returns the plan for a start: its compiled inline definition, or the registered definition that it names.
func PlanToStart(s *state.State, c *command.StartExecution) (*def.Plan, *command.Rejection) {
	if len(c.Definition) > 0 {
		compiled, problems := registry.CompileDefinition(s, c.Definition, def.CompileInline)
		if compiled == nil {
			return nil, command.Invalid(problems)
		}
		return compiled, RefuseUnregisteredMethod(s, compiled)
	}
	d, ok := LookupInDomains(s, c.Name, c.Version, c.Domains)
	if !ok {
		return nil, NoDefinition(s, c.Name, c.Version)
	}
	p, _ := s.Plans.Get(d.Plan)
	return p.Compiled, nil
}

// LookupInDomains is build.Lookup for an execution with domains, which can also select a version that only they serve.
func LookupInDomains(s *state.State, name string, version int32, domains []command.Domain) (*state.Definition, bool) {
	d, ok := build.LookupDefinition(s, name, version)
	if ok && version == 0 && len(domains) > 0 && build.IsFunction(s, d) {
		return build.LookupDefinition(s, name, build.DomainVersion(s, name, domains))
	}
	return d, ok
}

// maxSuggestionScan bounds the definitions that are compared with an unknown name.
const maxSuggestionScan = 512

// NoDefinition rejects a workflow that is not registered, and suggests the one that was probably meant.
func NoDefinition(s *state.State, name string, version int32) *command.Rejection {
	return command.Reject(command.NoDefinition, NotRegistered(s, name, version)).InConductor(render.NoDefinitionText(name, version))
}

// NotRegistered returns the message for an unknown workflow or version. It suggests the latest version or a similar
// name.
func NotRegistered(s *state.State, name string, version int32) string {
	if latest, ok := build.LookupDefinition(s, name, 0); ok {
		return command.Join("workflow ", command.Quote(name), " has no version ", command.Itoa(int64(version)), "; the latest is ", command.Itoa(int64(latest.Version)))
	}
	text, scanned := command.Join("workflow ", command.Quote(command.Truncate(name)), " is not registered"), 0
	for k := range s.Definitions.All() {
		if scanned++; scanned > maxSuggestionScan {
			break
		}
		if def.Similar(name, k.Name) {
			return command.Join(text, "; did you mean ", command.Quote(k.Name), "?")
		}
	}
	return text
}

// unservedStartsAreReported is the State version from which the result of a start reports that only a lower version of
// its function has workers.
const unservedStartsAreReported = command.Version14

// ServedLowerVersion returns the highest lower version that has workers, if the queue of a function's task has none.
// Otherwise it returns 0.
func ServedLowerVersion(s *state.State, e *state.Execution, t *state.Task) int32 {
	q, ok := s.Queues.Get(t.Queue)
	if !ok || !e.IsFunctionTask(t) || q.Leased > 0 || s.RecentlyPolled(q) {
		return 0
	}
	own := s.PlanOf(e)
	domain, _ := strings.CutSuffix(string(q.Name), def.FunctionQueue(own.Name, own.Version))
	for p := range s.FunctionVersions(own.Name, state.MaxScannedVersions) {
		if other, ok := s.FindQueue(command.Queue(command.Join(domain, def.FunctionQueue(p.Name, p.Version)))); ok && p.Version < own.Version && s.RecentlyPolled(other) {
			return p.Version
		}
	}
	return 0
}

// unservedVersion returns the version of a new execution if only a lower version has workers, and otherwise 0.
func unservedVersion(s *state.State, id types.ExecID) int32 {
	e, ok := s.Find(id)
	if !ok || e.Function == nil || s.PlanOf(e).Version == 1 || !s.Since(unservedStartsAreReported) {
		return 0
	}
	if t, ok := s.FunctionTask(e); !ok || ServedLowerVersion(s, e, t) == 0 {
		return 0
	}
	return s.PlanOf(e).Version
}

// ChangeOptions replaces the options of an execution that the caller may change.
func ChangeOptions(s *state.State, e *state.Execution, change func(*state.StartOptions)) {
	o := e.Options()
	change(&o)
	s.Link(e, func(l *state.Links) {
		if l.Options = &o; o.KeyScope == "" && o.BeginAt == 0 && o.StagedBy.IsZero() && o.Caller.Task.IsZero() && !o.Compensable && o.SignalKeys.Size() == 0 {
			l.Options = nil
		}
	})
}

// setStartOptions sets the key scope and the delay of an execution that is about to be added.
func setStartOptions(s *state.State, e *state.Execution, p *state.Plan, delay types.Millis) {
	if e.IdempotencyKey != "" && state.HasScopedKeys(p.Compiled) {
		ChangeOptions(s, e, func(o *state.StartOptions) { o.KeyScope = s.KeyScope(p.Compiled, e.Input.Bytes()) })
	}
	if delay > 0 {
		DelayStart(s, e, delay)
	}
}

// setRequestContext sets the request context of a new execution.
func setRequestContext(s *state.State, e *state.Execution, c command.RequestContext) {
	if c != "" {
		s.Link(e, func(l *state.Links) { l.Context = c })
	}
}

// A delayed execution has no task and no permit. Its timer ends the delay, and then serves its timeout.

// DelayStart marks an execution as delayed. dispatch.ArmExecution sets the timer.
func DelayStart(s *state.State, e *state.Execution, delay types.Millis) {
	ChangeOptions(s, e, func(o *state.StartOptions) { o.BeginAt, o.Delayed = s.Now+delay, true })
}

// ClearStartDelay removes the delay of an execution that the caller may change. Its timeout counts from now.
func ClearStartDelay(s *state.State, e *state.Execution) {
	if e.Delayed() {
		dispatch.DisarmExecution(s, e)
		ChangeOptions(s, e, func(o *state.StartOptions) { o.BeginAt, o.Delayed = s.Now, false })
	}
}

// RefusedWhileDelayed rejects an operation that would create tasks before the start delay ends.
func RefusedWhileDelayed(e *state.Execution, operation string) *command.Rejection {
	if !e.Delayed() {
		return nil
	}
	return command.Reject(command.Conflict, "cannot ", operation, ": execution ", e.ID.String(), " has a start delay; end it with `pawl execution reset-callbacks`")
}
