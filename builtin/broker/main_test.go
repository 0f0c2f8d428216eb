package broker

import (
	"context"
	"fmt"
	"net/netip"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/pawlhq/pawl/builtin/servertest"
	"github.com/pawlhq/pawl/builtin/web"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/internal/ports"
)

// soon bounds what a test waits for: a server in this process answers in milliseconds.
const soon = 30 * time.Second

// loopback lets tests call servers of their own.
func loopback(t testing.TB) web.Policy {
	t.Helper()
	p, err := web.ParsePolicy("127.0.0.0/8")
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// registry holds integrations and secrets, and is its own view.
type registry struct {
	t            testing.TB
	integrations sync.Map // *def.Integration by name
	secrets      sync.Map // string by name
}

func newRegistry(t testing.TB) *registry { return &registry{t: t} }

func (r *registry) put(source string) {
	r.t.Helper()
	i, problems := def.ParseIntegration([]byte(source))
	if i == nil {
		r.t.Fatal(problems)
	}
	r.integrations.Store(i.Name, i)
}

// integration puts an integration with one line of configuration.
func (r *registry) integration(name, typ, configuration string) {
	r.t.Helper()
	r.put(fmt.Sprintf(`{"name":%q,"type":%q,"configuration":{%s}}`, name, typ, configuration))
}

func (r *registry) Connect(name string, _ func(name, sealed string) (string, error)) (def.Integration, bool, error) {
	stored, ok := r.integrations.Load(name)
	if !ok {
		return def.Integration{}, false, nil
	}
	i := *stored.(*def.Integration)
	i.Configuration = expr.FillSecrets(i.Configuration, func(name string) (string, bool) {
		value, ok := r.secrets.Load(name)
		if !ok {
			return "", false
		}
		i.Secrets = append(i.Secrets, value.(string))
		return value.(string), true
	})
	return i, true, nil
}

func (r *registry) Stale() (*registry, time.Duration) { return r, 0 }

func (r *registry) Open(_, sealed string) (string, error) { return sealed, nil }

func (r *registry) Linearizable(context.Context) (*registry, error) { return r, nil }

// freePort gives a port on which nobody listens.
func freePort(t testing.TB) int {
	t.Helper()
	free, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}
	where, err := netip.ParseAddrPort(free[0])
	if err != nil {
		t.Fatal(err)
	}
	return int(where.Port())
}

// kafkaAt runs a Kafka broker with some topics of one partition.
func kafkaAt(t testing.TB, port int, topics ...string) (servers string) {
	t.Helper()
	c, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.Ports(port), kfake.SeedTopics(1, topics...))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c.ListenAddrs()[0]
}

// records reads n records of a topic.
func records(t testing.TB, servers, topic string, n int) []*kgo.Record {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(servers), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), soon)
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

// natsAt runs a NATS server with JetStream, whose streams are in dir.
func natsAt(t testing.TB, port int, dir string) (stop func()) {
	t.Helper()
	return servertest.NATS(t, port, settings{"jetstream": settings{"store_dir": dir}})
}

func natsURL(port int) string { return "nats://127.0.0.1:" + strconv.Itoa(port) }
