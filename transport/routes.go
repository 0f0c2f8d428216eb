package transport

import (
	"net/http"

	"connectrpc.com/connect"
	"connectrpc.com/grpchealth"

	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/transport/conductor"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/service"
	"github.com/pawlhq/pawl/transport/internal/wire"
	"github.com/pawlhq/pawl/transport/oidc"
)

func (s *Server) routes() {
	n := s.node
	interceptor := &edge{gate: n.Gate, cluster: n.Deps.Cluster, log: n.Deps.Log, calls: &n.Calls, refusals: &n.Refusals}
	s.router.addProcedures(service.All(n, s.workers), append(wire.JSONCodecs(), connect.WithInterceptors(interceptor)))
	prefix, healthHandler := grpchealth.NewHandler(health{s})
	s.Mount(prefix+"Check", healthHandler)
	s.Mount(prefix+"Watch", healthHandler)
	for _, path := range []string{"/webhooks/{name}", "/webhook/{name}", "/api/webhook/{name}"} { // ours, and Conductor's
		s.mountFunc("POST "+path, service.ServeWebhook)
	}
	s.mountFunc(gate.CallbackPostRoute, service.ServeCallback)
	s.mountFunc(gate.CallbackGetRoute, service.ServeCallback)
	s.mountMCP()
	s.router.row(gate.StreamEventsRoute).Stream = true
	s.mountFunc(gate.StreamEventsRoute, service.ServeStreamEvents)
	s.router.row(gate.RecordingRoute).Stream = true
	s.mountFunc(gate.RecordingRoute, service.ServeRecording)
	s.mountFunc(gate.DemandRoute, service.ServeDemand)
	s.mountFunc(gate.CallRoute, service.ServeCall)
	s.mountFunc(gate.CallResultRoute, service.ServeCallResult)
	s.Mount("GET /livez", http.HandlerFunc(s.livez))
	s.Mount("GET /readyz", http.HandlerFunc(s.readyz))
}

// Mount serves another path, with a pattern as for http.ServeMux.Handle. It must be called before the server
// serves. The pattern's row in internal/gate/operation_table.go sets its permission and limits. Mount panics if
// there is no such row, unless h is a ConsoleFile.
func (s *Server) Mount(pattern string, h http.Handler) { s.router.mount(pattern, h) }

// mountFunc mounts a plain HTTP handler that uses the node.
func (s *Server) mountFunc(pattern string, serve func(*node.Node, http.ResponseWriter, *http.Request)) {
	s.Mount(pattern, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { serve(s.node, w, r) }))
}

func (s *Server) mountLogins(keys *keyring.Source) {
	logins := service.NewLogins(s.node, keys)
	s.Mount("GET /auth/login/{provider}", http.HandlerFunc(logins.Start))
	s.Mount("GET "+oidc.CallbackPath, http.HandlerFunc(logins.Callback))
	s.Mount("POST /auth/exchange", http.HandlerFunc(logins.Exchange))
	s.Mount("POST /auth/session", http.HandlerFunc(logins.Session))
}

func (s *Server) mountMCP() {
	endpoint := service.NewMCP(s.node)
	s.Mount(gate.MCPRoute, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { service.ServeMCP(s.node, w, r, endpoint) }))
	s.Mount(gate.MCPStreamRoute, http.HandlerFunc(endpoint.RefuseStream))
	s.mountFunc(gate.ResourceMetadataRoute, service.ServeResourceMetadata)
}

// conductor builds Conductor's REST API.
func (s *Server) conductor() *conductor.API {
	d := service.RESTDeps(s.node)
	d.Own, d.Ready, d.Figures = checkPage, s.firstFailedCheck, s.figures
	return conductor.New(d)
}
