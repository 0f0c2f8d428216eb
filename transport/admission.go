package transport

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/apistub"
	"github.com/pawlhq/pawl/internal/connlimit"
	"github.com/pawlhq/pawl/transport/conductor"
	"github.com/pawlhq/pawl/transport/document"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// lingerTime bounds how long the server waits for the unread body of a request that it has refused.
const lingerTime = time.Second

// resolved attaches the request context. It is the outermost handler.
func (s *Server) resolved(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		req := gate.NewRequest(w, r)
		r = r.WithContext(&req)
		req.CutNamespacePrefix(r)
		s.router.resolve(&req, r)
		next.ServeHTTP(w, r)
	})
}

// admitted passes on only the requests that the gate admits. No byte of a body has been read at this point.
func (s *Server) admitted(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		req := gate.RequestOf(r.Context())
		switch err := s.node.Gate.Admit(req, r); {
		case err == nil:
			next.ServeHTTP(w, r)
		case isScrapeWithCredential(r) && errors.Is(err, gate.ErrRulesUnknown) && !s.node.Gate.HasUsableRules():
			writeMinimalMetrics(w, s.node.Deps.Version)
		case req.IsAdmitted() || !req.IsAnonymous():
			s.refuseAndDrain(w, r, err)
		default:
			s.refuseUnread(w, r, err)
		}
	})
}

// refuseAndDrain refuses a request and discards its body, so that the connection stays usable.
func (s *Server) refuseAndDrain(w http.ResponseWriter, r *http.Request, err error) {
	s.bodies(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.node.Refuse(w, r, err) })).ServeHTTP(w, r)
}

// refuseUnread refuses the request of an unauthenticated caller without waiting for its body. HTTP/1 cannot
// skip a body, so the connection is closed.
func (s *Server) refuseUnread(w http.ResponseWriter, r *http.Request, err error) {
	if r.ProtoMajor == 1 && r.ContentLength != 0 {
		w.Header().Set("Connection", "close")
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(lingerTime)) // fails only for a test's writer
	}
	s.node.Refuse(w, r, err)
}

// dispatch passes a request to the handler of its operation.
func (s *Server) dispatch() http.Handler {
	others := s.limitBody(s.router)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if req := gate.RequestOf(r.Context()); req.IsREST {
			s.node.REST.Serve(w, r, req.Route, conductor.Limits{MaxBytes: req.Op.MaxBytes, Timeout: req.Op.Timeout})
			return
		}
		// An earlier REST response on the same connection may have left its write deadline.
		_ = http.NewResponseController(w).SetWriteDeadline(time.Time{})
		slow := pace(w)
		defer slow.late.Stop()
		others.ServeHTTP(slow, r)
	})
}

// MetricsHandler serves only GET /metrics, without authentication. It is for a port that only the monitoring
// system can reach.
func (s *Server) MetricsHandler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", s.node.REST)
	return s.guard(mux)
}

// bodies bounds what clients send, whatever service it is for: each body in time, and all
// together in what is held of them. What is packed counts as it is unpacked.
func (s *Server) bodies(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Body == nil || r.Body == http.NoBody {
			next.ServeHTTP(w, r)
			return
		}
		op, buffer := gate.RequestOf(r.Context()).Op, s.uploads
		if op.Unmetered {
			buffer = s.reports
		}
		buffer.Serve(next, w, r, wire.BodyOptions{MaxBytes: op.MaxBytes, Stream: op.Duplex, KeepEncoding: gate.IsDelivery(r.URL.Path)})
	})
}

// limitBody reads the body of a request that is no stream, so that one that is too large is
// refused with its size and in the words of the protocol.
func (s *Server) limitBody(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if wire.IsFramed(r) || r.Body == nil || r.Body == http.NoBody {
			next.ServeHTTP(w, r)
			return
		}
		most := gate.RequestOf(r.Context()).Op.MaxBytes
		if r.ContentLength > int64(most) {
			s.node.Refuse(w, r, wire.BodyError(&document.TooLargeError{Size: r.ContentLength, Most: most}))
			return
		}
		raw, err := document.Read(r.Body, most)
		if err != nil {
			s.node.Refuse(w, r, wire.BodyError(err))
			return
		}
		whole := *r
		whole.Body, whole.ContentLength = io.NopCloser(bytes.NewReader(raw)), int64(len(raw))
		next.ServeHTTP(w, &whole)
	})
}

var errTooManyConnections = &fsm.OverloadedError{
	Reason: "too many connections to this node have a request in flight; see the setting max_connections", RetryAfter: wire.RetrySoon}

// holdConnection keeps the connection limit from closing a connection during an authorized request. It runs after
// the gate. Public operations get no such protection, because any client could use them to occupy every connection.
func (s *Server) holdConnection(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		req, conn := gate.RequestOf(r.Context()), connlimit.FromContext(r.Context())
		switch {
		case !req.IsAdmitted():
			conn.Touch()
		case conn.Acquire(req.Op.MayUseSpareConnection()):
			defer conn.Release()
		default:
			s.refuseAndDrain(w, r, errTooManyConnections)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// clusterHeader carries a cluster id: in a request the one that the client expects, and in a response
// the node's own.
const clusterHeader = "Pawl-Cluster"

// developmentHeader marks the responses of "pawl dev". Its cluster id changes at a restart, and clients may adopt the new one.
const developmentHeader = "Pawl-Development"

// protocolHeader tells a client that its status call arrived over HTTP/1, which cannot carry
// bidirectional streams. Behind a proxy, the client cannot see that itself.
const protocolHeader = "Pawl-Protocol"

// pinned refuses requests that are meant for another cluster. An address can lead to a different cluster
// behind a tunnel, after a restore, or when it is reused. Requests without the header are served.
func (s *Server) pinned(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		own, want := s.node.ClusterID(), r.Header.Get(clusterHeader)
		if own != "" {
			w.Header().Set(clusterHeader, own)
		}
		if s.development {
			w.Header().Set(developmentHeader, "true")
		}
		if r.ProtoMajor < 2 && r.URL.Path == apistub.ClusterServiceStatusProcedure {
			w.Header().Set(protocolHeader, r.Proto)
		}
		switch {
		case want == "" || want == own:
			next.ServeHTTP(w, r)
		case own == "": // the node could still join any cluster
			s.refuseAndDrain(w, r, fsm.ErrNoLeader)
		default:
			s.refuseAndDrain(w, r, &fsm.Rejection{Code: wire.CodeWrongCluster,
				Message: "this node belongs to cluster " + own + ", but the request is for cluster " + strconv.Quote(want[:min(len(want), wire.MaxShownID)])})
		}
	})
}
