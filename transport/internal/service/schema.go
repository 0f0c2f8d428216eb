package service

import (
	"context"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// schemas serves SchemaService.
type schemas struct{ node *node.Node }

// Put registers a schema. The machine would take one that is none.
func (x *schemas) Put(ctx context.Context, req *apiv1.PutSchemaRequest) (*apiv1.PutSchemaResponse, error) {
	source, err := sourceOf(req.Source)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	parsed, problems := def.ParseSchema(source)
	if parsed != nil {
		if problems, err = x.node.ScriptProblems(ctx, parsed.Programs()); err != nil {
			return nil, wire.ChangeError(err)
		}
	}
	if len(problems) > 0 {
		return nil, wire.ChangeError(fsm.Invalid(problems))
	}
	out, err := x.node.Change(ctx, req.RequestId, &fsm.PutSchema{Source: source, NewVersion: req.NewVersion})
	if err != nil {
		return nil, err
	}
	return &apiv1.PutSchemaResponse{Name: parsed.Name, Version: out.Result.Version, Position: out.Position.String()}, nil
}

// schema converts a registered version without its source.
func schema(x *fsm.SchemaInfo) *apiv1.Schema {
	return &apiv1.Schema{Name: x.Name, Version: x.Version, Type: x.Type, Created: wire.Timestamp(x.Created), Updated: wire.Timestamp(x.Updated)}
}

// find gives a registered version, and the view that it is in.
func (x *schemas) find(ctx context.Context, read *apiv1.Read, name string, version int32) (fsm.SchemaInfo, fsm.View, error) {
	if version < 0 {
		return fsm.SchemaInfo{}, fsm.View{}, wire.ReadError(wire.BadField("version", "must be positive, or 0 for the latest version"))
	}
	v, err := x.node.View(ctx, read)
	if err != nil {
		return fsm.SchemaInfo{}, v, err
	}
	info, ok := v.Schema(name, version)
	if !ok {
		return info, v, wire.ReadError(wire.NotFound("schema", numbered(name, version)))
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
	m.Source = wire.Text(info.Source)
	return &apiv1.GetSchemaResponse{Schema: m, Position: wire.Position(v).String()}, nil
}

// List gives all versions of all schemas.
func (x *schemas) List(ctx context.Context, req *apiv1.ListSchemasRequest) (*apiv1.ListSchemasResponse, error) {
	all, at, err := listed(ctx, x.node, req.Read, fsm.View.Schemas, schema)
	return &apiv1.ListSchemasResponse{Schemas: all, Position: at}, err
}

// Delete forgets a schema.
func (x *schemas) Delete(ctx context.Context, req *apiv1.DeleteSchemaRequest) (*apiv1.DeleteSchemaResponse, error) {
	at, err := changed(ctx, x.node, req.RequestId, &fsm.DeleteSchema{Name: req.Name, Version: req.Version})
	return &apiv1.DeleteSchemaResponse{Position: at}, err
}

// Check says what of a document does not match a registered schema.
func (x *schemas) Check(ctx context.Context, req *apiv1.CheckSchemaRequest) (*apiv1.CheckSchemaResponse, error) {
	info, v, err := x.find(ctx, req.Read, req.Name, req.Version)
	if err != nil {
		return nil, err
	}
	list, err := x.node.Deps.Schemas.Check(ctx, v.Whole(info.Schema), []byte(req.Document))
	if err != nil {
		x.node.Deps.Log.Warn("failed to validate a document", "schema", info.String(), "err", err)
		return nil, wire.ReadError(&fsm.OverloadedError{Reason: "failed to validate the document", RetryAfter: wire.RetrySoon})
	}
	resp := &apiv1.CheckSchemaResponse{}
	for _, p := range list {
		resp.Problems = append(resp.Problems, &apiv1.Problem{Path: wire.ValidText(p.Path), Message: wire.ValidText(p.Message)})
	}
	return resp, nil
}
