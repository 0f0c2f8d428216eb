package apistub

import (
	"context"
	"errors"
	"net/http"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// serviceHandler routes requests to the RPCs of one service.
type serviceHandler struct {
	methods protoreflect.MethodDescriptors
	prefix  string
	options connect.HandlerOption
	byPath  map[string]*connect.Handler
}

func newServiceHandler(service protoreflect.ServiceDescriptor, options []connect.HandlerOption) *serviceHandler {
	prefix := "/" + string(service.FullName()) + "/"
	return &serviceHandler{service.Methods(), prefix, connect.WithHandlerOptions(options...), map[string]*connect.Handler{}}
}

func (h *serviceHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if handler := h.byPath[r.URL.Path]; handler != nil {
		handler.ServeHTTP(w, r)
	} else {
		http.NotFound(w, r)
	}
}

func (h *serviceHandler) optionsOf(name protoreflect.Name, level connect.IdempotencyLevel) connect.HandlerOption {
	return connect.WithHandlerOptions(connect.WithSchema(h.methods.ByName(name)), connect.WithIdempotency(level), h.options)
}

// unaryMethod calls a method of a service implementation.
type unaryMethod func(context.Context, proto.Message) (proto.Message, error)

// addUnary adds an RPC whose request has the type of prototype. The innermost interceptor calls the method,
// because Connect's own last step accepts only the original request type.
func (h *serviceHandler) addUnary(name protoreflect.Name, level connect.IdempotencyLevel, prototype proto.Message, method unaryMethod) {
	path := h.prefix + string(name)
	innermost := func(connect.UnaryFunc) connect.UnaryFunc { return method.call }
	h.byPath[path] = connect.NewUnaryHandler[envelope, envelope](path, nil,
		connect.WithCodec(binaryCodec{}),
		connect.WithInterceptors(connect.UnaryInterceptorFunc(outermostOnServer)),
		h.optionsOf(name, level),
		connect.WithInterceptors(connect.UnaryInterceptorFunc(innermost)),
		connect.WithRequestInitializer(initializer(prototype)),
	)
}

// outermostOnServer exposes the request's message.
func outermostOnServer(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, req connect.AnyRequest) (connect.AnyResponse, error) {
		return next(ctx, request{req.(*connect.Request[envelope])})
	}
}

func (method unaryMethod) call(ctx context.Context, req connect.AnyRequest) (connect.AnyResponse, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	res, err := method(ctx, req.Any().(proto.Message))
	if err != nil {
		return nil, err
	}
	return response{newResponse(res)}, nil
}

// unimplemented is not inlined, because each generated method would get a copy.
//
//go:noinline
func unimplemented(method string) error {
	return connect.NewError(connect.CodeUnimplemented, errors.New(method+" is not implemented"))
}
