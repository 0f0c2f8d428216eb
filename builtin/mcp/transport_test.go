package mcp

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	sdk "github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/pawlhq/pawl/builtin/web"
)

// unlistedVersion is a protocol version that the SDK rejects.
const unlistedVersion = "2024-10-07"

func clientOf(t *testing.T, handler http.Handler) *Client {
	h := httptest.NewServer(handler)
	t.Cleanup(h.Close)
	return &Client{HTTP: h.Client(), Request: web.Request{URL: h.URL + "?key=s3cret", Connect: time.Minute, Silence: time.Minute, MaxBody: 4 << 10}}
}

// scriptedClient returns a client whose server passes tool calls to respond, and the number of those calls.
// The server omits the content type and the JSON-RPC version from its other responses.
func scriptedClient(t *testing.T, version string, respond func(http.ResponseWriter, *http.Request, call)) (*Client, *atomic.Int32) {
	calls := new(atomic.Int32)
	return clientOf(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var c call
		body, _ := io.ReadAll(r.Body)
		_ = json.Unmarshal(body, &c)
		switch {
		case c.Method == "initialize" && version == statelessVersion:
			_, _ = io.WriteString(w, `{"error":{"code":-32601}}`)
		case c.Method == "initialize":
			_, _ = fmt.Fprintf(w, `{"result":{"protocolVersion":%q,"capabilities":{"tools":true}}}`, version)
		case r.Header.Get("Mcp-Protocol-Version") != version:
			t.Errorf("%s: got the headers %v, want version %s", c.Method, r.Header, version)
		case c.Method == "tools/list":
			_, _ = io.WriteString(w, `{"result":{"tools":[{"name":"pay","inputSchema":{"properties":{"id":{"type":"integer","x-mcp-header":"Id"}}}}]}}`)
		case c.Method == "tools/call":
			calls.Add(1)
			respond(w, r, c)
		case c.Method != "notifications/initialized":
			t.Errorf("unexpected request: %s %s", r.Method, body)
		}
	})), calls
}

func TestFailedToolCallIsNotResent(t *testing.T) {
	for _, version := range []string{handshakeVersion, statelessVersion} {
		for _, x := range []struct {
			status     int
			body, want string
		}{
			{200, `{"jsonrpc":"2.0","id":ID,"result":{"resultType":"input_required","requestState":"s"}}`, "additional input"},
			{200, "id: 1\nretry: 1\ndata:\n\n", "the stream ended"},
			{200, strings.Repeat("id: 1\n\n", 1000), "larger than the limit"},
			{401, "", "401 Unauthorized"}, {429, "slow down", "slow down"}, {503, "", "503"}, {0, "", "EOF"},
		} {
			c, calls := scriptedClient(t, version, func(w http.ResponseWriter, _ *http.Request, c call) {
				if x.status == 0 {
					panic(http.ErrAbortHandler)
				}
				if strings.HasPrefix(x.body, "id:") {
					w.Header().Set("Content-Type", "text/event-stream")
				}
				w.Header().Set("Retry-After", "7")
				w.WriteHeader(x.status)
				_, _ = io.WriteString(w, strings.ReplaceAll(x.body, "ID", string(c.ID)))
			})
			_, err := c.Call(t.Context(), "pay", json.RawMessage(`{}`))
			if err == nil || !strings.Contains(err.Error(), x.want) || strings.Contains(err.Error(), "s3cret") || calls.Load() != 1 {
				t.Errorf("%s: got %v after %d calls, want %q after one", version, err, calls.Load(), x.want)
			}
			if e, ok := errors.AsType[*Error](err); ok != (x.status > 200) || ok && (e.Status != x.status || e.Header.Get("Retry-After") != "7") {
				t.Errorf("%s: got %#v for status %d, want an Error with status and headers only above 200", version, err, x.status)
			}
		}
	}
}

func TestResultsAndMirroredArgumentsStayExact(t *testing.T) {
	const want = `{"content":[{"type":"chart","extra":1.50},null],"structuredContent":{"z":12345678901234567891,"a":1e999}}`
	for _, version := range []string{unlistedVersion, handshakeVersion, statelessVersion} {
		c, calls := scriptedClient(t, version, func(w http.ResponseWriter, r *http.Request, c call) {
			if r.Header.Get("Mcp-Param-Id") != "12345678901234567891" {
				_, _ = fmt.Fprintf(w, `{"jsonrpc":"2.0","id":%s,"error":{"code":-32020}}`, c.ID)
				return
			}
			w.Header().Set("Content-Type", "text/event-stream")
			_, _ = fmt.Fprintf(w, "data: keepalive\n\nevent: result\ndata: {\"id\":%s,\"result\":%s}\n\n", c.ID, want)
		})
		got, err := c.Call(t.Context(), "pay", json.RawMessage(`{"id":12345678901234567891}`))
		if err != nil || string(got) != want || calls.Load() != 2 {
			t.Errorf("%s: got %s and %v after %d calls, want %s after two", version, got, err, calls.Load(), want)
		}
	}
}

func TestCancellationAndReadTimeoutEndACall(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	c, _ := scriptedClient(t, handshakeVersion, func(_ http.ResponseWriter, r *http.Request, _ call) {
		cancel()
		<-r.Context().Done()
	})
	if _, err := c.Call(ctx, "pay", nil); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want a cancellation", err)
	}
	c = clientOf(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-t.Context().Done() }))
	c.Request.Silence = time.Millisecond
	if _, err := c.Call(t.Context(), "pay", nil); !errors.As(err, new(*web.TimeoutError)) {
		t.Errorf("got %v, want a timeout", err)
	}
}

func TestOfficialServerReceivesExactArguments(t *testing.T) {
	const arguments = `{"z":12345678901234567891,"a":1.50}`
	server := sdk.NewServer(&sdk.Implementation{Name: "test"}, nil)
	server.AddTool(&sdk.Tool{Name: "echo", InputSchema: json.RawMessage(`{"type":"object"}`)}, func(_ context.Context, r *sdk.CallToolRequest) (*sdk.CallToolResult, error) {
		return &sdk.CallToolResult{StructuredContent: r.Params.Arguments}, nil
	})
	for _, stateless := range []bool{false, true} {
		c := clientOf(t, sdk.NewStreamableHTTPHandler(func(*http.Request) *sdk.Server { return server }, &sdk.StreamableHTTPOptions{Stateless: stateless}))
		if got, err := c.Call(t.Context(), "echo", json.RawMessage(arguments)); err != nil || !strings.Contains(string(got), arguments) {
			t.Errorf("stateless=%t: got %s and %v, want %s", stateless, got, err, arguments)
		}
	}
}
