package apistub

import (
	"context"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// clientBuilder creates the clients of the RPCs of one service.
type clientBuilder struct {
	methods    protoreflect.MethodDescriptors
	httpClient connect.HTTPClient
	serviceURL string
	options    connect.ClientOption
}

func newClientBuilder(service protoreflect.ServiceDescriptor, httpClient connect.HTTPClient, baseURL string, options []connect.ClientOption) *clientBuilder {
	serviceURL := strings.TrimRight(baseURL, "/") + "/" + string(service.FullName()) + "/"
	return &clientBuilder{service.Methods(), httpClient, serviceURL, connect.WithClientOptions(options...)}
}

// stream returns the arguments of connect.NewClient for an RPC.
func (b *clientBuilder) stream(name protoreflect.Name, level connect.IdempotencyLevel) (connect.HTTPClient, string, connect.ClientOption) {
	return b.httpClient, b.serviceURL + string(name),
		connect.WithClientOptions(connect.WithSchema(b.methods.ByName(name)), connect.WithIdempotency(level), b.options)
}

// unary returns the client of an RPC whose response has the type of prototype.
func (b *clientBuilder) unary(name protoreflect.Name, level connect.IdempotencyLevel, prototype proto.Message) unaryClient {
	httpClient, url, options := b.stream(name, level)
	return unaryClient{connect.NewClient[envelope, envelope](httpClient, url,
		connect.WithCodec(binaryCodec{}),
		connect.WithInterceptors(connect.UnaryInterceptorFunc(outermostOnClient)),
		options,
		connect.WithInterceptors(connect.UnaryInterceptorFunc(innermostOnClient)),
		connect.WithResponseInitializer(initializer(prototype)),
	)}
}

// outermostOnClient exposes the request's message, and restores the response type that Connect expects.
func outermostOnClient(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, req connect.AnyRequest) (connect.AnyResponse, error) {
		res, err := next(ctx, request{req.(*connect.Request[envelope])})
		if err != nil {
			return nil, err
		}
		if received, ok := res.(response); ok {
			return received.Response, nil
		}
		return newResponse(res.Any().(proto.Message)), nil // An interceptor has replaced the response.
	}
}

// innermostOnClient exposes the response's message.
func innermostOnClient(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, req connect.AnyRequest) (connect.AnyResponse, error) {
		res, err := next(ctx, req)
		if res == nil {
			return nil, err
		}
		return response{res.(*connect.Response[envelope])}, err
	}
}

type unaryClient struct {
	client *connect.Client[envelope, envelope]
}

// call is not inlined, because each generated method would get a copy.
//
//go:noinline
func (c unaryClient) call(ctx context.Context, req proto.Message) (proto.Message, error) {
	res, err := c.client.CallUnary(ctx, newRequest(req))
	if err != nil {
		return nil, err
	}
	return res.Msg.open(), nil
}
