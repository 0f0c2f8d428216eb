package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// Register stores the declarations of a worker in its build. Workers repeat it at each reconnect, so known
// declarations cause no log entry.
func (b *builds) Register(ctx context.Context, req *apiv1.RegisterBuildRequest) (*apiv1.RegisterBuildResponse, error) {
	c, err := b.registerCommand(ctx, req)
	if err != nil {
		return nil, wire.ChangeError(b.node.LogInternal(err))
	}
	unchecked := limitFields(c)
	out, err := b.node.DryRun(ctx, c)
	if err != nil {
		return nil, err
	}
	v, err := b.node.ViewAt(ctx, "position", out.Position.String())
	if err == nil && (!out.Result.Repeated || lacksDefinitions(v, c)) {
		v, err = b.store(ctx, v, c)
	}
	if err != nil {
		return nil, err
	}
	declare := &fsm.DeclareFields{Build: c.Build, Payloads: append(functionPayloads(req.Functions...), stepPayloads(req.Steps)...)}
	more, err := declarePayloads(ctx, b.node, declare)
	if unchecked = append(unchecked, more...); err != nil {
		return nil, err
	}
	if err := declareSteps(ctx, b.node, c.Build, req.Steps); err != nil {
		return nil, err
	}
	info, rej := v.Build(c.Build)
	if rej != nil {
		return nil, wire.ReadError(rej)
	}
	res := &apiv1.RegisterBuildResponse{Status: buildStatuses[info.State], Position: wire.Position(v).String()}
	if info.Percent == 0 {
		res.Warnings = append(res.Warnings, noShareWarning(&info))
	}
	if len(unchecked) > 0 {
		res.Warnings = append(res.Warnings, uncheckedWarning(unchecked))
	}
	for i := range c.Functions {
		for _, ignored := range ignoredSettings(v, req.Functions[i].GetSettings(), &c.Functions[i].RegisterFunction) {
			res.Warnings = append(res.Warnings, ignored.Warning)
		}
	}
	for i := range c.Steps {
		_, overridden := v.PlanStepDefaults(&c.Steps[i])
		if warning := cmp.Or(overrideWarning(c.Steps[i].Name, overridden), totalTimeoutWarning(req.Steps[i])); warning != "" {
			res.Warnings = append(res.Warnings, warning)
		}
	}
	return res, nil
}

// lacksDefinitions reports whether an operator has deleted a definition that a registration would add again.
func lacksDefinitions(v fsm.View, c *fsm.RegisterBuild) bool {
	for i := range c.Functions {
		f := &c.Functions[i]
		if _, ok := v.Definition(f.Name, f.Version); !ok {
			return true
		}
		for _, request := range f.Requests {
			if _, ok := v.Definition(f.Name+"."+request.Name, 0); !ok {
				return true
			}
		}
	}
	return false
}

// store proposes a registration, and returns a View that contains it. Errors are ready for the client.
func (b *builds) store(ctx context.Context, v fsm.View, c *fsm.RegisterBuild) (fsm.View, error) {
	if err := b.node.Gate.AuthorizeEventTriggers(ctx, v, c); err != nil {
		return v, wire.ChangeError(b.node.LogInternal(err))
	}
	out, err := b.node.Change(ctx, "", c)
	if err != nil {
		return v, err
	}
	return b.node.ViewAt(ctx, "position", out.Position.String())
}

func (b *builds) registerCommand(ctx context.Context, req *apiv1.RegisterBuildRequest) (*fsm.RegisterBuild, error) {
	if rej := fsm.CheckBuildName("build", req.Name); rej != nil {
		return nil, rej
	}
	if n := len(req.Functions) + len(req.Steps); n == 0 || n > fsm.MaxBuildDeclarations {
		return nil, wire.BadField("functions", fmt.Sprintf("a build must declare 1 to %d functions and steps", fsm.MaxBuildDeclarations))
	}
	steps, err := stepCommands(req.Steps)
	if err != nil {
		return nil, err
	}
	c := &fsm.RegisterBuild{Build: req.Name, DomainSteps: req.DomainSteps}
	for _, step := range steps {
		c.Steps = append(c.Steps, *step)
	}
	for _, f := range req.Functions {
		register, triggers, err := (&functions{b.node}).registerCommands(ctx, f)
		if err != nil {
			return nil, withFunctionName(f.Name, err)
		}
		declared := fsm.BuildFunction{RegisterFunction: *register}
		if triggers != nil {
			declared.Triggers = triggers.Triggers
		}
		c.Functions = append(c.Functions, declared)
	}
	return c, b.node.Gate.CheckVersion(ctx, c)
}

// withFunctionName adds the name of an invalid function to a rejection, because a build has several functions.
func withFunctionName(name string, err error) error {
	rej, ok := errors.AsType[*fsm.Rejection](err)
	if !ok {
		return err
	}
	named := *rej
	named.Message = fmt.Sprintf("function %.255q: %s", name, rej.Message)
	return &named
}

func noShareWarning(b *fsm.BuildInfo) string {
	if b.State == fsm.BuildRegistered {
		return fmt.Sprintf("build %s gets no work until it is promoted; run `pawl build promote %[1]s`", b.Name)
	}
	return fmt.Sprintf("build %s was replaced, so it only finishes its open executions; to roll back to it, run `pawl build promote %[1]s`", b.Name)
}
