package pawl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// Verb is an operation for Bulk. Each behaves like the Execution method with the same name.
type Verb apiv1.BulkExecutionsRequest_Verb

// The operations of Bulk.
const (
	PauseVerb           = Verb(apiv1.BulkExecutionsRequest_PAUSE)
	ResumeVerb          = Verb(apiv1.BulkExecutionsRequest_RESUME)
	RestartVerb         = Verb(apiv1.BulkExecutionsRequest_RESTART)
	RetryVerb           = Verb(apiv1.BulkExecutionsRequest_RETRY)
	RerunVerb           = Verb(apiv1.BulkExecutionsRequest_RERUN)
	SkipVerb            = Verb(apiv1.BulkExecutionsRequest_SKIP)
	JumpVerb            = Verb(apiv1.BulkExecutionsRequest_JUMP)
	TerminateVerb       = Verb(apiv1.BulkExecutionsRequest_TERMINATE)
	SetVariablesVerb    = Verb(apiv1.BulkExecutionsRequest_SET_VARIABLES)
	ResetCallbacksVerb  = Verb(apiv1.BulkExecutionsRequest_RESET_CALLBACKS)
	DecideVerb          = Verb(apiv1.BulkExecutionsRequest_DECIDE)
	UpgradeVerb         = Verb(apiv1.BulkExecutionsRequest_UPGRADE)
	DeleteVerb          = Verb(apiv1.BulkExecutionsRequest_DELETE)
	TerminateDeleteVerb = Verb(apiv1.BulkExecutionsRequest_TERMINATE_DELETE)
	CancelVerb          = Verb(apiv1.BulkExecutionsRequest_CANCEL)
)

// verbOptions is what options say, for one execution or for many.
type verbOptions struct {
	apiv1.BulkExecutionsRequest
	task, taskInput       string
	result                string
	calls                 []string
	digest                string
	tree, discardMessages bool
	allLater              bool
	given                 []string // names of the options
	err                   error
}

// VerbOption configures an operation. An option that does not apply to the operation is an error,
// and nothing is changed.
type VerbOption func(*verbOptions)

// verbOwn are the options that belong to each verb, for one execution; see bulkOwn.
var verbOwn = map[Verb][]string{
	RestartVerb:         {"WithLatestDefinition", "WithRequiredConfirmation", "ToBuild"},
	RetryVerb:           {"WithResumedChildren", "WithSteps", "WithRequiredConfirmation", "ToBuild"},
	RerunVerb:           {"FromTask", "WithTaskInput", "WithInput", "WithNewCorrelation", "WithResult", "WithRequiredConfirmation", "ToBuild"},
	SkipVerb:            {"WithInput", "WithOutput"},
	JumpVerb:            {"WithInput"},
	TerminateVerb:       {"WithReason", "WithFailureWorkflow"},
	TerminateDeleteVerb: {"WithReason", "WithFailureWorkflow"},
	CancelVerb:          {"WithReason"},
	SetVariablesVerb:    {"WithAppend"},
	UpgradeVerb:         {"WithVersion", "WithInput", "WithOutput", "WithRequiredConfirmation", "ToBuild"},
	DeleteVerb:          {"WithForce"},
}

// bulkOwn say to Bulk what the methods for one execution have parameters for.
var bulkOwn = map[Verb][]string{
	SkipVerb: {"WithRef"}, JumpVerb: {"WithRef"}, SetVariablesVerb: {"WithInput"},
	RestartVerb: {"WithConfirmedPlans"}, RetryVerb: {"WithConfirmedPlans"}, RerunVerb: {"WithConfirmedPlans"}, UpgradeVerb: {"WithConfirmedPlans"},
}

// WithReason sets the reason for a termination, a cancellation or a Resolution.
func WithReason(text string) VerbOption {
	return option("WithReason", func(o *verbOptions) { o.Reason = text })
}

// WithFailureWorkflow makes Terminate start the definition's failure workflow.
func WithFailureWorkflow() VerbOption {
	return option("WithFailureWorkflow", func(o *verbOptions) { o.TriggerFailureWorkflow = true })
}

// WithLatestDefinition restarts with the newest version of the definition.
func WithLatestDefinition() VerbOption {
	return option("WithLatestDefinition", func(o *verbOptions) { o.Latest = true })
}

// WithResumedChildren makes Retry continue inside failed sub-workflows instead of starting new
// ones.
func WithResumedChildren() VerbOption {
	return option("WithResumedChildren", func(o *verbOptions) { o.ResumeSubworkflows = true })
}

// FromTask makes Rerun start at a task of the execution or of one of its sub-workflows, instead of
// at the first step. It cannot be used with Bulk.
func FromTask(id string) VerbOption {
	return option("FromTask", func(o *verbOptions) { o.task = id })
}

// WithTaskInput replaces the input of the task that FromTask selects.
func WithTaskInput(in any) VerbOption {
	return option("WithTaskInput", func(o *verbOptions) { o.taskInput = o.object("task input", in) })
}

// WithResult makes Rerun complete the function's call that FromTask selects with this result, instead of running it.
func WithResult(result any) VerbOption {
	return option("WithResult", func(o *verbOptions) {
		var err error
		if o.result, err = encodeValue(result, true); err != nil && o.err == nil {
			o.err = fmt.Errorf("result: %w", err)
		}
	})
}

// WithInput sets the execution's input for Rerun and Upgrade, the step's input for Skip and Jump,
// and the variables for SetVariables.
func WithInput(in any) VerbOption {
	return option("WithInput", func(o *verbOptions) { o.Input = o.object("input", in) })
}

// WithOutput sets the output of a skipped step. For Upgrade, it maps reference names to outputs.
func WithOutput(out any) VerbOption {
	return option("WithOutput", func(o *verbOptions) { o.Output = o.object("output", out) })
}

// WithVersion sets the target version of Upgrade. The default is the highest version.
func WithVersion(version int) VerbOption {
	return option("WithVersion", func(o *verbOptions) { o.Version = int32(version) })
}

// WithRef selects the step for Skip and Jump by its reference name.
func WithRef(ref string) VerbOption {
	return option("WithRef", func(o *verbOptions) { o.Ref = ref })
}

// WithNewCorrelation makes Rerun replace the correlation id.
func WithNewCorrelation(text string) VerbOption {
	return option("WithNewCorrelation", func(o *verbOptions) { o.Correlation = text })
}

// WithAppend makes SetVariables append to list variables instead of replacing them.
func WithAppend() VerbOption {
	return option("WithAppend", func(o *verbOptions) { o.Append = true })
}

// WithForce makes Delete also delete executions that have not ended.
func WithForce() VerbOption {
	return option("WithForce", func(o *verbOptions) { o.Force = true })
}

// WithTree makes Execution.Delete also delete all descendants: sub-workflows at every depth, in
// memory or archived, including those of earlier attempts. If the call is interrupted, repeat it.
func WithTree() VerbOption {
	return option("WithTree", func(o *verbOptions) { o.tree = true })
}

func option(name string, set func(*verbOptions)) VerbOption {
	return func(o *verbOptions) {
		o.given = append(o.given, name)
		set(o)
	}
}

func (o *verbOptions) object(what string, v any) string {
	text, err := object(v)
	if err != nil && o.err == nil {
		o.err = fmt.Errorf("%s: %w", what, err)
	}
	return text
}

// optionsOf gives what options say to a verb. Its err names the first that does not belong
// to it, or holds what is wrong with one.
func optionsOf(verb Verb, opts []VerbOption, more ...string) *verbOptions {
	return applyOptions(strings.ToLower(apiv1.BulkExecutionsRequest_Verb(verb).String()), opts, slices.Concat(verbOwn[verb], more))
}

// applyOptions is like optionsOf for any operation. fitting lists the names of its options.
func applyOptions(operation string, opts []VerbOption, fitting []string) *verbOptions {
	o := &verbOptions{}
	for _, opt := range opts {
		opt(o)
	}
	for _, name := range o.given {
		if slices.Contains(fitting, name) {
			continue
		}
		has := "it has no options"
		if len(fitting) > 0 {
			has = "its options are " + strings.Join(fitting, ", ")
		}
		o.err = fmt.Errorf("%s does not belong to %s: %s", name, operation, has)
		break
	}
	return o
}

// BulkResult is the outcome of Bulk for one execution.
type BulkResult struct {
	ID string
	// Err is nil on success. Otherwise it is the *Error that the call for this single execution would
	// return.
	Err error
}

// Bulk applies one operation to at most 1,000 executions. Each succeeds or fails independently,
// and the results are in the order of ids. A non-nil error means that the whole call failed, and
// no individual results are available.
func (c *Client) Bulk(ctx context.Context, verb Verb, ids []string, opts ...VerbOption) ([]BulkResult, error) {
	o := optionsOf(verb, opts, bulkOwn[verb]...)
	if o.task != "" || o.taskInput != "" || o.result != "" {
		o.err = errors.Join(o.err, errors.New("a task belongs to one execution: rerun it with Rerun"))
	}
	if err := o.check(ctx, c); err != nil {
		return nil, fmt.Errorf("bulk: %w", err)
	}
	o.Verb, o.ExecutionIds = apiv1.BulkExecutionsRequest_Verb(verb), ids
	resp, err := c.executions.Bulk(ctx, &o.BulkExecutionsRequest)
	if err != nil {
		return nil, fmt.Errorf("bulk: %w", err)
	}
	results := make([]BulkResult, len(resp.Results))
	for i, r := range resp.Results {
		results[i].ID = r.ExecutionId
		if r.Plan != nil {
			c.logRepairWarning(r.ExecutionId, r.Warning)
		}
		if r.Error != nil {
			results[i].Err = fromDetail(r.Error, nil)
		}
	}
	return results, nil
}

// did gives a failed call its context.
func (e *Execution[Out]) did(verb string, err error) error {
	if err != nil {
		return fmt.Errorf("%s execution %s: %w", verb, e.ID, err)
	}
	return nil
}

// Terminate terminates the execution and its sub-workflows. It returns ErrConflict if the
// execution has completed. Terminating it again succeeds.
func (e *Execution[Out]) Terminate(ctx context.Context, reason string, opts ...VerbOption) error {
	o := optionsOf(TerminateVerb, opts)
	err := o.err
	if err == nil {
		_, err = e.client.executions.Terminate(ctx, &apiv1.TerminateExecutionRequest{
			ExecutionId: e.ID, Reason: cmp.Or(reason, o.Reason), TriggerFailureWorkflow: o.TriggerFailureWorkflow,
		})
	}
	return e.did("terminate", err)
}

// Cancel asks a function to stop. Its waiting calls fail with ErrCanceled, and steps that are running may
// finish. If the function returns that error, its compensations run and the execution ends as Terminated.
// Cancel does not wait for that. A JSON workflow runs the compensations of its steps, if it has any, ends as
// Terminated, and starts its failure workflow. Each further Cancel interrupts a function again.
//
// A function may handle the error and continue. Use FinalCancel if it must stop.
func (e *Execution[Out]) Cancel(ctx context.Context, reason string) error {
	_, err := e.client.executions.Cancel(ctx, &apiv1.CancelExecutionRequest{ExecutionId: e.ID, Reason: reason})
	return e.did("cancel", err)
}

// FinalCancel is like Cancel, but the function cannot continue. The execution and its descendants can make only shielded
// calls and register compensations, and they compensate however they end. Repeating it has no effect. It returns
// errors.ErrUnsupported if the cluster is too old.
func (e *Execution[Out]) FinalCancel(ctx context.Context, reason string) error {
	err := e.client.require(ctx, featureCancelFinal)
	if err == nil {
		_, err = e.client.executions.Cancel(ctx, &apiv1.CancelExecutionRequest{ExecutionId: e.ID, Reason: reason, Final: true})
	}
	return e.did("cancel", err)
}

// ForceCancel is like Cancel, but also ends a function that is stalled or ignores the request, and interrupts
// shielded calls. The compensations still run, after the running steps have ended.
func (e *Execution[Out]) ForceCancel(ctx context.Context, reason string) error {
	_, err := e.client.executions.Cancel(ctx, &apiv1.CancelExecutionRequest{ExecutionId: e.ID, Reason: reason, Force: true})
	return e.did("cancel", err)
}

// Compensate starts the failed and remaining compensations of a finished execution, with their original idempotency
// keys, and returns their number. Use Wait to wait for them. It returns ErrConflict if the execution is running or
// has no such compensation. It also undoes work that may still be valid, so prefer ResolveCompensations.
func (e *Execution[Out]) Compensate(ctx context.Context) (int, error) {
	return e.CompensateWith(ctx, CompensateOptions{})
}

// CompensateOptions configures Execution.CompensateWith.
type CompensateOptions struct {
	// Build runs the compensations on this build instead of the execution's. It must declare them.
	Build string
	// DiscardEarlierRounds permanently deletes the compensations from before ContinueWith or a rerun with new input, so
	// that those rounds stay in effect. Otherwise they run too. The call returns ErrConflict if a compensation is in doubt.
	DiscardEarlierRounds bool
}

// CompensateWith is Compensate with options.
func (e *Execution[Out]) CompensateWith(ctx context.Context, o CompensateOptions) (int, error) {
	var err error
	if o.Build != "" {
		err = e.client.require(ctx, featureBuilds)
	}
	if err == nil && o.DiscardEarlierRounds { // An older cluster would ignore the field, and undo those rounds.
		err = e.client.require(ctx, featureRepairs)
	}
	if err != nil {
		return 0, e.did("compensate", err)
	}
	resp, err := e.client.executions.Compensate(ctx, &apiv1.CompensateExecutionRequest{ExecutionId: e.ID, Build: o.Build, DiscardEarlierRounds: o.DiscardEarlierRounds})
	e.client.logRepairWarning(e.ID, resp.GetWarning())
	return int(resp.GetCompensations()), e.did("compensate", e.reopen(resp, err))
}

// Pause stops the execution from scheduling new tasks. Tasks in progress may finish.
func (e *Execution[Out]) Pause(ctx context.Context) error {
	_, err := e.client.executions.Pause(ctx, &apiv1.PauseExecutionRequest{ExecutionId: e.ID})
	return e.did("pause", err)
}

// Resume resumes a paused execution. It returns ErrConflict if the execution is not paused.
func (e *Execution[Out]) Resume(ctx context.Context) error {
	_, err := e.client.executions.Resume(ctx, &apiv1.ResumeExecutionRequest{ExecutionId: e.ID})
	return e.did("resume", err)
}

// Skip marks a step that the execution has not reached yet as skipped. WithInput and WithOutput
// set the skipped task's payloads. It returns ErrConflict if the step cannot be skipped.
func (e *Execution[Out]) Skip(ctx context.Context, ref string, opts ...VerbOption) error {
	o := optionsOf(SkipVerb, opts)
	err := o.err
	if err == nil {
		_, err = e.client.executions.Skip(ctx, &apiv1.SkipExecutionRequest{ExecutionId: e.ID, Ref: ref, Input: o.Input, Output: o.Output})
	}
	return e.did("skip "+ref+" of", err)
}

// Jump continues the execution at a top-level step that it has not reached yet. Open tasks are
// canceled, and the steps in between are skipped. WithInput sets the step's input.
func (e *Execution[Out]) Jump(ctx context.Context, ref string, opts ...VerbOption) error {
	o := optionsOf(JumpVerb, opts)
	err := o.err
	if err == nil {
		_, err = e.client.executions.Jump(ctx, &apiv1.JumpExecutionRequest{ExecutionId: e.ID, Ref: ref, Input: o.Input})
	}
	return e.did("jump to "+ref+" in", err)
}

// SetVariables sets top-level variables. It accepts WithAppend, and returns ErrConflict if the
// execution has ended.
func (e *Execution[Out]) SetVariables(ctx context.Context, variables any, opts ...VerbOption) error {
	o := optionsOf(SetVariablesVerb, opts)
	text, err := object(variables)
	if err = cmp.Or(o.err, err); err == nil {
		_, err = e.client.executions.SetVariables(ctx, &apiv1.SetExecutionVariablesRequest{ExecutionId: e.ID, Variables: text, Append: o.Append})
	}
	return e.did("set variables of", err)
}

// ResetCallbacks makes tasks that are waiting for a callback time ready now.
func (e *Execution[Out]) ResetCallbacks(ctx context.Context) error {
	_, err := e.client.executions.ResetCallbacks(ctx, &apiv1.ResetExecutionCallbacksRequest{ExecutionId: e.ID})
	return e.did("reset callbacks of", err)
}

// RetryNow ends the retry delays of the execution's steps, and of a stalled function. Other delays continue.
func (e *Execution[Out]) RetryNow(ctx context.Context) error {
	_, err := e.client.executions.ResetCallbacks(ctx, &apiv1.ResetExecutionCallbacksRequest{ExecutionId: e.ID, RetriesOnly: true})
	return e.did("end the retry delays of", err)
}

// Decide evaluates the execution and schedules any tasks that are due. Pawl does this
// automatically after every change.
func (e *Execution[Out]) Decide(ctx context.Context) error {
	_, err := e.client.executions.Decide(ctx, &apiv1.DecideExecutionRequest{ExecutionId: e.ID})
	return e.did("decide", err)
}

// Delete deletes the execution and all its tasks. It returns ErrConflict if the execution has not
// ended, unless WithForce is given. WithTree also deletes its descendants.
func (e *Execution[Out]) Delete(ctx context.Context, opts ...VerbOption) error {
	o := optionsOf(DeleteVerb, opts, "WithTree")
	err := o.err
	if err == nil && o.tree {
		_, err = e.client.executions.DeleteTree(ctx, &apiv1.DeleteExecutionTreeRequest{ExecutionId: e.ID, Force: o.Force})
	} else if err == nil {
		_, err = e.client.executions.Delete(ctx, &apiv1.DeleteExecutionRequest{ExecutionId: e.ID, Force: o.Force})
	}
	return e.did("delete", err)
}

// CompleteTask completes the newest open task with a reference name, even if a worker holds its
// lease. The output is merged into the task's existing output.
func (e *Execution[Out]) CompleteTask(ctx context.Context, ref string, output any) error {
	text, err := object(output)
	if err == nil {
		err = e.update(ctx, &apiv1.UpdateTaskRequest{Ref: ref, Status: apiv1.Task_COMPLETED, Output: text})
	}
	return e.did("complete "+ref+" of", err)
}

// FailTask fails the newest open task with a reference name. Wrap the reason with Terminal to
// prevent a retry.
func (e *Execution[Out]) FailTask(ctx context.Context, ref string, reason error) error {
	status := apiv1.Task_FAILED
	var last *terminalError
	if errors.As(reason, &last) {
		status = apiv1.Task_FAILED_WITH_TERMINAL_ERROR
	}
	return e.did("fail "+ref+" of", e.update(ctx, &apiv1.UpdateTaskRequest{Ref: ref, Status: status, Reason: reason.Error()}))
}

func (e *Execution[Out]) update(ctx context.Context, req *apiv1.UpdateTaskRequest) error {
	req.ExecutionId = e.ID
	_, err := e.client.tasks.Update(ctx, req)
	return err
}
