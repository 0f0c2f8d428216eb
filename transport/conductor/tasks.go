package conductor

import (
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
)

func taskRoutes() []route {
	poll := []param{text("workerid"), text("domain")}
	long := number("timeout", 100, 0, 5000)
	long.message = "Long Poll Timeout value cannot be more than 5 seconds"
	return []route{
		{method: "GET", changes: true, path: "/tasks/poll/batch/{taskType}", about: "Poll for a batch of tasks",
			query: append([]param{number("count", 1, 0, 1<<31-1), long}, poll...), does: does((*API).pollBatch), tells: []Task{}},
		{method: "GET", changes: true, path: "/tasks/poll/{taskType}", about: "Poll for one task",
			query: poll, does: does((*API).pollOne), tells: Task{}, none: http.StatusNoContent},
		{method: "POST", path: "/tasks", about: "Update a task", does: reads((*API).updateTask), tells: plain("")},
		{method: "POST", path: "/tasks/update-v2", about: "Update a task and poll for the next task of its type",
			does: reads((*API).updateAndPoll), tells: Task{}, none: http.StatusNoContent},
		{method: "POST", path: "/tasks/{workflowId}/{taskRefName}/{status}", about: "Update an open task by its reference name",
			query: []param{text("workerid")}, does: reads((*API).updateByRef), tells: plain("")},
		{method: "GET", path: "/tasks/{taskId}", about: "Get a task", does: does((*API).getTask), tells: Task{}},
		{method: "POST", path: "/tasks/{taskId}/ack", about: "Does nothing: polling already acknowledges a task",
			query: []param{text("workerid")}, does: does((*API).ack), tells: true},
	}
}

// updateTask reports on a task. What comes too late changes nothing and is no error:
// workers would send it again and again.
func (a *API) updateTask(c *call, r TaskResult) (any, error) {
	_, _, err := a.result(c, &r)
	return plain(r.TaskID), err
}

// result hands what a worker says to the machine. It reports whether that ended the task.
func (a *API) result(c *call, r *TaskResult) (out fsm.Outcome, ended bool, err error) {
	id, err := r.check()
	if err == nil {
		err = a.refuseForeignID(c.ctx, r.TaskID)
	}
	if err != nil {
		return out, false, err
	}
	if r.excess > 0 {
		r.giveUp("the output takes " + strconv.Itoa(r.excess) + " bytes; at most " + strconv.Itoa(fsm.MaxPayload) + " are allowed")
	}
	body, err := r.command(id)
	if err != nil {
		return out, false, err
	}
	// Before the report: what it makes known is whole.
	if err := a.keepLogs(c, id, r.Logs); err != nil && (a.isAccessRefusal(err) || !a.removed(c, id)) {
		return out, false, err
	}
	out, err = a.report(c, body)
	if reason := unfit(err); reason != "" && !r.ExtendLease {
		r.giveUp(reason)
		if body, err = r.command(id); err == nil {
			out, err = a.report(c, body)
		}
	}
	var rejected *fsm.Rejection
	switch {
	case errors.As(err, &rejected) && rejected.Code == fsm.StaleLease:
		out, err = fsm.Outcome{Result: fsm.Result{Ignored: true}}, nil
	case errors.As(err, &rejected) && rejected.Code == fsm.NotFound && a.removed(c, id):
		out, err = fsm.Outcome{Result: fsm.Result{Ignored: true}}, nil
	}
	if err == nil && out.Result.Ignored {
		a.late.Add(1)
		a.deps.Log.Debug("ignored a late task update", "task", r.TaskID, "worker", r.WorkerID)
	}
	return out, err == nil && !out.Result.Ignored && !r.ExtendLease && r.Status != inProgress, err
}

// giveUp fails the task for good, as Conductor does, because its output will never be taken.
// Workers would only send it again, lose it in the end and leave the task to its time-out.
func (r *TaskResult) giveUp(reason string) {
	r.Status, r.ReasonForIncompletion, r.OutputData = fsm.TaskStatusFailedTerminal.String(), Remark("The output cannot be stored: "+reason), nil
}

// unfit says why the machine will never take an output, if that is why it refused a report:
// it is too large, or nested too deeply. An answer that a person can correct has problems instead.
func unfit(err error) string {
	var rejected *fsm.Rejection
	if errors.As(err, &rejected) && (rejected.Code == fsm.TooLarge || rejected.Code == fsm.Malformed && len(rejected.Problems) == 0 && strings.HasPrefix(rejected.Message, "output:")) {
		return rejected.Message
	}
	return ""
}

const inProgress = "IN_PROGRESS"

// check finds the task that is meant.
func (r *TaskResult) check() (id fsm.TaskID, err error) {
	var missing []fsm.Problem
	if r.WorkflowInstanceID == "" {
		missing = append(missing, fsm.Problem{Path: "updateTask.taskResult.workflowInstanceId", Message: "Workflow Id cannot be null or empty"})
	}
	if r.TaskID == "" {
		missing = append(missing, fsm.Problem{Path: "updateTask.taskResult.taskId", Message: "Task ID cannot be null or empty"})
	}
	if missing != nil {
		return id, problems(missing)
	}
	if id, err = fsm.ParseID(r.TaskID); err != nil || id.Serial == 0 {
		return id, notFound("No such task found by id: " + r.TaskID)
	}
	if of, err := fsm.ParseExecID(r.WorkflowInstanceID); err != nil || of != id.Exec {
		return id, notFound("No such task found by id: " + r.TaskID + " in the workflow " + r.WorkflowInstanceID)
	}
	return id, nil
}

// command gives what the machine is to do. With its lease a worker speaks for itself only.
func (r *TaskResult) command(id fsm.TaskID) (fsm.Body, error) {
	status, err := reported(r.Status)
	if err != nil && !r.ExtendLease {
		return nil, err
	}
	output, reason, worker := objectOrNone(r.OutputData), r.reason(), string(r.WorkerID)
	if r.Lease == "" {
		return &fsm.UpdateTask{
			Task: id, Status: status, Output: output, Reason: reason, Worker: worker, Replace: true,
			ExtendLease: r.ExtendLease, CallbackSeconds: max(r.CallbackAfterSeconds.int32(), 0),
		}, nil
	}
	n, err := strconv.ParseUint(r.Lease, 10, 63)
	if err != nil {
		return nil, badRequest("lease: must be the value that the poll returned")
	}
	lease := fsm.Lease(n)
	switch {
	case r.ExtendLease:
		return &fsm.ExtendLeases{Items: []fsm.Extension{{Task: id, Lease: lease}}}, nil
	case status == fsm.TaskStatusInProgress:
		return &fsm.ProgressTask{Task: id, Lease: lease, Output: output, CallbackSeconds: max(r.CallbackAfterSeconds.int32(), 0), Worker: worker}, nil
	case status == fsm.TaskStatusCompleted:
		return &fsm.CompleteTask{Task: id, Lease: lease, Output: output, Worker: worker}, nil
	}
	return &fsm.FailTask{Task: id, Lease: lease, Reason: reason, Terminal: status == fsm.TaskStatusFailedTerminal,
		Output: output, Worker: worker}, nil
}

// reason returns the worker's reason as valid UTF-8. The server masks and shortens it later.
func (r *TaskResult) reason() string { return strings.ToValidUTF8(string(r.ReasonForIncompletion), "") }

// reported reads a status that may be reported. A worker that canceled its task has failed it
// for good: what is CANCELED here ended with its workflow.
func reported(name string) (fsm.TaskStatus, error) {
	if name == "CANCELED" {
		return fsm.TaskStatusFailedTerminal, nil
	}
	switch status, _ := fsm.ParseTaskStatus(name); status {
	case fsm.TaskStatusInProgress, fsm.TaskStatusCompleted, fsm.TaskStatusFailed, fsm.TaskStatusFailedTerminal:
		return status, nil
	}
	return 0, badRequest("status: found " + strconv.Quote(name) + ", want IN_PROGRESS, COMPLETED, FAILED or FAILED_WITH_TERMINAL_ERROR")
}

// objectOrNone takes a null as what is not there.
func objectOrNone(raw Payload) []byte {
	if string(raw) == "null" {
		return nil
	}
	return raw
}

// removed reports whether a task that is not there was one of ours: its execution has been
// removed, or run anew. Its worker is not to be troubled.
func (a *API) removed(c *call, id fsm.TaskID) bool {
	v, err := a.view(c)
	return err == nil && v.CreatedAt(id.Exec) <= v.Index()
}

// updateByRef reports on the newest open task of a reference name. Without one nothing
// happens, and the answer is empty. The answer is "kept" if a WAIT step keeps the report until it starts.
func (a *API) updateByRef(c *call, output Object) (any, error) {
	out, err := a.reportByRef(c, output)
	var rejected *fsm.Rejection
	if errors.As(err, &rejected) && rejected.Code == fsm.NotFound {
		return plain(""), nil
	}
	if err != nil {
		return nil, err
	}
	if out.Result.Task.IsZero() {
		return plain("kept"), nil
	}
	return plain(out.Result.Task.String()), nil
}

// updateByID reports on a task, with the body as its output.
func (a *API) updateByID(c *call, output Object) (any, error) {
	return a.updateTask(c, TaskResult{WorkflowInstanceID: c.path["workflowId"], TaskID: c.path["taskId"], Status: c.path["status"], OutputData: Payload(output)})
}

func (a *API) reportByRef(c *call, output Object) (out fsm.Outcome, err error) {
	id, err := c.workflow()
	if err != nil {
		return out, err
	}
	status, err := reported(c.path["status"])
	if err != nil {
		return out, err
	}
	return a.change(c, &fsm.UpdateTask{Exec: id, Ref: c.path["taskRefName"], Status: status, Output: output, Worker: c.texts["workerid"]})
}

// workflow gives the execution that the path names.
func (c *call) workflow() (fsm.ExecID, error) {
	id, err := fsm.ParseExecID(c.path["workflowId"])
	if err != nil {
		return id, notFound("No such workflow found by id: " + c.path["workflowId"])
	}
	return id, nil
}

func (a *API) getTask(c *call) (any, error) {
	missing := notFound("Task not found for taskId: " + c.path["taskId"])
	id, err := fsm.ParseID(c.path["taskId"])
	if err != nil || id.Serial == 0 {
		return nil, missing
	}
	v, err := a.viewOf(c, id.Exec)
	if err != nil {
		return nil, err
	}
	if err := a.deps.Gate.RequireTask(c.ctx, v, id); err != nil {
		return nil, err
	}
	if err := a.deps.Views.Reserve(c.ctx, v.ExecutionSize(id.Exec, false)+v.TaskSize(id)); err != nil {
		return nil, err
	}
	t, ok := v.Task(id)
	if !ok {
		return nil, missing
	}
	e, _ := v.Execution(id.Exec)
	return showTask(v, &e, &t), nil
}

func (a *API) ack(*call) (any, error) { return true, nil }

// updateAndPoll reports on a task and, when that ended it, gives the next one of its queue
// to the same worker.
func (a *API) updateAndPoll(c *call, r TaskResult) (any, error) {
	out, ended, err := a.result(c, &r)
	if err != nil || !ended {
		return empty{}, err
	}
	v, err := a.deps.Views.At(c.ctx, out.Position.Index)
	if err != nil {
		return empty{}, nil //nolint:nilerr // the report is done, and polls follow
	}
	id, _ := fsm.ParseID(r.TaskID)
	queue, ready := v.Behind(id)
	if ready == 0 || !a.deps.Gate.Allows(c.ctx, access.TaskWork, string(queue)) {
		return empty{}, nil
	}
	tasks, _ := a.lease(c, nextOf(&r, queue), nextWait) // the report is done, and the next poll gets the refusal
	if len(tasks) == 0 {
		return empty{}, nil
	}
	return tasks[0], nil
}

// nextOf asks for one more task of a queue.
func nextOf(r *TaskResult, q fsm.Queue) fsm.SlotSpec {
	return fsm.SlotSpec{Worker: string(r.WorkerID), Queues: []fsm.Queue{q}, Credit: 1, Once: true}
}

// nextWait is how long a report waits for the next task: an entry of the log.
const nextWait = 50 * time.Millisecond
