package pawl

import (
	"context"
	"fmt"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// RepairPlan lists the calls that a retry, rerun, restart or upgrade keeps, and those that it runs again. If
// NeedsConfirmation is set, the repair may repeat an effect or continue past an error handler. It then fails with
// ErrConflict and Error.Plan if it requires WithConfirmation, and otherwise logs a warning.
type RepairPlan = apiv1.RepairPlan

// WithConfirmation makes Retry, Rerun, Restart or Upgrade accept the plan with this digest. If the plan has changed, the
// repair returns ErrConflict, and Error.Plan has the new one.
func WithConfirmation(digest string) VerbOption {
	return option("WithConfirmation", func(o *verbOptions) { o.digest = digest })
}

// WithConfirmedPlans is like WithConfirmation for Bulk. Each skipped execution has its plan in the Error of its result.
func WithConfirmedPlans(plans ...*RepairPlan) VerbOption {
	return option("WithConfirmedPlans", func(o *verbOptions) {
		if o.Confirm == nil {
			o.Confirm = make(map[string]string, len(plans))
		}
		for _, plan := range plans {
			o.Confirm[plan.GetExecutionId()] = plan.GetDigest()
		}
	})
}

// WithRequiredConfirmation rejects every repair whose plan needs confirmation and lacks it. That is already the default
// for strict functions, WithCalls, WithSteps, and a retry past an error handler.
func WithRequiredConfirmation() VerbOption {
	return option("WithRequiredConfirmation", func(o *verbOptions) { o.RequireConfirmation = true })
}

// ToBuild makes Retry, Rerun, Restart or Upgrade move the execution to a build, without a replay check. Upgrade then keeps
// the execution's version, unless it also has WithVersion.
func ToBuild(name string) VerbOption {
	return option("ToBuild", func(o *verbOptions) { o.Build = name })
}

// WithCalls makes Retry also run up to 1,000 failed calls again whose errors the function has handled. It selects them
// by their reference names.
func WithCalls(refs ...string) VerbOption {
	return option("WithCalls", func(o *verbOptions) { o.calls = append(o.calls, refs...) })
}

// WithSteps is like WithCalls, but selects all failed calls of up to 100 steps.
func WithSteps(names ...string) VerbOption {
	return option("WithSteps", func(o *verbOptions) { o.Steps = append(o.Steps, names...) })
}

// WithDiscardedMessages makes Rerun discard the signals and requests that the deleted calls have received, instead of
// delivering them again.
func WithDiscardedMessages() VerbOption {
	return option("WithDiscardedMessages", func(o *verbOptions) { o.discardMessages = true })
}

// WithAllLaterCalls makes Rerun repeat every call that a function made after the result of FromTask, including those of
// other batch items and branches.
func WithAllLaterCalls() VerbOption {
	return option("WithAllLaterCalls", func(o *verbOptions) { o.allLater = true })
}

// Restart runs a finished execution again from its first step, with the same input. It accepts
// WithLatestDefinition, and returns ErrConflict if the execution is running. See also RepairPlan.
func (e *Execution[Out]) Restart(ctx context.Context, opts ...VerbOption) error {
	return e.did("restart", e.repair(ctx, RestartVerb, opts))
}

// Retry runs the failed calls or steps of a finished execution again, with their idempotency keys, and keeps the
// completed ones. It accepts WithCalls, WithSteps and WithResumedChildren, and returns ErrConflict if the execution is
// running or nothing has failed. See also RepairPlan.
//
// A forward-only execution must be open instead. Retry then continues its stalled work and that of its descendants. It
// skips the calls that need Resolve, and logs a warning; see RetryStalled.
func (e *Execution[Out]) Retry(ctx context.Context, opts ...VerbOption) error {
	return e.did("retry", e.repair(ctx, RetryVerb, opts))
}

// Rerun runs a finished execution again from its first step. With FromTask, it repeats that task and the later tasks.
// In a function, other batch items and independent branches usually keep their results; PlanRerun lists the repeated
// calls. Rerun also accepts WithTaskInput, WithInput, WithNewCorrelation, WithDiscardedMessages and WithAllLaterCalls,
// and returns ErrConflict if the execution is running. See also RepairPlan.
func (e *Execution[Out]) Rerun(ctx context.Context, opts ...VerbOption) error {
	return e.did("rerun", e.repair(ctx, RerunVerb, opts))
}

// Upgrade moves the execution to the highest version of its definition, or to WithVersion.
// Existing tasks are unchanged. New steps before the current one are skipped, with the outputs
// from WithOutput. WithInput replaces the execution's input. If the execution has ended or a step
// is incompatible, Upgrade returns ErrConflict and changes nothing. See also RepairPlan.
func (e *Execution[Out]) Upgrade(ctx context.Context, opts ...VerbOption) error {
	return e.did("upgrade", e.repair(ctx, UpgradeVerb, opts))
}

// PlanRetry returns the plan of Retry with these options, and changes nothing. It returns the error of a retry that is
// impossible, or errors.ErrUnsupported if the cluster is too old.
func (e *Execution[Out]) PlanRetry(ctx context.Context, opts ...VerbOption) (*RepairPlan, error) {
	return e.plan(ctx, RetryVerb, opts)
}

// PlanRerun is like PlanRetry for Rerun.
func (e *Execution[Out]) PlanRerun(ctx context.Context, opts ...VerbOption) (*RepairPlan, error) {
	return e.plan(ctx, RerunVerb, opts)
}

// PlanRestart is like PlanRetry for Restart.
func (e *Execution[Out]) PlanRestart(ctx context.Context, opts ...VerbOption) (*RepairPlan, error) {
	return e.plan(ctx, RestartVerb, opts)
}

// PlanUpgrade is like PlanRetry for Upgrade.
func (e *Execution[Out]) PlanUpgrade(ctx context.Context, opts ...VerbOption) (*RepairPlan, error) {
	return e.plan(ctx, UpgradeVerb, opts)
}

// UncertainCalls returns the newest 100 calls whose effects a person should check: calls with an unknown outcome, calls
// that the cluster has treated as retries, and children that have joined an execution with another input.
func (e *Execution[Out]) UncertainCalls(ctx context.Context) ([]*apiv1.UncertainCall, error) {
	if err := e.client.require(ctx, featureRepairs); err != nil { // An older cluster would report none.
		return nil, e.did("read", err)
	}
	info, err := e.Info(ctx)
	return info.GetUncertainCalls(), err
}

func (e *Execution[Out]) plan(ctx context.Context, verb Verb, opts []VerbOption) (*RepairPlan, error) {
	resp, err := e.client.sendRepair(ctx, e.ID, verb, opts, true)
	if err != nil {
		return nil, fmt.Errorf("plan the repair of execution %s: %w", e.ID, err)
	}
	return resp.GetPlan(), nil
}

func (e *Execution[Out]) repair(ctx context.Context, verb Verb, opts []VerbOption) error {
	resp, err := e.client.sendRepair(ctx, e.ID, verb, opts, false)
	if err != nil {
		return err
	}
	warning := resp.GetWarning()
	if plan := resp.GetPlan(); warning == "" && plan.GetNeedsConfirmation() { // An older node has no warning for an upgrade.
		warning = plan.Summary
	}
	e.client.logRepairWarning(e.ID, warning)
	return e.reopen(resp, nil)
}

func (c *Client) logRepairWarning(execution, warning string) {
	if warning != "" {
		c.log.Warn("repair succeeded with a warning", "execution", execution, "warning", warning)
	}
}

type repairResponse interface {
	GetPosition() string
	GetPlan() *RepairPlan
	GetWarning() string
}

// singleRepairOptions lists the options that Bulk does not accept.
var singleRepairOptions = map[Verb][]string{
	RestartVerb: {"WithConfirmation"},
	RetryVerb:   {"WithConfirmation", "WithCalls"},
	RerunVerb:   {"WithConfirmation", "WithDiscardedMessages", "WithAllLaterCalls"},
	UpgradeVerb: {"WithConfirmation"},
}

func (c *Client) sendRepair(ctx context.Context, id string, verb Verb, opts []VerbOption, dryRun bool) (repairResponse, error) {
	o := optionsOf(verb, opts, singleRepairOptions[verb]...)
	o.DryRun = dryRun
	if err := o.check(ctx, c); err != nil {
		return nil, err
	}
	switch verb {
	case RestartVerb:
		return c.executions.Restart(ctx, &apiv1.RestartExecutionRequest{
			ExecutionId: id, DryRun: dryRun, Build: o.Build, Confirm: o.digest, RequireConfirmation: o.RequireConfirmation, Latest: o.Latest,
		})
	case RetryVerb:
		return c.executions.Retry(ctx, &apiv1.RetryExecutionRequest{
			ExecutionId: id, DryRun: dryRun, Build: o.Build, Confirm: o.digest, RequireConfirmation: o.RequireConfirmation,
			ResumeSubworkflows: o.ResumeSubworkflows, Calls: o.calls, Steps: o.Steps,
		})
	case RerunVerb:
		return c.executions.Rerun(ctx, &apiv1.RerunExecutionRequest{
			ExecutionId: id, DryRun: dryRun, Build: o.Build, Confirm: o.digest, RequireConfirmation: o.RequireConfirmation, DiscardMessages: o.discardMessages,
			TaskId: o.task, TaskInput: o.taskInput, WorkflowInput: o.Input, Correlation: o.Correlation, Result: o.result, AllLater: o.allLater,
		})
	}
	return c.executions.Upgrade(ctx, &apiv1.UpgradeExecutionRequest{
		ExecutionId: id, DryRun: dryRun, Build: o.Build, Confirm: o.digest, RequireConfirmation: o.RequireConfirmation,
		Version: o.Version, Output: o.Output, Input: o.Input,
	})
}

// check returns an error if an option is invalid, or if a node of the cluster would ignore it.
func (o *verbOptions) check(ctx context.Context, c *Client) error {
	switch {
	case o.err != nil:
		return o.err
	case o.allLater:
		return c.require(ctx, featureRerunAllLater)
	case o.DryRun, o.RequireConfirmation, o.discardMessages, o.digest != "", o.Build != "", len(o.calls)+len(o.Steps)+len(o.Confirm) > 0:
		return c.require(ctx, featureRepairs)
	case o.result != "":
		return c.require(ctx, featureRerunResult)
	}
	return nil
}
