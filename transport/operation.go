package transport

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/conductor"
)

// operation is one row of operationTable: an RPC, a REST route or a mounted path. Each request resolves to
// exactly one operation, and only the handler of that operation serves it.
type operation struct {
	// name is the procedure of an RPC, "METHOD /api/path" for a REST route, or the pattern of a mount.
	name string
	requirement
	limits

	// New and Mount set the remaining fields.
	handler http.Handler // nil for a REST route
	rpc     bool
	stream  bool // the response is a stream
	duplex  bool // the request is a stream too
}

// requirement states which callers may use an operation or propose a command.
type requirement struct {
	// public admits every caller, and ignores credentials.
	public bool
	// identifies makes a public operation read the credential, because its response depends on the caller.
	identifies bool
	// anyOf lists permissions of which the caller needs one. If it is empty, any valid credential suffices.
	anyOf []access.Permission
	// also is a permission that the caller needs in addition.
	also access.Permission
	// managesAccess applies the requirement in the open mode too, and refuses the call without a cluster key.
	managesAccess bool
}

// limits bounds the requests of an operation.
type limits struct {
	// maxBytes limits the request body, or each message of a request stream.
	maxBytes int
	// timeout applies unless the caller of an RPC sets a deadline. Streams have none.
	timeout time.Duration
	// unmetered marks the reports of workers. They are exempt from the request rate limit, and have their own buffer.
	unmetered bool
	// uncompressed disables response compression, which does not pay for many small messages.
	uncompressed bool
}

// missing returns a permission that the bindings do not give to a caller, or "" if they satisfy q. name is
// the definition, event or queue of the call, or "" for any.
func (q *requirement) missing(rs *access.Rules, c *access.Caller, name string) access.Permission {
	if len(q.anyOf) > 0 && !slices.ContainsFunc(q.anyOf, func(x access.Permission) bool { return isBound(rs, c, x, name) }) {
		return q.anyOf[0]
	}
	if q.also != "" && !rs.Allows(c, q.also) {
		return q.also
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
func (op *operation) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if op.stream {
		op.handler.ServeHTTP(w, r)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), op.timeout)
	defer cancel()
	op.handler.ServeHTTP(w, r.WithContext(ctx))
}

// router resolves requests to operations. It is immutable once the server serves.
type router struct {
	byName map[string]*operation
	mounts *http.ServeMux // every registered handler is an *operation
	rest   *conductor.API
}

// newRouter indexes the table. It panics if a REST route has no row, or if a name has two.
func newRouter(table []operation, rest *conductor.API) *router {
	rt := &router{byName: make(map[string]*operation, len(table)), mounts: http.NewServeMux(), rest: rest}
	for i := range table {
		if rt.byName[table[i].name] != nil {
			panic("transport: the operation table has two rows for " + table[i].name)
		}
		rt.byName[table[i].name] = &table[i]
	}
	for _, name := range conductor.Operations() {
		rt.row(name)
	}
	return rt
}

// row returns the row with a name. A missing row is a programming error that stops the start.
func (rt *router) row(name string) *operation {
	op := rt.byName[name]
	if op == nil {
		panic("transport: " + name + " has no row in the operation table (operation_table.go)")
	}
	return op
}

// service builds the handler of a Connect service, and returns it with its path prefix.
type service func(...connect.HandlerOption) (prefix string, h http.Handler)

// serviceOf adapts a generated constructor. The returned function takes the implementation.
func serviceOf[T any](build func(T, ...connect.HandlerOption) (string, http.Handler)) func(T) service {
	return func(implementation T) service {
		return func(options ...connect.HandlerOption) (string, http.Handler) {
			return build(implementation, options...)
		}
	}
}

// lazyHandler builds the handler at its first request. A service has one handler for each set of limits, and building
// all of them would be the most expensive part of starting an empty node.
func (build service) lazyHandler(options ...connect.HandlerOption) http.Handler {
	handler := sync.OnceValue(func() http.Handler {
		_, h := build(options...)
		return h
	})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { handler().ServeHTTP(w, r) })
}

// addProcedures gives the row of every RPC in the API's descriptors a handler with the row's limits.
func (rt *router) addProcedures(services []service, common []connect.HandlerOption) {
	type variant struct {
		prefix string
		limits limits
	}
	byPrefix, built := map[string]service{}, map[variant]http.Handler{}
	for _, build := range services {
		prefix, _ := build()
		byPrefix[prefix] = build
	}
	for _, method := range apiMethods() {
		prefix := "/" + string(method.Parent().FullName()) + "/"
		op := rt.row(prefix + string(method.Name()))
		op.rpc, op.stream, op.duplex = true, method.IsStreamingServer(), method.IsStreamingClient()
		key, compressMin := variant{prefix, op.limits}, compressFrom
		if op.uncompressed {
			compressMin = neverCompress
		}
		if byPrefix[prefix] == nil {
			panic("transport: " + op.name + " has no service in service.All")
		}
		if built[key] == nil {
			built[key] = byPrefix[prefix].lazyHandler(append(slices.Clip(common), connect.WithReadMaxBytes(op.maxBytes), connect.WithCompressMinBytes(compressMin))...)
		}
		op.handler = built[key]
	}
}

// apiMethods returns the RPCs of all services of the public API.
func apiMethods() (methods []protoreflect.MethodDescriptor) {
	protoregistry.GlobalFiles.RangeFilesByPackage(apiv1.File_pawl_api_v1_cluster_proto.Package(), func(f protoreflect.FileDescriptor) bool {
		for i := range f.Services().Len() {
			list := f.Services().Get(i).Methods()
			for j := range list.Len() {
				methods = append(methods, list.Get(j))
			}
		}
		return true
	})
	return methods
}

// ConsoleFile marks the handler of a page or an asset of the console. Such a handler serves static content,
// so all of them share one public row.
type ConsoleFile struct{ http.Handler }

func (rt *router) mount(pattern string, h http.Handler) {
	name := pattern
	if _, static := h.(ConsoleFile); static && strings.HasPrefix(pattern, "GET ") {
		name = consoleFiles
	}
	op := *rt.row(name)
	op.handler = h
	rt.mounts.Handle(pattern, &op)
}

// resolve sets the operation of a request. A request that matches no route gets the operation unrouted,
// and its only possible responses are a redirect and an error.
func (rt *router) resolve(req *request, r *http.Request) {
	req.op = &unrouted
	if req.isREST = isREST(r.URL.Path); req.isREST {
		if req.route = rt.rest.Match(r); req.route.Operation() != "" {
			req.op = rt.row(req.route.Operation())
		}
		return
	}
	if op := rt.byName[r.URL.Path]; op != nil && op.rpc {
		req.op = op
		return
	}
	h, _ := rt.mounts.Handler(r)
	if op, ok := h.(*operation); ok {
		req.op = op
	}
}

// ServeHTTP serves a resolved request that is not for the REST API.
func (rt *router) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if op := requestOf(r.Context()).op; op.rpc {
		op.handler.ServeHTTP(w, r)
		return
	}
	rt.mounts.ServeHTTP(w, r)
}
