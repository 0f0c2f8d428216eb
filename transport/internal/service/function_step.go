package service

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

var retryLogics = map[apiv1.StepDefaults_Backoff]string{
	apiv1.StepDefaults_FIXED: "FIXED", apiv1.StepDefaults_LINEAR: "LINEAR_BACKOFF", apiv1.StepDefaults_EXPONENTIAL: "EXPONENTIAL_BACKOFF",
}

// RegisterSteps stores the options of steps. It validates all steps first, and proposes only the changed ones.
func (f *functions) RegisterSteps(ctx context.Context, req *apiv1.RegisterStepsRequest) (*apiv1.RegisterStepsResponse, error) {
	if len(req.Steps) > fsm.MaxQueuesPerWorker {
		return nil, wire.ChangeError(wire.BadField("steps", "may have at most "+strconv.Itoa(fsm.MaxQueuesPerWorker)+" entries"))
	}
	commands, err := stepCommands(req.Steps)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	domain, err := f.commandDomain(ctx, req.Domain)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	v, err := f.node.View(ctx, nil)
	if err != nil {
		return nil, err
	}
	res := &apiv1.RegisterStepsResponse{Position: wire.Position(v).String()}
	for i, c := range commands {
		c.Domain = domain
		if err := f.registerStep(ctx, v, c, res); err != nil {
			return nil, wire.ChangeError(f.node.LogInternal(err))
		}
		if d := res.Declarations[i]; d.Warning == "" {
			d.Warning = totalTimeoutWarning(req.Steps[i])
		}
	}
	if req.Domain == "" {
		if err := declareSteps(ctx, f.node, req.Application, req.Steps); err != nil {
			return nil, err
		}
	}
	declare := &fsm.DeclareFields{Domain: domain, Application: req.Application, Program: fsm.TruncateTo(req.Program, fsm.MaxName), Payloads: stepPayloads(req.Steps)}
	unchecked, err := declarePayloads(ctx, f.node, declare)
	for _, d := range res.Declarations {
		if d.Warning == "" && slices.Contains(unchecked, d.Name) {
			d.Warning = uncheckedWarning([]string{d.Name})
		}
	}
	return res, err
}

// declareSteps records the compensations of steps if they have changed. A worker can run without that, so it omits the
// steps that the caller may not register. Errors are ready for the client.
func declareSteps(ctx context.Context, n *node.Node, declarer string, steps []*apiv1.StepDefaults) error {
	c := &fsm.DeclareSteps{Declarer: declarer}
	for _, step := range steps {
		if step.Compensation != nil && n.Gate.MayDeclare(ctx, "", &fsm.PayloadFields{Name: step.Name}) {
			c.Steps = append(c.Steps, fsm.StepFacts{Name: step.Name, Compensation: *step.Compensation, AlsoRemote: step.AlsoRemote})
		}
	}
	if len(c.Steps) == 0 {
		return nil
	}
	v, err := n.View(ctx, nil)
	if err != nil || v.Version() < fsm.NamedApplications || !v.ChangesSteps(c) {
		return err
	}
	_, err = n.Change(ctx, "", c)
	return err
}

// stepCommands validates the options of steps.
func stepCommands(steps []*apiv1.StepDefaults) ([]*fsm.SetStepDefaults, error) {
	commands := make([]*fsm.SetStepDefaults, len(steps))
	for i, step := range steps {
		source, problems := stepSource(step)
		for j, p := range problems {
			problems[j] = def.Problem{Path: fmt.Sprintf("steps[%d].%s", i, p.Path), Message: fmt.Sprintf("%s (step %.255q)", p.Message, step.Name)}
		}
		if len(problems) > 0 {
			return nil, fsm.Invalid(problems)
		}
		commands[i] = &fsm.SetStepDefaults{Name: step.Name, Source: source}
		if err := gate.ValidateBody(commands[i]); err != nil {
			return nil, err
		}
	}
	return commands, nil
}

// registerStep applies the options of one step, and adds the outcome to res.
func (f *functions) registerStep(ctx context.Context, v fsm.View, c *fsm.SetStepDefaults, res *apiv1.RegisterStepsResponse) (err error) {
	changes, overridden := v.PlanStepDefaults(c)
	skipped := v.SkipsStepDefaults(c)
	if changes {
		var out fsm.Outcome
		if out, err = f.node.Propose(ctx, node.ByConnect, gate.Proposal{Body: c}); err == nil {
			res.Position = out.Position.String()
		}
		if out.Result.Ignored { // a document was applied in the meantime
			overridden = []string{"options"}
		}
	} else if len(c.Source) > 0 || skipped { // the response reveals settings of the task type
		err = f.node.Gate.Authorize(ctx, c)
	}
	d := &apiv1.Declaration{Name: c.Name, State: apiv1.Declaration_ACTIVE}
	switch {
	case wire.IsDenied(err):
		d.State, d.Warning = apiv1.Declaration_DENIED, fmt.Sprintf("the options of step %q were not registered: %v", c.Name, err)
	case err != nil:
		return err
	case skipped:
		d = skippedDeclaration(c.Name, fmt.Sprintf("the options of step %q", c.Name), c.Domain)
	case len(overridden) > 0:
		d.State = apiv1.Declaration_EDITED
		d.Warning = overrideWarning(c.Name, overridden)
	}
	res.Declarations = append(res.Declarations, d)
	return nil
}

// overrideWarning names the options of a step that a task type overrides, or returns "" if there are none.
func overrideWarning(step string, overridden []string) string {
	if len(overridden) == 0 {
		return ""
	}
	return fmt.Sprintf("step %q does not use the %s from its code, because a task type with that name takes precedence; "+
		"change the task type, or delete it and restart the worker", step, strings.Join(overridden, ", "))
}

// lostWorkerSeconds is the default lease of the SDKs, after which the server detects a lost worker.
const lostWorkerSeconds = 10

// totalTimeoutWarning returns a warning if a step's total timeout expires before a lost attempt can be retried, or "".
func totalTimeoutWarning(step *apiv1.StepDefaults) string {
	total, recovery, delay := int64(step.GetTotalTimeoutSeconds()), int64(lostWorkerSeconds), int64(def.DefaultStep.RetryDelay)
	if step.RetryDelaySeconds != nil {
		delay = int64(*step.RetryDelaySeconds)
	}
	for _, timeout := range []int32{step.GetTimeoutSeconds(), step.GetProgressTimeoutSeconds()} {
		if timeout > 0 {
			recovery = min(recovery, int64(timeout)+delay)
		}
	}
	if total == 0 || total > recovery || step.Retries != nil && *step.Retries == 0 {
		return ""
	}
	return fmt.Sprintf("step %q may not survive a lost worker: its total timeout is %d s, but the next attempt can take %d s to start; "+
		"raise the total timeout, or limit each attempt with a timeout instead", step.Name, total, recovery)
}

// stepSource returns the task type for the options of a step, or nil if the step has none.
func stepSource(step *apiv1.StepDefaults) (source []byte, problems []def.Problem) {
	var members []byte
	for _, option := range []struct {
		field string
		value *int32
	}{
		{"retryCount", step.Retries}, {"retryDelaySeconds", step.RetryDelaySeconds}, {"maxRetryDelaySeconds", step.MaxRetryDelaySeconds},
		{"timeoutSeconds", step.TimeoutSeconds}, {"totalTimeoutSeconds", step.TotalTimeoutSeconds}, {"progressTimeoutSeconds", step.ProgressTimeoutSeconds},
	} {
		switch {
		case option.value == nil:
		case *option.value < 0:
			problems = append(problems, def.Problem{Path: option.field, Message: "must not be negative"})
		default:
			members = fmt.Appendf(members, `,%q:%d`, option.field, *option.value)
		}
	}
	if logic, ok := retryLogics[step.Backoff]; ok {
		members = fmt.Appendf(members, `,"retryLogic":%q`, logic)
	} else if step.Backoff != apiv1.StepDefaults_BACKOFF_UNSPECIFIED {
		problems = append(problems, def.Problem{Path: "backoff", Message: "must be FIXED, LINEAR or EXPONENTIAL"})
	}
	if step.GetPark() {
		members = append(members, `,"park":true`...)
	}
	if len(members) == 0 || len(problems) > 0 {
		return nil, problems
	}
	source = fmt.Appendf(nil, `{"name":%s%s}`, expr.AppendString(nil, step.Name), members)
	_, problems = def.ParseTaskType(source)
	return source, append(problems, def.NameProblems(step.Name)...)
}
