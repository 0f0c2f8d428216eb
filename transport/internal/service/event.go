package service

import (
	"context"
	"crypto/rand"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

const (
	// defaultHandled and maxHandled are the records of one answer.
	defaultHandled = 100
	maxHandled     = 1000
)

// handlers serves EventService.
type handlers struct{ node *node.Node }

// PutHandler registers an event handler. A condition that no engine can parse is refused.
func (x *handlers) PutHandler(ctx context.Context, req *apiv1.PutHandlerRequest) (*apiv1.PutHandlerResponse, error) {
	source, err := sourceOf(req.Source)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	h, problems := def.ParseEventHandler(source)
	faults, err := x.node.ScriptProblems(ctx, def.ShapeEventHandler.Programs(source))
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	if problems = append(problems, faults...); len(problems) > 0 {
		return nil, wire.ChangeError(fsm.Invalid(problems))
	}
	out, err := x.node.Change(ctx, req.RequestId, &fsm.PutHandler{Source: source, When: fsm.PutWhen(req.Mode)})
	if err != nil {
		return nil, err
	}
	return &apiv1.PutHandlerResponse{Name: h.Name, Position: out.Position.String()}, nil
}

func handler(h *fsm.HandlerInfo) *apiv1.EventHandler {
	return &apiv1.EventHandler{Name: h.Name, Event: h.Event, Active: h.Active, Source: wire.Text(h.Source),
		Created: wire.Timestamp(h.Created), Updated: wire.Timestamp(h.Updated)}
}

// GetHandler gives one event handler.
func (x *handlers) GetHandler(ctx context.Context, req *apiv1.GetHandlerRequest) (*apiv1.GetHandlerResponse, error) {
	h, at, err := named(ctx, x.node, req.Read, "event handler", req.Name, fsm.View.Handler)
	if err != nil {
		return nil, err
	}
	return &apiv1.GetHandlerResponse{Handler: handler(&h), Position: at}, nil
}

// ListHandlers gives event handlers.
func (x *handlers) ListHandlers(ctx context.Context, req *apiv1.ListHandlersRequest) (*apiv1.ListHandlersResponse, error) {
	v, err := x.node.View(ctx, req.Read)
	if err != nil {
		return nil, err
	}
	resp := &apiv1.ListHandlersResponse{Position: wire.Position(v).String()}
	for h := range v.Handlers(req.Event) {
		if h.Active || !req.ActiveOnly {
			resp.Handlers = append(resp.Handlers, handler(&h))
		}
	}
	return resp, nil
}

// DeleteHandler forgets an event handler.
func (x *handlers) DeleteHandler(ctx context.Context, req *apiv1.DeleteHandlerRequest) (*apiv1.DeleteHandlerResponse, error) {
	at, err := changed(ctx, x.node, req.RequestId, &fsm.DeleteHandler{Name: req.Name})
	return &apiv1.DeleteHandlerResponse{Position: at}, err
}

// Publish gives a message to the handlers of an event.
func (x *handlers) Publish(ctx context.Context, req *apiv1.PublishRequest) (*apiv1.PublishResponse, error) {
	if fault := fsm.BrokenMessage([]byte(req.Payload)); fault != "" {
		return nil, wire.ChangeError(wire.BadField("payload", fault+"; to send this as text, encode it as a JSON string"))
	}
	id := req.MessageId
	if id == "" {
		id = rand.Text()
	}
	out, err := x.node.Change(ctx, "", &fsm.PublishEvent{Event: req.Event, ID: id, Payload: []byte(req.Payload)})
	if err != nil {
		return nil, err
	}
	return &apiv1.PublishResponse{MessageId: id, Repeated: out.Result.Repeated, Position: out.Position.String(),
		Warning: payloadWarning([]byte(req.Payload))}, nil
}

// ListHandled gives what event handlers did.
func (x *handlers) ListHandled(ctx context.Context, req *apiv1.ListHandledRequest) (*apiv1.ListHandledResponse, error) {
	limit := int(req.Limit)
	if limit == 0 {
		limit = defaultHandled
	}
	if limit < 0 || limit > maxHandled {
		return nil, wire.ReadError(wire.BadField("limit", "must be from 1 to 1000"))
	}
	v, err := x.node.View(ctx, req.Read)
	if err != nil {
		return nil, err
	}
	resp := &apiv1.ListHandledResponse{Position: wire.Position(v).String()}
	for h := range v.Handled() {
		if req.Event != "" && req.Event != h.Event || req.Name != "" && req.Name != h.Handler || req.MessageId != "" && req.MessageId != h.MessageID {
			continue
		}
		if len(resp.Handled) == limit {
			break
		}
		resp.Handled = append(resp.Handled, &apiv1.HandledEvent{
			Id: h.ID(), MessageId: h.MessageID, Name: h.Handler, Event: h.Event, Created: wire.Timestamp(h.Created),
			Status: apiv1.HandledEvent_Status(h.Status), Action: h.Action, Output: wire.Text(h.Output),
		})
	}
	return resp, nil
}
