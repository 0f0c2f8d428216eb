package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"connectrpc.com/connect"
	"connectrpc.com/grpchealth"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/meter"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// Starting answers for a node that is not there yet: a probe learns that the process lives
// and what it waits for, and every other call is told at once to go elsewhere or to come
// again.
type Starting struct {
	server *http.Server
	ln     *lent
	served chan struct{}
}

// DeadlineListener is a listener whose Accept can be interrupted without closing it, such as a *net.TCPListener.
type DeadlineListener interface {
	net.Listener
	SetDeadline(time.Time) error
}

// handOver bounds how long the answers under way may take when the node takes over.
const handOver = 200 * time.Millisecond

// AnswerStarting answers calls on ln until Close, which leaves ln open. waits tells what the
// start waits for, and is called by any goroutine. metrics answers requests for the metrics. It is nil
// on a node with a cluster key, which refuses anonymous scrapers and sends the others only its version and readiness.
func AnswerStarting(ln DeadlineListener, tls TLS, version string, log *slog.Logger, waits func() string, metrics http.Handler) *Starting {
	stub := &Server{
		node: buildNode(&Deps{Cluster: alone(ln.Addr().String()), Version: version, Log: log}), tls: tls,
		checks: []Check{{Name: "cluster", Run: func(context.Context) error { return errors.New(waits()) }}},
	}
	stub.node.REST = stub.conductor()
	s := &Starting{ln: &lent{ln}, served: make(chan struct{})}
	s.server = newHTTP(context.Background(), stub.requireTLS(stub.starting(waits, metrics)), log)
	go func() {
		defer close(s.served)
		if err := s.server.Serve(tls.listen(s.ln)); !errors.Is(err, http.ErrServerClosed) {
			log.Warn("failed to serve health probes during startup", "err", err)
		}
	}()
	return s
}

// Close ends the answers, so that the node itself may serve on the listener. It may be
// called more than once.
func (s *Starting) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), handOver)
	defer cancel()
	_ = s.server.Shutdown(ctx) // what is not done by then is cut off
	_ = s.server.Close()
	<-s.served
	_ = s.ln.SetDeadline(time.Time{}) // it only fails when the listener is closed
}

// stateless are the paths of Conductor's API that tell of the node alone.
var stateless = map[string]bool{
	"/health": true, "/api/health": true, "/actuator/health": true, "/actuator/info": true, "/api/version": true, "/api-docs": true,
}

// starting serves what can be said without a state, and refuses all else.
func (s *Server) starting(waits func() string, metrics http.Handler) http.Handler {
	api, calls := s.node.REST, connect.NewErrorWriter()
	mux := http.NewServeMux()
	mux.HandleFunc("GET /livez", s.livez)
	mux.HandleFunc("GET /readyz", s.readyz)
	mux.Handle(grpchealth.NewHandler(health{s}))
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		err := fmt.Errorf("%w: the node is starting: %s", fsm.ErrNoLeader, waits())
		f := wire.Describe(err)
		switch {
		case asksForMetrics(r) && metrics != nil:
			metrics.ServeHTTP(w, r)
		case isScrapeWithCredential(r):
			writeMinimalMetrics(w, s.node.Deps.Version)
		case stateless[r.URL.Path]:
			api.ServeHTTP(w, r)
		case gate.IsREST(r.URL.Path):
			api.Refuse(w, err)
		case strings.HasPrefix(r.URL.Path, "/pawl."):
			_ = calls.Write(w, r, f.ConnectError()) // the client has gone: nobody to tell
		case wire.IsEventSource(r):
			(&wire.EventWriter{W: w}).Fail(&f)
		default:
			w.Header().Set("Retry-After", f.RetrySeconds())
			http.Error(w, f.Message, f.HTTP)
		}
	})
	return mux
}

// lent is a listener that outlives the server that closes it.
type lent struct{ DeadlineListener }

// Accept gives the next connection, or net.ErrClosed after Close.
func (l *lent) Accept() (net.Conn, error) {
	c, err := l.DeadlineListener.Accept()
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return nil, net.ErrClosed
	}
	return c, err
}

// Close ends Accept.
func (l *lent) Close() error { return l.SetDeadline(time.Unix(1, 0)) }

// alone is the Cluster of a node that knows no other: its own address.
type alone string

// Status shows the node itself.
func (a alone) Status() node.ClusterStatus {
	return node.ClusterStatus{Members: []node.Member{{ClientAddr: string(a), Self: true, Alive: true}}}
}

// Transfer has nobody to hand anything to.
func (alone) Transfer(context.Context, fsm.NodeID) (fsm.NodeID, error) {
	return fsm.NodeID{}, fsm.ErrNoLeader
}

// Find knows nobody.
func (alone) Find(string, string) (fsm.NodeID, error) { return fsm.NodeID{}, fsm.ErrNoLeader }

// Token has no cluster to let anybody into.
func (alone) Token(context.Context, time.Duration) (string, error) { return "", fsm.ErrNoLeader }

// Change has no members.
func (alone) Change(context.Context, *fsm.ChangeMember, bool) ([]string, string, error) {
	return nil, "", fsm.ErrNoLeader
}

// Resize has no cluster to resize.
func (alone) Resize(context.Context, node.ResizeRequest) (node.ResizeResult, error) {
	return node.ResizeResult{}, fsm.ErrNoLeader
}

// Adrift is never closed: there are no clients yet.
func (alone) Adrift() <-chan struct{} { return nil }

// LeaderAddr is not known.
func (alone) LeaderAddr() string { return "" }

// writeMinimalMetrics answers a scraper whose credential the node cannot check yet. The credential may be invalid, so
// the response has only the version and the readiness, which /api/version and /readyz show to every caller.
func writeMinimalMetrics(w http.ResponseWriter, version string) {
	writeMetrics(w, meter.TextWithoutProcess, []meter.Sample{meter.Build.Is(1, version), meter.NodeReady.Holds(false)})
}

// StartingMetrics serves the metrics of a node that has not opened its cluster yet: those of the process, and
// those that own returns. It checks the host name, but no credential.
func StartingMetrics(hosts Hosts, version string, own func() []meter.Sample) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := hosts.check(r); err != nil {
			f := wire.Describe(err)
			http.Error(w, f.Message, f.HTTP)
			return
		}
		writeMetrics(w, meter.Text, append(own(), meter.Build.Is(1, version), meter.NodeReady.Holds(false), meter.LeaderKnown.Holds(false)))
	})
}

func writeMetrics(w http.ResponseWriter, format func([]meter.Sample) (string, error), samples []meter.Sample) {
	text, err := format(samples)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	_, _ = io.WriteString(w, text) // fails only if the client has disconnected
}

func asksForMetrics(r *http.Request) bool {
	return r.Method == http.MethodGet && (r.URL.Path == "/metrics" || r.URL.Path == "/actuator/prometheus")
}

// isScrapeWithCredential reports whether a request for the metrics presents a token or a client certificate.
func isScrapeWithCredential(r *http.Request) bool {
	return asksForMetrics(r) && (r.Header.Get("Authorization") != "" || r.Header.Get("X-Authorization") != "" || gate.CertificateCaller(r.TLS) != nil)
}
