package transport

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	"connectrpc.com/grpchealth"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/apistub"
	"github.com/pawlhq/pawl/internal/connlimit"
	"github.com/pawlhq/pawl/meter"
	"github.com/pawlhq/pawl/transport/tlsport"
)

const (
	// drainTime is what calls under way are given when the node stops. A change takes
	// milliseconds; clients of streams need time to connect elsewhere.
	drainTime = 5 * time.Second
	// headerTime bounds how long a client may take to send its headers.
	headerTime = 10 * time.Second
	// bodyTime bounds how long a client may take to send what is no stream.
	bodyTime = 30 * time.Second
	// pingAfter is how long an HTTP/2 connection may be silent before the node sends a ping. The node closes
	// the connection after another pingTime of silence. TCP may take many minutes to detect a dead client.
	pingAfter = time.Second
	pingTime  = 3 * time.Second
	// idleTime closes connections without requests. It exceeds the 600 seconds for which Google Cloud's load
	// balancers reuse a connection, because a request that races with the close fails with status 502.
	idleTime = 620 * time.Second
	// maxHeader bounds the headers of a request: room for a large token.
	maxHeader = 64 << 10
	// maxStreams bounds the calls of one HTTP/2 connection.
	maxStreams = 4096
	// Receive windows: a batch of reports has to fit without a round trip.
	streamWindow     = 4 << 20
	connectionWindow = 16 << 20
	// frameSize is small, because a handler sees no byte of a frame until all of it has arrived.
	frameSize = 32 << 10
	// compressFrom is the size from which unary answers are compressed for clients
	// that take it; below, it costs more than it saves.
	compressFrom = 16 << 10
	// neverCompress keeps streams uncompressed: their messages are small and many.
	neverCompress = 1 << 30
)

// Server serves the public API. Its methods are safe for concurrent use.
type Server struct {
	node    *Node
	workers *workers
	router  *router
	handler http.Handler

	hosts       Hosts
	tls         TLS
	development bool
	checks      []Check
	nodeMetrics func() []meter.Sample // may be nil

	shutdownAnnounced atomic.Bool
	handling          handling
	clients           atomic.Int64 // connections
	uploads           *budget
	reports           *budget // separate from uploads, so that new input cannot block the results of workers
	reads             *readBudget
}

// New gives a server that is ready to serve. It starts nothing.
func New(d Deps) *Server {
	n := buildNode(&d)
	s := &Server{
		node: n, workers: newWorkers(n),
		hosts: d.Hosts, tls: d.TLS, development: d.Development, checks: d.Checks, nodeMetrics: d.Figures,
		uploads: newBudget(uploadShare), reports: newBudget(reportShare), reads: newReadBudget(n.deps.After),
	}
	n.rest = s.conductor()
	s.router = newRouter(operationTable(), n.rest)
	s.routes()
	s.mountLogins(d.ClusterKeys)
	s.handler = s.resolved(s.guard(s.pinned(s.admitted(s.holdConnection(s.bodies(s.reads.metered(s.dispatch())))))))
	return s
}

func (s *Server) routes() {
	n := s.node
	interceptor := &edge{gate: n.gate, cluster: n.deps.Cluster, log: n.deps.Log, calls: &n.calls, refusals: &n.refusals}
	s.router.addProcedures(connectServices(s.node, s.workers), append(jsonCodecs(), connect.WithInterceptors(interceptor)))
	prefix, healthHandler := grpchealth.NewHandler(health{s})
	s.Mount(prefix+"Check", healthHandler)
	s.Mount(prefix+"Watch", healthHandler)
	for _, path := range []string{"/webhooks/{name}", "/webhook/{name}", "/api/webhook/{name}"} { // ours, and Conductor's
		s.mountFunc("POST "+path, deliver)
	}
	s.mountFunc(callbackPost, serveCallback)
	s.mountFunc(callbackGet, serveCallback)
	s.mountMCP()
	s.router.row(streamEvents).stream = true
	s.mountFunc(streamEvents, serveStreamEvents)
	s.router.row(recordingRoute).stream = true
	s.mountFunc(recordingRoute, serveRecording)
	s.mountFunc(demandRoute, serveDemand)
	s.mountFunc(callRoute, serveCall)
	s.mountFunc(callResultRoute, serveCallResult)
	s.Mount("GET /livez", http.HandlerFunc(s.livez))
	s.Mount("GET /readyz", http.HandlerFunc(s.readyz))
}

// Mount serves another path, with a pattern as for http.ServeMux.Handle. It must be called before the server
// serves. The pattern's row in operation_table.go sets its permission and limits. Mount panics if there is no
// such row, unless h is a ConsoleFile.
func (s *Server) Mount(pattern string, h http.Handler) { s.router.mount(pattern, h) }

// mountFunc mounts a plain HTTP handler that uses the node.
func (s *Server) mountFunc(pattern string, serve func(*Node, http.ResponseWriter, *http.Request)) {
	s.Mount(pattern, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { serve(s.node, w, r) }))
}

// Handler serves the API without a listener, for tests and for servers of others. Run
// has to be running for waits to be woken.
func (s *Server) Handler() http.Handler { return s.handler }

// Run wakes those who wait for executions and gives back what workers left behind, until ctx
// ends. Serve runs it too: call one of them, once.
func (s *Server) Run(ctx context.Context) error {
	var looking sync.WaitGroup
	defer looking.Wait()
	looking.Go(func() { s.workers.run(ctx) })
	return s.node.run(ctx)
}

// AnnounceShutdown makes the readiness checks fail, so that load balancers stop sending clients. The server keeps
// serving all calls, and closes each HTTP/1 connection after its next response.
func (s *Server) AnnounceShutdown() { s.shutdownAnnounced.Store(true) }

// closeAfterAnnouncement moves HTTP/1 clients to other nodes before the shutdown. Closing their idle
// connections at the shutdown could fail a request that is just being sent.
func (s *Server) closeAfterAnnouncement(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor == 1 && s.shutdownAnnounced.Load() {
			w.Header().Set("Connection", "close")
		}
		next.ServeHTTP(w, r)
	})
}

// Drain announces that the node is about to stop: readiness goes off, streams are told
// to go elsewhere, long polls are answered, new streams are refused. Calls under way
// go on. It returns at once and may be called more than once.
func (s *Server) Drain() { s.node.drain() }

// Ended waits until an execution has ended or ctx ends, and returns the execution with the position of that state.
// The end of ctx is not an error: the status shows whether the execution still runs. An unknown execution is a
// fsm.Rejection (NotFound). Run or Serve must be running.
func (s *Server) Ended(ctx context.Context, id fsm.ExecID) (fsm.ExecutionInfo, fsm.Position, error) {
	return s.node.Ended(ctx, id)
}

// Serve serves on ln until ctx ends; then it drains, waits for calls under way up to
// drainTime and closes. It gives nil after a stop that was asked for. It speaks
// HTTP/1.1 and HTTP/2, with and without TLS.
func (s *Server) Serve(ctx context.Context, ln net.Listener) error {
	calls, stopCalls := context.WithCancel(context.WithoutCancel(ctx))
	defer stopCalls()
	server := newHTTP(calls, s.handling.count(s.closeAfterAnnouncement(s.requireTLS(s.handler))), s.node.deps.Log)
	server.ConnState = s.connected
	ln = withKeepalive(server, ln)
	failed := make(chan error, 1)
	var running sync.WaitGroup
	running.Go(func() { failed <- server.Serve(s.tls.listen(ln)) })
	running.Go(func() { _ = s.Run(calls) }) // ends with calls and for no other reason

	var cause error
	select {
	case <-ctx.Done():
	case cause = <-failed:
	}
	s.Drain()
	grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), drainTime)
	defer cancel()
	if err := server.Shutdown(grace); err != nil {
		s.node.deps.Log.Debug("canceled requests at shutdown", "err", err)
	}
	stopCalls()
	_ = server.Close()
	running.Wait()
	s.handling.wait() // they begin what is in the background
	s.node.wait()
	if cause != nil && !errors.Is(cause, http.ErrServerClosed) {
		return fmt.Errorf("serve clients on %s: %w", ln.Addr(), cause)
	}
	return nil
}

// newHTTP gives a server of calls that end with ctx.
func newHTTP(ctx context.Context, h http.Handler, log *slog.Logger) *http.Server {
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	protocols.SetHTTP2(true)
	protocols.SetUnencryptedHTTP2(true)
	return &http.Server{
		Handler:           h,
		ErrorLog:          tlsport.ErrorLog(log),
		Protocols:         protocols,
		ReadHeaderTimeout: headerTime,
		MaxHeaderBytes:    maxHeader,
		IdleTimeout:       idleTime,
		BaseContext:       func(net.Listener) context.Context { return ctx },
		ConnContext:       connlimit.NewContext,
		HTTP2: &http.HTTP2Config{
			SendPingTimeout:               pingAfter,
			PingTimeout:                   pingTime,
			MaxConcurrentStreams:          maxStreams,
			MaxReadFrameSize:              frameSize,
			MaxReceiveBufferPerStream:     streamWindow,
			MaxReceiveBufferPerConnection: connectionWindow,
		},
	}
}

// handling counts the calls under way: http.Server.Close does not wait for them.
type handling struct {
	mu    sync.Mutex
	ended bool // takes no more
	calls sync.WaitGroup
}

func (h *handling) count(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !h.enter() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		defer h.calls.Done()
		next.ServeHTTP(w, r)
	})
}

// start runs f in a goroutine that wait waits for. It returns false, and does not run f, after wait was called.
func (h *handling) start(f func()) bool {
	if !h.enter() {
		return false
	}
	go func() {
		defer h.calls.Done()
		f()
	}()
	return true
}

func (h *handling) enter() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.ended {
		h.calls.Add(1)
	}
	return !h.ended
}

func (h *handling) wait() {
	h.mu.Lock()
	h.ended = true
	h.mu.Unlock()
	h.calls.Wait()
}

// connectServices lists the Connect services. Each of their RPCs needs a row in operation_table.go.
func connectServices(n *Node, w *workers) []service {
	return []service{
		serviceOf(apistub.NewDefinitionServiceHandler)(&definitions{n}),
		serviceOf(apistub.NewPolicyServiceHandler)(&policies{n}),
		serviceOf(apistub.NewEntityServiceHandler)(&entities{n}),
		serviceOf(apistub.NewBuildServiceHandler)(&builds{n}),
		serviceOf(apistub.NewExecutionServiceHandler)(&executions{n}),
		serviceOf(apistub.NewTaskServiceHandler)(&tasks{n}),
		serviceOf(apistub.NewWorkerServiceHandler)(w),
		serviceOf(apistub.NewFunctionServiceHandler)(&functions{n}),
		serviceOf(apistub.NewQueueServiceHandler)(&queues{n}),
		serviceOf(apistub.NewClusterServiceHandler)(&cluster{n, &failures{turn: make(chan struct{}, 1)}}),
		serviceOf(apistub.NewSettingServiceHandler)(&settings{n}),
		serviceOf(apistub.NewEventServiceHandler)(&handlers{n}),
		serviceOf(apistub.NewListenerServiceHandler)(&listeners{n}),
		serviceOf(apistub.NewSchemaServiceHandler)(&schemas{n}),
		serviceOf(apistub.NewScheduleServiceHandler)(&schedules{n}),
		serviceOf(apistub.NewIntegrationServiceHandler)(&integrations{n}),
		serviceOf(apistub.NewHumanServiceHandler)(&humans{n}),
		serviceOf(apistub.NewRetentionServiceHandler)(&retention{n}),
		serviceOf(apistub.NewAccessServiceHandler)(&accessService{n}),
		serviceOf(apistub.NewAuditServiceHandler)(&auditService{n}),
		serviceOf(apistub.NewProviderServiceHandler)(&providers{n}),
	}
}
