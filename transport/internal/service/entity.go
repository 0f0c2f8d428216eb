package service

import (
	"cmp"
	"context"
	"fmt"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// The limits of a page of entities.
const (
	defaultEntityPage = 100
	maxEntityPage     = 1000
	entityPageBytes   = 4 << 20
)

// entities serves EntityService.
type entities struct{ node *node.Node }

// Types returns the entity types.
func (x *entities) Types(ctx context.Context, req *apiv1.ListEntityTypesRequest) (*apiv1.ListEntityTypesResponse, error) {
	all, at, err := listedWithView(ctx, x.node, req.Read, fsm.View.EntityTypes, func(_ fsm.View, t *fsm.EntityTypeInfo) *apiv1.EntityType {
		return &apiv1.EntityType{Name: t.Name, Methods: t.Methods, Count: int64(t.Count)}
	})
	return &apiv1.ListEntityTypesResponse{Types: all, Position: at}, err
}

// Get returns the state and the open calls of an entity.
func (x *entities) Get(ctx context.Context, req *apiv1.GetEntityRequest) (*apiv1.GetEntityResponse, error) {
	v, err := x.node.View(ctx, req.Read)
	if err != nil {
		return nil, err
	}
	info, rej := v.Entity(req.Type, req.Key)
	if rej != nil {
		return nil, wire.ReadError(rej)
	}
	return &apiv1.GetEntityResponse{Entity: wireEntity(&info), Position: wire.Position(v).String()}, nil
}

// List returns a page of the entities of a type. The cursor is the first key of the page.
func (x *entities) List(ctx context.Context, req *apiv1.ListEntitiesRequest) (*apiv1.ListEntitiesResponse, error) {
	if req.Limit < 0 || req.Limit > maxEntityPage {
		return nil, wire.ReadError(wire.BadField("limit", fmt.Sprintf("must be 1 to %d, or 0 for %d", maxEntityPage, defaultEntityPage)))
	}
	v, err := x.node.View(ctx, req.Read)
	if err != nil {
		return nil, err
	}
	all, rej := v.Entities(req.Type, req.Prefix, req.Cursor)
	if rej != nil {
		return nil, wire.ReadError(rej)
	}
	resp, size := &apiv1.ListEntitiesResponse{Position: wire.Position(v).String()}, 0
	for info := range all {
		if size += len(info.State); size > entityPageBytes || len(resp.Entities) == int(cmp.Or(req.Limit, defaultEntityPage)) {
			resp.Next = info.Key
			break
		}
		resp.Entities = append(resp.Entities, wireEntity(&info))
	}
	return resp, nil
}

// Set replaces the state of an entity.
func (x *entities) Set(ctx context.Context, req *apiv1.SetEntityRequest) (*apiv1.SetEntityResponse, error) {
	target := fsm.EntityTarget{Type: req.Type, Key: req.Key, Conditional: req.IfRevision != nil, Revision: req.GetIfRevision()}
	at, err := changed(ctx, x.node, req.RequestId, &fsm.SetEntity{EntityTarget: target, State: wire.Payload(req.State)})
	return &apiv1.SetEntityResponse{Position: at}, err
}

// Delete deletes the state of an entity.
func (x *entities) Delete(ctx context.Context, req *apiv1.DeleteEntityRequest) (*apiv1.DeleteEntityResponse, error) {
	target := fsm.EntityTarget{Type: req.Type, Key: req.Key, Conditional: req.IfRevision != nil, Revision: req.GetIfRevision()}
	at, err := changed(ctx, x.node, req.RequestId, &fsm.DeleteEntity{EntityTarget: target})
	return &apiv1.DeleteEntityResponse{Position: at}, err
}

func wireEntity(info *fsm.EntityInfo) *apiv1.Entity {
	m := &apiv1.Entity{
		Type: info.Type, Key: info.Key, State: wire.Text(info.State), Revision: info.Revision, Updated: wire.Timestamp(info.Updated),
		WaitingCount: int32(info.WaitingCount),
	}
	if info.Running != nil {
		m.Running = wireEntityCall(*info.Running)
	}
	for _, c := range info.Waiting {
		m.Waiting = append(m.Waiting, wireEntityCall(c))
	}
	return m
}

func wireEntityCall(c fsm.EntityCallInfo) *apiv1.EntityCall {
	return &apiv1.EntityCall{ExecutionId: c.Exec.String(), Method: c.Method, Created: wire.Timestamp(c.Created)}
}
