package builtin

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/pawlhq/pawl/builtin/mcp"
	"github.com/pawlhq/pawl/builtin/web"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/internal/redact"
)

// FuzzHTTPResponse checks that any response body becomes a valid task output, also with masked secrets.
func FuzzHTTPResponse(f *testing.F) {
	for _, seed := range []string{`{"token":"s3cret-value"}`, " [1e999] ", `"a\ud800"`, "-0", "1e-999", "null", "\xef\xbb\xbf{}", "<html>s3cret-value", ""} {
		f.Add([]byte(seed))
	}
	mask := redact.New([]string{"s3cret-value"})
	f.Fuzz(func(t *testing.T, body []byte) {
		r := &web.Response{Status: http.StatusOK, Body: bytes.ToValidUTF8(body, nil)} // Package web returns UTF-8.
		if output := newResponse(r, mask).output(); !json.Valid(output) {
			t.Errorf("got %q", output)
		}
	})
}

// FuzzModelResponse checks that any response of an LLM becomes a valid task output or an error.
func FuzzModelResponse(f *testing.F) {
	for _, seed := range []string{
		`{"id":"r1","choices":[{"finish_reason":"stop","message":{"content":"{\"a\":1}"}}],"usage":{"total_tokens":3}}`,
		`{"choices":[{"message":{"content":[{"type":"text","text":"` + "```json [1]```" + `"}],"reasoning_content":"r"}}]}`,
		`{"choices":[{"message":{"tool_calls":[{"id":"c","function":{"name":"find","arguments":" {\"method\":1} "},"extra_content":{}}]}}]}`,
		`{"error":{"message":"Unsupported parameter: 'max_tokens'","param":"max_tokens"}}`, `{"choices":[null]}`,
	} {
		f.Add([]byte(seed), true)
	}
	f.Fuzz(func(t *testing.T, body []byte, jsonOutput bool) {
		complaint(body)
		yield(map[string]any{"max_tokens": 1, "temperature": 0}, http.StatusBadRequest, body)
		var answer chatAnswer
		if json.Unmarshal(body, &answer) != nil {
			return
		}
		input := object(map[string]any{"jsonOutput": jsonOutput, "tools": json.RawMessage(`[{"name":"find","type":"CALL_MCP_TOOL"}]`)})
		if output, _ := answer.output(readFields(input)); !json.Valid(object(output)) {
			t.Errorf("got %s", object(output))
		}
	})
}

// scriptedMCPServer completes the handshake, and answers every other request with the same response.
type scriptedMCPServer struct {
	status      int
	contentType string
	body        []byte
}

func (s scriptedMCPServer) RoundTrip(r *http.Request) (*http.Response, error) {
	var request struct{ Method string }
	if r.Body != nil {
		_ = json.NewDecoder(r.Body).Decode(&request)
	}
	if request.Method != "tools/list" && request.Method != "tools/call" {
		s = scriptedMCPServer{http.StatusOK, "application/json", []byte(`{"id":1,"result":{"protocolVersion":"2025-06-18"}}`)}
	}
	return &http.Response{StatusCode: s.status, Header: http.Header{"Content-Type": {s.contentType}}, Body: io.NopCloser(bytes.NewReader(s.body))}, nil
}

// FuzzMCPResponse checks that any JSON or event stream of an MCP server becomes a valid task output or an error.
func FuzzMCPResponse(f *testing.F) {
	f.Add(false, false, []byte(`{"id":2,"result":{"tools":[{"name":"find","inputSchema":{"properties":{"q":{"x-mcp-header":"Q"}}}}]}}`))
	f.Add(false, false, []byte(`{"id":2,"result":{"content":[{"type":"text","text":"{\"a\":1}"},null],"structuredContent":{},"isError":true}}`))
	f.Add(true, false, []byte("data: {\"id\":\"p\",\"method\":\"ping\"}\n\n: comment\r\ndata: {\"id\":2,\r\ndata: \"result\":{\"content\":[]}}\r\n\r\n"))
	f.Add(false, true, []byte(`{"id":null,"error":{"code":-32020,"message":"headers","data":{"supported":["2026-07-28"]}}}`))
	f.Fuzz(func(t *testing.T, stream, failed bool, body []byte) {
		server := scriptedMCPServer{http.StatusOK, "application/json", body}
		if stream {
			server.contentType = "text/event-stream"
		}
		if failed {
			server.status = http.StatusBadRequest
		}
		c := &mcp.Client{
			HTTP:    &http.Client{Transport: server},
			Request: web.Request{URL: "http://127.0.0.1/", Connect: time.Minute, Silence: time.Minute, MaxBody: 4 << 10},
		}
		if output, err := listTools(t.Context(), c); err == nil && !json.Valid(object(output)) {
			t.Errorf("got the tools %s", object(output))
		}
		if output, err := toolOutput(c.Call(t.Context(), "find", json.RawMessage(`{"q":1}`))); err == nil && !json.Valid(object(output)) {
			t.Errorf("got the result %s", object(output))
		}
	})
}

// FuzzBrokerMessage checks that a valid message from Kafka or NATS can be replicated, and that JSON causes no warning.
// FuzzHandler in package fsm applies such messages.
func FuzzBrokerMessage(f *testing.F) {
	f.Add("orders/0/17", []byte(`{"order":7}`))
	f.Add("", []byte("\xef\xbb\xbf [ {\"order\":"))
	f.Add("\xff\x00", []byte("[INFO] \xff"))
	f.Fuzz(func(t *testing.T, id string, body []byte) {
		if fault := fsm.BrokenMessage(body); fault != "" && expr.Check(body) == nil {
			t.Errorf("valid JSON was reported as broken: %s", fault)
		}
		c := &fsm.Command{Body: &fsm.PublishEvent{Event: "kafka:main:orders", ID: id, Payload: body}}
		if fsm.Validate(c) != nil {
			return
		}
		entry, err := fsm.Decode((&fsm.Entry{Commands: []*fsm.Command{c}}).AppendTo(nil))
		if err != nil {
			t.Fatal(err)
		}
		if got := entry.Commands[0].Body.(*fsm.PublishEvent); got.ID != id || !bytes.Equal(got.Payload, body) {
			t.Errorf("got %q and %q after replication", got.ID, got.Payload)
		}
	})
}
