package transport

import (
	"net/http"
	"slices"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/internal/apistub"
	"github.com/pawlhq/pawl/internal/connlimit"
)

var errTooManyConnections = &fsm.OverloadedError{
	Reason: "too many connections to this node have a request in flight; see the setting max_connections", RetryAfter: retrySoon}

// holdConnection keeps the connection limit from closing a connection during an authorized request. It runs after
// the gate. Public operations get no such protection, because any client could use them to occupy every connection.
func (s *Server) holdConnection(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		req, conn := requestOf(r.Context()), connlimit.FromContext(r.Context())
		switch {
		case !req.isAdmitted():
			conn.Touch()
		case conn.Acquire(req.op.mayUseSpareConnection()):
			defer conn.Release()
		default:
			s.refuseAndDrain(w, r, errTooManyConnections)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// mayUseSpareConnection reports whether an operation must work on a node whose connections are busy. That applies
// to cluster administration and metrics, and to the short calls that report a task or extend its lease.
func (op *operation) mayUseSpareConnection() bool {
	return op.unmetered && !op.stream || op.name == apistub.ClusterServiceStatusProcedure ||
		slices.Contains(op.anyOf, access.ClusterRead) || slices.Contains(op.anyOf, access.ClusterAdmin)
}
