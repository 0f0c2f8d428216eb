package transport

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strconv"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// definitions serves DefinitionService.
type definitions struct{ s *Node }

// outline is what tells the two documents apart and names them.
type outline struct {
	Name    string          `json:"name"`
	Version json.Number     `json:"version"`
	Tasks   json.RawMessage `json:"tasks"`
}

// read gives a document, JSON or YAML, as JSON, and just enough of it to know what it
// is. The machine checks the rest.
func read(source string) ([]byte, apiv1.DefinitionKind, outline, error) {
	var o outline
	raw, err := sourceOf(source)
	if err != nil {
		return nil, 0, o, err
	}
	if !json.Valid(raw) {
		return nil, 0, o, badField("source", "not a JSON document")
	}
	if err := json.Unmarshal(raw, &o); err != nil {
		// A wrong type within an object is for the machine to name.
		var top map[string]json.RawMessage
		if json.Unmarshal(raw, &top) != nil {
			return nil, 0, o, badField("source", "not a JSON or YAML object")
		}
		o.Tasks = top["tasks"]
	}
	if o.Tasks != nil {
		return raw, apiv1.DefinitionKind_WORKFLOW, o, nil
	}
	return raw, apiv1.DefinitionKind_TASK_TYPE, o, nil
}

func (o *outline) version() int32 {
	v, err := strconv.ParseInt(o.Version.String(), 10, 32)
	if err != nil {
		return 0
	}
	return int32(v)
}

// put registers a definition or a task type.
func (d *definitions) put(ctx context.Context, req *apiv1.ApplyDefinitionRequest) (*apiv1.ApplyDefinitionResponse, error) {
	source, kind, o, err := read(req.Source)
	if err != nil {
		return nil, changeError(err)
	}
	if kind == apiv1.DefinitionKind_TASK_TYPE {
		return d.applyTaskType(ctx, source, req)
	}
	if err := cmp.Or(refuseRevisionFields(req), d.s.parsed(ctx, source, false)); err != nil {
		return nil, changeError(err)
	}
	out, err := d.s.change(ctx, req.RequestId, &fsm.PutDefinition{Source: source, Overwrite: req.Overwrite})
	if err != nil {
		return nil, err
	}
	return &apiv1.ApplyDefinitionResponse{Name: o.Name, Version: out.Result.Version, Kind: kind, Position: out.Position.String(),
		Unchanged: out.Result.Repeated, Warnings: wireProblems(d.s.registrationWarnings(source))}, nil
}

func (d *definitions) applyTaskType(ctx context.Context, source []byte, req *apiv1.ApplyDefinitionRequest) (*apiv1.ApplyDefinitionResponse, error) {
	problems, err := d.judgeType(ctx, source)
	if err == nil && len(problems) > 0 {
		err = fsm.Invalid(problems)
	}
	if err != nil {
		return nil, changeError(err)
	}
	t, _ := def.ParseTaskType(source) // it has no problems
	return d.applyRevision(ctx, fsm.DocumentTaskType, t.Name, source, req)
}

// Validate says what Apply would find wrong with a document, without registering it.
func (d *definitions) Validate(ctx context.Context, req *apiv1.ValidateDefinitionRequest) (*apiv1.ValidateDefinitionResponse, error) {
	source, kind, o, err := read(req.Source)
	if err != nil {
		return nil, readError(err)
	}
	if def.Sniff(source) == def.ShapePolicy {
		return d.validatePolicy(ctx, source)
	}
	resp := &apiv1.ValidateDefinitionResponse{Kind: kind, Name: o.Name}
	var problems []def.Problem
	if kind == apiv1.DefinitionKind_WORKFLOW {
		if resp.Version, problems, err = d.judge(ctx, source, &o); err != nil {
			return nil, readError(err)
		}
		resp.Warnings = wireProblems(d.s.registrationWarnings(source))
	} else if problems, err = d.judgeType(ctx, source); err != nil {
		return nil, readError(err)
	}
	resp.Problems = wireProblems(problems)
	return resp, nil
}

// judge finds everything that is wrong with a definition, and the version that it has.
func (d *definitions) judge(ctx context.Context, source []byte, o *outline) (version int32, problems []def.Problem, err error) {
	v, _ := d.s.gate.Stale()
	plan, problems := v.Compile(source, false)
	version = o.version()
	if plan != nil {
		version, problems = plan.Version, append(problems, v.ToolProblems(plan)...)
	}
	found, err := d.s.unusable(ctx, v, source)
	return version, append(problems, found...), err
}

// judgeType finds everything that is wrong with a task type.
func (d *definitions) judgeType(ctx context.Context, source []byte) ([]def.Problem, error) {
	_, problems := def.ParseTaskType(source)
	found, err := d.s.faults(ctx, def.ShapeTaskType.Programs(source))
	return slices.Concat(problems, def.NameProblems(fsm.DefinitionName(source)), found), err
}

// numbered names one version of something, or the latest.
func numbered(name string, version int32) string {
	if version == 0 {
		return name
	}
	return name + " version " + strconv.Itoa(int(version))
}

// Get gives one version of a definition.
func (d *definitions) Get(ctx context.Context, req *apiv1.GetDefinitionRequest) (*apiv1.GetDefinitionResponse, error) {
	if req.Version < 0 {
		return nil, readError(badField("version", "must be positive, or 0 for the latest version"))
	}
	v, err := d.s.view(ctx, req.Read)
	if err != nil {
		return nil, err
	}
	info, ok := v.Definition(req.Name, req.Version)
	if !ok {
		return nil, readError(notFound("definition", numbered(req.Name, req.Version)))
	}
	def := definition(v, &info)
	def.Source = text(info.Source)
	return &apiv1.GetDefinitionResponse{Definition: def, Position: position(v).String()}, nil
}

func definition(v fsm.View, d *fsm.DefinitionInfo) *apiv1.Definition {
	m := &apiv1.Definition{Name: d.Name, Version: d.Version, Created: instant(d.Created), Updated: instant(d.Updated)}
	if highest, _ := v.Definition(d.Name, 0); highest.Version != d.Version {
		return m
	}
	name, _ := def.ToolName(d.Name)
	if tool, ok := v.Tool(name); ok && tool.Plan.Name == d.Name {
		m.ToolName, m.ToolProblem = name, validText(tool.Problem)
	}
	return m
}

// List gives all definitions without their documents.
func (d *definitions) List(ctx context.Context, req *apiv1.ListDefinitionsRequest) (*apiv1.ListDefinitionsResponse, error) {
	all, at, err := listedWithView(ctx, d.s, req.Read, fsm.View.Definitions, definition)
	return &apiv1.ListDefinitionsResponse{Definitions: all, Position: at}, err
}

// Delete removes one version of a definition.
func (d *definitions) Delete(ctx context.Context, req *apiv1.DeleteDefinitionRequest) (*apiv1.DeleteDefinitionResponse, error) {
	at, err := d.s.changed(ctx, req.RequestId, &fsm.DeleteDefinition{Name: req.Name, Version: req.Version})
	return &apiv1.DeleteDefinitionResponse{Position: at}, err
}

// GetTaskType returns one task type.
func (d *definitions) GetTaskType(ctx context.Context, req *apiv1.GetTaskTypeRequest) (*apiv1.GetTaskTypeResponse, error) {
	t, at, err := named(ctx, d.s, req.Read, "task type", req.Name, func(v fsm.View, name string) (*apiv1.TaskType, bool) {
		info, ok := v.TaskType(name)
		t := taskType(v, &info)
		t.Source = text(info.Source)
		return t, ok
	})
	if err != nil {
		return nil, err
	}
	return &apiv1.GetTaskTypeResponse{TaskType: t, Position: at}, nil
}

func taskType(v fsm.View, t *fsm.TaskTypeInfo) *apiv1.TaskType {
	m := &apiv1.TaskType{Name: t.Name, Created: instant(t.Created), Updated: instant(t.Updated)}
	if v.Version() >= fsm.DocumentsHaveRevisions {
		m.Revision = int32(currentRevision(v, fsm.DocumentTaskType, t.Name).Number)
	}
	return m
}

// ListTaskTypes returns all task types without their documents.
func (d *definitions) ListTaskTypes(ctx context.Context, req *apiv1.ListTaskTypesRequest) (*apiv1.ListTaskTypesResponse, error) {
	all, at, err := listedWithView(ctx, d.s, req.Read, fsm.View.TaskTypes, taskType)
	return &apiv1.ListTaskTypesResponse{TaskTypes: all, Position: at}, err
}

// DeleteTaskType deletes a task type, or previews the deletion.
func (d *definitions) DeleteTaskType(ctx context.Context, req *apiv1.DeleteTaskTypeRequest) (*apiv1.DeleteTaskTypeResponse, error) {
	out, err := d.s.revise(ctx, deletion(fsm.DocumentTaskType, req))
	return &apiv1.DeleteTaskTypeResponse{Position: out.position, Revision: out.revision, Preview: out.preview}, err
}
