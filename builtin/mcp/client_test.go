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
	"sync"
	"testing"
	"time"

	"github.com/pawlhq/pawl/builtin/web"
)

// server speaks the protocol as its revisions say, and notes what is against it.
type server struct {
	t         *testing.T
	stateless bool // knows no handshake
	stream    bool // answers by events, with others between
	pages     int  // of the list of tools
	forget    bool // loses each session at once

	mu     sync.Mutex
	open   map[string]bool // sessions; true once initialized
	pinged int             // answers to pings
	ended  int             // sessions that clients ended
}

type call struct {
	Version string          `json:"jsonrpc"`
	ID      json.RawMessage `json:"id"`
	Method  string          `json:"method"`
	Params  struct {
		ProtocolVersion string `json:"protocolVersion"`
		Cursor          string `json:"cursor"`
		Name            string `json:"name"`
		Arguments       struct {
			City string `json:"city"`
		} `json:"arguments"`
		Meta map[string]any `json:"_meta"`
	} `json:"params"`
	Result json.RawMessage `json:"result"`
}

func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	id := r.Header.Get("Mcp-Session-Id")
	if r.Method == http.MethodDelete {
		delete(s.open, id)
		s.ended++
		return
	}
	var c call
	if err := json.NewDecoder(r.Body).Decode(&c); err != nil || c.Version != "2.0" {
		s.t.Errorf("got %+v, %v, want a message of JSON-RPC", c, err)
	}
	if a := r.Header.Get("Accept"); !strings.Contains(a, "application/json") || !strings.Contains(a, "text/event-stream") {
		s.t.Errorf("%s: got Accept %q", c.Method, a)
	}
	if s.stateless {
		s.answerStateless(w, r, &c)
		return
	}
	if c.Method == "initialize" {
		id = fmt.Sprintf("session-%d", len(s.open)+s.ended)
		s.open[id] = false
		w.Header().Set("Mcp-Session-Id", id)
		s.send(w, &c, `"result":{"protocolVersion":"2025-03-26","capabilities":{"tools":{}},"serverInfo":{"name":"test","version":"1"}}`)
		return
	}
	ready, known := s.open[id]
	if !known || s.forget && ready {
		w.WriteHeader(http.StatusNotFound)
		return
	}
	if v := r.Header.Get("Mcp-Protocol-Version"); v != "2025-03-26" {
		s.t.Errorf("%s: got version %q, want the one that was agreed on", c.Method, v)
	}
	switch {
	case c.Method == "notifications/initialized":
		s.open[id] = true
		w.WriteHeader(http.StatusAccepted)
	case c.Method == "" && string(c.Result) == "{}":
		s.pinged++
		w.WriteHeader(http.StatusAccepted)
	case !ready:
		s.t.Errorf("%s before the session is initialized", c.Method)
	default:
		s.answer(w, &c)
	}
}

func (s *server) answerStateless(w http.ResponseWriter, r *http.Request, c *call) {
	if c.Params.Meta["io.modelcontextprotocol/protocolVersion"] != "2026-07-28" {
		w.WriteHeader(http.StatusBadRequest)
		_, _ = io.WriteString(w, `{"jsonrpc":"2.0","id":null,"error":{"code":-32020,"message":"Header mismatch: Mcp-Method is missing"}}`)
		return
	}
	if h := r.Header; h.Get("Mcp-Protocol-Version") != "2026-07-28" || h.Get("Mcp-Method") != c.Method || h.Get("Mcp-Session-Id") != "" ||
		c.Params.Name != "" && h.Get("Mcp-Name") != headerValue(c.Params.Name) {
		s.t.Errorf("%s: got headers %v", c.Method, h)
	}
	s.answer(w, c)
}

func (s *server) answer(w http.ResponseWriter, c *call) {
	switch {
	case c.Method == "tools/list":
		page := 1
		_, _ = fmt.Sscan(c.Params.Cursor, &page)
		next := ""
		if page < s.pages {
			next = fmt.Sprintf(`,"nextCursor":"%d"`, page+1)
		}
		s.send(w, c, fmt.Sprintf(`"result":{"tools":[{"name":"tool%d","inputSchema":{"type":"object"}}]%s}`, page, next))
	case c.Method == "tools/call" && c.Params.Name == "wetter für":
		s.send(w, c, fmt.Sprintf(`"result":{"content":[{"type":"text","text":"rain in %s"}]}`, c.Params.Arguments.City))
	default:
		s.send(w, c, `"error":{"code":-32602,"message":"Unknown tool"}`)
	}
}

// send answers a request; in a stream there are a comment, a notification, a ping and
// somebody else's answer before it, and it has two lines.
func (s *server) send(w http.ResponseWriter, c *call, rest string) {
	if !s.stream {
		w.Header().Set("Content-Type", "application/json")
		_, _ = fmt.Fprintf(w, `{"jsonrpc":"2.0","id":%s,%s}`, c.ID, rest)
		return
	}
	w.Header().Set("Content-Type", "text/event-stream; charset=utf-8")
	_, _ = io.WriteString(w, ": alive\r\n\r\nid: 1\ndata:\n\nevent: message\ndata: {\"jsonrpc\":\"2.0\",\"method\":\"notifications/progress\",\"params\":{}}\n\n")
	if c.Method != "initialize" && !s.stateless {
		_, _ = io.WriteString(w, "data: {\"jsonrpc\":\"2.0\",\"id\":\"p\",\"method\":\"ping\"}\r\n\r\n")
	}
	_, _ = fmt.Fprintf(w, "data: {\"jsonrpc\":\"2.0\",\"id\":99,\"result\":{}}\n\ndata: {\"jsonrpc\":\"2.0\",\ndata: \"id\":%s,%s}\n\n", c.ID, rest)
	_ = http.NewResponseController(w).Flush()
	s.mu.Unlock()
	defer s.mu.Lock()
	if c.Method != "initialize" {
		<-s.t.Context().Done() // the client has to go by itself
	}
}

func serve(t *testing.T, s *server) *Client {
	t.Helper()
	s.t, s.open = t, map[string]bool{}
	h := httptest.NewServer(s)
	policy, err := web.ParsePolicy("127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	c := web.Client(policy)
	t.Cleanup(func() {
		c.CloseIdleConnections()
		h.CloseClientConnections()
		h.Close()
	})
	return &Client{HTTP: c, Request: web.Request{URL: h.URL, Connect: time.Second, Silence: 10 * time.Second, MaxBody: 1 << 20}}
}

func TestToolsAreListedAndCalledInEachFormOfTheProtocol(t *testing.T) {
	for name, s := range map[string]*server{
		"JSON": {pages: 3}, "events": {pages: 3, stream: true},
		"stateless JSON": {pages: 3, stateless: true}, "stateless events": {pages: 3, stateless: true, stream: true},
	} {
		t.Run(name, func(t *testing.T) {
			c := serve(t, s)
			list, err := c.Tools(t.Context())
			if err != nil || len(list) != 3 || string(list[2]) != `{"name":"tool3","inputSchema":{"type":"object"}}` {
				t.Errorf("got %s, %v", list, err)
			}
			result, err := c.Call(t.Context(), "wetter für", json.RawMessage(`{"city":"Ulm"}`))
			if err != nil || string(result) != `{"content":[{"type":"text","text":"rain in Ulm"}]}` {
				t.Errorf("got %s, %v", result, err)
			}
			var refused *Error
			if _, err = c.Call(t.Context(), "none", json.RawMessage(`{}`)); !errors.As(err, &refused) || refused.Code != -32602 {
				t.Errorf("got %v, want the error of the server", err)
			}
			s.mu.Lock()
			defer s.mu.Unlock()
			if len(s.open) > 0 || !s.stateless && s.ended != 3 {
				t.Errorf("%d sessions were ended, and %d left open", s.ended, len(s.open))
			}
			if s.stream && !s.stateless && s.pinged != 5 {
				t.Errorf("%d pings were answered, want 5", s.pinged)
			}
		})
	}
}

// TestServersWithoutAHandshakeRefuseItInSeveralWays has one tool that wants arguments as
// headers, too.
func TestServersWithoutAHandshakeRefuseItInSeveralWays(t *testing.T) {
	for _, refusal := range []string{
		`{"code":-32602,"message":"Invalid params: _meta is missing"}`, `{"code":-32601,"message":"Method not found"}`,
		`{"code":-32022,"message":"Unsupported protocol version","data":{"supported":["2026-07-28"],"requested":"2025-06-18"}}`,
	} {
		var sent http.Header
		h := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var c call
			_ = json.NewDecoder(r.Body).Decode(&c)
			w.Header().Set("Content-Type", "application/json")
			answer := func(status int, rest string) {
				w.WriteHeader(status)
				_, _ = fmt.Fprintf(w, `{"jsonrpc":"2.0","id":%s,%s}`, c.ID, rest)
			}
			switch {
			case c.Params.Meta == nil:
				answer(http.StatusBadRequest, `"error":`+refusal)
			case c.Method == "tools/list":
				answer(http.StatusOK, `"result":{"tools":[{"name":"weather","inputSchema":{"type":"object","properties":{
					"region":{"type":"string","x-mcp-header":"Region"},"days":{"type":"integer","x-mcp-header":"Days"},"none":{"type":"string","x-mcp-header":"None"},
					"at":{"type":"object","properties":{"city":{"type":"string","x-mcp-header":"City"}}}}}}]}`)
			case r.Header.Get("Mcp-Param-Region") == "":
				answer(http.StatusBadRequest, `"error":{"code":-32020,"message":"Mcp-Param-Region is missing"}`)
			default:
				sent = r.Header
				answer(http.StatusOK, `"result":{"content":[]}`)
			}
		}))
		c := &Client{HTTP: h.Client(), Request: web.Request{URL: h.URL, Connect: time.Second, Silence: 10 * time.Second, MaxBody: 1 << 20}}
		if list, err := c.Tools(t.Context()); err != nil || len(list) != 1 {
			t.Errorf("%s: got %s, %v", refusal, list, err)
		}
		if _, err := c.Call(t.Context(), "weather", json.RawMessage(`{"region":"eu","days":3.0,"none":null,"at":{"city":"Köln"}}`)); err != nil {
			t.Errorf("%s: %v", refusal, err)
		}
		for name, want := range map[string]string{"Region": "eu", "Days": "3", "None": "", "City": "=?base64?S8O2bG4=?="} {
			if got := sent.Get("Mcp-Param-" + name); got != want {
				t.Errorf("%s: header %s is %q, want %q", refusal, name, got, want)
			}
		}
		h.Close()
	}
}

func TestServerWithAnOlderRevisionIsGreetedInIt(t *testing.T) {
	h := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var c call
		_ = json.NewDecoder(r.Body).Decode(&c)
		switch {
		case c.Method == "initialize" && c.Params.ProtocolVersion != "2024-11-05":
			_, _ = fmt.Fprintf(w, `{"jsonrpc":"2.0","id":%s,"error":{"code":-32602,"message":"Unsupported protocol version","data":{"supported":["2024-11-05"]}}}`, c.ID)
		case c.Method == "initialize":
			_, _ = fmt.Fprintf(w, `{"jsonrpc":"2.0","id":%s,"result":{"protocolVersion":"2024-11-05"}}`, c.ID)
		case c.Method == "tools/list":
			_, _ = fmt.Fprintf(w, `{"jsonrpc":"2.0","id":%s,"result":{"tools":[]}}`, c.ID)
		}
	}))
	defer h.Close()
	c := &Client{HTTP: h.Client(), Request: web.Request{URL: h.URL, Connect: time.Second, Silence: 10 * time.Second, MaxBody: 1 << 20}}
	if _, err := c.Tools(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestListsOfToolsEnd(t *testing.T) {
	c := serve(t, &server{pages: maxPages + 1})
	if _, err := c.Tools(t.Context()); err == nil || !strings.Contains(err.Error(), "more than 100 pages") {
		t.Errorf("got %v", err)
	}
	c.Request.MaxBody = 1000
	if _, err := c.Tools(t.Context()); !errors.As(err, new(*web.TooLargeError)) {
		t.Errorf("got %v, want the list cut off", err)
	}
}

func TestASessionMayBeLost(t *testing.T) {
	c := serve(t, &server{forget: true})
	if _, err := c.Tools(t.Context()); err == nil || errors.As(err, new(*Error)) || !strings.Contains(err.Error(), "session has expired") {
		t.Errorf("got %v, want an error that does not blame the call", err)
	}
}

func TestWhatIsNoMCPServerIsSaid(t *testing.T) {
	for body, want := range map[string]string{
		`<html>`:                           "the response is not an MCP message",
		`{}`:                               "the response has no result",
		`{"result":{}}`:                    "has no protocol version",
		"405":                              "405 Method Not Allowed",
		"events:data: {\"half\": ":         "the stream ended before the response",
		"events:data: {}\n\n: no more\n\n": "the stream ended before the response",
	} {
		h := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			text, stream := strings.CutPrefix(body, "events:")
			if stream {
				w.Header().Set("Content-Type", "text/event-stream")
			}
			if body == "405" {
				w.WriteHeader(http.StatusMethodNotAllowed)
			}
			_, _ = io.WriteString(w, text)
		}))
		c := &Client{HTTP: h.Client(), Request: web.Request{URL: h.URL, Connect: time.Second, Silence: time.Second, MaxBody: 1 << 20}}
		if _, err := c.Call(context.Background(), "x", nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", body, err, want)
		}
		h.Close()
	}
}
