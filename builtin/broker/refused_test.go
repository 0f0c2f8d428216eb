package broker

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/pawlhq/pawl/builtin/servertest"
)

func TestRedirectIsNoDeliveryOfAWebhook(t *testing.T) {
	var mu sync.Mutex
	var calls []string
	h := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		calls = append(calls, r.Method+" "+r.URL.Path)
		var status int
		if _, err := fmt.Sscanf(r.URL.Path, "/%d", &status); err == nil && !strings.HasSuffix(r.URL.Path, "/") {
			http.Redirect(w, r, r.URL.Path+"/", status)
		}
	}))
	defer h.Close()
	r := newRegistry(t)
	p := newPublisher(t, r, loopback(t))
	for _, status := range []int{300, 301, 302, 303, 307, 308} {
		calls = nil
		name := fmt.Sprint("hook-", status)
		r.integration(name, "webhook", fmt.Sprintf(`"url":"%s/%d"`, h.URL, status))
		err := p.Publish(t.Context(), "webhook:"+name, paid)
		if want := fmt.Sprintf("answered %d %s", status, http.StatusText(status)); err == nil || !strings.Contains(err.Error(), want) || len(calls) != 1 {
			t.Errorf("%d: got %v after %q, want %s after one call", status, err, calls, want)
		}
		if err := p.Check(t.Context(), name); err == nil || !strings.Contains(err.Error(), "set the integration's url") {
			t.Errorf("%d: the check says %v", status, err)
		}
	}
}

// natsFor runs a NATS server with JetStream for one user, who may do all but what is denied.
func natsFor(t *testing.T, denied settings) (url string) {
	t.Helper()
	port := freePort(t)
	permissions := settings{}
	for what, subjects := range denied {
		permissions[what] = settings{"deny": subjects}
	}
	servertest.NATS(t, port, settings{"jetstream": settings{"store_dir": t.TempDir()}, "authorization": settings{"users": []settings{
		{"user": "ann", "password": password, "permissions": permissions}, {"user": "root", "password": password}}}})
	return fmt.Sprintf("nats://ann:%s@127.0.0.1:%d", password, port)
}

func asRoot(url string) string { return strings.Replace(url, "ann", "root", 1) }

func TestWhatNATSDoesNotPermitIsNotPublished(t *testing.T) {
	url := natsFor(t, settings{"publish": []string{"closed.>"}})
	stream(t, asRoot(url), "ALL", "closed.>", "open.>")
	r := newRegistry(t)
	r.integration("plain", "nats", fmt.Sprintf(`"url":%q`, url))
	r.integration("stream", "nats", fmt.Sprintf(`"url":%q,"jetStream":true`, url))
	p := newPublisher(t, r, loopback(t))
	var tries sync.WaitGroup
	defer tries.Wait()
	for _, name := range []string{"plain", "stream"} {
		for i := range 20 {
			tries.Go(func() {
				sink := fmt.Sprintf("nats:%s:closed.%d", name, i)
				err := p.Publish(t.Context(), sink, paid)
				if !errors.Is(err, nats.ErrPermissionViolation) {
					t.Errorf("%s: got %v, want the refusal of the server", sink, err)
				}
				if err := p.Publish(t.Context(), fmt.Sprintf("nats:%s:open.%d", name, i), paid); err != nil {
					t.Errorf("beside it: %v", err)
				}
			})
		}
	}
}

func TestAnswersThatNATSDoesNotPermitAreNamed(t *testing.T) {
	url := natsFor(t, settings{"subscribe": []string{"_INBOX.>"}})
	stream(t, asRoot(url), "ALL", "open.>")
	r := newRegistry(t)
	r.integration("stream", "nats", fmt.Sprintf(`"url":%q,"jetStream":true`, url))
	p := newPublisher(t, r, loopback(t))
	if err := p.Publish(t.Context(), "nats:stream:open.a", paid); err == nil || !strings.Contains(err.Error(), "_INBOX") {
		t.Errorf("got %v, want what is not permitted", err)
	}
	if err := p.Check(t.Context(), "stream"); err == nil || !strings.Contains(err.Error(), "_INBOX") {
		t.Errorf("the check says %v", err)
	}
}

func TestMessageAboveALimitOfItsReceiverIsTooLarge(t *testing.T) {
	large := paid
	large.Body = bytes.Repeat([]byte("a"), 64<<10)
	r := newRegistry(t)

	url := natsFor(t, nil)
	if _, err := streams(t, url).CreateStream(t.Context(), jetstream.StreamConfig{Name: "SMALL", Subjects: []string{"small"}, MaxMsgSize: 1 << 10}); err != nil {
		t.Fatal(err)
	}
	r.integration("stream", "nats", fmt.Sprintf(`"url":%q,"jetStream":true`, url))
	port := freePort(t)
	servertest.NATS(t, port, settings{"max_payload": 1 << 10})
	r.integration("plain", "nats", fmt.Sprintf(`"url":%q`, natsURL(port)))

	k, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"), kfake.BrokerConfigs(map[string]string{"message.max.bytes": "1024"}))
	if err != nil {
		t.Fatal(err)
	}
	defer k.Close()
	r.integration("topic", "kafka", fmt.Sprintf(`"bootstrapServers":%q`, k.ListenAddrs()[0]))
	segments := kafkaThatSays(t, kerr.RecordListTooLarge)
	r.integration("segments", "kafka", fmt.Sprintf(`"bootstrapServers":%q`, segments))
	h := httptest.NewServer(http.MaxBytesHandler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ContentLength > 1<<10 {
			w.WriteHeader(http.StatusRequestEntityTooLarge)
		}
	}), 1<<10))
	defer h.Close()
	r.integration("hook", "webhook", fmt.Sprintf(`"url":%q`, h.URL))

	p := newPublisher(t, r, loopback(t))
	for _, sink := range []string{"nats:stream:small", "nats:plain:small", "kafka:topic:t", "kafka:segments:t", "webhook:hook"} {
		m := large
		if strings.HasPrefix(sink, "kafka") { // what compresses well is small
			m.Body = incompressible(64 << 10)
		}
		if err := p.Publish(t.Context(), sink, m); !errors.Is(err, ErrTooLarge) {
			t.Errorf("%s: got %v, want that it is too large", sink, err)
		}
		if sink == "kafka:segments:t" {
			continue
		}
		if err := p.Publish(t.Context(), sink, paid); err != nil {
			t.Errorf("%s: a small one behind it: %v", sink, err)
		}
	}
}

// kafkaThatSays runs a broker that refuses whatever is produced.
func kafkaThatSays(t *testing.T, refusal *kerr.Error) (servers string) {
	t.Helper()
	k, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(k.Close)
	k.ControlKey(kmsg.Produce.Int16(), func(q kmsg.Request) (kmsg.Response, error, bool) {
		k.KeepControl()
		answer := q.ResponseKind().(*kmsg.ProduceResponse)
		for _, asked := range q.(*kmsg.ProduceRequest).Topics {
			topic := kmsg.NewProduceResponseTopic()
			topic.Topic, topic.TopicID = asked.Topic, asked.TopicID
			for _, part := range asked.Partitions {
				p := kmsg.NewProduceResponseTopicPartition()
				p.Partition, p.ErrorCode = part.Partition, refusal.Code
				topic.Partitions = append(topic.Partitions, p)
			}
			answer.Topics = append(answer.Topics, topic)
		}
		return answer, nil, true
	})
	return k.ListenAddrs()[0]
}

func incompressible(n int) []byte {
	out := make([]byte, n)
	for i, x := 0, uint32(1); i < n; i++ {
		x = x*1664525 + 1013904223
		out[i] = byte(x >> 24)
	}
	return out
}

// TestRecordIsNotRefusedForItsNeighbours has many in one batch, each small enough alone.
func TestRecordIsNotRefusedForItsNeighbours(t *testing.T) {
	k, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"), kfake.BrokerConfigs(map[string]string{"message.max.bytes": "20000"}))
	if err != nil {
		t.Fatal(err)
	}
	defer k.Close()
	r := newRegistry(t)
	r.integration("k", "kafka", fmt.Sprintf(`"bootstrapServers":%q`, k.ListenAddrs()[0]))
	p := newPublisher(t, r, loopback(t))
	var tries sync.WaitGroup
	for range 30 {
		tries.Go(func() {
			if err := p.Publish(t.Context(), "kafka:k:t", Message{ID: "a", Body: incompressible(10_000)}); err != nil {
				t.Error(err)
			}
		})
	}
	tries.Wait()
}

// TestSinksOfOneStreamEachGetAMessage publishes what clusters and sinks number alike.
func TestSinksOfOneStreamEachGetAMessage(t *testing.T) {
	url := natsFor(t, nil)
	s := stream(t, url, "ALL", "a", "b")
	r := newRegistry(t)
	r.integration("bus", "nats", fmt.Sprintf(`"url":%q,"jetStream":true`, url))
	p := newPublisher(t, r, loopback(t))
	elsewhere := paid
	elsewhere.Made = 1
	for range 2 {
		publish(t, p, "nats:bus:a", paid)
		publish(t, p, "nats:bus:b", paid)
		publish(t, p, "nats:bus:a", elsewhere)
	}
	if info, err := s.Info(t.Context()); err != nil || info.State.Msgs != 3 {
		t.Errorf("the stream has %+v, %v; want three messages", info.State, err)
	}
}

// streams speaks to the JetStream of a server.
func streams(t *testing.T, url string) jetstream.JetStream {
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
	return js
}

func TestWebhookIsCalledBelowItsURLOnly(t *testing.T) {
	var asked []string
	h := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { asked = append(asked, r.RequestURI) }))
	defer h.Close()
	r := newRegistry(t)
	r.integration("out", "webhook", fmt.Sprintf(`"url":%q`, h.URL+"/base/in?key=k"))
	p := newPublisher(t, r, loopback(t))
	for _, rest := range []string{"%2e%2e/x", "../x", "%252e%252e/x", "..%2fx", "..;/x"} {
		if err := p.Publish(t.Context(), "webhook:out:"+rest, paid); err == nil || !strings.Contains(err.Error(), "leads outside") {
			t.Errorf("%s: got %v after %q", rest, err, asked)
		}
	}
	publish(t, p, "webhook:out:paid [a]?kind=b c", paid)
	if want := "/base/in/paid%20%5Ba%5D?key=k&kind=b%20c"; len(asked) != 1 || asked[0] != want {
		t.Errorf("asked for %q, want %s", asked, want)
	}
}

// TestReceiverWithALibraryVerifiesASecretOfAnyForm decodes the secret as the libraries do.
func TestReceiverWithALibraryVerifiesASecretOfAnyForm(t *testing.T) {
	key := []byte("a key of \xff 24 bytes...")
	coded := base64.StdEncoding.EncodeToString(key)
	for secret, by := range map[string][]byte{
		"whsec_" + coded: key, coded: key, strings.TrimRight(coded, "="): key, "whsec_" + strings.TrimRight(coded, "="): key,
		"a text, as it is": []byte("a text, as it is"), "mysecret": []byte("mysecret"),
	} {
		h := http.Header{}
		sign(h, secret, paid, time.Unix(1, 0))
		mac := hmac.New(sha256.New, by)
		_, _ = io.WriteString(mac, paid.ID+".1."+string(paid.Body))
		if want := "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil)); !slices.Contains(strings.Fields(h.Get("Webhook-Signature")), want) {
			t.Errorf("%s: signed with %s, want %s in it", secret, h.Get("Webhook-Signature"), want)
		}
	}
}
