package cli

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// These kinds of wait reasons describe the past of a function, so a finished execution can have them too.
const (
	WhyRemainingEffects = "remaining_effects" // the effects of an unsuccessful forward-only execution
	WhyUnreadableSignal = "unreadable_signal" // the code could not read a signal
	WhySuppliedResult   = "supplied_result"   // the function has stalled after an operator's result
	WhyEarlierError     = "earlier_error"     // a keyed call has received the error of an earlier execution
	WhyBlockingStep     = "blocking_step"     // a completed step keeps a keyed call from replacing the execution
	WhyPreventedCalls   = "prevented_calls"   // a final cancellation has kept calls from running
	WhyCaughtCancel     = "caught_cancel"     // the function has continued after a cancellation

	WhyMissingCompensation = "missing_compensation" // a remote call lacks the compensation that its step's owner declares
)

// IsApplicationName reports whether the name of a build has no id, and so can only refer to a named application.
func IsApplicationName(build string) bool { return build != "" && !strings.Contains(build, "/") }

// IsExecutionID reports whether text has the form of a complete execution id or task id.
func IsExecutionID(text string) bool {
	_, err := fsm.ParseID(text)
	return err == nil
}

// ExecutionOfTask returns the execution of a task id from the cluster.
func ExecutionOfTask(task string) string {
	id, _ := fsm.ParseID(task)
	return id.Exec.String()
}

// HasFailed reports whether an execution has failed or timed out.
func HasFailed(e *apiv1.Execution) bool {
	return e.GetStatus() == apiv1.Execution_FAILED || e.GetStatus() == apiv1.Execution_TIMED_OUT
}

// IsForwardOnlyBackoff reports whether a reason is the retry delay of a forward-only execution.
func IsForwardOnlyBackoff(r *apiv1.WaitReason) bool {
	return r.Kind == fsm.WhyBackoff && r.LastError != nil
}

// MayBeHanging reports whether a reason describes a step that has been running for over a minute. It is not a stall.
func MayBeHanging(r *apiv1.WaitReason) bool { return r.Kind == fsm.WhyLeased && r.Remedy != nil }

// EarlierRoundCompensations returns the server's count. A 0.4.0 leader sends none, but lists them in the output.
func EarlierRoundCompensations(e *apiv1.Execution) int {
	listed := min(strings.Count(e.GetOutput(), fsm.HeldCompensationReason), int(e.GetFailedCompensations()))
	return cmp.Or(int(e.GetEarlierRoundCompensations()), listed)
}

// QueryLiteral quotes text as a query value that matches only this text.
func QueryLiteral(text string) string {
	return "'" + strings.NewReplacer(`\`, `\\`, `'`, `\'`, `*`, `\*`).Replace(text) + "'"
}

// DeleteCallsCommand returns the command that previews the deletion of an entity's calls.
func DeleteCallsCommand(entityType, key string) string {
	return "execution delete --query " + ShellWord(EntityCallsQuery(entityType, key)) + " --dry-run"
}

// EntityCallsQuery returns the search query for the calls of one entity.
func EntityCallsQuery(entityType, key string) string {
	return fmt.Sprintf("def STARTS_WITH %s AND input.%s = %s", QueryLiteral(entityType+"."), def.EntityKeyField, QueryLiteral(key))
}
