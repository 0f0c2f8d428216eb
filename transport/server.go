package transport

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	"connectrpc.com/grpchealth"

	"github.com/pawlhq/pawl/meter"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
	"github.com/pawlhq/pawl/transport/conductor"
)

const (
	// drainTime is what calls under way are given when the node stops. A change takes
	// milliseconds; clients of streams need time to connect elsewhere.
	drainTime = 5 * time.Second
	// headerTime bounds how long a client may take to send its headers.
	headerTime = 10 * time.Second
	// bodyTime bounds how long a client may take to send what is no stream.
	bodyTime = 30 * time.Second
	// pingAfter is how long an HTTP/2 connection may be silent before its client is asked for a
	// sign of life, and pingTime how long that may take. A client that an answer reaches
	// slowly is not silent: it says how far it has read. The network itself may take many
	// minutes to tell of one that is gone, and its worker would be leased tasks all the while.
	pingAfter = time.Second
	pingTime  = 3 * time.Second
	// idleTime closes connections that nobody uses.
	idleTime = 2 * time.Minute
	// maxHeader bounds the headers of a request: room for a large token.
	maxHeader = 64 << 10
	// maxStreams bounds the calls of one HTTP/2 connection.
	maxStreams = 4096
	// Receive windows: a batch of reports has to fit without a round trip.
	streamWindow     = 4 << 20
	connectionWindow = 16 << 20
	frameSize        = 256 << 10
	// compressFrom is the size from which unary answers are compressed for clients
	// that take it; below, it costs more than it saves.
	compressFrom = 16 << 10
	// neverCompress keeps streams uncompressed: their messages are small and many.
	neverCompress = 1 << 30
)

// Server serves the public API. Its methods are safe for concurrent use.
type Server struct {
	deps         Deps
	proposeAsync AsyncProposer // nil when the Proposer offers none
	waiters      *waiters
	mux          *http.ServeMux
	rest         *conductor.API
	handler      http.Handler

	drainOnce sync.Once
	draining  chan struct{} // closed when the node is about to stop
	// background counts what outlives the call that began it; each is bounded by
	// defaultDeadline.
	background sync.WaitGroup
	trials     chan struct{} // a token for each test call
	handling   handling
	calls      meter.Calls
	refusals   meter.Reasons
	clients    atomic.Int64           // connections
	ownAddr    atomic.Pointer[string] // for clients, once it is known
	ownCluster atomic.Pointer[string] // its id, once it is known
	uploads    *budget
	reads      *readBudget
	reclaimer  *reclaimer
	failures   *failures
}

// New gives a server that is ready to serve. It starts nothing.
func New(d Deps) *Server {
	s := &Server{deps: d, mux: http.NewServeMux(), draining: make(chan struct{}),
		trials: make(chan struct{}, maxTrials), uploads: newBudget()}
	s.waiters = newWaiters(d.Views, s.past)
	s.proposeAsync, _ = d.Proposer.(AsyncProposer)
	if d.After == nil {
		s.deps.After = time.After
	}
	s.reads = newReadBudget(s.deps.After)
	s.reclaimer = newReclaimer(&s.deps)
	s.failures = &failures{turn: make(chan struct{}, 1)}
	streams := map[string]bool{
		apiv1connect.WorkerServiceWorkProcedure:       true,
		apiv1connect.ExecutionServiceSessionProcedure: true,
	}
	s.routes()
	s.rest = s.conductor()
	s.handler = s.bodies(s.guard(s.pinned(s.reads.metered(restPaths(s.rest, s.limitBody(s.mux))))), streams)
	return s
}

func (s *Server) routes() {
	common := append(jsonCodecs(), connect.WithInterceptors(&edge{
		cluster: s.deps.Cluster,
		log:     s.deps.Log,
		calls:   &s.calls, refusals: &s.refusals,
		patient: map[string]bool{
			apiv1connect.ExecutionServiceWaitProcedure:         true,
			apiv1connect.ExecutionServiceStartAndWaitProcedure: true,
			apiv1connect.ExecutionServiceDeleteTreeProcedure:   true,
			apiv1connect.RetentionServiceEraseProcedure:        true,
			apiv1connect.TaskServicePollProcedure:              true,
		},
	}))
	unary := connect.WithHandlerOptions(slices.Concat(common, []connect.HandlerOption{
		connect.WithReadMaxBytes(MaxRequestBytes), connect.WithCompressMinBytes(compressFrom)})...)
	stream := connect.WithHandlerOptions(slices.Concat(common, []connect.HandlerOption{
		connect.WithReadMaxBytes(MaxMessageBytes), connect.WithCompressMinBytes(neverCompress)})...)

	s.mux.Handle(apiv1connect.NewDefinitionServiceHandler(&definitions{s}, unary))
	path, executionHandler := apiv1connect.NewExecutionServiceHandler(&executions{s}, unary)
	s.mux.Handle(path, executionHandler)
	_, streamHandler := apiv1connect.NewExecutionServiceHandler(&executions{s}, stream)
	s.mux.Handle(apiv1connect.ExecutionServiceSessionProcedure, streamHandler)
	s.mux.Handle(apiv1connect.ExecutionServiceWatchProcedure, streamHandler)
	s.mux.Handle(apiv1connect.ExecutionServiceExportProcedure, streamHandler)
	s.mux.Handle(apiv1connect.NewTaskServiceHandler(&tasks{s}, unary))
	large := http.NewServeMux()
	large.Handle(apiv1connect.NewTaskServiceHandler(&tasks{s}, unary, connect.WithReadMaxBytes(MaxMessageBytes)))
	large.Handle(apiv1connect.NewExecutionServiceHandler(&executions{s}, unary, connect.WithReadMaxBytes(MaxMessageBytes)))
	for _, call := range largeCalls {
		s.mux.Handle(call, large)
	}
	s.mux.Handle(apiv1connect.NewWorkerServiceHandler(&workers{s}, stream))
	s.mux.Handle(apiv1connect.NewQueueServiceHandler(&queues{s}, unary))
	s.mux.Handle(apiv1connect.NewClusterServiceHandler(&cluster{s}, unary))
	s.mux.Handle(apiv1connect.NewSettingServiceHandler(&settings{s}, unary))
	s.mux.Handle(apiv1connect.NewEventServiceHandler(&handlers{s}, unary))
	s.mux.Handle(apiv1connect.NewListenerServiceHandler(&listeners{s}, unary))
	s.mux.Handle(apiv1connect.NewSchemaServiceHandler(&schemas{s}, unary))
	s.mux.Handle(apiv1connect.NewScheduleServiceHandler(&schedules{s}, unary))
	s.mux.Handle(apiv1connect.NewIntegrationServiceHandler(&integrations{s}, unary))
	s.mux.Handle(apiv1connect.NewHumanServiceHandler(&humans{s}, unary))
	s.mux.Handle(apiv1connect.NewRetentionServiceHandler(&retention{s}, unary))
	s.mux.Handle(grpchealth.NewHandler(health{s}))
	for _, path := range []string{"/webhooks/{name}", "/webhook/{name}", "/api/webhook/{name}"} { // ours, and Conductor's
		s.mux.HandleFunc("POST "+path, s.deliver)
	}
	s.mux.HandleFunc("GET /livez", s.livez)
	s.mux.HandleFunc("GET /readyz", s.readyz)
}

// Mount serves further paths, as http.ServeMux.Handle. It is called before serving
// begins. What is mounted stands behind the same limits as the API.
func (s *Server) Mount(pattern string, h http.Handler) { s.mux.Handle(pattern, h) }

// Handler serves the API without a listener, for tests and for servers of others. Run
// has to be running for waits to be woken.
func (s *Server) Handler() http.Handler { return s.handler }

// Run wakes those who wait for executions and gives back what workers left behind, until ctx
// ends. Serve runs it too: call one of them, once.
func (s *Server) Run(ctx context.Context) error {
	var looking sync.WaitGroup
	defer looking.Wait()
	looking.Go(func() { s.reclaimer.run(ctx) })
	return s.waiters.run(ctx, s.deps.Events, s.deps.Log)
}

// Drain announces that the node is about to stop: readiness goes off, streams are told
// to go elsewhere, long polls are answered, new streams are refused. Calls under way
// go on. It returns at once and may be called more than once.
func (s *Server) Drain() { s.drainOnce.Do(func() { close(s.draining) }) }

func (s *Server) isDraining() bool {
	select {
	case <-s.draining:
		return true
	default:
		return false
	}
}

// Serve serves on ln until ctx ends; then it drains, waits for calls under way up to
// drainTime and closes. It gives nil after a stop that was asked for. It speaks
// HTTP/1.1 and HTTP/2, with and without TLS.
func (s *Server) Serve(ctx context.Context, ln net.Listener) error {
	calls, stopCalls := context.WithCancel(context.WithoutCancel(ctx))
	defer stopCalls()
	server := newHTTP(calls, s.handling.count(s.requireTLS(s.handler)), s.deps.Log)
	server.ConnState = s.connected
	failed := make(chan error, 1)
	var running sync.WaitGroup
	running.Go(func() { failed <- server.Serve(s.deps.TLS.listen(ln)) })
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
		s.deps.Log.Debug("canceled requests at shutdown", "err", err)
	}
	stopCalls()
	_ = server.Close()
	running.Wait()
	s.handling.wait() // they begin what is in the background
	s.background.Wait()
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
		ErrorLog:          slog.NewLogLogger(log.Handler(), slog.LevelDebug), // clients that are gone
		Protocols:         protocols,
		ReadHeaderTimeout: headerTime,
		MaxHeaderBytes:    maxHeader,
		IdleTimeout:       idleTime,
		BaseContext:       func(net.Listener) context.Context { return ctx },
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
		h.mu.Lock()
		if h.ended {
			h.mu.Unlock()
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		h.calls.Add(1)
		h.mu.Unlock()
		defer h.calls.Done()
		next.ServeHTTP(w, r)
	})
}

func (h *handling) wait() {
	h.mu.Lock()
	h.ended = true
	h.mu.Unlock()
	h.calls.Wait()
}
