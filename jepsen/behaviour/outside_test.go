//go:build corpus

package behaviour

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"

	"github.com/pawlhq/pawl/builtin"
	"github.com/pawlhq/pawl/builtin/broker"
	"github.com/pawlhq/pawl/builtin/servertest"
	"github.com/pawlhq/pawl/builtin/web"
	"github.com/pawlhq/pawl/fsm"
)

// internet is a server of this process that stands for all others: for models, for the
// tools of MCP servers, and for whatever answers with JSON.
var internet = sync.OnceValue(func() *http.Client {
	mux := http.NewServeMux()
	mux.Handle("/v1/chat/completions", &servertest.Model{Answer: servertest.Said(`{"method": "echo", "arguments": {"name": "` + leaf + `"}}`)})
	mux.Handle("/mcp", &servertest.Tools{})
	mux.HandleFunc("/posts/1", func(w http.ResponseWriter, _ *http.Request) { // polled until it has more than ten
		_, _ = w.Write(js(make(l, 11)))
	})
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write(js(m{"id": 1, "name": leaf, "list": l{1, 2}, "result": l{}}))
	})
	s := httptest.NewServer(mux)
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", s.Listener.Addr().String())
	}
	return &http.Client{Transport: &http.Transport{DialContext: dial, DialTLSContext: dial}}
})

// Linearizable gives the machine's State to the worker that publishes.
func (w *world) Linearizable(context.Context) (fsm.View, error) { return w.at(), nil }

// localBroker is where definitions have a Kafka of their own.
const localBroker = "localhost:9092"

// ownWorker gives the server's own worker for a queue, whose other side is in this process.
func (w *world) ownWorker(queue fsm.Queue) (kind builtin.Kind, known bool) {
	w.t.Helper()
	switch queue {
	case "$http":
		return builtin.HTTP(internet(), w), true
	case "$http_poll":
		return builtin.HTTPPoll(internet(), engine(w.t, w.patience), w), true
	case "LLM_CHAT_COMPLETE", "LLM_TEXT_COMPLETE", "LLM_GENERATE_EMBEDDINGS":
		return builtin.Models(internet(), engine(w.t, w.patience), w), true
	case "LIST_MCP_TOOLS", "CALL_MCP_TOOL":
		return builtin.Tools(internet(), w), true
	case "$kafka":
		policy, err := web.ParsePolicy("127.0.0.0/8")
		if err != nil {
			w.t.Fatal(err)
		}
		p := broker.NewPublisher(w, policy)
		w.t.Cleanup(p.Close)
		return builtin.KafkaPublish(p, w, slog.New(slog.DiscardHandler)), true
	}
	return kind, false
}

// workLocally does a task as the server itself does, if it is one of the server's.
func (w *world) workLocally(l fsm.Leased) (answer fsm.Body, own bool) {
	w.t.Helper()
	kind, own := w.ownWorker(l.Queue)
	if !own {
		return nil, false
	}
	if l.Queue == "$kafka" {
		var in struct {
			Request struct{ Topic string } `json:"kafka_request"`
		}
		if err := json.Unmarshal(l.Input, &in); err != nil {
			w.t.Fatal(err)
		}
		l.Input = bytes.ReplaceAll(l.Input, []byte(localBroker), []byte(servertest.Kafka(w.t, in.Request.Topic)))
	}
	answer, done := kind.Do(w.t.Context(), l)
	if !done {
		w.t.Fatalf("%s of %s has no answer", l.Ref, l.Queue)
	}
	return answer, true
}

// integrate registers what steps name that the server does itself: providers of models, their
// prompts, and secrets.
func (w *world) integrate(d []byte) {
	w.t.Helper()
	walk(value(w.t, d), func(o m) {
		if name, _ := o["llmProvider"].(string); name != "" {
			w.must(&fsm.PutIntegration{Source: js(m{"name": name, "type": "llm", "configuration": m{"url": "http://models.test/v1"}})})
		}
		if name, _ := o["promptName"].(string); name != "" {
			w.must(&fsm.PutVariable{Name: name, Value: "say something"})
		}
	})
	for _, found := range secretNames.FindAllSubmatch(d, -1) {
		w.must(&fsm.PutSecret{Name: string(found[1]), Value: "https://example.test/secret"})
	}
}

var secretNames = regexp.MustCompile(`workflow\.secrets\.(\w+)`)

// filledIn has a name where a page of documentation leaves one to its reader.
func filledIn(d []byte) []byte {
	return []byte(strings.NewReplacer("<YOUR-LLM-PROVIDER>", "provider").Replace(string(d)))
}

// quotedNames finds the members in a path such as $['event']['type'].
var quotedNames = regexp.MustCompile(`\['([^']+)'\]`)

// bring has a webhook bring what a task waits for, which ends it. It reports whether the task
// waits for one.
func (w *world) bring(task fsm.TaskInfo) bool {
	w.t.Helper()
	found, _ := find(w.t, task.Input, "matches")
	matches, some := found.(m)
	if !some {
		return false
	}
	message := m{"text": "done"}
	for path, v := range matches {
		at, names := message, quotedNames.FindAllStringSubmatch(path, -1)
		for i, name := range names {
			if i == len(names)-1 {
				at[name[1]] = v
				break
			}
			if at[name[1]] == nil {
				at[name[1]] = m{}
			}
			at = at[name[1]].(m)
		}
	}
	w.must(&fsm.PublishEvent{Event: "webhook:slack", ID: task.ID.String(), Payload: js(message)})
	if now, _ := w.at().Task(task.ID); now.Status != fsm.TaskStatusCompleted {
		w.t.Fatalf("%s is %s after %s, with %s", task.Ref, now.Status, js(message), task.Input)
	}
	return true
}
