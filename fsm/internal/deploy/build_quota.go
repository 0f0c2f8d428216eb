package deploy

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// An application may use half of the capacity that the other applications leave free. It therefore leaves at least as
// much free as it uses. The capacity is twice the limit that earlier State versions had for the whole cluster, so every
// registration that they accepted is still accepted.

// applicationsHaveQuotas is the State version from which that rule applies.
const applicationsHaveQuotas = command.Version19

const (
	buildCapacity     = 2 * MaxBuilds
	buildByteCapacity = 2 * maxAllBuildBytes
)

// BuildUsage describes the registered builds of one application.
type BuildUsage struct {
	Application string
	Builds      int64
	Bytes       int64 // the size of their declarations
	// Percent is the use of the nearer limit, rounded down. At 100, no further build can register. The builds of other
	// applications also count towards it.
	Percent int64
	// Abandoned means that it has no open work, and has had no task, poll, registration or promotion for BuildRetention.
	Abandoned bool
}

// Usage implements View.BuildUsage.
func Usage(s *state.State) []BuildUsage {
	list, total := countBuilds(s)
	queues := build.QueuesByBuild(s)
	for i := range list {
		u := &list[i]
		if u.Abandoned = isAbandoned(s, u.Application, queues); s.Since(applicationsHaveQuotas) {
			u.Percent = max(100*(u.Builds+total.Builds)/buildCapacity, 100*(u.Bytes+total.Bytes)/buildByteCapacity)
		} else {
			u.Percent = max(100*total.Builds/MaxBuilds, 100*total.Bytes/maxAllBuildBytes)
		}
	}
	return list
}

// countBuilds returns Builds and Bytes for each application, and their sums.
func countBuilds(s *state.State) (list []BuildUsage, total BuildUsage) {
	for name, b := range s.Builds.All() { // The builds of an application are adjacent.
		if app := build.ApplicationOf(name); len(list) == 0 || list[len(list)-1].Application != app {
			list = append(list, BuildUsage{Application: app})
		}
		if u := &list[len(list)-1]; !command.IsNoBuild(name) {
			u.Builds, u.Bytes = u.Builds+1, u.Bytes+int64(b.Bytes)
			total.Builds, total.Bytes = total.Builds+1, total.Bytes+int64(b.Bytes)
		}
	}
	return list, total
}

func isAbandoned(s *state.State, app string, queues map[string][]*state.Queue) bool {
	cutoff := s.Now - BuildRetention
	for name := range build.Names(s, app) {
		if b, _ := s.Builds.Get(name); max(b.Registered, b.Promoted) > cutoff || build.CountExecutions(s, name) > 0 {
			return false
		}
		for _, q := range queues[name] {
			if q.HasTasks() || q.LastUsed() > cutoff {
				return false
			}
		}
	}
	return build.CountExecutions(s, command.Join(app, "/", build.PendingID)) == 0
}

// checkBuildQuota rejects a stored registration that has taken its application above its quota.
func checkBuildQuota(s *state.State, name string, isNew bool) *command.Rejection {
	list, total := countBuilds(s)
	s.Spend(s.Builds.Len() / state.TasksReadPerUnit)
	var own, largest BuildUsage
	for _, u := range list {
		if u.Application == build.ApplicationOf(name) {
			own = u
		}
	}
	size, unit, capacity := func(u BuildUsage) int64 { return u.Builds }, " builds", int64(buildCapacity)
	if !isNew || own.Builds+total.Builds <= buildCapacity {
		size, unit, capacity = func(u BuildUsage) int64 { return u.Bytes }, " bytes of declarations", buildByteCapacity
	}
	if size(own)+size(total) <= capacity {
		return nil
	}
	for _, u := range list {
		if size(u) > size(largest) {
			largest = u
		}
	}
	others, cause := size(total)-size(own), "; check that PAWL_BUILD changes only with the code"
	if largest.Application != own.Application {
		cause = command.Join("; the other applications have ", command.Itoa(others), ", of which ", command.Quote(largest.Application), " has ", command.Itoa(size(largest)))
	}
	return command.Reject(command.Conflict, "application ", command.Quote(own.Application), " has reached its limit of ", command.Itoa((capacity-others)/2), unit, cause).Advise(deleteBuildsAdvice())
}
