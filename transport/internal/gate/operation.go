package gate

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/internal/apistub"
)

// Operation is one row of Operations: an RPC, a REST route or a mounted path. Each request resolves to
// exactly one operation, and only the handler of that operation serves it.
type Operation struct {
	// Name is the procedure of an RPC, "METHOD /api/path" for a REST route, or the pattern of a mount.
	Name  string
	Reach Reach
	requirement
	Limits

	// New and Mount set the remaining fields.
	Handler http.Handler // nil for a REST route
	RPC     bool
	Stream  bool // the response is a stream
	Duplex  bool // the request is a stream too
}

// Reach declares whether an operation concerns one namespace or the cluster.
type Reach uint8

// The values of Reach.
const (
	// InNamespace gets the Views, the access rules and the stamp of the request's namespace.
	InNamespace Reach = 1 + iota
	// InCluster ignores the request's namespace, and gets those of the default one.
	InCluster
)

// requirement states which callers may use an operation or propose a command.
type requirement struct {
	// Public admits every caller, and ignores credentials.
	Public bool
	// Identifies makes a public operation read the credential, because its response depends on the caller.
	Identifies bool
	// AnyOf lists permissions of which the caller needs one. If it is empty, any valid credential suffices.
	AnyOf []access.Permission
	// Also is a permission that the caller needs in addition.
	Also access.Permission
	// ManagesAccess applies the requirement in the open mode too, and refuses the call without a cluster key.
	ManagesAccess bool
}

// Limits bounds the requests of an operation.
type Limits struct {
	// MaxBytes limits the request body, or each message of a request stream.
	MaxBytes int
	// Timeout applies unless the caller of an RPC sets a deadline. Streams have none.
	Timeout time.Duration
	// Unmetered marks the reports of workers. They are exempt from the request rate limit, and have their own buffer.
	Unmetered bool
	// Uncompressed disables response compression, which does not pay for many small messages.
	Uncompressed bool
}

// missing returns a permission that the bindings do not give to a caller, or "" if they satisfy q. name is
// the definition, event or queue of the call, or "" for any.
func (q *requirement) missing(rs *access.Rules, c *access.Caller, name string) access.Permission {
	if len(q.AnyOf) > 0 && !slices.ContainsFunc(q.AnyOf, func(x access.Permission) bool { return isBound(rs, c, x, name) }) {
		return q.AnyOf[0]
	}
	if q.Also != "" && !rs.Allows(c, q.Also) {
		return q.Also
	}
	return ""
}

func isBound(rs *access.Rules, c *access.Caller, permission access.Permission, name string) bool {
	if name == "" || !permission.TakesPatterns() {
		return rs.Allows(c, permission)
	}
	return rs.AllowsName(c, permission, name)
}

// ServeHTTP serves a mounted path within the operation's timeout. A stream has none.
func (op *Operation) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if op.Stream {
		op.Handler.ServeHTTP(w, r)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), op.Timeout)
	defer cancel()
	op.Handler.ServeHTTP(w, r.WithContext(ctx))
}

// MayUseSpareConnection reports whether an operation must work on a node whose connections are busy. That applies
// to cluster administration and metrics, and to the short calls that report a task or extend its lease.
func (op *Operation) MayUseSpareConnection() bool {
	return op.Unmetered && !op.Stream || op.Name == apistub.ClusterServiceStatusProcedure ||
		slices.Contains(op.AnyOf, access.ClusterRead) || slices.Contains(op.AnyOf, access.ClusterAdmin)
}
