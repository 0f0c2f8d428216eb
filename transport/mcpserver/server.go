package mcpserver

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"runtime/debug"

	"github.com/modelcontextprotocol/go-sdk/jsonrpc"
	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/internal/mcpmeta"
	"github.com/pawlhq/pawl/transport/rawjson"
)

const (
	// Path is the URL path of the endpoint.
	Path = "/mcp"

	// taskAfter is how long a call waits before it returns a task. handleAfter applies to clients without the tasks
	// extension, and is below the 30 seconds after which many of them give up.
	taskAfter   fsm.Millis = 2000
	handleAfter fsm.Millis = 25_000

	// MaxToolPageBytes ends a page of tools. It is large because some clients read only the first page.
	MaxToolPageBytes = 2 << 20
)

// Server serves the MCP endpoint. It is safe for concurrent use.
type Server struct {
	deps Deps
	sdk  http.Handler
}

// exchange carries an HTTP request through the SDK, whose own contexts have no deadline and no cancellation.
type exchange struct {
	request *http.Request
	wait    *fsm.Millis // the query parameter, or nil
}

type exchangeKey struct{}

// clientOptions holds the properties of a request that decide how a long call is returned.
type clientOptions struct {
	tasks bool // the request declares the tasks extension
	wait  fsm.Millis
}

// New returns a Server that is ready for requests.
func New(deps Deps) *Server {
	s := &Server{deps: deps}
	server := mcp.NewServer(&mcp.Implementation{Name: "pawl", Version: cmp.Or(s.deps.Version, "unknown")}, &mcp.ServerOptions{
		Capabilities: &mcp.ServerCapabilities{Tools: &mcp.ToolCapabilities{}, Extensions: map[string]any{tasksExtension: struct{}{}}},
	})
	server.AddReceivingMiddleware(s.intercept)
	s.addTaskMethods(server)
	s.sdk = mcp.NewStreamableHTTPHandler(func(*http.Request) *mcp.Server { return server }, &mcp.StreamableHTTPOptions{
		Stateless: true, JSONResponse: true, MaxRequestBodyBytes: deps.MaxRequestBytes,
		DisableLocalhostProtection: true, // package mcpserver checks the host, and accepts the configured names of a local proxy
	})
	return s
}

// ServeMessage responds to the JSON-RPC message in body, which the caller has read from r. wait is the longest time
// that a tool call waits for its result. If it is nil, the default depends on the client's capabilities.
func (s *Server) ServeMessage(w http.ResponseWriter, r *http.Request, body []byte, wait *fsm.Millis) {
	inner := r.WithContext(context.WithValue(r.Context(), exchangeKey{}, exchange{request: r, wait: wait}))
	inner.Body = io.NopCloser(bytes.NewReader(body))
	s.sdk.ServeHTTP(w, inner)
}

// RefuseStream responds to a GET with 405, which means that the server sends no notifications.
func (s *Server) RefuseStream(w http.ResponseWriter, r *http.Request) { s.sdk.ServeHTTP(w, r) }

// intercept recovers from panics, because the SDK runs handlers in goroutines that net/http does not protect.
func (s *Server) intercept(next mcp.MethodHandler) mcp.MethodHandler {
	return func(ctx context.Context, method string, req mcp.Request) (res mcp.Result, err error) {
		defer func() {
			if v := recover(); v != nil {
				s.deps.Log.Error("panic in handler", "procedure", method, "panic", v, "stack", string(debug.Stack()))
				res, err = nil, s.protocolError(errors.New("panic in handler"))
			}
		}()
		x, _ := ctx.Value(exchangeKey{}).(exchange)
		switch r := req.(type) {
		case *mcp.ListToolsRequest:
			res, err = s.listTools(x.request.Context(), x.client(r.ClientCapabilities()), cmp.Or(r.Params, &mcp.ListToolsParams{}).Cursor)
		case *mcp.CallToolRequest:
			res, err = s.callTool(x.request.Context(), x.client(r.ClientCapabilities()), r.Params)
		case *mcp.ServerRequest[*taskParams]:
			if !x.client(r.ClientCapabilities()).tasks {
				return nil, errTasksUndeclared
			}
			res, err = next(x.request.Context(), method, req)
		default:
			return next(ctx, method, req)
		}
		if err != nil {
			return nil, s.protocolError(err)
		}
		return res, nil
	}
}

func (x exchange) client(capabilities *mcp.ClientCapabilities) clientOptions {
	c := clientOptions{wait: handleAfter}
	if capabilities != nil && capabilities.Extensions[tasksExtension] != nil {
		c = clientOptions{tasks: true, wait: taskAfter}
	}
	if x.wait != nil {
		c.wait = *x.wait
	}
	return c
}

// protocolError converts an error to a JSON-RPC error whose data has Pawl's error code.
func (s *Server) protocolError(err error) error {
	if converted, ok := errors.AsType[*jsonrpc.Error](err); ok {
		return converted
	}
	f := s.report(err)
	s.deps.Errors.CountRefusal(f.Code)
	e := &jsonrpc.Error{Code: jsonrpc.CodeInternalError, Message: f.Message, Data: rawjson.WithStrings([]byte("{}"), "code", string(f.Code))}
	if f.Definite && f.HTTP < http.StatusTooManyRequests {
		e.Code = jsonrpc.CodeInvalidParams
	}
	return e
}

// report returns the public form of an error, and logs the cause of an internal error.
func (s *Server) report(err error) Fault {
	f := s.deps.Errors.Describe(err)
	if f.Internal {
		s.deps.Log.Error("request failed", "err", err)
	}
	return f
}

// listTools returns the tools that the caller may start. The cursor is the name of the last listed definition.
func (s *Server) listTools(ctx context.Context, client clientOptions, cursor string) (*mcp.ListToolsResult, error) {
	v, err := s.deps.Engine.View(ctx)
	if err != nil {
		return nil, err
	}
	if v.Version() < fsm.Tools {
		return nil, fsm.RequiredFeature(&fsm.StartExecution{Tool: &fsm.ToolCall{}}).Unavailable()
	}
	res, size := &mcp.ListToolsResult{Cacheable: mcp.Cacheable{CacheScope: "private"}, Tools: []*mcp.Tool{}}, 0
	if cursor == "" && !client.tasks {
		res.Tools = handleTools()
	}
	for t := range v.Tools(cursor) {
		if !s.deps.Gate.MayStart(ctx, t.Plan.Name) {
			continue
		}
		if t.Problem != "" {
			s.deps.Log.Warn("omitted an unusable tool", "definition", t.Plan.Name, "reason", t.Problem)
			continue
		}
		if size >= MaxToolPageBytes {
			res.NextCursor = cursor
			break
		}
		input, output := toolInputSchema(v, &t), toolOutputSchema(v, &t)
		tool := &mcp.Tool{Name: t.Name, Description: t.Description, InputSchema: json.RawMessage(rawjson.ValidUTF8(input))}
		tool.Meta = mcp.Meta{mcpmeta.AcceptsKey: true}
		if client.tasks && output != nil { // other clients may receive a handle, which does not fit the schema
			tool.OutputSchema = json.RawMessage(rawjson.ValidUTF8(output))
		}
		res.Tools, cursor, size = append(res.Tools, tool), t.Plan.Name, size+len(input)+len(output)+len(t.Description)
	}
	return res, s.deps.Gate.Reserve(ctx, size)
}

// handleTools returns the tools that replace the tasks extension for clients without it.
func handleTools() []*mcp.Tool {
	schema := json.RawMessage(`{"type":"object","properties":{"handle":{"type":"string","description":"The handle that the call returned."}},"required":["handle"]}`)
	return []*mcp.Tool{
		{Name: def.ResultTool, InputSchema: schema, Annotations: &mcp.ToolAnnotations{ReadOnlyHint: true},
			Description: "Wait for the result of a tool call that is still running. If it returns the handle again, call it again later."},
		{Name: def.CancelTool, InputSchema: schema, Annotations: &mcp.ToolAnnotations{IdempotentHint: true},
			Description: "Cancel a tool call that is still running, and wait for it to end. If the call completes anyway, this returns its result."},
	}
}
