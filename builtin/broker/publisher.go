// Package broker connects the server to what integrations name: it publishes to Kafka,
// NATS and webhooks, and takes messages from the first two.
//
// Publishing is at least once. A message has an id that is the same each time it is
// published, and travels with it: as Nats-Msg-Id, by which a JetStream drops repeats, as
// webhook-id, and as the header Pawl-Id of a Kafka record.
//
// Addresses are judged by the same web.Policy as those of HTTP steps.
package broker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/pawlhq/pawl/builtin/web"
	"github.com/pawlhq/pawl/fsm/def"
)

const (
	// maxLinks bounds the connections of a node to brokers. Above it, the one that was
	// used least recently goes.
	maxLinks = 256
	// publishWithin bounds one try to publish, whatever the broker does.
	publishWithin = 15 * time.Second
	// checkWithin bounds a check: somebody waits for it, and clients give a call 10 s.
	checkWithin = 5 * time.Second
)

// ErrTooLarge is within the error about a message that its receiver does not take at this
// size, however often it is published.
var ErrTooLarge = errors.New("the message is too large for its receiver")

// Message is what is published.
type Message struct {
	ID    string // the same each time the message is published
	Index uint64 // of the log entry that it tells about; 0 when it is about none
	// Made is when the message came to be, in milliseconds. Where clusters number alike,
	// it tells their messages apart.
	Made int64
	// Key has Kafka keep messages in order: those of one key are in one partition.
	Key     string
	Headers map[string]string
	Body    []byte // JSON
}

// View is the part of fsm.View that a Publisher reads. Declaring it here keeps this package
// from being recompiled with the state machine.
type View interface {
	// Connect returns an integration with its secrets filled in by open.
	Connect(name string, open func(name, sealed string) (string, error)) (i def.Integration, ok bool, err error)
}

// Views gives what integrations are read from.
type Views[V View] interface {
	// Linearizable gives a view that includes everything acknowledged before the call.
	Linearizable(ctx context.Context) (V, error)
	// Stale gives what the node has, and how old it may be.
	Stale() (V, time.Duration)
	// Open gives the value of a secret from what is stored of it.
	Open(name, sealed string) (string, error)
}

// Publisher publishes messages to the integrations of the cluster. Its connections are
// shared, and opened anew when an integration or a secret that it names has changed.
// All methods may be called at the same time.
type Publisher struct {
	integration func(ctx context.Context, name string) (def.Integration, error)
	policy      web.Policy
	client      *http.Client
	invoker     *http.Client // for Invoke, whose long requests must not use up the connections of client

	mu     sync.Mutex
	links  map[string]*shared
	closed bool
}

// link is a connection to one integration. It connects when it is first used.
type link interface {
	// publish returns when the broker has the message for good, or with an error.
	publish(ctx context.Context, rest string, m Message) error
	// check connects now.
	check(ctx context.Context) error
	close()
}

// shared is a link and who uses it.
type shared struct {
	link
	of    def.Integration
	users int
	stale bool // it is closed when nobody uses it any more
	used  time.Time
}

// NewPublisher makes a publisher that connects to what policy allows.
func NewPublisher[V View](views Views[V], policy web.Policy) *Publisher {
	read := func(ctx context.Context, name string) (def.Integration, error) { return integration(ctx, views, name) }
	return &Publisher{integration: read, policy: policy, client: web.Client(policy), invoker: web.Client(policy), links: map[string]*shared{}}
}

// Publish gives a message to a sink, and returns when the sink has it for good. After an
// error it may have it too; the message is then published again under the same ID.
func (p *Publisher) Publish(ctx context.Context, sink string, m Message) error {
	s, err := ParseSink(sink)
	if err != nil {
		return err
	}
	i, err := p.integration(ctx, s.Integration)
	if err != nil {
		return err
	}
	if i.Type != s.Provider {
		return fmt.Errorf("integration %s is of type %s, and the sink %q needs one of type %s", i.Name, i.Type, sink, s.Provider)
	}
	ctx, cancel := context.WithTimeout(ctx, publishWithin)
	defer cancel()
	if err := p.PublishTo(ctx, i, s.Rest, m); err != nil {
		return fmt.Errorf("integration %s: %w", i.Name, err)
	}
	return nil
}

// PublishTo is Publish for an integration that need not be registered, and whose secrets
// are filled in. It tries until ctx ends.
func (p *Publisher) PublishTo(ctx context.Context, i def.Integration, rest string, m Message) error {
	l, err := p.borrow(i)
	if err != nil {
		return err
	}
	defer p.giveBack(l)
	return l.publish(ctx, rest, m)
}

// Check connects to an integration now and tells what is in the way.
func (p *Publisher) Check(ctx context.Context, name string) error {
	i, err := p.integration(ctx, name)
	if err != nil {
		return err
	}
	l, err := p.connect(i)
	if err != nil {
		return err
	}
	defer l.close()
	ctx, cancel := context.WithTimeout(ctx, checkWithin)
	defer cancel()
	return l.check(ctx)
}

// Close ends all connections. Whoever publishes then gets an error.
func (p *Publisher) Close() {
	p.mu.Lock()
	links := p.links
	p.links, p.closed = nil, true
	p.mu.Unlock()
	for _, l := range links {
		l.close()
	}
	p.client.CloseIdleConnections()
}

// integration reads an integration as it is now; one that this node does not know yet is
// asked of the leader.
func integration[V View](ctx context.Context, views Views[V], name string) (def.Integration, error) {
	v, _ := views.Stale()
	i, ok, err := v.Connect(name, views.Open)
	if !ok || !i.Enabled {
		if v, err = views.Linearizable(ctx); err != nil {
			return i, fmt.Errorf("integration %s: %w", name, err)
		}
		i, ok, err = v.Connect(name, views.Open)
	}
	switch {
	case err != nil:
		return i, fmt.Errorf("integration %s: %w", name, err)
	case !ok:
		return i, fmt.Errorf("integration %s is not configured", name)
	case !i.Enabled:
		return i, fmt.Errorf("integration %s is disabled", name)
	}
	return i, nil
}

// connect makes a link; it does not wait for the other side.
func (p *Publisher) connect(i def.Integration) (link, error) {
	switch i.Type {
	case "kafka":
		return newKafka(i.Configuration, p.policy)
	case "nats":
		return newNATS(i.Configuration, p.policy)
	}
	return newWebhook(i, p.client)
}

var errClosed = errors.New("this node is shutting down")

// borrow gives the link to an integration, a new one if its configuration has changed.
func (p *Publisher) borrow(i def.Integration) (*shared, error) {
	if l, err := p.known(i); l != nil || err != nil {
		return l, err
	}
	fresh, err := p.connect(i)
	if err != nil {
		return nil, err
	}
	l, err := p.known(i)
	if l != nil || err != nil { // somebody was faster, or the node stops
		fresh.close()
		return l, err
	}
	l = &shared{link: fresh, of: i, users: 1, used: time.Now()}
	p.mu.Lock()
	old := p.replace(i.Name, l)
	p.mu.Unlock()
	for _, o := range old {
		o.close()
	}
	return l, nil
}

func (p *Publisher) known(i def.Integration) (*shared, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil, errClosed
	}
	l, ok := p.links[i.Name]
	if !ok || l.of.Type != i.Type || !bytes.Equal(l.of.Configuration, i.Configuration) {
		return nil, nil
	}
	l.users++
	l.used = time.Now()
	return l, nil
}

// replace keeps l under name, and gives the links that are to be closed now: what was
// there, and the one that was used least recently if there are too many.
func (p *Publisher) replace(name string, l *shared) (idle []*shared) {
	if p.closed {
		l.stale = true
		return nil
	}
	retire := func(name string) {
		old, ok := p.links[name]
		if !ok {
			return
		}
		delete(p.links, name)
		if old.stale = true; old.users == 0 {
			idle = append(idle, old)
		}
	}
	retire(name)
	if len(p.links) >= maxLinks {
		oldest := ""
		for n, x := range p.links {
			if oldest == "" || x.used.Before(p.links[oldest].used) {
				oldest = n
			}
		}
		retire(oldest)
	}
	p.links[name] = l
	return idle
}

func (p *Publisher) giveBack(l *shared) {
	p.mu.Lock()
	l.users--
	last := l.stale && l.users == 0
	p.mu.Unlock()
	if last {
		l.close()
	}
}
