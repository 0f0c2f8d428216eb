package sdktest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/pawlhq/pawl/builtin/servertest"
	"github.com/pawlhq/pawl/internal/platform"
	"github.com/pawlhq/pawl/internal/ports"
)

// change is what a listener is told, as far as tests look at it.
type change struct {
	id        string
	event     string
	execution string
	task      string // its reference name
}

// ears keep what one receiver hears, without repeats, in the order in which it comes.
type ears struct {
	t *testing.T

	mu      sync.Mutex
	known   map[string]change
	heard   map[string][]change // by execution
	repeats int
}

func newEars(t *testing.T) *ears {
	return &ears{t: t, known: map[string]change{}, heard: map[string][]change{}}
}

// hear takes a message that came under an id. A repeat says what was said before.
func (e *ears) hear(id string, body []byte) {
	var said struct {
		ID, EventType string
		Payload       struct{ WorkflowID, ReferenceTaskName, TaskReferenceName string }
	}
	if err := json.Unmarshal(body, &said); err != nil || said.ID != id {
		e.t.Errorf("under %q came %s: %v", id, body, err)
	}
	c := change{id: id, event: said.EventType, execution: said.Payload.WorkflowID, task: said.Payload.ReferenceTaskName + said.Payload.TaskReferenceName}
	e.mu.Lock()
	defer e.mu.Unlock()
	if before, again := e.known[id]; again {
		if e.repeats++; before != c {
			e.t.Errorf("%s was %+v and is %+v", id, before, c)
		}
		return
	}
	e.known[id] = c
	e.heard[c.execution] = append(e.heard[c.execution], c)
}

func (e *ears) count() int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return len(e.known)
}

// place reads an id: the index of an entry, and a place in it.
func place(t *testing.T, id string) (index, n uint64) {
	t.Helper()
	a, b, _ := strings.Cut(id, "-")
	index, err := strconv.ParseUint(a, 10, 64)
	if err == nil {
		n, err = strconv.ParseUint(b, 10, 64)
	}
	if err != nil {
		t.Fatalf("id %q: %v", id, err)
	}
	return index, n
}

// receiver is a real server that can be away for a while.
type receiver interface {
	// leave ends the server, open starts it where it was, with what it has stored.
	leave()
	open()
	// hears lets ears hear what it was told until now.
	hears(e *ears)
}

// at finds an address on this machine that a server can come back to.
func at(t *testing.T) (address string, port int) {
	t.Helper()
	free, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}
	where, err := netip.ParseAddrPort(free[0])
	if err != nil {
		t.Fatal(err)
	}
	return free[0], int(where.Port())
}

// hooked is a web server, which hears at once.
type hooked struct {
	t       *testing.T
	address string
	server  *http.Server
	ears    *ears
}

func (h *hooked) open() {
	ln, err := platform.Listen(h.address, nil)
	if err != nil {
		h.t.Fatal(err)
	}
	h.server = &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if body, err := io.ReadAll(r.Body); err == nil {
			h.ears.hear(r.Header.Get("Webhook-Id"), body)
		}
	})}
	go func(s *http.Server) { _ = s.Serve(ln) }(h.server)
}

func (h *hooked) leave()      { _ = h.server.Close() }
func (h *hooked) hears(*ears) {}

// brokered is a Kafka cluster with the topic changes.
type brokered struct {
	t    *testing.T
	port int
	dir  string
	k    *kfake.Cluster
	from *kgo.Client
}

func (b *brokered) open() {
	var err error
	if b.k, err = kfake.NewCluster(kfake.NumBrokers(1), kfake.Ports(b.port), kfake.SeedTopics(3, "changes"), kfake.DataDir(b.dir)); err != nil {
		b.t.Fatal(err)
	}
}

func (b *brokered) leave() { b.k.Close() }

func (b *brokered) hears(e *ears) {
	ctx, cancel := context.WithTimeout(b.t.Context(), time.Second)
	defer cancel()
	if b.from == nil {
		var err error
		b.from, err = kgo.NewClient(kgo.SeedBrokers(b.k.ListenAddrs()...), kgo.ConsumeTopics("changes"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
		if err != nil {
			b.t.Fatal(err)
		}
		b.t.Cleanup(b.from.Close)
	}
	for _, r := range b.from.PollFetches(ctx).Records() {
		for _, h := range r.Headers {
			if h.Key == "Pawl-Id" {
				e.hear(string(h.Value), r.Value)
			}
		}
	}
}

// streamed is a NATS server with a stream of the subject changes.
type streamed struct {
	t    *testing.T
	port int
	dir  string
	stop func()
	from jetstream.Consumer

	password string // of ann; anybody may come when it is empty
}

func (s *streamed) url() string { return fmt.Sprint("nats://127.0.0.1:", s.port) }

func (s *streamed) open() {
	settings := map[string]any{"jetstream": map[string]any{"store_dir": s.dir}}
	if s.password != "" {
		settings["authorization"] = map[string]any{"user": "ann", "password": s.password}
	}
	s.stop = servertest.NATS(s.t, s.port, settings)
}

func (s *streamed) leave() { s.stop() }

// connect gives the stream, which the first call makes.
func (s *streamed) connect() jetstream.Stream {
	c, err := nats.Connect(s.url())
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(c.Close)
	js, err := jetstream.New(c)
	if err != nil {
		s.t.Fatal(err)
	}
	stream, err := js.CreateOrUpdateStream(s.t.Context(), jetstream.StreamConfig{Name: "CHANGES", Subjects: []string{"changes"}})
	if err != nil {
		s.t.Fatal(err)
	}
	return stream
}

func (s *streamed) hears(e *ears) {
	var err error
	if s.from == nil {
		s.from, err = s.connect().OrderedConsumer(s.t.Context(), jetstream.OrderedConsumerConfig{})
	}
	if err != nil {
		s.t.Fatal(err)
	}
	batch, err := s.from.FetchNoWait(1000)
	if err != nil {
		s.t.Fatal(err)
	}
	for m := range batch.Messages() {
		e.hear(m.Headers().Get(nats.MsgIdHdr), m.Data())
	}
}
