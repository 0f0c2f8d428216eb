package service

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// definitions serves DefinitionService.
type definitions struct{ node *node.Node }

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
		return nil, 0, o, wire.BadField("source", "not a JSON document")
	}
	if err := json.Unmarshal(raw, &o); err != nil {
		// A wrong type within an object is for the machine to name.
		var top map[string]json.RawMessage
		if json.Unmarshal(raw, &top) != nil {
			return nil, 0, o, wire.BadField("source", "not a JSON or YAML object")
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
		return nil, wire.ChangeError(err)
	}
	if kind == apiv1.DefinitionKind_TASK_TYPE {
		return d.applyTaskType(ctx, source, req)
	}
	if err := cmp.Or(refuseRevisionFields(req), d.node.CheckScripts(ctx, source, false)); err != nil {
		return nil, wire.ChangeError(err)
	}
	out, err := d.node.Change(ctx, req.RequestId, &fsm.PutDefinition{Source: source, Overwrite: req.Overwrite})
	if err != nil {
		return nil, err
	}
	return &apiv1.ApplyDefinitionResponse{Name: o.Name, Version: out.Result.Version, Kind: kind, Position: out.Position.String(),
		Unchanged: out.Result.Repeated, Warnings: wireProblems(registrationWarnings(ctx, d.node, source))}, nil
}

func (d *definitions) applyTaskType(ctx context.Context, source []byte, req *apiv1.ApplyDefinitionRequest) (*apiv1.ApplyDefinitionResponse, error) {
	problems, err := d.judgeType(ctx, source)
	if err == nil && len(problems) > 0 {
		err = fsm.Invalid(problems)
	}
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	t, _ := def.ParseTaskType(source) // it has no problems
	return d.applyRevision(ctx, fsm.DocumentTaskType, t.Name, source, req)
}

// Validate says what Apply would find wrong with a document, without registering it.
func (d *definitions) Validate(ctx context.Context, req *apiv1.ValidateDefinitionRequest) (*apiv1.ValidateDefinitionResponse, error) {
	source, kind, o, err := read(req.Source)
	if err != nil {
		return nil, wire.ReadError(err)
	}
	if def.Sniff(source) == def.ShapePolicy {
		return d.validatePolicy(ctx, source)
	}
	resp := &apiv1.ValidateDefinitionResponse{Kind: kind, Name: o.Name}
	var problems []def.Problem
	if kind == apiv1.DefinitionKind_WORKFLOW {
		if resp.Version, problems, err = d.judge(ctx, source, &o); err != nil {
			return nil, wire.ReadError(err)
		}
		resp.Warnings = wireProblems(registrationWarnings(ctx, d.node, source))
	} else if problems, err = d.judgeType(ctx, source); err != nil {
		return nil, wire.ReadError(err)
	} else if v, _ := d.node.Gate.Stale(ctx); len(problems) == 0 {
		resp.Warnings = replacedOptionWarnings(v, o.Name, source)
	}
	resp.Problems = wireProblems(problems)
	return resp, nil
}

// judge finds everything that is wrong with a definition, and the version that it has.
func (d *definitions) judge(ctx context.Context, source []byte, o *outline) (version int32, problems []def.Problem, err error) {
	v, _ := d.node.Gate.Stale(ctx)
	plan, problems := v.Compile(source, false)
	version = o.version()
	if plan != nil {
		version, problems = plan.Version, append(problems, v.ToolProblems(plan)...)
	}
	found, err := d.node.Unusable(ctx, v, source)
	return version, append(problems, found...), err
}

// judgeType finds everything that is wrong with a task type.
func (d *definitions) judgeType(ctx context.Context, source []byte) ([]def.Problem, error) {
	_, problems := def.ParseTaskType(source)
	found, err := d.node.ScriptProblems(ctx, def.ShapeTaskType.Programs(source))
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
		return nil, wire.ReadError(wire.BadField("version", "must be positive, or 0 for the latest version"))
	}
	v, err := d.node.View(ctx, req.Read)
	if err != nil {
		return nil, err
	}
	info, ok := v.Definition(req.Name, req.Version)
	if !ok {
		return nil, wire.ReadError(wire.NotFound("definition", numbered(req.Name, req.Version)))
	}
	found := definition(v, &info)
	found.Source = wire.Text(def.WithDeclaredSchema(info.Source, info.DeclaredSchema))
	return &apiv1.GetDefinitionResponse{Definition: found, Position: wire.Position(v).String()}, nil
}

func definition(v fsm.View, d *fsm.DefinitionInfo) *apiv1.Definition {
	m := &apiv1.Definition{Name: d.Name, Version: d.Version, Created: wire.Timestamp(d.Created), Updated: wire.Timestamp(d.Updated)}
	if highest, _ := v.Definition(d.Name, 0); highest.Version != d.Version {
		return m
	}
	name, _ := def.ToolName(d.Name)
	if tool, ok := v.Tool(name); ok && tool.Plan.Name == d.Name {
		m.ToolName, m.ToolProblem = name, wire.ValidText(tool.Problem)
	}
	return m
}

// List gives all definitions without their documents.
func (d *definitions) List(ctx context.Context, req *apiv1.ListDefinitionsRequest) (*apiv1.ListDefinitionsResponse, error) {
	all, at, err := listedWithView(ctx, d.node, req.Read, fsm.View.Definitions, definition)
	return &apiv1.ListDefinitionsResponse{Definitions: all, Position: at}, err
}

// Delete removes one version of a definition.
func (d *definitions) Delete(ctx context.Context, req *apiv1.DeleteDefinitionRequest) (*apiv1.DeleteDefinitionResponse, error) {
	at, err := changed(ctx, d.node, req.RequestId, &fsm.DeleteDefinition{Name: req.Name, Version: req.Version})
	return &apiv1.DeleteDefinitionResponse{Position: at}, err
}

func taskType(v fsm.View, t *fsm.TaskTypeInfo) *apiv1.TaskType {
	m := &apiv1.TaskType{Name: t.Name, Created: wire.Timestamp(t.Created), Updated: wire.Timestamp(t.Updated)}
	if v.Version() >= fsm.DocumentsHaveRevisions {
		m.Revision = int32(currentRevision(v, fsm.DocumentTaskType, t.Name).Number)
	}
	return m
}

// ListTaskTypes returns all task types without their documents.
func (d *definitions) ListTaskTypes(ctx context.Context, req *apiv1.ListTaskTypesRequest) (*apiv1.ListTaskTypesResponse, error) {
	all, at, err := listedWithView(ctx, d.node, req.Read, fsm.View.TaskTypes, taskType)
	return &apiv1.ListTaskTypesResponse{TaskTypes: all, Position: at}, err
}

// DeleteTaskType deletes a task type, or previews the deletion.
func (d *definitions) DeleteTaskType(ctx context.Context, req *apiv1.DeleteTaskTypeRequest) (*apiv1.DeleteTaskTypeResponse, error) {
	out, err := revise(ctx, d.node, deletion(fsm.DocumentTaskType, req))
	return &apiv1.DeleteTaskTypeResponse{Position: out.position, Revision: out.revision, Preview: out.preview}, err
}

// MaxApplied limits the documents of one Apply. Each document needs a commit, and all share one deadline.
const MaxApplied = 500

// applyOrder lists the kinds of documents that can be registered. No kind depends on a later one.
var applyOrder = []def.Shape{def.ShapeSchema, def.ShapeIntegration, def.ShapeTaskType, def.ShapeWorkflow, def.ShapePolicy,
	def.ShapeEventHandler, def.ShapeSchedule}

// Apply registers a document, or a list of documents one by one. It returns the response for the last document.
func (d *definitions) Apply(ctx context.Context, req *apiv1.ApplyDefinitionRequest) (resp *apiv1.ApplyDefinitionResponse, err error) {
	source, err := sourceOf(req.Source)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	list := def.Split(source)
	if len(list) == 1 && len(list[0]) == len(source) {
		return d.register(ctx, def.Sniff(source), req)
	}
	byShape, err := sortDocuments(list)
	if err == nil && len(list) > 1 {
		err = refuseRevisionFields(req)
	}
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	id := req.RequestId
	var skipped []string
	var replaced []*apiv1.Problem
	for _, shape := range applyOrder {
		for _, doc := range byShape[shape] {
			if id != "" { // each change needs its own id, which must be the same when the call is retried
				id = fmt.Sprintf("%x", sha256.Sum224([]byte(id)))
			}
			resp, err = d.register(ctx, shape, &apiv1.ApplyDefinitionRequest{Source: doc, RequestId: id, Overwrite: req.Overwrite,
				IfRevision: req.IfRevision, IfAbsent: req.IfAbsent, AsDefault: req.AsDefault, Reason: req.Reason, DryRun: req.DryRun})
			if err != nil {
				return nil, err
			}
			if skipped = append(skipped, resp.SkippedDocuments...); shape == def.ShapeTaskType {
				for _, w := range resp.Warnings {
					replaced = append(replaced, &apiv1.Problem{Path: w.Path, Message: "in task type " + resp.Name + ", " + w.Message})
				}
				resp.Warnings = nil
			}
		}
	}
	resp.SkippedDocuments, resp.Warnings = skipped, append(resp.Warnings, replaced...)
	return resp, nil
}

// refuseRevisionFields refuses the fields that apply only to a single policy or task type.
func refuseRevisionFields(req *apiv1.ApplyDefinitionRequest) error {
	const problem = "requires a source that is one policy or one task type"
	switch {
	case req.DryRun:
		return wire.BadField("dryRun", problem)
	case req.IfRevision != 0:
		return wire.BadField("ifRevision", problem)
	}
	return nil
}

// sortDocuments groups the documents of a list by shape, or returns the error of the first malformed document.
func sortDocuments(list [][]byte) (map[def.Shape][]string, error) {
	if len(list) == 0 || len(list) > MaxApplied {
		return nil, wire.BadField("source", fmt.Sprintf("a list of %d documents; 1 to %d are allowed", len(list), MaxApplied))
	}
	byShape := map[def.Shape][]string{}
	for i, doc := range list {
		shape := def.Sniff(doc)
		if doc[0] != '{' || !slices.Contains(applyOrder, shape) {
			return nil, wire.BadField("source", fmt.Sprintf("[%d] is not a definition, task type, policy, schema, integration, event handler or schedule", i))
		}
		if problems := shape.Problems(doc); len(problems) > 0 {
			for j, p := range problems {
				problems[j].Path = strings.TrimSuffix(fmt.Sprintf("[%d].%s", i, p.Path), ".")
			}
			return nil, fsm.Invalid(problems)
		}
		byShape[shape] = append(byShape[shape], string(doc))
	}
	return byShape, nil
}

// register passes one document to the service for its kind.
func (d *definitions) register(ctx context.Context, shape def.Shape, req *apiv1.ApplyDefinitionRequest) (*apiv1.ApplyDefinitionResponse, error) {
	if shape == def.ShapePolicy {
		return d.applyPolicy(ctx, req)
	}
	if shape == def.ShapeTaskType || shape == def.ShapeWorkflow || !slices.Contains(applyOrder, shape) {
		return d.put(ctx, req)
	}
	err := refuseRevisionFields(req)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	var done interface{ GetPosition() string }
	switch shape {
	case def.ShapeSchema:
		done, err = (&schemas{d.node}).Put(ctx, &apiv1.PutSchemaRequest{Source: req.Source, RequestId: req.RequestId})
	case def.ShapeIntegration:
		done, err = (&integrations{d.node}).Put(ctx, &apiv1.PutIntegrationRequest{Source: req.Source, RequestId: req.RequestId})
	case def.ShapeEventHandler:
		done, err = (&handlers{d.node}).PutHandler(ctx, &apiv1.PutHandlerRequest{Source: req.Source, RequestId: req.RequestId})
	case def.ShapeSchedule:
		done, err = (&schedules{d.node}).Put(ctx, &apiv1.PutScheduleRequest{Source: req.Source, RequestId: req.RequestId})
	}
	if err != nil {
		return nil, err
	}
	_, _, o, _ := read(req.Source) // a registered document is always readable
	return &apiv1.ApplyDefinitionResponse{Name: o.Name, Position: done.GetPosition()}, nil
}
