package service

import (
	"context"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// listeners serves ListenerService.
type listeners struct{ node *node.Node }

// Put registers a listener.
func (x *listeners) Put(ctx context.Context, req *apiv1.PutListenerRequest) (*apiv1.PutListenerResponse, error) {
	raw, err := sourceOf(req.Source)
	if err != nil {
		return nil, wire.ChangeError(err)
	}
	at, err := changed(ctx, x.node, req.RequestId, &fsm.PutListener{Source: raw})
	return &apiv1.PutListenerResponse{Position: at}, err
}

// Get gives one listener.
func (x *listeners) Get(ctx context.Context, req *apiv1.GetListenerRequest) (*apiv1.GetListenerResponse, error) {
	l, at, err := named(ctx, x.node, req.Read, "listener", req.Name, fsm.View.Listener)
	if err != nil {
		return nil, err
	}
	return &apiv1.GetListenerResponse{Listener: listener(&l), Position: at}, nil
}

// List gives all listeners.
func (x *listeners) List(ctx context.Context, req *apiv1.ListListenersRequest) (*apiv1.ListListenersResponse, error) {
	v, err := x.node.View(ctx, req.Read)
	if err != nil {
		return nil, err
	}
	resp := &apiv1.ListListenersResponse{Position: wire.Position(v).String()}
	for l := range v.Listeners() {
		resp.Listeners = append(resp.Listeners, listener(&l))
	}
	for l := range v.Unheard() {
		resp.Sinks = append(resp.Sinks, listener(&l))
	}
	return resp, nil
}

// Drop forgets what a sink was not told until now.
func (x *listeners) Drop(ctx context.Context, req *apiv1.DropNoticesRequest) (*apiv1.DropNoticesResponse, error) {
	v, err := x.node.View(ctx, nil)
	if err != nil {
		return nil, err
	}
	waiting, newest := v.Backlog(req.Sink)
	resp := &apiv1.DropNoticesResponse{Position: wire.Position(v).String(), Dropped: int32(waiting)}
	for left := waiting; left > 0; left -= fsm.MaxForget {
		out, err := x.node.Change(ctx, "", &fsm.ForgetNotices{Sink: req.Sink, To: newest})
		if err != nil {
			return nil, err
		}
		resp.Position = out.Position.String()
	}
	return resp, nil
}

// Delete removes a listener.
func (x *listeners) Delete(ctx context.Context, req *apiv1.DeleteListenerRequest) (*apiv1.DeleteListenerResponse, error) {
	at, err := changed(ctx, x.node, req.RequestId, &fsm.DeleteListener{Name: req.Name})
	return &apiv1.DeleteListenerResponse{Position: at}, err
}

func listener(l *fsm.ListenerInfo) *apiv1.Listener {
	return &apiv1.Listener{
		Name: l.Name, Sink: l.Sink, Active: l.Active, Created: wire.Timestamp(l.Created), Updated: wire.Timestamp(l.Updated), Source: wire.Text(l.Source),
		Waiting: int32(l.Waiting), Oldest: wire.Timestamp(l.Oldest), Lost: int32(l.Lost),
	}
}
