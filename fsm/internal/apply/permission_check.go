package apply

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/admin"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// checkStamp rejects a command whose admission is outdated, or that concerns a task outside its queues.
// It runs before every other check, because other rejections describe the task and its lease.
func checkStamp(s *state.State, c *command.Command) *command.Rejection {
	x := &c.Stamp
	if x.RulesAt == 0 {
		return nil
	}
	if x.RulesAt != admin.SettingsOfAccess(s).Revision() {
		return command.Reject(command.Reconsider, "the permissions have changed since the request was admitted")
	}
	if x.Credential != 0 {
		if t, ok := s.APITokens.Get(x.Credential); !ok || t.Disabled {
			return command.Reject(command.Reconsider, "the token was revoked after the request was admitted")
		}
	}
	if len(x.Queues) == 0 {
		return nil
	}
	return CheckQueues(s, c.Body, x.Queues)
}

// CheckQueues rejects a worker's report on a task whose queue matches none of the patterns. It leaves the rejection of
// an unknown task to the command.
func CheckQueues(s *state.State, b command.Body, patterns []string) *command.Rejection {
	if !command.IsWorkerReport(b) {
		return nil
	}
	if c, ok := b.(*command.UpdateTask); ok { // it may name a step that has no task yet
		if t, _ := flow.TaskToUpdate(s, c); t != nil && !admin.TaskAllowed(s, t, patterns) {
			return admin.ForbiddenTask(t.ID)
		} else if t == nil && s.KeepsUpdate(c) && !slices.Contains(patterns, admin.WaitingTasks) {
			return command.Reject(command.Forbidden, "step ", command.Quote(c.Ref), " is not in a queue that the caller may work on")
		}
		return nil
	}
	refs := command.TasksOf(b.(command.TaskReferrer))
	for _, x := range refs.Leases {
		if rej := admin.CheckTaskQueue(s, x.Task, patterns); rej != nil {
			return rej
		}
	}
	return admin.CheckTaskQueue(s, refs.ID, patterns)
}
