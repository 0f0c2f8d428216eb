// Package apistub provides the Connect clients and handlers of the public API for the server, the CLI and the Go SDK.
// They speak the same wire protocol as those of the public package apiv1connect, but compile much faster.
// apiv1connect instantiates Connect's generic types for each RPC, whereas all unary RPCs here share one instantiation.
// Streams keep their own instantiations, because Connect's stream types are part of the public interfaces.
//
// The constructors accept Connect's options, with these restrictions for unary RPCs:
//
//   - An interceptor gets the generated message from the method Any. It cannot convert a request or a response to
//     *connect.Request[T] or *connect.Response[T].
//   - A custom codec decodes into a wrapper, and must access it as a proto.Message.
//   - Message initializers are not supported.
//
// tools/protogen generates services.go.
package apistub
