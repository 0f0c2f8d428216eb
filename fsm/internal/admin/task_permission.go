package admin

import (
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// WaitingTasks is the entry of Stamp.Queues that matches tasks that wait for an external result: WAIT,
// HUMAN and similar tasks, and asynchronous calls. No pattern of a binding may start with a $.
const WaitingTasks = "$waiting"

// CheckTaskQueue rejects a task that the caller's queue patterns do not allow. It accepts an unknown or hidden task, so
// that the command itself reports that the task is missing.
func CheckTaskQueue(s *state.State, id types.TaskID, patterns []string) *command.Rejection {
	if t, ok := s.Tasks.Get(id); !ok || TaskAllowed(s, t, patterns) {
		return nil
	}
	if _, visible := s.FindTask(id); !visible {
		return nil
	}
	return ForbiddenTask(id)
}

// TaskAllowed reports whether a caller with the given queue patterns may work on a task.
func TaskAllowed(s *state.State, t *state.Task, patterns []string) bool {
	// Only the tasks of workers have a queue without a $, so their reports need no lookup of the step.
	if q, ok := s.Queues.Get(t.Queue); ok && !strings.HasPrefix(string(q.Name), "$") {
		return access.MatchAny(patterns, string(q.Name))
	}
	return waitsForCaller(s.NodeOf(s.ExecOf(t), t.Node)) && slices.Contains(patterns, WaitingTasks)
}

// waitsForCaller reports whether a call from outside is the normal way for the tasks of a step to finish.
func waitsForCaller(n *def.Node) bool {
	switch n.Kind {
	case def.Wait, def.Human, def.Yield, def.AwaitWebhook:
		return true
	case def.Call:
		return n.Async
	}
	return false
}

// ForbiddenTask does not name the task's queue, which the caller may not read.
func ForbiddenTask(id types.TaskID) *command.Rejection {
	rej := command.Reject(command.Forbidden, "task ", id.String(), " is not in a queue that the caller may work on")
	rej.Task = id
	return rej
}
