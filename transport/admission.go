package transport

import (
	"errors"
	"net/http"
	"time"

	"github.com/pawlhq/pawl/transport/conductor"
)

// lingerTime bounds how long the server waits for the unread body of a request that it has refused.
const lingerTime = time.Second

// resolved attaches the request context. It is the outermost handler.
func (s *Server) resolved(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		req := newRequest(w, r)
		s.router.resolve(&req, r)
		next.ServeHTTP(w, r.WithContext(&req))
	})
}

// admitted passes on only the requests that the gate admits. No byte of a body has been read at this point.
func (s *Server) admitted(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		req := requestOf(r.Context())
		switch err := s.node.gate.admit(req, r); {
		case err == nil:
			next.ServeHTTP(w, r)
		case isScrapeWithCredential(r) && errors.Is(err, errRulesUnknown) && !s.node.gate.hasUsableRules():
			writeMinimalMetrics(w, s.node.deps.Version)
		case req.isAdmitted() || !req.isAnonymous():
			s.refuseAndDrain(w, r, err)
		default:
			s.refuseUnread(w, r, err)
		}
	})
}

// refuseAndDrain refuses a request and discards its body, so that the connection stays usable.
func (s *Server) refuseAndDrain(w http.ResponseWriter, r *http.Request, err error) {
	s.bodies(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.node.refuse(w, r, err) })).ServeHTTP(w, r)
}

// refuseUnread refuses the request of an unauthenticated caller without waiting for its body. HTTP/1 cannot
// skip a body, so the connection is closed.
func (s *Server) refuseUnread(w http.ResponseWriter, r *http.Request, err error) {
	if r.ProtoMajor == 1 && r.ContentLength != 0 {
		w.Header().Set("Connection", "close")
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(lingerTime)) // fails only for a test's writer
	}
	s.node.refuse(w, r, err)
}

// dispatch passes a request to the handler of its operation.
func (s *Server) dispatch() http.Handler {
	others := s.limitBody(s.router)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if req := requestOf(r.Context()); req.isREST {
			s.node.rest.Serve(w, r, req.route, conductor.Limits{MaxBytes: req.op.maxBytes, Timeout: req.op.timeout})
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
	mux.Handle("GET /metrics", s.node.rest)
	return s.guard(mux)
}
