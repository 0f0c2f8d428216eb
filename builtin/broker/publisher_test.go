package broker

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/pawlhq/pawl/builtin/web"
	"github.com/pawlhq/pawl/jepsen/seed"
)

var paid = Message{ID: "m-1", Index: 42, Key: "order-7", Headers: map[string]string{"Kind": "paid"}, Body: []byte(`{"order":7}`)}

func newPublisher(t *testing.T, r *registry, p web.Policy) *Publisher {
	t.Helper()
	out := NewPublisher(r, p)
	t.Cleanup(out.Close)
	return out
}

func publish(t *testing.T, p *Publisher, sink string, m Message) {
	t.Helper()
	if err := p.Publish(t.Context(), sink, m); err != nil {
		t.Fatalf("publish to %s: %v", sink, err)
	}
}

func TestRecordOfKafkaCarriesKeyHeadersAndID(t *testing.T) {
	r := newRegistry(t)
	servers := kafkaAt(t, 0, "created")
	r.integration("orders", "kafka", fmt.Sprintf(`"bootstrapServers":%q`, servers))
	publish(t, newPublisher(t, r, loopback(t)), "kafka:orders:created", paid)
	got := records(t, servers, "created", 1)[0]
	headers := map[string]string{}
	for _, h := range got.Headers {
		headers[h.Key] = string(h.Value)
	}
	if string(got.Key) != paid.Key || string(got.Value) != string(paid.Body) || headers["Pawl-Id"] != paid.ID || headers["Pawl-Index"] != "42" || headers["Kind"] != "paid" {
		t.Errorf("got %s = %s with %v", got.Key, got.Value, headers)
	}
}

// stream makes a JetStream stream that takes subjects, and gives its handle.
func stream(t *testing.T, url, name string, subjects ...string) jetstream.Stream {
	t.Helper()
	c, err := nats.Connect(url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	js, err := jetstream.New(c)
	if err != nil {
		t.Fatal(err)
	}
	s, err := js.CreateOrUpdateStream(t.Context(), jetstream.StreamConfig{Name: name, Subjects: subjects})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestJetStreamKeepsAMessageOnceThatIsPublishedTwice(t *testing.T) {
	r := newRegistry(t)
	port := freePort(t)
	natsAt(t, port, t.TempDir())
	s := stream(t, natsURL(port), "ORDERS", "orders.>")
	r.integration("bus", "nats", fmt.Sprintf(`"url":%q,"jetStream":true`, natsURL(port)))
	p := newPublisher(t, r, loopback(t))
	publish(t, p, "nats:bus:orders.paid", paid)
	publish(t, p, "nats:bus:orders.paid", paid)
	info, err := s.Info(t.Context())
	if err != nil || info.State.Msgs != 1 {
		t.Errorf("the stream has %+v, %v; want one message", info, err)
	}
	err = p.Publish(t.Context(), "nats:bus:nobody", paid)
	if err == nil || !strings.Contains(err.Error(), "no JetStream stream covers this subject") {
		t.Errorf("a subject without a stream: %v", err)
	}
}

func TestPlainNATSPassesAMessageOn(t *testing.T) {
	r := newRegistry(t)
	port := freePort(t)
	natsAt(t, port, t.TempDir())
	c, err := nats.Connect(natsURL(port))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	sub, err := c.SubscribeSync("paid")
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Flush(); err != nil {
		t.Fatal(err)
	}
	r.integration("nats", "nats", fmt.Sprintf(`"url":%q`, natsURL(port)))
	publish(t, newPublisher(t, r, loopback(t)), "nats:paid", paid) // the integration is called like its provider
	m, err := sub.NextMsg(soon)
	if err != nil || string(m.Data) != string(paid.Body) || m.Header.Get(nats.MsgIdHdr) != paid.ID || m.Header.Get("Kind") != "paid" {
		t.Errorf("got %+v, %v", m, err)
	}
}

func TestWebhookIsSignedAndItsRefusalTold(t *testing.T) {
	type call struct {
		path   string
		header http.Header
		body   string
	}
	calls := make(chan call, 1)
	h := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		calls <- call{r.URL.Path, r.Header, string(body)}
		if r.URL.Path != "/hook/paid" {
			w.WriteHeader(http.StatusConflict)
		}
	}))
	defer h.Close()
	r := newRegistry(t)
	r.secrets.Store("HOOK", "whsec_"+base64.StdEncoding.EncodeToString([]byte("key")))
	r.integration("billing", "webhook", fmt.Sprintf(`"url":%q,"secret":"${workflow.secrets.HOOK}","headers":{"X-Team":"a"}`, h.URL+"/hook"))
	p := newPublisher(t, r, loopback(t))
	publish(t, p, "webhook:billing:paid", paid)
	got := <-calls
	mac := hmac.New(sha256.New, []byte("key"))
	io.WriteString(mac, paid.ID+"."+got.header.Get("Webhook-Timestamp")+"."+got.body)
	if want := "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil)); got.header.Get("Webhook-Signature") != want || got.header.Get("Webhook-Id") != paid.ID ||
		got.path != "/hook/paid" || got.header.Get("X-Team") != "a" || got.header.Get("Pawl-Index") != "42" {
		t.Errorf("got %+v, want the signature %s", got, want)
	}
	err := p.Publish(t.Context(), "webhook:billing", paid)
	<-calls
	if err == nil || err.Error() != "integration billing: answered 409 Conflict" {
		t.Errorf("a refusal: %v", err)
	}
	if err := p.Publish(t.Context(), "webhook:billing:a/../../b", paid); err == nil || !strings.Contains(err.Error(), "leads out") {
		t.Errorf("a path that leads elsewhere: %v", err)
	}
}

func TestSinkThatCannotTakeAMessageIsNamed(t *testing.T) {
	r := newRegistry(t)
	r.integration("orders", "kafka", `"bootstrapServers":"127.0.0.1:1"`)
	r.put(`{"name":"off","type":"kafka","enabled":false,"configuration":{"bootstrapServers":"a"}}`)
	r.integration("lost", "kafka", `"bootstrapServers":"${workflow.secrets.NONE}"`)
	p := newPublisher(t, r, web.Policy{})
	for sink, want := range map[string]string{
		"carrier-pigeon:x":  "has an unsupported provider",
		"kafka:":            "is incomplete: kafka needs an integration and a topic",
		"nats:bus:":         "is incomplete: nats needs an integration and a subject",
		"webhook":           "is incomplete",
		"kafka:nobody:t":    "integration nobody is not configured",
		"kafka:off:t":       "integration off is disabled",
		"nats:orders:t":     "is of type kafka, and the sink \"nats:orders:t\" needs one of type nats",
		"kafka:lost:t":      "a secret may be missing",
		"kafka:orders:paid": "address 127.0.0.1 is not allowed (loopback): to allow it, add it to the allow_addresses",
	} {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		err := p.Publish(ctx, sink, paid)
		cancel()
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", sink, err, want)
		}
	}
}

func TestBrokerThatHangsOrIsDownIsLeftInTime(t *testing.T) {
	seed.SkipIfShort(t)
	hangs, err := net.Listen("tcp", "127.0.0.1:0") // connections are made, and nobody answers
	if err != nil {
		t.Fatal(err)
	}
	defer hangs.Close()
	down := fmt.Sprint("127.0.0.1:", freePort(t))
	r := newRegistry(t)
	for name, at := range map[string]string{"hangs": hangs.Addr().String(), "down": down} {
		r.integration("kafka-"+name, "kafka", fmt.Sprintf(`"bootstrapServers":%q`, at))
		r.integration("nats-"+name, "nats", fmt.Sprintf(`"url":%q`, "nats://"+at))
		r.integration("webhook-"+name, "webhook", fmt.Sprintf(`"url":%q`, "http://"+at))
	}
	p := newPublisher(t, r, loopback(t))
	var tries sync.WaitGroup
	defer tries.Wait()
	for sink, want := range map[string]string{
		"kafka:kafka-hangs:t": "timed out", "nats:nats-hangs:t": "timed out", "webhook:webhook-hangs": "timed out",
		"kafka:kafka-down:t": "connection refused", "nats:nats-down:t": "connection refused", "webhook:webhook-down": "connection refused",
	} {
		tries.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
			defer cancel()
			begun := time.Now()
			err := p.Publish(ctx, sink, paid)
			if err == nil || !strings.Contains(err.Error(), want) || time.Since(begun) > soon/2 {
				t.Errorf("%s: got %v after %s, want %q", sink, err, time.Since(begun), want)
			}
		})
	}
}

func TestMessageWaitsForABrokerThatComesBack(t *testing.T) {
	r := newRegistry(t)
	k, n := freePort(t), freePort(t)
	r.integration("k", "kafka", fmt.Sprintf(`"bootstrapServers":"127.0.0.1:%d"`, k))
	r.integration("n", "nats", fmt.Sprintf(`"url":%q`, natsURL(n)))
	p := newPublisher(t, r, loopback(t))
	published := make(chan error, 2)
	for _, sink := range []string{"kafka:k:created", "nats:n:created"} {
		go func() { published <- p.Publish(t.Context(), sink, paid) }()
	}
	kafkaAt(t, k, "created")
	stop := natsAt(t, n, t.TempDir())
	for range 2 {
		if err := <-published; err != nil {
			t.Error(err)
		}
	}
	stop()
	go func() { published <- p.Publish(t.Context(), "nats:n:created", paid) }()
	natsAt(t, n, t.TempDir())
	if err := <-published; err != nil {
		t.Errorf("after the server was away: %v", err)
	}
}

func TestChangedIntegrationIsConnectedAnew(t *testing.T) {
	r := newRegistry(t)
	old, now := kafkaAt(t, 0, "t"), kafkaAt(t, 0, "t")
	r.secrets.Store("AT", old)
	r.integration("k", "kafka", `"bootstrapServers":"${workflow.secrets.AT}"`)
	p := newPublisher(t, r, loopback(t))
	publish(t, p, "kafka:k:t", Message{ID: "1", Body: []byte("1")})
	before := p.links["k"]
	r.secrets.Store("AT", now)
	publish(t, p, "kafka:k:t", Message{ID: "2", Body: []byte("2")})
	if got := records(t, now, "t", 1); string(got[0].Value) != "2" {
		t.Errorf("the new cluster got %s", got[0].Value)
	}
	if err := before.check(t.Context()); err == nil {
		t.Error("the old connection is still open")
	}
	if err := p.Check(t.Context(), "k"); err != nil {
		t.Errorf("check: %v", err)
	}
}
