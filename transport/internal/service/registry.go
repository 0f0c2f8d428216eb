package service

import (
	"context"
	"iter"

	"google.golang.org/protobuf/proto"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/document"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// All resources that are registered by name, from definitions to webhooks, are put, found, listed and
// deleted in the same way.

// sourceOf returns the document of a request as JSON.
func sourceOf(source string) ([]byte, error) {
	if source == "" {
		return nil, wire.BadField("source", "required")
	}
	raw, err := document.JSON([]byte(source))
	if err != nil {
		return nil, wire.BadField("source", err.Error())
	}
	return raw, nil
}

// changed proposes body and returns the position at which it was applied.
func changed(ctx context.Context, n *node.Node, requestID string, body fsm.Body) (at string, err error) {
	out, err := n.Change(ctx, requestID, body)
	if err != nil {
		return "", err
	}
	return out.Position.String(), nil
}

// named looks up a resource by name in the state that a request reads. what names the resource's kind in errors.
func named[T any](ctx context.Context, n *node.Node, r *apiv1.Read, what, name string, get func(fsm.View, string) (T, bool)) (x T, at string, err error) {
	v, err := n.View(ctx, r)
	if err != nil {
		return x, "", err
	}
	x, ok := get(v, name)
	if !ok {
		return x, "", wire.ReadError(wire.NotFound(what, name))
	}
	return x, wire.Position(v).String(), nil
}

// listed returns all resources of one kind in the state that a request reads.
func listed[T, M any](ctx context.Context, n *node.Node, r *apiv1.Read, all func(fsm.View) iter.Seq[T], message func(*T) *M) (list []*M, at string, err error) {
	return listedWithView(ctx, n, r, all, func(_ fsm.View, x *T) *M { return message(x) })
}

// listedWithView is listed for messages that need more than the resource itself.
func listedWithView[T, M any](ctx context.Context, n *node.Node, r *apiv1.Read, all func(fsm.View) iter.Seq[T], message func(fsm.View, *T) *M) (list []*M, at string, err error) {
	v, err := n.View(ctx, r)
	if err != nil {
		return nil, "", err
	}
	size := 0
	for x := range all(v) {
		m := message(v, &x)
		if encoded, ok := any(m).(proto.Message); ok {
			size += proto.Size(encoded)
		}
		if err := wire.Reserve(ctx, size); err != nil {
			return nil, "", wire.ReadError(err)
		}
		list = append(list, m)
	}
	return list, wire.Position(v).String(), nil
}
