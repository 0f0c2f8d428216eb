package mcp

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/modelcontextprotocol/go-sdk/jsonrpc"
	sdk "github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/pawlhq/pawl/builtin/web"
)

const (
	sessionHeader = "Mcp-Session-Id"
	// closeTimeout is short, because the deletion of a session does not affect the task's result.
	closeTimeout = 2 * time.Second
)

// transport is the SDK's http.RoundTripper for one session. It sends requests through package web, which applies the
// address policy, the timeouts and the size limit.
//
// The SDK receives only an acknowledgement of each result, and every failure as a transport error, so it never
// retries. Its own decoder would round large numbers, drop unknown fields, and lose the HTTP status and Retry-After.
type transport struct {
	client   *Client
	version  string          // from the server's handshake
	mirrored http.Header     // additional headers for tools/call
	result   json.RawMessage // of the latest request
}

// message is a JSON-RPC message. Unlike the SDK's type, it may lack the version and the id.
type message struct {
	Version string          `json:"jsonrpc"`
	ID      json.RawMessage `json:"id,omitempty"`
	Method  string          `json:"method,omitempty"`
	Result  json.RawMessage `json:"result,omitempty"`
	Error   *fault          `json:"error,omitempty"`
}

type fault struct {
	Code    int    `json:"code"`
	Message string `json:"message"`
	Data    struct {
		Supported []string `json:"supported"`
	} `json:"data,omitzero"`
}

// RoundTrip sends a message, or deletes the session.
func (t *transport) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.Method == http.MethodDelete {
		ctx, cancel := context.WithTimeout(req.Context(), closeTimeout)
		defer cancel()
		r := t.request(req, nil)
		_, _ = r.Do(ctx, t.client.HTTP) // a server may refuse it
		return acknowledge(nil, nil)
	}
	defer req.Body.Close()
	body, _ := io.ReadAll(req.Body) // it is in memory
	var sent message
	if err := json.Unmarshal(body, &sent); err != nil {
		return nil, err
	}
	switch sent.Method {
	case "server/discover": // Client.open has already chosen the version
		return acknowledge(sent.ID, &sdk.DiscoverResult{SupportedVersions: []string{statelessVersion}})
	case "notifications/cancelled": // a node that stops must not ask the server to abort a tool halfway
		return acknowledge(nil, nil)
	}
	r := t.request(req, body)
	if sent.Method == "tools/call" {
		maps.Copy(r.Header, t.mirrored)
	}
	r.Read = func(h http.Header, body io.Reader) ([]byte, error) {
		if sent.ID != nil && strings.HasPrefix(h.Get("Content-Type"), "text/event-stream") {
			return t.readStream(req, newEvents(body), sent.ID)
		}
		return io.ReadAll(body)
	}
	response, err := t.post(req, r)
	if err == nil && sent.ID != nil {
		t.result, err = resultOf(response)
	}
	if err != nil {
		return nil, err
	}
	if sent.Method == "initialize" {
		return t.acknowledgeHandshake(sent.ID, response.Header.Get(sessionHeader))
	}
	return acknowledge(sent.ID, struct{}{})
}

// request combines the task's URL, headers and limits with the method and headers of the SDK's request.
func (t *transport) request(req *http.Request, body []byte) *web.Request {
	r := t.client.Request
	r.Method, r.Body, r.Header = req.Method, body, http.Header{}
	maps.Copy(r.Header, t.client.Request.Header)
	maps.Copy(r.Header, req.Header)
	r.Header.Set("Accept", "application/json, text/event-stream") // the SDK omits it from DELETE
	if t.version != "" {
		r.Header.Set("Mcp-Protocol-Version", t.version)
	}
	return &r
}

// post sends r in the context and session of req. It returns an error unless the status is 2xx.
func (t *transport) post(req *http.Request, r *web.Request) (*web.Response, error) {
	response, err := r.Do(req.Context(), t.client.HTTP)
	if err != nil || response.Status >= 200 && response.Status <= 299 {
		return response, err
	}
	if response.Status == http.StatusNotFound && req.Header.Get(sessionHeader) != "" {
		return nil, errors.New("the MCP session has expired")
	}
	if _, err := resultOf(response); errors.As(err, new(*Error)) {
		return nil, err
	}
	return nil, &Error{Status: response.Status, Message: string(response.Body), Header: response.Header}
}

// readStream returns the response with the given id. It answers the server's requests one at a time, because the SDK
// would answer any number of them concurrently.
func (t *transport) readStream(req *http.Request, stream *events, id json.RawMessage) ([]byte, error) {
	for {
		data, err := stream.next()
		if err != nil {
			return nil, err
		}
		var m message
		switch {
		case json.Unmarshal(data, &m) != nil || m.ID == nil: // a keepalive or a notification
		case m.Method != "":
			if err := t.answer(req, m); err != nil {
				return nil, fmt.Errorf("answer the server's %s: %w", m.Method, err)
			}
		case bytes.Equal(m.ID, id), m.Error != nil && string(m.ID) == "null":
			return data, nil
		}
	}
}

// answer responds to a request of the server. Only ping is supported.
func (t *transport) answer(req *http.Request, m message) error {
	reply := message{Version: "2.0", ID: m.ID, Result: json.RawMessage("{}")}
	if m.Method != "ping" {
		reply.Result, reply.Error = nil, &fault{Code: jsonrpc.CodeMethodNotFound, Message: "not supported: " + m.Method}
	}
	body, _ := json.Marshal(reply) // the id is valid JSON
	r := t.request(req, body)
	r.Header.Del("Mcp-Method")
	r.Header.Del("Mcp-Name")
	_, err := t.post(req, r)
	return err
}

// acknowledgeHandshake also accepts versions that the SDK does not know, because tools work alike in all of them.
func (t *transport) acknowledgeHandshake(id json.RawMessage, session string) (*http.Response, error) {
	var agreed struct {
		Version string `json:"protocolVersion"`
	}
	if json.Unmarshal(t.result, &agreed) != nil || agreed.Version == "" {
		return nil, errors.New("the MCP server's handshake has no protocol version")
	}
	t.version = agreed.Version
	if !slices.Contains(sdk.SupportedProtocolVersions(), agreed.Version) {
		agreed.Version = handshakeVersion
	}
	response, err := acknowledge(id, agreed)
	if err == nil {
		response.Header.Set(sessionHeader, session)
	}
	return response, err
}

// acknowledge returns a successful response for the SDK. id is nil if the SDK expects no result.
func acknowledge(id json.RawMessage, result any) (*http.Response, error) {
	if id == nil {
		return &http.Response{StatusCode: http.StatusAccepted, Body: http.NoBody}, nil
	}
	body, err := json.Marshal(map[string]any{"jsonrpc": "2.0", "id": id, "result": result})
	if err != nil {
		return nil, err
	}
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{"Content-Type": {"application/json"}}, Body: io.NopCloser(bytes.NewReader(body))}, nil
}

// resultOf returns the result in a response, or its JSON-RPC error as an *Error.
func resultOf(r *web.Response) (json.RawMessage, error) {
	var m message
	switch {
	case json.Unmarshal(r.Body, &m) != nil:
		return nil, errors.New("the response is not an MCP message")
	case m.Error != nil:
		return nil, &Error{Status: r.Status, Header: r.Header, Code: m.Error.Code, Message: m.Error.Message, Revisions: m.Error.Data.Supported}
	case m.Result == nil:
		return nil, errors.New("the response has no result")
	}
	return m.Result, nil
}
