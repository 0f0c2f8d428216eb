package transport

import (
	"context"
	"iter"

	"google.golang.org/protobuf/proto"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/document"
)

// All resources that are registered by name, from definitions to webhooks, are put, found, listed and
// deleted in the same way.

// sourceOf returns the document of a request as JSON.
func sourceOf(source string) ([]byte, error) {
	if source == "" {
		return nil, badField("source", "required")
	}
	raw, err := document.JSON([]byte(source))
	if err != nil {
		return nil, badField("source", err.Error())
	}
	return raw, nil
}

// changed proposes body and returns the position at which it was applied.
func (n *Node) changed(ctx context.Context, requestID string, body fsm.Body) (at string, err error) {
	out, err := n.change(ctx, requestID, body)
	if err != nil {
		return "", err
	}
	return out.Position.String(), nil
}

// named looks up a resource by name in the state that a request reads. what names the resource's kind in errors.
func named[T any](ctx context.Context, n *Node, r *apiv1.Read, what, name string, get func(fsm.View, string) (T, bool)) (x T, at string, err error) {
	v, err := n.view(ctx, r)
	if err != nil {
		return x, "", err
	}
	x, ok := get(v, name)
	if !ok {
		return x, "", readError(notFound(what, name))
	}
	return x, position(v).String(), nil
}

// listed returns all resources of one kind in the state that a request reads.
func listed[T, M any](ctx context.Context, n *Node, r *apiv1.Read, all func(fsm.View) iter.Seq[T], message func(*T) *M) (list []*M, at string, err error) {
	return listedWithView(ctx, n, r, all, func(_ fsm.View, x *T) *M { return message(x) })
}

// listedWithView is listed for messages that need more than the resource itself.
func listedWithView[T, M any](ctx context.Context, n *Node, r *apiv1.Read, all func(fsm.View) iter.Seq[T], message func(fsm.View, *T) *M) (list []*M, at string, err error) {
	v, err := n.view(ctx, r)
	if err != nil {
		return nil, "", err
	}
	size := 0
	for x := range all(v) {
		m := message(v, &x)
		if encoded, ok := any(m).(proto.Message); ok {
			size += proto.Size(encoded)
		}
		if err := reserve(ctx, size); err != nil {
			return nil, "", readError(err)
		}
		list = append(list, m)
	}
	return list, position(v).String(), nil
}
