package transport

import (
	"context"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// schemas serves SchemaService.
type schemas struct{ s *Node }

// Put registers a schema. The machine would take one that is none.
func (x *schemas) Put(ctx context.Context, req *apiv1.PutSchemaRequest) (*apiv1.PutSchemaResponse, error) {
	source, err := sourceOf(req.Source)
	if err != nil {
		return nil, changeError(err)
	}
	parsed, problems := def.ParseSchema(source)
	if parsed != nil {
		if problems, err = x.s.faults(ctx, parsed.Programs()); err != nil {
			return nil, changeError(err)
		}
	}
	if len(problems) > 0 {
		return nil, changeError(fsm.Invalid(problems))
	}
	out, err := x.s.change(ctx, req.RequestId, &fsm.PutSchema{Source: source, NewVersion: req.NewVersion})
	if err != nil {
		return nil, err
	}
	return &apiv1.PutSchemaResponse{Name: parsed.Name, Version: out.Result.Version, Position: out.Position.String()}, nil
}

// schema converts a registered version without its source.
func schema(x *fsm.SchemaInfo) *apiv1.Schema {
	return &apiv1.Schema{Name: x.Name, Version: x.Version, Type: x.Type, Created: instant(x.Created), Updated: instant(x.Updated)}
}

// find gives a registered version, and the view that it is in.
func (x *schemas) find(ctx context.Context, read *apiv1.Read, name string, version int32) (fsm.SchemaInfo, fsm.View, error) {
	if version < 0 {
		return fsm.SchemaInfo{}, fsm.View{}, readError(badField("version", "must be positive, or 0 for the latest version"))
	}
	v, err := x.s.view(ctx, read)
	if err != nil {
		return fsm.SchemaInfo{}, v, err
	}
	info, ok := v.Schema(name, version)
	if !ok {
		return info, v, readError(notFound("schema", numbered(name, version)))
	}
	return info, v, nil
}

// Get gives one version of a schema.
func (x *schemas) Get(ctx context.Context, req *apiv1.GetSchemaRequest) (*apiv1.GetSchemaResponse, error) {
	info, v, err := x.find(ctx, req.Read, req.Name, req.Version)
	if err != nil {
		return nil, err
	}
	m := schema(&info)
	m.Source = text(info.Source)
	return &apiv1.GetSchemaResponse{Schema: m, Position: position(v).String()}, nil
}

// List gives all versions of all schemas.
func (x *schemas) List(ctx context.Context, req *apiv1.ListSchemasRequest) (*apiv1.ListSchemasResponse, error) {
	all, at, err := listed(ctx, x.s, req.Read, fsm.View.Schemas, schema)
	return &apiv1.ListSchemasResponse{Schemas: all, Position: at}, err
}

// Delete forgets a schema.
func (x *schemas) Delete(ctx context.Context, req *apiv1.DeleteSchemaRequest) (*apiv1.DeleteSchemaResponse, error) {
	at, err := x.s.changed(ctx, req.RequestId, &fsm.DeleteSchema{Name: req.Name, Version: req.Version})
	return &apiv1.DeleteSchemaResponse{Position: at}, err
}

// Check says what of a document does not match a registered schema.
func (x *schemas) Check(ctx context.Context, req *apiv1.CheckSchemaRequest) (*apiv1.CheckSchemaResponse, error) {
	info, v, err := x.find(ctx, req.Read, req.Name, req.Version)
	if err != nil {
		return nil, err
	}
	list, err := x.s.deps.Schemas.Check(ctx, v.Whole(info.Schema), []byte(req.Document))
	if err != nil {
		x.s.deps.Log.Warn("failed to validate a document", "schema", info.String(), "err", err)
		return nil, readError(&fsm.OverloadedError{Reason: "failed to validate the document", RetryAfter: retrySoon})
	}
	resp := &apiv1.CheckSchemaResponse{}
	for _, p := range list {
		resp.Problems = append(resp.Problems, &apiv1.Problem{Path: validText(p.Path), Message: validText(p.Message)})
	}
	return resp, nil
}

// matches says whether the input of a leased task matches the schema that is enforced on
// it. If not, the task fails for good in its worker's place.
func (n *Node) matches(ctx context.Context, l *fsm.Leased) (bool, error) {
	list, err := n.deps.Schemas.Check(ctx, l.Schema, l.Input)
	if err != nil || len(list) == 0 {
		return err == nil, err
	}
	fail := &fsm.FailTask{Task: l.Task, Lease: l.Lease, Terminal: true, Worker: l.Worker, Reason: fsm.Mismatch("input", l.Schema, list)}
	n.async(ctx, proposal{body: fail, internal: true}, func(_ fsm.Outcome, err error) {
		if err != nil {
			n.deps.Log.Debug("failed to report an invalid task input", "task", fail.Task.String(), "err", err)
		}
	})
	return false, nil
}
