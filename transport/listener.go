package transport

import (
	"context"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// listeners serves ListenerService.
type listeners struct{ s *Node }

// Put registers a listener.
func (x *listeners) Put(ctx context.Context, req *apiv1.PutListenerRequest) (*apiv1.PutListenerResponse, error) {
	raw, err := sourceOf(req.Source)
	if err != nil {
		return nil, changeError(err)
	}
	at, err := x.s.changed(ctx, req.RequestId, &fsm.PutListener{Source: raw})
	return &apiv1.PutListenerResponse{Position: at}, err
}

// Get gives one listener.
func (x *listeners) Get(ctx context.Context, req *apiv1.GetListenerRequest) (*apiv1.GetListenerResponse, error) {
	l, at, err := named(ctx, x.s, req.Read, "listener", req.Name, fsm.View.Listener)
	if err != nil {
		return nil, err
	}
	return &apiv1.GetListenerResponse{Listener: listener(&l), Position: at}, nil
}

// List gives all listeners.
func (x *listeners) List(ctx context.Context, req *apiv1.ListListenersRequest) (*apiv1.ListListenersResponse, error) {
	v, err := x.s.view(ctx, req.Read)
	if err != nil {
		return nil, err
	}
	resp := &apiv1.ListListenersResponse{Position: position(v).String()}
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
	v, err := x.s.view(ctx, nil)
	if err != nil {
		return nil, err
	}
	waiting, newest := v.Backlog(req.Sink)
	resp := &apiv1.DropNoticesResponse{Position: position(v).String(), Dropped: int32(waiting)}
	for left := waiting; left > 0; left -= fsm.MaxForget {
		out, err := x.s.change(ctx, "", &fsm.ForgetNotices{Sink: req.Sink, To: newest})
		if err != nil {
			return nil, err
		}
		resp.Position = out.Position.String()
	}
	return resp, nil
}

// Delete removes a listener.
func (x *listeners) Delete(ctx context.Context, req *apiv1.DeleteListenerRequest) (*apiv1.DeleteListenerResponse, error) {
	at, err := x.s.changed(ctx, req.RequestId, &fsm.DeleteListener{Name: req.Name})
	return &apiv1.DeleteListenerResponse{Position: at}, err
}

func listener(l *fsm.ListenerInfo) *apiv1.Listener {
	return &apiv1.Listener{
		Name: l.Name, Sink: l.Sink, Active: l.Active, Created: instant(l.Created), Updated: instant(l.Updated), Source: text(l.Source),
		Waiting: int32(l.Waiting), Oldest: instant(l.Oldest), Lost: int32(l.Lost),
	}
}
