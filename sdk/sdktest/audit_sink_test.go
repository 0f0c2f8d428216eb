package sdktest_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kgo"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// auditCopy holds the records that a sink has received, by chain and without repeats.
type auditCopy struct {
	t      *testing.T
	mu     sync.Mutex
	chains map[string][]*apiv1.AuditRecord
}

// add fails the test unless a message is the next record of its chain, or repeats an earlier one.
func (a *auditCopy) add(body []byte) {
	a.mu.Lock()
	defer a.mu.Unlock()
	r := &apiv1.AuditRecord{}
	err := protojson.Unmarshal(body, r)
	switch chain := a.chains[r.Chain]; {
	case err == nil && int(r.Number) == len(chain)+1:
		a.chains[r.Chain] = append(chain, r)
	case err != nil || int(r.Number) > len(chain) || !proto.Equal(r, chain[r.Number-1]):
		a.t.Errorf("got %s (%v) after %d records, want the next record or a repeat", body, err, len(chain))
	}
}

// awaitEqual calls receive until the copy has the cluster's records, and the cluster has no backlog.
func (a *auditCopy) awaitEqual(c *sdktest.Cluster, receive func()) {
	a.t.Helper()
	eventually(a.t, "the sink has all records", func() bool {
		receive()
		status, err := c.Client.Audit().Status(a.t.Context(), &apiv1.AuditStatusRequest{})
		return err == nil && !slices.ContainsFunc(status.Chains, func(chain *apiv1.AuditChain) bool {
			stored, err := c.Client.Audit().List(a.t.Context(), &apiv1.ListAuditRecordsRequest{Chain: chain.Name, Ascending: true, Limit: 1000})
			a.mu.Lock()
			defer a.mu.Unlock()
			return err != nil || chain.Delivered < chain.Last ||
				!slices.EqualFunc(a.chains[chain.Name], stored.Records, func(x, y *apiv1.AuditRecord) bool { return proto.Equal(x, y) })
		})
	})
}

// setAuditSink registers an integration that is named after its type, and makes it the sink.
func setAuditSink(t *testing.T, c *sdktest.Cluster, kind, sink string, configuration values) *auditCopy {
	t.Helper()
	if _, err := c.Client.Integrations().Put(t.Context(), &apiv1.PutIntegrationRequest{
		Source: document(values{"name": kind, "type": kind, "configuration": configuration})}); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Client.Audit().SetSink(t.Context(), &apiv1.SetAuditSinkRequest{Sink: sink}); err != nil {
		t.Fatal(err)
	}
	return newAuditCopy(t)
}

func newAuditCopy(t *testing.T) *auditCopy {
	return &auditCopy{t: t, chains: map[string][]*apiv1.AuditRecord{}}
}

func TestAuditSinkSurvivesAnOutageAndAFailover(t *testing.T) {
	t.Parallel()
	c, received := sdktest.StartSecure(t, 3), newAuditCopy(t)
	var accepted, capacity atomic.Int64 // The receiver fails once it has accepted its capacity.
	capacity.Store(10)
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil || accepted.Load() >= capacity.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		received.add(body)
		accepted.Add(1)
	}))
	defer receiver.Close()
	setAuditSink(t, c, "webhook", "webhook:webhook", values{"url": receiver.URL})
	change := func(from, to int) {
		for i := from; i < to; i++ {
			insist(t, "set a variable", func() error {
				_, err := c.Client.Settings().PutVariable(t.Context(), &apiv1.PutVariableRequest{Name: fmt.Sprint("V", i), Value: "v"})
				return err
			})
		}
	}
	change(0, 30)
	eventually(t, "the receiver is full", func() bool { return accepted.Load() == capacity.Load() })
	eventually(t, "the metric shows a backlog of at least 20 records", func() bool {
		return regexp.MustCompile(`pawl_audit_backlog_records\{chain="work"\} [23]\d\n`).MatchString(secureMetrics(t, c, c.Leader()))
	})
	c.Kill(c.Leader())
	capacity.Store(1 << 30)
	change(30, 40)
	received.awaitEqual(c, func() {})
	if got := len(received.chains["work"]); got < 41 {
		t.Errorf("got %d records of the chain work, want at least 41", got)
	}
}

func TestAuditSinkPublishesToKafkaAndNATS(t *testing.T) {
	t.Parallel()
	c := sdktest.StartSecure(t, 1)
	k, n := &brokered{t: t, dir: t.TempDir()}, &streamed{t: t, dir: t.TempDir()}
	_, k.port = at(t)
	_, n.port = at(t)
	k.open()
	defer k.leave()
	n.open()

	kafka, err := kgo.NewClient(kgo.SeedBrokers(k.k.ListenAddrs()...), kgo.ConsumeTopics("changes"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		t.Fatal(err)
	}
	defer kafka.Close()
	fromKafka := setAuditSink(t, c, "kafka", "kafka:kafka:changes", values{"bootstrapServers": k.k.ListenAddrs()[0]})
	fromKafka.awaitEqual(c, func() {
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		kafka.PollFetches(ctx).EachRecord(func(r *kgo.Record) { fromKafka.add(r.Value) })
	})

	stream, err := n.connect().OrderedConsumer(t.Context(), jetstream.OrderedConsumerConfig{})
	if err != nil {
		t.Fatal(err)
	}
	fromNATS := setAuditSink(t, c, "nats", "nats:nats:changes", values{"jetStream": true, "url": n.url()})
	consuming, err := stream.Consume(func(m jetstream.Msg) { fromNATS.add(m.Data()) })
	if err != nil {
		t.Fatal(err)
	}
	defer consuming.Stop()
	fromNATS.awaitEqual(c, func() {})
}

func secureMetrics(t *testing.T, c *sdktest.Cluster, node int) string {
	t.Helper()
	res, err := c.HTTPClient(c.RootToken()).Get(c.URL(node) + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
