package state

import (
	"cmp"
	"errors"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/types"
)

// NotFound returns a rejection with the code command.NotFound and the joined parts as its message.
func NotFound(parts ...string) *command.Rejection { return command.Reject(command.NotFound, parts...) }

// NoExecution returns the rejection for an execution that was not found.
func NoExecution(id types.ExecID) *command.Rejection {
	rej := NotFound("execution ", id.String(), " not found").
		InConductor("No such workflow found by id: ", id.String())
	rej.Exec = id
	return rej
}

// NoTask returns the rejection for a task that was not found.
func NoTask(id types.TaskID) *command.Rejection {
	rej := NotFound("task ", id.String(), " not found").
		InConductor("No such task found by id: ", id.String())
	rej.Exec = id.Exec
	return rej
}

// RegistryFull returns the rejection for a registry that has reached its limit.
func RegistryFull(most int, what string) *command.Rejection {
	return command.Reject(command.Exhausted, "the limit of ", command.Itoa(int64(most)), " ", what, " is reached; delete some first")
}

// LostChildReason returns the end of the message about a lost child, with the command that reruns its call.
func LostChildReason(t *Task) string {
	return command.Join("was deleted or could not be loaded from the archive, so its effects are unknown; ",
		"if it is safe to repeat them, run `pawl execution rerun ", t.ID.Exec.String(), " --from ", t.ID.String(), "`")
}

// StoredMessage returns the message of a rejection as State stores it in a failure reason.
func (s *State) StoredMessage(r *command.Rejection) string {
	if s.Since(command.PlainMessages) {
		return r.ConductorMessage()
	}
	return r.Version7Message()
}

// StoredReason is StoredMessage followed by all problems.
func (s *State) StoredReason(r *command.Rejection) string {
	text := s.StoredMessage(r)
	for _, p := range r.Problems {
		text = command.Join(text, "; ", p.Path, ": ", cmp.Or(p.Legacy, p.Message))
	}
	return text
}

// Wording selects the text that State stores at its version.
func (s *State) Wording(current, version7 string) string {
	if s.Since(command.PlainMessages) {
		return current
	}
	return version7
}

// InvariantError returns the error for a violated invariant, with the joined parts as its message.
func InvariantError(parts ...string) error { return errors.New(command.Join(parts...)) }

// Plural is a number and what it is of.
func Plural(n int, one, more string) string {
	if n == 1 {
		return command.Join("1 ", one)
	}
	return command.Join(command.Itoa(int64(n)), " ", more)
}

// ShellWord quotes a name for a POSIX shell if necessary.
func ShellWord(name string) string {
	if strings.Trim(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-") == "" {
		return name
	}
	return command.Join("'", strings.ReplaceAll(name, "'", `'\''`), "'")
}
