package build

import (
	"iter"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// PendingID is the ID of the executions that no promoted build can run. No worker can register it.
const PendingID = "(pending)"

// ApplicationOf returns the application in the name of a build.
func ApplicationOf(build string) string {
	app, _, _ := strings.Cut(build, "/")
	return app
}

// NoBuildOf returns the name APPLICATION/none, which stands for an application's workers without a build.
func NoBuildOf(app string) string { return command.Join(app, "/", command.NoBuild) }

// IsPending reports whether the ID in a build name is PendingID.
func IsPending(name string) bool { return strings.HasSuffix(name, "/"+PendingID) }

// UsesPlainQueues reports whether name stands for workers without a build.
func UsesPlainQueues(name string) bool { return name == "" || command.IsNoBuild(name) }

// Find returns a registered build. It rejects a name that is invalid or unknown.
func Find(s *state.State, name string) (state.Build, *command.Rejection) {
	b, ok := s.Builds.Get(name)
	switch {
	case ok:
	case command.CheckBuildName("build", name) != nil:
		return b, command.CheckBuildName("build", name)
	case command.IsNoBuild(name):
		return b, state.NotFound("application ", command.Quote(ApplicationOf(name)), " has no builds").Advise("; ", state.AdviseBuildList(), " shows the applications and their builds")
	default:
		return b, state.NotFound("build ", command.Quote(command.Truncate(name)), " is not registered").
			Advise("; ", state.AdviseBuildList(), " shows the builds, and a worker with PAWL_BUILD=", command.Truncate(name), " registers this one")
	}
	return b, nil
}

// Names returns the names of the builds of an application, or of all applications for "".
func Names(s *state.State, app string) iter.Seq[string] {
	prefix := ""
	if app != "" {
		prefix = command.Join(app, "/")
	}
	return func(yield func(string) bool) {
		for name := range s.Builds.From(prefix) {
			if !strings.HasPrefix(name, prefix) || !yield(name) {
				return
			}
		}
	}
}

// Promoted returns the current build of an application, followed by its canary if it has one.
func Promoted(s *state.State, app string) []string {
	a, _ := s.Applications.Get(app)
	if a.Canary == "" {
		return []string{a.Current}
	}
	return []string{a.Current, a.Canary}
}

// IsPromoted reports whether a build is the current build or the canary of its application.
func IsPromoted(s *state.State, name string) bool {
	a, _ := s.Applications.Get(ApplicationOf(name))
	return name == a.Current || name == a.Canary
}

// PromotedBuildHas reports whether the current build or the canary of an application declares a function or step.
func PromotedBuildHas(s *state.State, app string, n state.CodeName) bool {
	a, _ := s.Applications.Get(app)
	return CodeOf(s, a.Current).Has(n) || CodeOf(s, a.Canary).Has(n)
}

// HasReturnedToNoBuild reports whether workers without a build are current in the application of a build.
func HasReturnedToNoBuild(s *state.State, name string) bool {
	a, _ := s.Applications.Get(ApplicationOf(name))
	return command.IsNoBuild(a.Current)
}

// isDeletedBuild reports whether the build of an execution no longer exists.
func isDeletedBuild(s *state.State, name string) bool {
	return !UsesPlainQueues(name) && !IsPending(name) && !s.Builds.Has(name)
}

// Update applies a change to a build, and records that the build is in use. It ignores an unregistered name.
func Update(s *state.State, name string, change func(*state.Build)) {
	if b, ok := s.Builds.Get(name); ok {
		change(&b)
		b.Active = s.Now
		s.Builds.Put(name, b)
	}
}

// Touch postpones the collection of a build.
func Touch(s *state.State, name string) { Update(s, name, func(*state.Build) {}) }

// SetWaker stores how the leader starts the workers of a build. An empty sink removes the waker.
func SetWaker(s *state.State, c *command.SetBuildWaker) (command.Result, *command.Rejection) {
	waker := c.Waker
	if waker.Sink == "" {
		waker.Max = 0
	}
	if b, rej := Find(s, c.Build); rej != nil || b.Waker == waker {
		return command.Result{Repeated: true}, rej
	}
	Update(s, c.Build, func(b *state.Build) { b.Waker = waker })
	s.Out.BuildsChanged = true
	return command.Result{}, nil
}
