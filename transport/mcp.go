package transport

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
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/def"
)

// The SDK implements the Model Context Protocol without sessions, so any node can serve any request. Tools are not
// registered with the SDK, because they depend on the View and on the caller. A middleware serves them instead.

const (
	mcpPath        = "/mcp"
	mcpRoute       = "POST " + mcpPath
	mcpStreamRoute = "GET " + mcpPath

	// taskAfter is how long a call waits before it returns a task. handleAfter applies to clients without the tasks
	// extension, and is below the 30 seconds after which many of them give up.
	taskAfter   fsm.Millis = 2000
	handleAfter fsm.Millis = 25_000

	// maxToolPageBytes ends a page of tools. It is large because some clients read only the first page.
	maxToolPageBytes = 2 << 20
)

// mcpServer serves the MCP endpoint.
type mcpServer struct {
	s   *Server
	sdk http.Handler
}

// mcpExchange carries an HTTP request through the SDK, whose own contexts have no deadline and no cancellation.
type mcpExchange struct {
	request *http.Request
	wait    *fsm.Millis // the query parameter, or nil
}

type mcpExchangeKey struct{}

// mcpClient holds the properties of a request that decide how a long call is returned.
type mcpClient struct {
	tasks bool // the request declares the tasks extension
	wait  fsm.Millis
}

func (s *Server) mountMCP() {
	m := &mcpServer{s: s}
	server := mcp.NewServer(&mcp.Implementation{Name: "pawl", Version: cmp.Or(s.deps.Version, "unknown")}, &mcp.ServerOptions{
		Capabilities: &mcp.ServerCapabilities{Tools: &mcp.ToolCapabilities{}, Extensions: map[string]any{tasksExtension: struct{}{}}},
	})
	server.AddReceivingMiddleware(m.intercept)
	m.addTaskMethods(server)
	m.sdk = mcp.NewStreamableHTTPHandler(func(*http.Request) *mcp.Server { return server }, &mcp.StreamableHTTPOptions{
		Stateless: true, JSONResponse: true, MaxRequestBodyBytes: MaxRequestBytes,
		DisableLocalhostProtection: true, // Server.guard checks the host, and accepts the configured names of a local proxy
	})
	s.Mount(mcpRoute, m)
	s.Mount(mcpStreamRoute, m.sdk) // responds with 405, which means that the server sends no notifications
	s.Mount(resourceMetadataRoute, http.HandlerFunc(s.serveResourceMetadata))
}

// ServeHTTP passes one message to the SDK. It refuses a batch, which would count as one request in every limit.
func (m *mcpServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p, err := parseCallParameters(r.URL.RawQuery, "wait")
	body, _ := io.ReadAll(r.Body) // limitBody has buffered it
	if bytes.HasPrefix(bytes.TrimSpace(body), []byte("[")) {
		err = badField("body", "must be one JSON-RPC message; batches are not supported")
	}
	if err != nil {
		m.s.refuse(w, r, err)
		return
	}
	x := mcpExchange{request: r}
	if r.URL.Query().Has("wait") {
		x.wait = &p.wait
	}
	inner := r.WithContext(context.WithValue(r.Context(), mcpExchangeKey{}, x))
	inner.Body = io.NopCloser(bytes.NewReader(body))
	m.sdk.ServeHTTP(w, inner)
}

// intercept recovers from panics, because the SDK runs handlers in goroutines that net/http does not protect.
func (m *mcpServer) intercept(next mcp.MethodHandler) mcp.MethodHandler {
	return func(ctx context.Context, method string, req mcp.Request) (res mcp.Result, err error) {
		defer func() {
			if v := recover(); v != nil {
				m.s.deps.Log.Error("panic in handler", "procedure", method, "panic", v, "stack", string(debug.Stack()))
				res, err = nil, m.protocolError(&panicError{v})
			}
		}()
		x, _ := ctx.Value(mcpExchangeKey{}).(mcpExchange)
		switch r := req.(type) {
		case *mcp.ListToolsRequest:
			res, err = m.listTools(x.request.Context(), x.client(r.ClientCapabilities()), cmp.Or(r.Params, &mcp.ListToolsParams{}).Cursor)
		case *mcp.CallToolRequest:
			res, err = m.callTool(x.request.Context(), x.client(r.ClientCapabilities()), r.Params)
		case *mcp.ServerRequest[*taskParams]:
			if !x.client(r.ClientCapabilities()).tasks {
				return nil, errTasksUndeclared
			}
			res, err = next(x.request.Context(), method, req)
		default:
			return next(ctx, method, req)
		}
		if err != nil {
			return nil, m.protocolError(err)
		}
		return res, nil
	}
}

func (x mcpExchange) client(capabilities *mcp.ClientCapabilities) mcpClient {
	c := mcpClient{wait: handleAfter}
	if capabilities != nil && capabilities.Extensions[tasksExtension] != nil {
		c = mcpClient{tasks: true, wait: taskAfter}
	}
	if x.wait != nil {
		c.wait = *x.wait
	}
	return c
}

// protocolError converts an error to a JSON-RPC error whose data has Pawl's error code.
func (m *mcpServer) protocolError(err error) error {
	if converted, ok := errors.AsType[*jsonrpc.Error](err); ok {
		return converted
	}
	f := Describe(m.s.noted(err))
	m.s.refusals.Add(string(f.Code))
	e := &jsonrpc.Error{Code: jsonrpc.CodeInternalError, Message: f.Message, Data: withTexts([]byte("{}"), "code", string(f.Code))}
	if f.Definite && f.HTTP < http.StatusTooManyRequests {
		e.Code = jsonrpc.CodeInvalidParams
	}
	return e
}

// view returns a linearizable View. It waits for an election, because MCP clients do not retry.
func (m *mcpServer) view(ctx context.Context) (v fsm.View, err error) {
	ctx, cancel := context.WithTimeout(ctx, defaultDeadline)
	defer cancel()
	_, err = m.s.repeat(ctx, byREST, func() (_ fsm.Outcome, err error) {
		v, err = m.s.gate.Linearizable(ctx)
		return fsm.Outcome{}, err
	})
	return v, err
}

// listTools returns the tools that the caller may start. The cursor is the name of the last listed definition.
func (m *mcpServer) listTools(ctx context.Context, client mcpClient, cursor string) (*mcp.ListToolsResult, error) {
	v, err := m.view(ctx)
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
		if !m.s.gate.allows(ctx, access.ExecutionStart, t.Plan.Name) {
			continue
		}
		if t.Problem != "" {
			m.s.deps.Log.Warn("omitted an unusable tool", "definition", t.Plan.Name, "reason", t.Problem)
			continue
		}
		if size >= maxToolPageBytes {
			res.NextCursor = cursor
			break
		}
		input, output := toolInputSchema(v, &t), toolOutputSchema(v, &t)
		tool := &mcp.Tool{Name: t.Name, Description: t.Description, InputSchema: json.RawMessage(text(input))}
		if client.tasks && output != nil { // other clients may receive a handle, which does not fit the schema
			tool.OutputSchema = json.RawMessage(text(output))
		}
		res.Tools, cursor, size = append(res.Tools, tool), t.Plan.Name, size+len(input)+len(output)+len(t.Description)
	}
	return res, reserve(ctx, size)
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
