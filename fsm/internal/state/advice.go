package state

import (
	"github.com/pawlhq/pawl/fsm/advice"
	"github.com/pawlhq/pawl/fsm/types"
)

// AdviseWhy returns the command that explains an execution.
func AdviseWhy(id types.ExecID) advice.Command { return advice.To("execution why", id.String()) }

// AdviseRetry returns the command that retries an execution.
func AdviseRetry(id types.ExecID) advice.Command { return advice.To("execution retry", id.String()) }

// AdviseForcedCancel returns the command that compensates an execution without running its code.
func AdviseForcedCancel(id types.ExecID) advice.Command {
	return advice.To("execution cancel", id.String()).WithSwitch("force")
}

// AdviseMove returns the command that moves an execution to a build. If build is empty, the reader chooses one.
func AdviseMove(id types.ExecID, build string) advice.Command {
	c := advice.To("execution upgrade", id.String())
	if build == "" {
		return c.WithPlaceholder("build", "BUILD")
	}
	return c.With("build", build)
}

// AdviseOnBuild returns the command for an operation on a build, such as "promote". If build is empty, the reader
// chooses one.
func AdviseOnBuild(operation, build string) advice.Command {
	c := advice.To("build "+operation, build)
	if build == "" {
		return c.WithPlaceholder("", "BUILD")
	}
	return c
}

// AdviseBuildList returns the command that lists the builds.
func AdviseBuildList() advice.Command { return advice.To("build list", "") }
