package transport

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// MaxApplied limits the documents of one Apply. Each document needs a commit, and all share one deadline.
const MaxApplied = 500

// applyOrder lists the kinds of documents that can be registered. No kind depends on a later one.
var applyOrder = []def.Shape{def.ShapeSchema, def.ShapeIntegration, def.ShapeTaskType, def.ShapeWorkflow, def.ShapePolicy,
	def.ShapeEventHandler, def.ShapeSchedule}

// Apply registers a document, or a list of documents one by one. It returns the response for the last document.
func (d *definitions) Apply(ctx context.Context, req *apiv1.ApplyDefinitionRequest) (resp *apiv1.ApplyDefinitionResponse, err error) {
	source, err := sourceOf(req.Source)
	if err != nil {
		return nil, changeError(err)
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
		return nil, changeError(err)
	}
	id := req.RequestId
	var skipped []string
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
			skipped = append(skipped, resp.SkippedDocuments...)
		}
	}
	resp.SkippedDocuments = skipped
	return resp, nil
}

// refuseRevisionFields refuses the fields that apply only to a single policy or task type.
func refuseRevisionFields(req *apiv1.ApplyDefinitionRequest) error {
	const problem = "requires a source that is one policy or one task type"
	switch {
	case req.DryRun:
		return badField("dryRun", problem)
	case req.IfRevision != 0:
		return badField("ifRevision", problem)
	}
	return nil
}

// sortDocuments groups the documents of a list by shape, or returns the error of the first malformed document.
func sortDocuments(list [][]byte) (map[def.Shape][]string, error) {
	if len(list) == 0 || len(list) > MaxApplied {
		return nil, badField("source", fmt.Sprintf("a list of %d documents; 1 to %d are allowed", len(list), MaxApplied))
	}
	byShape := map[def.Shape][]string{}
	for i, doc := range list {
		shape := def.Sniff(doc)
		if doc[0] != '{' || !slices.Contains(applyOrder, shape) {
			return nil, badField("source", fmt.Sprintf("[%d] is not a definition, task type, policy, schema, integration, event handler or schedule", i))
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
		return nil, changeError(err)
	}
	var done interface{ GetPosition() string }
	switch shape {
	case def.ShapeSchema:
		done, err = (&schemas{d.s}).Put(ctx, &apiv1.PutSchemaRequest{Source: req.Source, RequestId: req.RequestId})
	case def.ShapeIntegration:
		done, err = (&integrations{d.s}).Put(ctx, &apiv1.PutIntegrationRequest{Source: req.Source, RequestId: req.RequestId})
	case def.ShapeEventHandler:
		done, err = (&handlers{d.s}).PutHandler(ctx, &apiv1.PutHandlerRequest{Source: req.Source, RequestId: req.RequestId})
	case def.ShapeSchedule:
		done, err = (&schedules{d.s}).Put(ctx, &apiv1.PutScheduleRequest{Source: req.Source, RequestId: req.RequestId})
	}
	if err != nil {
		return nil, err
	}
	_, _, o, _ := read(req.Source) // a registered document is always readable
	return &apiv1.ApplyDefinitionResponse{Name: o.Name, Position: done.GetPosition()}, nil
}
