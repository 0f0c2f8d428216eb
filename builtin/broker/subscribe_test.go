package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/pawlhq/pawl/fsm/def"
)

// listener takes the messages of one subscription until it is stopped.
type listener struct {
	got  chan Received
	stop context.CancelFunc
	end  chan error
}

// listen subscribes. refuse says which messages cannot be taken.
func listen(t *testing.T, s Subscription, refuse func(Received) bool) *listener {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	l := &listener{got: make(chan Received, 100), stop: stop, end: make(chan error, 1)}
	go func() {
		l.end <- Subscribe(ctx, s, loopback(t), func(m Received, done func(bool)) {
			if refuse != nil && refuse(m) {
				done(false)
				return
			}
			l.got <- m
			done(true)
		})
	}()
	t.Cleanup(stop)
	return l
}

func (l *listener) take(t *testing.T, want ...string) (ids []string) {
	t.Helper()
	for _, w := range want {
		select {
		case m := <-l.got:
			if string(m.Body) != w {
				t.Fatalf("got %s, want %s", m.Body, w)
			}
			ids = append(ids, m.ID)
		case err := <-l.end:
			t.Fatalf("waiting for %s: the subscription ended: %v", w, err)
		case <-time.After(soon):
			t.Fatalf("%s does not come", w)
		}
	}
	return ids
}

func kafkaSubscription(servers string) Subscription {
	return Subscription{Integration: def.Integration{Name: "k", Type: "kafka", Configuration: fmt.Appendf(nil, `{"bootstrapServers":%q}`, servers)},
		Topic: "orders", Name: "pawl-x.orders", Since: time.Now().Add(-time.Minute)}
}

func produce(t *testing.T, servers string, values ...string) {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(servers))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, v := range values {
		if err := c.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte(v)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestNextSubscriberGoesOnWhereTheLastOneWas(t *testing.T) {
	servers := kafkaAt(t, 0, "orders")
	s := kafkaSubscription(servers)
	produce(t, servers, "1", "2")
	first := listen(t, s, func(m Received) bool { return string(m.Body) == "3" })
	first.take(t, "1", "2")
	produce(t, servers, "3", "4")
	if err := <-first.end; !errors.Is(err, errNotTaken) {
		t.Errorf("a message that is not taken: the subscription ends with %v", err)
	}
	again := listen(t, s, nil) // under the same name, as after a change of the leader
	ids := again.take(t, "3", "4")
	if !slices.IsSorted(ids) || ids[0] == ids[1] {
		t.Errorf("ids %v", ids)
	}
	third := listen(t, s, nil) // while the second still thinks that it is the one
	// The second subscriber can take messages until the third has joined. None may be lost meanwhile.
	deadline := time.After(soon)
	for n, joined := 5, false; !joined; n++ {
		want := fmt.Sprint(n)
		produce(t, servers, want)
		for m := (Received{}); string(m.Body) != want; {
			select {
			case m = <-again.got:
			case m = <-third.got:
				joined = true
			case <-deadline:
				t.Fatalf("message %s did not arrive", want)
			}
		}
	}
	if err := <-again.end; err == nil {
		t.Error("the subscriber before it goes on")
	}
}

// TestNoMessageIsLostWhileASubscriptionBegins has one come between two questions of where
// to begin.
func TestNoMessageIsLostWhileASubscriptionBegins(t *testing.T) {
	k, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(k.Close)
	servers, asked := k.ListenAddrs()[0], 0
	k.ControlKey(kmsg.ListOffsets.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		k.KeepControl()
		if asked++; asked == 2 {
			k.SleepControl(func() { produce(t, servers, "1") })
		}
		return nil, nil, false
	})
	listen(t, kafkaSubscription(servers), nil).take(t, "1")
}

func TestMessageHasItsIDEachTimeItComes(t *testing.T) {
	servers := kafkaAt(t, 0, "orders")
	s := kafkaSubscription(servers)
	produce(t, servers, "1")
	a := listen(t, s, nil).take(t, "1")
	s.Name = "pawl-y.orders"
	if b := listen(t, s, nil).take(t, "1"); a[0] != b[0] {
		t.Errorf("ids %s and %s", a[0], b[0])
	}
	s.Name, s.Since = "pawl-z.orders", time.Now().Add(time.Hour)
	late := listen(t, s, nil)
	select {
	case m := <-late.got:
		t.Errorf("%s is older than the subscription", m.Body)
	case <-time.After(300 * time.Millisecond):
	}
}

func TestJetStreamGivesAgainWhatWasNotTaken(t *testing.T) {
	port := freePort(t)
	natsAt(t, port, t.TempDir())
	st := stream(t, natsURL(port), "ORDERS", "orders.*")
	s := Subscription{Integration: def.Integration{Name: "n", Type: "nats", Configuration: fmt.Appendf(nil, `{"url":%q,"jetStream":true}`, natsURL(port))},
		Topic: "orders.*", Name: "pawl-x.orders", Since: time.Now().Add(-time.Minute)}
	c, err := nats.Connect(natsURL(port))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	send := func(body string) {
		if _, err := c.Request("orders.a", []byte(body), soon); err != nil {
			t.Fatal(err)
		}
	}
	send("1")
	refused := 0
	first := listen(t, s, func(Received) bool { refused++; return refused == 1 })
	first.take(t, "1")
	first.stop()
	<-first.end
	send("2")
	second := listen(t, s, nil)
	second.take(t, "2")
	if info, err := st.Info(t.Context()); err != nil || info.State.Consumers != 1 {
		t.Errorf("%+v, %v; want one consumer for both", info, err)
	}
}

func TestPlainNATSGivesWhatComesMeanwhile(t *testing.T) {
	port := freePort(t)
	natsAt(t, port, t.TempDir())
	l := listen(t, Subscription{Integration: def.Integration{Name: "n", Type: "nats", Configuration: fmt.Appendf(nil, `{"url":%q}`, natsURL(port))},
		Topic: "orders"}, nil)
	c, err := nats.Connect(natsURL(port))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	m := nats.NewMsg("orders")
	m.Header.Set(nats.MsgIdHdr, "given")
	m.Header.Set("Traceparent", "p")
	m.Header.Set("tracestate", "s")
	m.Data = []byte("1")
	for deadline := time.Now().Add(soon); time.Now().Before(deadline); {
		if err := c.PublishMsg(m); err != nil {
			t.Fatal(err)
		}
		select {
		case got := <-l.got:
			if got.ID != "given" || string(got.Body) != "1" || got.Traceparent != "p" || got.Tracestate != "s" {
				t.Errorf("got %+v", got)
			}
			return
		case <-time.After(10 * time.Millisecond): // nobody listened yet
		}
	}
	t.Error("no message comes")
}
