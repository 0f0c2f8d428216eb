package transport

import (
	"net/http"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/conductor"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/service"
)

// router resolves requests to operations. It is immutable once the server serves.
type router struct {
	byName map[string]*gate.Operation
	mounts *http.ServeMux // every registered handler is an *operation
	rest   *conductor.API
}

// newRouter indexes the table. It panics if a REST route has no row, or if a name has two.
func newRouter(table []gate.Operation, rest *conductor.API) *router {
	rt := &router{byName: make(map[string]*gate.Operation, len(table)), mounts: http.NewServeMux(), rest: rest}
	for i := range table {
		if rt.byName[table[i].Name] != nil {
			panic("transport: the operation table has two rows for " + table[i].Name)
		}
		rt.byName[table[i].Name] = &table[i]
	}
	for _, name := range conductor.Operations() {
		rt.row(name)
	}
	return rt
}

// row returns the row with a name. A missing row is a programming error that stops the start.
func (rt *router) row(name string) *gate.Operation {
	op := rt.byName[name]
	if op == nil {
		panic("transport: " + name + " has no row in the operation table (internal/gate/operation_table.go)")
	}
	return op
}

// addProcedures gives the row of every RPC in the API's descriptors a handler with the row's limits.
func (rt *router) addProcedures(services []service.Constructor, common []connect.HandlerOption) {
	type variant struct {
		prefix string
		limits gate.Limits
	}
	byPrefix, built := map[string]service.Constructor{}, map[variant]http.Handler{}
	for _, build := range services {
		prefix, _ := build()
		byPrefix[prefix] = build
	}
	for _, method := range apiMethods() {
		prefix := "/" + string(method.Parent().FullName()) + "/"
		op := rt.row(prefix + string(method.Name()))
		op.RPC, op.Stream, op.Duplex = true, method.IsStreamingServer(), method.IsStreamingClient()
		key, compressMin := variant{prefix, op.Limits}, compressFrom
		if op.Uncompressed {
			compressMin = neverCompress
		}
		if byPrefix[prefix] == nil {
			panic("transport: " + op.Name + " has no service in service.All")
		}
		if built[key] == nil {
			built[key] = byPrefix[prefix].LazyHandler(append(slices.Clip(common), connect.WithReadMaxBytes(op.MaxBytes), connect.WithCompressMinBytes(compressMin))...)
		}
		op.Handler = built[key]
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
		name = gate.ConsoleFiles
	}
	op := *rt.row(name)
	op.Handler = h
	rt.mounts.Handle(pattern, &op)
}

// resolve sets the operation of a request. A request that matches no route gets the operation unrouted,
// and its only possible responses are a redirect and an error.
func (rt *router) resolve(req *gate.Request, r *http.Request) {
	req.Op = &gate.Unrouted
	if req.IsREST = gate.IsREST(r.URL.Path); req.IsREST {
		if req.Route = rt.rest.Match(r); req.Route.Operation() != "" {
			req.Op = rt.row(req.Route.Operation())
		}
		return
	}
	if op := rt.byName[r.URL.Path]; op != nil && op.RPC {
		req.Op = op
		return
	}
	h, _ := rt.mounts.Handler(r)
	if op, ok := h.(*gate.Operation); ok {
		req.Op = op
	}
}

// ServeHTTP serves a resolved request that is not for the REST API.
func (rt *router) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch req := gate.RequestOf(r.Context()); {
	case req.Op.RPC:
		req.Op.Handler.ServeHTTP(w, r)
	case req.Op == &gate.Unrouted && req.SelectedPrefix() != "": // A redirect would lose the namespace.
		http.NotFound(w, r)
	default:
		rt.mounts.ServeHTTP(w, r)
	}
}
