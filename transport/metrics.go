package transport

import (
	"context"
	"errors"
	"net"
	"net/http"
	"time"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/meter"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/service"
)

// figures gives what the node counts: what its other parts do, and the calls here.
func (s *Server) figures() []meter.Sample {
	all := append(s.node.Calls.Samples(meter.CallTimes), s.node.Refusals.Samples(meter.Refusals)...)
	all = append(all, s.node.Gate.DenialMetrics()...)
	all = append(all,
		meter.Connections.Is(float64(s.clients.Load()), "client"),
		meter.Connections.Is(float64(s.node.Waiters.Watchers.Count()), "watch"))
	all = append(all, service.AccessMetrics(context.Background(), s.node)...)
	all = append(all, service.BuildMetrics(context.Background(), s.node)...)
	if s.nodeMetrics != nil {
		all = append(all, s.nodeMetrics()...)
	}
	return all
}

// connected counts the connections of clients.
func (s *Server) connected(_ net.Conn, is http.ConnState) {
	switch is {
	case http.StateNew:
		s.clients.Add(1)
	case http.StateClosed, http.StateHijacked:
		s.clients.Add(-1)
	}
}

// counted notes a call of our own API that has ended.
func (e *edge) counted(procedure string, begun time.Time, err error) {
	code := "ok"
	if err != nil {
		code = connect.CodeOf(err).String()
		e.refusals.Add(reason(err))
	}
	e.calls.Observe(procedure, code, time.Since(begun))
}

// reason is the code that a client was told, which says more than that of the protocol.
func reason(err error) string {
	var told *connect.Error
	if errors.As(err, &told) {
		for _, d := range told.Details() {
			if v, err := d.Value(); err == nil {
				if detail, ok := v.(*apiv1.ErrorDetail); ok {
					return detail.Code
				}
			}
		}
	}
	return connect.CodeOf(err).String()
}
