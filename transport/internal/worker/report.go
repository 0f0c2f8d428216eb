package worker

import (
	"errors"
	"strings"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/expr"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/node"
)

// FailureForOversizeOutput gives what fails a task for good when a report on it was refused because its output
// will never be taken: it is too large or nested too deeply. Workers would only send it again,
// lose it in the end and leave the task to its time-out. They are told with the refusal.
func FailureForOversizeOutput(report fsm.Body, refused error) (*fsm.FailTask, error) {
	if fail := releaseFunction(report, refused); fail != nil {
		return fail, refused
	}
	var r *fsm.Rejection
	if !errors.As(refused, &r) || r.Code != fsm.TooLarge && !strings.Contains(r.Message, "nested deeper") {
		return nil, nil
	}
	fail := &fsm.FailTask{Reason: "The output cannot be stored: " + r.Message, Terminal: true, Neutral: true}
	if !copyLease(fail, report) {
		return nil, nil
	}
	told := *r
	told.Message += "; the task has failed"
	return fail, &told
}

// maxRetryAfter is longer than any pause of a policy.
const maxRetryAfter = 365 * 24 * time.Hour

// RetryAfter converts the delay of a failure report. The delay usually comes from a provider, so a value out of range
// does not invalidate the report. It is dropped while older nodes cannot read it.
func RetryAfter(n *node.Node, millis int64) fsm.Millis {
	if millis <= 0 {
		return 0
	}
	if n.Gate.StateVersion() < fsm.Policies {
		return 0
	}
	return fsm.Millis(min(millis, maxRetryAfter.Milliseconds()))
}

// failureReport is a FailReport or a FailTaskRequest.
type failureReport interface {
	GetTerminal() bool
	GetCodeMismatch() bool
	GetUnusableResult() bool
	GetOutput() string
}

// UnusableResult returns the value of fsm.FailTask.UnusableResult. It is false while older nodes cannot read the field.
func UnusableResult(n *node.Node, f failureReport) bool {
	if !f.GetCodeMismatch() || !f.GetUnusableResult() && !describesUnusableResult(f) {
		return false
	}
	return n.Gate.StateVersion() >= fsm.Repairs
}

// requestsParking returns the value of fsm.FailTask.Park. It is false while older nodes cannot read the field.
func requestsParking(n *node.Node, f *apiv1.FailReport) bool {
	if !f.GetPark() {
		return false
	}
	return n.Gate.StateVersion() >= fsm.ForwardOnly
}

// describesUnusableResult recognizes the code mismatch with which the SDKs of version 0.4.0 reject a result. User code
// cannot report a mismatch, so these prefixes always come from an SDK.
func describesUnusableResult(f failureReport) bool {
	output := []byte(f.GetOutput())
	if !f.GetTerminal() || expr.Check(output) != nil {
		return false
	}
	object, _ := expr.Get(output, "error")
	value, _ := expr.Get(object, "message")
	message, _ := expr.Unquote(value)
	return strings.HasPrefix(message, "output: ") || strings.HasPrefix(message, "result of the inline step ")
}

// CodeMismatch returns the flag of a failure report. It is dropped while older nodes cannot read it.
func CodeMismatch(n *node.Node, reported bool) bool {
	if !reported {
		return false
	}
	return n.Gate.StateVersion() >= fsm.Stalls
}

// releaseFunction returns the command that takes a function from an ordinary worker whose result was refused. It
// returns nil for any other report. The Hello of such a worker looks like that of a protocol 1 function worker.
func releaseFunction(report fsm.Body, refused error) *fsm.FailTask {
	r, ok := errors.AsType[*fsm.Rejection](refused)
	if !ok || !r.NeedsFunctionWorker() {
		return nil
	}
	fail := &fsm.FailTask{Reason: r.Message, CodeMismatch: true}
	if !copyLease(fail, report) {
		return nil
	}
	return fail
}

// copyLease gives fail the task, the lease and the worker of a report. It returns false for any other command.
func copyLease(fail *fsm.FailTask, report fsm.Body) bool {
	switch c := report.(type) {
	case *fsm.CompleteTask:
		fail.Task, fail.Lease, fail.Worker = c.Task, c.Lease, c.Worker
	case *fsm.FailTask:
		fail.Task, fail.Lease, fail.Worker = c.Task, c.Lease, c.Worker
	case *fsm.ProgressTask:
		fail.Task, fail.Lease, fail.Worker = c.Task, c.Lease, c.Worker
	default:
		return false
	}
	return true
}

// omitUnsupportedFields deletes the optional declarations of a report while older nodes cannot read them.
func omitUnsupportedFields(n *node.Node, report *fsm.AdvanceFunction) {
	for i := range report.Calls {
		if c := &report.Calls[i]; (c.Expected != "" || c.ReadOnly) && n.Gate.StateVersion() < fsm.PayloadsAreDeclared {
			c.Expected, c.ReadOnly = "", false
		}
	}
}
