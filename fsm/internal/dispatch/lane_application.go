package dispatch

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A named application shares the plain queues with all other workers without a build. Its tasks have their own lanes, and
// the tasks without a caller belong to the queue's owner. docs/internals/applications.md has the rules.

// ownerOfQueue returns the value of q.Owner.
func ownerOfQueue(s *state.State, name command.Queue) command.CallerID {
	if !s.HasNamedApplications() {
		return 0
	}
	d, named := s.Declarers.Get(state.CodeName{Name: string(name), Step: true})
	if function, _, ok := def.ParseFunctionQueue(string(name)); ok && !named {
		d, named = s.Declarers.Get(state.CodeName{Name: function})
	}
	switch {
	case !named:
		return 0
	case d.Owner == "":
		return command.PoolCaller(string(name))
	}
	return command.ApplicationCaller(d.Owner)
}

// UpdateOwners applies a change of the named applications or their names to all queues and lanes.
func UpdateOwners(s *state.State) {
	s.Spend(s.Queues.Len() / state.TasksReadPerUnit)
	for _, q := range build.QueuesWhere(s, func(q *state.Queue) bool { return q.Owner != ownerOfQueue(s, q.Name) }) {
		mutQueue(s, q.ID).Owner = ownerOfQueue(s, q.Name)
	}
	UpdateSuccessors(s)
}

// callerOfLane returns Lane.Caller and Lane.Application for a task of q.
func callerOfLane(s *state.State, t *state.Task, q *state.Queue) (caller, application command.CallerID) {
	caller = requiredCaller(s, t, q)
	if !s.HasNamedApplications() || q.Build != "" || t.Job != state.JobNone {
		return caller, 0
	}
	e := s.ExecOf(t)
	switch {
	case caller != 0:
		return caller, e.Function.Application
	case e.IsFunctionTask(t) && e.Function.Application != 0:
		return command.UnnamedCaller, e.Function.Application
	case e.IsFunctionTask(t), q.Owner == 0:
		return 0, 0
	}
	app := s.ApplicationOf(e)
	if d := stepDeclarers(s, q); !d.KeepsOwnCalls(app) {
		app = d.OwnerFor(e.RootCounter())
	}
	if app == "" {
		return 0, 0
	}
	return command.UnnamedCaller, command.ApplicationCaller(app)
}

// stepDeclarers returns the declarers of the step of q.
func stepDeclarers(s *state.State, q *state.Queue) state.Declarers {
	return s.DeclarersOf(state.CodeName{Name: string(q.Name), Step: true})
}

// keepsLane reports whether l.Application exists, and still runs the tasks of a lane whose caller is command.UnnamedCaller.
func keepsLane(s *state.State, q *state.Queue, l *state.Lane) bool {
	app := s.ApplicationName(l.Application)
	return app != "" && (l.FunctionQueue == q.ID || stepDeclarers(s, q).KeepsOwnCalls(app))
}

// FollowsOwner reports whether a ready task would move to a new owner of its queue.
func FollowsOwner(s *state.State, q *state.Queue, t *state.Task) bool {
	if t.Lane == 0 {
		return true
	}
	l := q.Lane(t.Lane)
	return l.Caller == 0 || l.Caller == command.UnnamedCaller && !keepsLane(s, q, l)
}

// namedSuccessor returns l.Successor if a named application decides it, or 0.
func namedSuccessor(s *state.State, q *state.Queue, l *state.Lane) command.CallerID {
	app := s.ApplicationName(l.Application)
	switch {
	case l.Caller != command.UnnamedCaller && app == "": // These own steps follow the owner of their function.
		if fn, ok := s.Queues.Get(l.FunctionQueue); ok && fn.Owner.IsApplication() && q.Build == "" {
			return fn.Owner
		}
		return 0
	case l.Caller != command.UnnamedCaller, keepsLane(s, q, l):
		return l.Application
	}
	return cmp.Or(q.Owner, command.UnnamedCaller)
}

// recordApplication runs when an offer takes the task of a function, and returns the execution. That keeps its application
// while the application exists.
func recordApplication(s *state.State, e *state.Execution, o *command.Offer) *state.Execution {
	if e.Function.Application == 0 && !s.HasNamedApplications() || s.RecordedApplication(e) != "" {
		return e
	}
	id := command.ApplicationAmong(o.Callers)
	if s.ApplicationName(id) == "" {
		id = 0
	}
	if id != e.Function.Application {
		e = s.Executions.Mut(e)
		e.Function.Application = id
	}
	return e
}

// KeepInApplication records an application in those of the executions that belong to it only because it owns their function.
func KeepInApplication(s *state.State, app string, ids []types.ExecID) {
	s.Spend(len(ids))
	for _, id := range ids {
		if e, ok := s.Find(id); ok && !e.Status.Terminal() && s.RecordedApplication(e) == "" && s.ApplicationOf(e) == app {
			moveToApplication(s, s.Executions.Mut(e), app)
		}
	}
}

// moveToApplication gives an execution that the caller may change to a named application, and moves its ready tasks to
// the lanes of that application.
func moveToApplication(s *state.State, e *state.Execution, app string) {
	e.Function.Application = command.ApplicationCaller(app)
	for _, t := range openTasks(s, e) {
		if t.Place == state.PlaceReady && canReroute(s, e, t) {
			RequeueTask(s, s.Tasks.Mut(t))
		}
	}
}
