package builtin

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/pawlhq/pawl/builtin/broker"
	"github.com/pawlhq/pawl/builtin/servertest"
	"github.com/pawlhq/pawl/builtin/web"
	"github.com/pawlhq/pawl/fsm"
)

// ledger is a machine that leases steps to tests and takes their answers.
type ledger struct {
	t     testing.TB
	s     fsm.Machine
	index uint64
	slots uint64
}

func newLedger(t testing.TB) *ledger { return &ledger{t: t, s: fsm.NewMachine(1)} }

func (l *ledger) apply(body fsm.Body, offers ...fsm.Offer) *fsm.Applied {
	l.t.Helper()
	l.index++
	e := &fsm.Entry{Time: fsm.Millis(1_700_000_000_000 + 1000*l.index), Work: fsm.MaxWork, Offers: offers}
	if body != nil {
		e.Commands = []*fsm.Command{{Body: body}}
	}
	a := l.s.Apply(l.index, e)
	if body != nil && a.Results[0].Rejection != nil {
		l.t.Fatalf("%T: %s %v", body, a.Results[0].Rejection, a.Results[0].Rejection.Problems)
	}
	return a
}

// lease gives the next task of a queue.
func (l *ledger) lease(q fsm.Queue) fsm.Leased {
	l.t.Helper()
	l.slots++
	a := l.apply(nil, fsm.Offer{Slot: fsm.Slot{Node: fsm.NodeID{1}, Boot: 1, N: l.slots}, Queue: q, Worker: "me"})
	if len(a.Grants) != 1 {
		l.t.Fatalf("no task of %s is ready", q)
	}
	return a.Grants[0]
}

func (l *ledger) Stale() (fsm.View, time.Duration)                        { return l.s.View(), 0 }
func (l *ledger) Open(_, sealed string) (string, error)                   { return sealed, nil }
func (l *ledger) Linearizable(context.Context) (fsm.View, error)          { return l.s.View(), nil }
func (l *ledger) AtLeast(context.Context, fsm.Position) (fsm.View, error) { return l.s.View(), nil }

// kafka runs a broker with one topic, and registers it as an integration.
func (l *ledger) kafka(topic string) (servers string) {
	l.t.Helper()
	servers = servertest.Kafka(l.t, topic)
	l.apply(&fsm.PutIntegration{Source: fmt.Appendf(nil, `{"name":"orders","type":"kafka","configuration":{"bootstrapServers":%q}}`, servers)})
	return servers
}

func (l *ledger) publisher() *broker.Publisher {
	l.t.Helper()
	policy, err := web.ParsePolicy("127.0.0.0/8")
	if err != nil {
		l.t.Fatal(err)
	}
	p := broker.NewPublisher(l, policy)
	l.t.Cleanup(p.Close)
	return p
}

func kafkaRecords(t *testing.T, servers, topic string, n int) []*kgo.Record {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(servers), kgo.ConsumeTopics(topic))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	var out []*kgo.Record
	for len(out) < n {
		f := c.PollFetches(ctx)
		if err := f.Err(); err != nil {
			t.Fatalf("%d of %d records, then %v", len(out), n, err)
		}
		out = append(out, f.Records()...)
	}
	return out
}

func header(r *kgo.Record, name string) string {
	for _, h := range r.Headers {
		if h.Key == name {
			return string(h.Value)
		}
	}
	return ""
}

func TestEventIsPublishedUnderOneIDByAllAttempts(t *testing.T) {
	l := newLedger(t)
	servers := l.kafka("created")
	l.apply(&fsm.PutSecret{Name: "TOKEN", Value: "s3cret"})
	l.apply(&fsm.PutTaskType{Source: []byte(`{"name":"tell","retryCount":2,"retryDelaySeconds":0}`)})
	l.apply(&fsm.PutDefinition{Source: []byte(`{"name":"order","version":3,"schemaVersion":2,"tasks":[{"name":"tell","taskReferenceName":"t","type":"EVENT",
		"sink":"kafka:orders:${workflow.input.topic}","inputParameters":{"id":"${workflow.input.id}","token":"${workflow.secrets.TOKEN}"}}]}`)})
	exec := l.apply(&fsm.StartExecution{Name: "order", Input: []byte(`{"topic":"created","id":7}`), Correlation: "c"}).Results[0].Exec
	do := Sinks(l.publisher(), l, slog.New(slog.DiscardHandler)).Do
	first := l.lease("$event")
	if _, done := do(t.Context(), first); !done {
		t.Fatal("no answer")
	}
	l.apply(&fsm.FailTask{Task: first.Task, Lease: first.Lease, Reason: "the answer was lost"})
	again := l.lease("$event")
	answer, _ := do(t.Context(), again)
	l.apply(answer)

	got := kafkaRecords(t, servers, "created", 2)
	if a, b := header(got[0], "Pawl-Id"), header(got[1], "Pawl-Id"); a != b || !strings.HasPrefix(a, first.Task.String()) {
		t.Errorf("ids %q and %q, want both to begin with %s", a, b, first.Task)
	}
	said := map[string]any{"id": 7.0, "token": "s3cret", "sink": "kafka:orders:created", "asyncComplete": false, "workflowInstanceId": exec.String(),
		"workflowType": "order", "workflowVersion": 3.0, "correlationId": "c", "taskToDomain": map[string]any{}, "event_produced": "kafka:orders:created"}
	wantJSON(t, got[1].Value, said)
	task, _ := l.s.View().Task(again.Task)
	said["token"] = "${workflow.secrets.TOKEN}"
	wantJSON(t, task.Output, said)
	if e, _ := l.s.View().Execution(exec); e.Status != fsm.Completed {
		t.Errorf("the execution is %s", e.Status)
	}
}

func wantJSON(t *testing.T, raw []byte, want any) {
	t.Helper()
	var got any
	if err := json.Unmarshal(raw, &got); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestEventWhoseSinkIsNotThereFailsAndSaysSo(t *testing.T) {
	l := newLedger(t)
	do := Sinks(l.publisher(), l, slog.New(slog.DiscardHandler)).Do
	for sink, want := range map[string]string{
		"sqs:queue":      `Error loading queue:sqs:queue. sink "sqs:queue" has an unsupported provider`,
		"kafka:nobody:t": "Failed to publish to kafka:nobody:t: integration nobody is not configured",
	} {
		answer, done := do(t.Context(), fsm.Leased{Task: fsm.TaskID{Exec: someExec, Serial: 1}, Lease: 1, Input: fmt.Appendf(nil, `{"sink":%q}`, sink)})
		if f, ok := answer.(*fsm.FailTask); !done || !ok || f.Terminal || !strings.HasPrefix(f.Reason, want) {
			t.Errorf("%s: got %+v, want a failure that is tried again because %q", sink, answer, want)
		}
	}
}
