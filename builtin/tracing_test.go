package builtin

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/pawlhq/pawl/builtin/web"
	"github.com/pawlhq/pawl/fsm"
)

const exampleTraceparent = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-00"

func TestCallsSendTheContextOfTheirLease(t *testing.T) {
	headers := make(chan http.Header, 16)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		headers <- r.Header
		w.WriteHeader(http.StatusForbidden)
	}))
	defer s.Close()
	views := furnish(t, integration(`{"name":"m","type":"llm","configuration":{"url":"`+s.URL+`","model":"a","embeddingModel":"b"}}`))
	calls := loopback(t)
	context, _ := fsm.ParseSpanContext(exampleTraceparent, "vendor=1")
	for _, x := range []struct {
		kind        Kind
		queue       fsm.Queue
		input, want string
	}{
		{HTTP(calls, views), "$http", `{"uri":%q,"method":"GET"}`, exampleTraceparent + "vendor=1"},
		{HTTP(calls, views), "$http", `{"uri":%q,"method":"GET","headers":{"traceparent":"own"}}`, "own"},
		{Models(calls, newPool(t, 0), views), "LLM_CHAT_COMPLETE", `{"llmProvider":"m","userInput":%q}`, exampleTraceparent + "vendor=1"},
		{Models(calls, newPool(t, 0), views), "LLM_GENERATE_EMBEDDINGS", `{"llmProvider":"m","text":%q}`, exampleTraceparent + "vendor=1"},
		{Tools(calls, views), "LIST_MCP_TOOLS", `{"mcpServer":%q}`, exampleTraceparent + "vendor=1"},
	} {
		lease := fsm.Leased{Task: fsm.TaskID{Exec: someExec, Serial: 1}, Lease: 1, Queue: x.queue, Input: fmt.Appendf(nil, x.input, s.URL), Context: context}
		if answer, _ := x.kind.Do(t.Context(), lease); len(headers) == 0 {
			t.Errorf("%s made no request: %+v", x.queue, answer)
		}
		for len(headers) > 0 {
			if h := <-headers; h.Get("Traceparent")+h.Get("Tracestate") != x.want {
				t.Errorf("%s: got the headers %v, want %s", x.queue, h, x.want)
			}
		}
	}
}

// contextFeed passes on the commands of a subscription.
type contextFeed chan *fsm.Command

func (f contextFeed) ProposeAsync(c *fsm.Command, done func(fsm.Outcome, error)) {
	f <- c
	done(fsm.Outcome{}, nil)
}

func TestContextPassesThroughKafka(t *testing.T) {
	l, log := newLedger(t), slog.New(slog.DiscardHandler)
	l.kafka("created")
	l.apply(&fsm.PutHandler{Source: []byte(`{"name":"h","event":"kafka:orders:created","active":true,"actions":[{"action":"start_workflow","start_workflow":{"name":"w"}}]}`)})
	policy, err := web.ParsePolicy("127.0.0.0/8")
	if err != nil {
		t.Fatal(err)
	}
	feed := make(contextFeed, 16)
	s := NewSubscriptions("c1", feed, l.Open, policy, log)
	s.TraceCaller = func(traceparent, tracestate string) *fsm.SpanContext {
		c, _ := fsm.ParseSpanContext(traceparent, tracestate)
		return &c
	}
	t.Cleanup(s.Wait)
	if err := s.Duty().Do(t.Context(), l.s.View()); err != nil {
		t.Fatal(err)
	}
	want, _ := fsm.ParseSpanContext(exampleTraceparent, "vendor=1")
	for input, kind := range map[string]Kind{
		`{"sink":"kafka:orders:created"}`:                                        Sinks(l.publisher(), l, log),
		`{"kafka_request":{"integration":"orders","topic":"created","value":1}}`: KafkaPublish(l.publisher(), l, log),
	} {
		answer, _ := kind.Do(t.Context(), fsm.Leased{Task: fsm.TaskID{Exec: someExec, Serial: 1}, Lease: 1, Input: []byte(input), Context: want})
		select {
		case c := <-feed:
			if *c.Caller != want {
				t.Errorf("%s: got %+v, want %+v", input, c.Caller, want)
			}
		case <-time.After(30 * time.Second):
			t.Fatalf("%s: no message arrived after %+v", input, answer)
		}
	}
}
