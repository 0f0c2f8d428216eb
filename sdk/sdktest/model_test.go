package sdktest_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// llama is a model that knows one city. It is busy when it is asked first.
func llama(t *testing.T) *httptest.Server {
	var asked atomic.Int32
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var q struct {
			Model    string
			Messages []struct{ Role, Content string }
		}
		if err := json.NewDecoder(r.Body).Decode(&q); err != nil || r.URL.Path != "/v1/chat/completions" || q.Model != "llama3.2" {
			t.Errorf("%s: got %+v, %v", r.URL.Path, q, err)
		}
		if asked.Add(1) == 1 {
			w.Header().Set("Retry-After", "1")
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
		answer := "unknown"
		if strings.Contains(q.Messages[len(q.Messages)-1].Content, "France") {
			answer = "Paris"
		}
		_, _ = fmt.Fprintf(w, `{"choices":[{"finish_reason":"stop","message":{"role":"assistant","content":%q}}],
			"usage":{"prompt_tokens":25,"completion_tokens":8,"total_tokens":33}}`, answer)
	}))
	t.Cleanup(s.Close)
	return s
}

// weather is an MCP server with one tool, which answers by events.
func weather(t *testing.T) *httptest.Server {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var c struct {
			ID     json.RawMessage
			Method string
			Params struct{ Arguments struct{ City string } }
		}
		if err := json.NewDecoder(r.Body).Decode(&c); err != nil || r.URL.Path != "/mcp" {
			t.Errorf("%s: %v", r.URL.Path, err)
		}
		result := map[string]string{
			"initialize": `{"protocolVersion":"2025-06-18","capabilities":{"tools":{}}}`,
			"tools/list": `{"tools":[{"name":"get_forecast","inputSchema":{"type":"object"}}]}`,
			"tools/call": `{"content":[{"type":"text","text":"rain in ` + c.Params.Arguments.City + `"}]}`,
		}[c.Method]
		if result == "" {
			w.WriteHeader(http.StatusAccepted)
			return
		}
		w.Header().Set("Content-Type", "text/event-stream")
		_, _ = fmt.Fprintf(w, "event: message\ndata: {\"jsonrpc\":\"2.0\",\"id\":%s,\"result\":%s}\n\n", c.ID, result)
	}))
	t.Cleanup(s.Close)
	return s
}

var (
	pageDocument = regexp.MustCompile("(?s)\n```json (\\S+)\n(.*?)\n```")
	pageStart    = regexp.MustCompile(`pawl execution start (\S+) --wait --input '(.*)'`)
)

// TestModelsAndToolsAnswerAsTheirPagesShow runs the examples of two pages with servers
// at the addresses that the pages name.
func TestModelsAndToolsAnswerAsTheirPagesShow(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	c := sdktest.Start(t, 3)
	there := strings.NewReplacer("http://127.0.0.1:11434", llama(t).URL, "http://127.0.0.1:3001", weather(t).URL)
	for _, name := range []string{"llm", "mcp"} {
		page, err := os.ReadFile("../../docs/tasks/" + name + ".md")
		if err != nil {
			t.Fatal(err)
		}
		start := pageStart.FindStringSubmatch(string(page))
		if start == nil {
			t.Fatalf("%s: starts nothing", name)
		}
		var input, want values
		for _, m := range pageDocument.FindAllStringSubmatch(string(page), -1) {
			source := there.Replace(m[2])
			switch {
			case m[1] == "output":
				err = json.Unmarshal([]byte(source), &want)
			case strings.Contains(source, `"configuration"`):
				_, err = c.Client.Integrations().Put(t.Context(), &apiv1.PutIntegrationRequest{Source: source})
			default:
				err = c.Client.Apply(t.Context(), []byte(source))
			}
			if err != nil {
				t.Fatalf("%s: %s: %v", name, m[1], err)
			}
		}
		if err := json.Unmarshal([]byte(start[2]), &input); err != nil {
			t.Fatal(err)
		}
		e, err := pawl.Definition[values, values]{Name: start[1]}.Start(t.Context(), c.Client, input)
		if err != nil {
			t.Fatal(err)
		}
		out, err := e.Wait(t.Context())
		if diff := cmp.Diff(want, out); err != nil || diff != "" {
			t.Errorf("%s: %v (-page +got):\n%s", name, err, diff)
		}
	}
}
