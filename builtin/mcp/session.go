package mcp

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/pawlhq/pawl/builtin/web"
)

const (
	// handshake is the revision that is asked for first. Later ones with a handshake add
	// nothing to tools, and streams that have to be taken up again.
	handshake = "2025-06-18"
	// stateless is the first revision that has none.
	stateless = "2026-07-28"
	// closeWithin bounds the farewell to a server, which changes nothing for the caller.
	closeWithin = 2 * time.Second
)

// The codes of JSON-RPC that tell of a server without a handshake, or of one that wants
// another revision.
const (
	codeNoMethod   = -32601
	codeParameters = -32602 // what every request has to have since then is missing
	codeHeaders    = -32020
	codeRevision   = -32022
)

// session is a conversation with a server.
type session struct {
	client  *Client
	version string // that was agreed on, empty until then
	id      string // that the server gave it, if any
	last    int    // id of the last request
	// mirrored are headers that repeat arguments of a call.
	mirrored http.Header
}

// message is one of JSON-RPC: a request has a method and an id, a notification only the
// former, a response only the latter.
type message struct {
	Version string          `json:"jsonrpc"`
	ID      json.RawMessage `json:"id,omitempty"`
	Method  string          `json:"method,omitempty"`
	Params  any             `json:"params,omitempty"`
	Result  json.RawMessage `json:"result,omitempty"`
	Error   *fault          `json:"error,omitempty"`
}

type fault struct {
	Code    int    `json:"code"`
	Message string `json:"message"`
	Data    *struct {
		Supported []string `json:"supported"`
	} `json:"data,omitempty"`
}

func (c *Client) open(ctx context.Context) (*session, error) {
	s := &session{client: c}
	result, err := s.greet(ctx, handshake)
	var refused *Error
	if errors.As(err, &refused) && slices.Contains([]int{codeNoMethod, codeParameters, codeHeaders, codeRevision}, refused.Code) {
		older := slices.DeleteFunc(refused.Revisions, func(r string) bool { return r >= stateless })
		if len(older) == 0 || len(older) < len(refused.Revisions) {
			s.version = stateless
			return s, nil
		}
		result, err = s.greet(ctx, slices.Max(older))
	}
	if err != nil {
		return nil, err
	}
	var agreed struct {
		ProtocolVersion string `json:"protocolVersion"`
	}
	if err := json.Unmarshal(result, &agreed); err != nil || agreed.ProtocolVersion == "" {
		return nil, errors.New("the MCP server's handshake has no protocol version")
	}
	s.version = agreed.ProtocolVersion // tools are the same in all revisions that have a handshake
	if _, err := s.post(ctx, message{Method: "notifications/initialized"}); err != nil {
		s.close(ctx)
		return nil, err
	}
	return s, nil
}

// greet asks for a revision that has a handshake.
func (s *session) greet(ctx context.Context, revision string) (json.RawMessage, error) {
	return s.ask(ctx, "initialize", map[string]any{
		"protocolVersion": revision, "capabilities": struct{}{}, "clientInfo": clientInfo,
	})
}

var clientInfo = map[string]string{"name": "pawl", "version": "1"}

// close tells the server that it can forget the session.
func (s *session) close(ctx context.Context) {
	if s.id == "" {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeWithin)
	defer cancel()
	r := s.client.Request
	r.Method, r.Header, r.Body = http.MethodDelete, s.header(""), nil
	_, _ = r.Do(ctx, s.client.HTTP) // servers may refuse it
}

// ask sends a request and gives its result.
func (s *session) ask(ctx context.Context, method string, params map[string]any) (json.RawMessage, error) {
	s.last++
	if s.version == stateless {
		params = maps.Clone(params)
		params["_meta"] = map[string]any{
			"io.modelcontextprotocol/protocolVersion": stateless, "io.modelcontextprotocol/clientInfo": clientInfo,
			"io.modelcontextprotocol/clientCapabilities": struct{}{},
		}
	}
	response, err := s.post(ctx, message{ID: fmt.Append(nil, s.last), Method: method, Params: params})
	if err != nil {
		return nil, err
	}
	if method == "initialize" {
		s.id = response.Header.Get("Mcp-Session-Id")
	}
	var m message
	if err := json.Unmarshal(response.Body, &m); err != nil {
		return nil, errors.New("the response is not an MCP message")
	}
	if m.Error != nil {
		return nil, m.Error.of(response)
	}
	if m.Result == nil {
		return nil, errors.New("the response has no result")
	}
	return m.Result, nil
}

// post sends a message. The body of the response is the answer to it alone.
func (s *session) post(ctx context.Context, m message) (*web.Response, error) {
	m.Version = "2.0"
	body, err := json.Marshal(m)
	if err != nil {
		return nil, err
	}
	r := s.client.Request
	r.Method, r.Body, r.Header = http.MethodPost, body, s.header(m.Method)
	if p, ok := m.Params.(map[string]any); ok && s.version == stateless && p["name"] != nil {
		r.Header.Set("Mcp-Name", headerValue(fmt.Sprint(p["name"])))
	}
	r.Read = func(h http.Header, body io.Reader) ([]byte, error) {
		if !strings.HasPrefix(h.Get("Content-Type"), "text/event-stream") || m.ID == nil || m.Method == "" {
			return io.ReadAll(body)
		}
		return s.follow(ctx, newEvents(body), m.ID)
	}
	response, err := r.Do(ctx, s.client.HTTP)
	if err != nil {
		return nil, err
	}
	if response.Status >= 200 && response.Status <= 299 {
		return response, nil
	}
	if response.Status == http.StatusNotFound && s.id != "" {
		return nil, errors.New("the MCP session has expired")
	}
	var told message
	if json.Unmarshal(response.Body, &told) == nil && told.Error != nil {
		return nil, told.Error.of(response)
	}
	return nil, &Error{Status: response.Status, Message: string(response.Body), Header: response.Header}
}

// of is the error that a response holds.
func (f *fault) of(r *web.Response) *Error {
	e := &Error{Status: r.Status, Code: f.Code, Message: f.Message, Header: r.Header}
	if f.Data != nil {
		e.Revisions = f.Data.Supported
	}
	return e
}

func (s *session) header(method string) http.Header {
	h := s.client.Request.Header.Clone()
	if h == nil {
		h = http.Header{}
	}
	h.Set("Content-Type", "application/json")
	h.Set("Accept", "application/json, text/event-stream")
	if s.version != "" {
		h.Set("Mcp-Protocol-Version", s.version)
	}
	if s.id != "" {
		h.Set("Mcp-Session-Id", s.id)
	}
	if s.version == stateless {
		h.Set("Mcp-Method", method)
	}
	if method == "tools/call" {
		maps.Copy(h, s.mirrored)
	}
	return h
}

// headerValue writes a text as the protocol wants it in a header.
func headerValue(text string) string {
	plain := text == strings.Trim(text, " \t") && !strings.HasPrefix(text, "=?base64?")
	for _, c := range []byte(text) {
		plain = plain && (c >= ' ' && c < 0x7f || c == '\t')
	}
	if plain {
		return text
	}
	return "=?base64?" + base64.StdEncoding.EncodeToString([]byte(text)) + "?="
}

// follow reads a stream up to the response to a request. What the server asks meanwhile
// is answered: a ping by an empty result, all else by saying that it is not known.
func (s *session) follow(ctx context.Context, stream *events, id json.RawMessage) ([]byte, error) {
	for {
		data, err := stream.next()
		if err != nil {
			return nil, err
		}
		var m message
		if json.Unmarshal(data, &m) != nil || m.ID == nil {
			continue // a notification, of progress for instance
		}
		if m.Method == "" {
			if bytes.Equal(m.ID, id) || m.Error != nil && string(m.ID) == "null" {
				return data, nil
			}
			continue
		}
		reply := message{ID: m.ID, Result: json.RawMessage("{}")}
		if m.Method != "ping" {
			reply.Result, reply.Error = nil, &fault{Code: codeNoMethod, Message: "not supported: " + m.Method}
		}
		if _, err := s.post(ctx, reply); err != nil {
			return nil, fmt.Errorf("answer the server's %s: %w", m.Method, err)
		}
	}
}
