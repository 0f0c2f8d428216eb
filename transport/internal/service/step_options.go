package service

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/expr"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// GetTaskType returns a registered task type, or the effective options of a step.
func (d *definitions) GetTaskType(ctx context.Context, req *apiv1.GetTaskTypeRequest) (*apiv1.GetTaskTypeResponse, error) {
	v, err := d.node.View(ctx, req.Read)
	if err != nil {
		return nil, err
	}
	info, registered := v.TaskType(req.Name)
	info.Name = req.Name
	res := &apiv1.GetTaskTypeResponse{TaskType: taskType(v, &info), Position: wire.Position(v).String(), Overridden: v.HasTaskTypeDocument(req.Name)}
	res.TaskType.Source = wire.Text(info.Source)
	for _, o := range v.DeclaredOptions(req.Name) {
		res.Declared = append(res.Declared, wireStepOptions(req.Name, o))
	}
	var selected *apiv1.StepOptions
	switch {
	case req.Build != "":
		if selected, err = optionsOfBuild(v, req.Build, req.Name); err != nil {
			return nil, wire.ReadError(err)
		}
	case len(res.Declared) > 0 && req.Effective:
		selected = res.Declared[0]
	case !registered:
		rej := wire.NotFound("task type", req.Name)
		if len(res.Declared) > 0 {
			rej.Message += fmt.Sprintf(", but %s declares the step; to show its options, run `pawl definition get %s --task-type --effective`", codeOwner(res.Declared[0].Build), req.Name)
		}
		return nil, wire.ReadError(rej)
	}
	if selected != nil && !res.Overridden {
		res.TaskType.Source, res.Build = selected.Source, selected.Build
	}
	res.Effective = req.Effective || req.Build != ""
	return res, nil
}

func optionsOfBuild(v fsm.View, build, step string) (*apiv1.StepOptions, error) {
	if _, rej := findBuild(v, build); rej != nil {
		return nil, rej
	}
	if isNoBuild(build) {
		info, _ := v.TaskType(step)
		return wireStepOptions(step, fsm.CodeOptions{Source: info.Source}), nil
	}
	c, _ := v.BuildDeclarations(build)
	i := slices.IndexFunc(c.Steps, func(x fsm.SetStepDefaults) bool { return x.Name == step })
	if i < 0 {
		return nil, &fsm.Rejection{Code: fsm.NotFound, Message: fmt.Sprintf("build %s does not declare the step %q; `pawl build list -o json` shows its steps", build, step)}
	}
	return wireStepOptions(step, fsm.CodeOptions{Build: build, Source: c.Steps[i].Source}), nil
}

// wireStepOptions does not write out the defaults. They depend on the caller, so applying them would change the retries.
func wireStepOptions(step string, o fsm.CodeOptions) *apiv1.StepOptions {
	if len(o.Source) == 0 {
		o.Source = objectOf("name", expr.AppendString(nil, step))
	}
	return &apiv1.StepOptions{Build: o.Build, Source: wire.Text(o.Source)}
}

func codeOwner(build string) string {
	if build == "" {
		return "a worker without a build"
	}
	return "build " + build
}

// replacedOptionWarnings names each option in code that a task type document drops or changes.
func replacedOptionWarnings(v fsm.View, step string, source []byte) (warnings []*apiv1.Problem) {
	type replacement struct{ path, declared, value string }
	var found []replacement
	owners := map[replacement][]string{}
	for _, o := range v.DeclaredOptions(step) {
		eachMember(o.Source, source, func(field string, declared, value []byte) {
			r := replacement{field, compactJSON(declared), compactJSON(value)}
			if field == "name" || r.declared == "" || r.declared == r.value {
				return
			}
			if owners[r] == nil {
				found = append(found, r)
			}
			owners[r] = append(owners[r], codeOwner(o.Build))
		})
	}
	for _, r := range found[:min(len(found), maxFieldChanges)] {
		message := fmt.Sprintf("%s replaces the value %s in the code of %s", cmp.Or(r.value, "the default"), r.declared, listNames(owners[r]))
		if r.value == "" {
			message += fmt.Sprintf("; to keep that value, add %q: %s to the document", r.path, r.declared)
		}
		warnings = append(warnings, &apiv1.Problem{Path: wire.ValidText(r.path), Message: wire.ValidText(message)})
	}
	return warnings
}
