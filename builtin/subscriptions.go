package builtin

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pawlhq/pawl/builtin/broker"
	"github.com/pawlhq/pawl/builtin/web"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/internal/syncx"
)

const (
	// subscribePause is the time before a subscription that broke is opened again; it
	// doubles up to subscribePauseMax.
	subscribePause    = 500 * time.Millisecond
	subscribePauseMax = 30 * time.Second
	// maxSubscriptions bounds the events that are taken from brokers: each has a
	// connection of its own.
	maxSubscriptions = 1000
	// maxSkew is how far the clock of who writes a message may be behind that of the
	// cluster: a handler gets what is written after it was registered.
	maxSkew = time.Minute
	// warnPause is the least time between two warnings of messages that are broken JSON.
	warnPause = time.Minute
)

// Feed takes commands to the log without a goroutine for each.
type Feed interface {
	// ProposeAsync calls done exactly once, perhaps before it returns. done does not block.
	// Commands are applied in the order of the calls, as long as none fails.
	ProposeAsync(c *fsm.Command, done func(fsm.Outcome, error))
}

// Subscriptions brings the messages of brokers to the event handlers that name them. The
// broker is told that a message is done with only when the machine has it, and the
// machine tells by its id when it comes again.
type Subscriptions struct {
	// TraceCaller converts the W3C headers of a message to fsm.Command.Caller. If it is nil, they are ignored.
	TraceCaller func(traceparent, tracestate string) *fsm.SpanContext

	cluster  string
	proposer Feed
	secret   func(name, sealed string) (string, error) // opens one that an integration names
	policy   web.Policy
	log      *slog.Logger

	warned  atomic.Int64             // when a message was last found to be broken
	open    map[string]*subscription // by event; only the duty touches it
	running sync.WaitGroup
}

// subscription is one that runs.
type subscription struct {
	of   broker.Subscription
	ctx  context.Context // of the term in which it was opened
	stop context.CancelFunc
}

// NewSubscriptions makes the subscriptions of a cluster. They do nothing until their
// duty is done.
func NewSubscriptions(cluster string, proposer Feed, secret func(name, sealed string) (string, error), policy web.Policy, log *slog.Logger) *Subscriptions {
	return &Subscriptions{cluster: cluster, secret: secret, proposer: proposer, policy: policy, log: log, open: map[string]*subscription{}}
}

// Duty keeps one subscription open for each event that an active handler names.
func (s *Subscriptions) Duty() Duty {
	return Duty{Name: "subscriptions", Asked: asksForSubscriptions, Do: s.do}
}

// Wait returns when all subscriptions have ended, after the duty is over.
func (s *Subscriptions) Wait() { s.running.Wait() }

func asksForSubscriptions(a *fsm.Applied) bool {
	return slices.ContainsFunc(a.Events, func(e fsm.Event) bool {
		switch e.Kind {
		case fsm.ReceiverPut, fsm.ReceiverDeleted, fsm.IntegrationPut, fsm.IntegrationDeleted, fsm.SecretPut, fsm.SecretDeleted:
			return true
		}
		return false
	})
}

func (s *Subscriptions) do(ctx context.Context, v fsm.View) error {
	wanted := s.wanted(v)
	for event, old := range s.open {
		if now, ok := wanted[event]; old.ctx.Err() != nil || !ok || !same(old.of.Integration, now.Integration) {
			old.stop()
			delete(s.open, event)
		}
	}
	for event, w := range wanted {
		if s.open[event] != nil {
			continue
		}
		x := &subscription{of: w}
		x.ctx, x.stop = context.WithCancel(ctx)
		s.open[event] = x
		s.running.Go(func() { s.run(x.ctx, event, w) })
	}
	return nil
}

func same(a, b def.Integration) bool {
	return a.Type == b.Type && bytes.Equal(a.Configuration, b.Configuration)
}

// wanted lists what active handlers name. An integration that is missing is looked for
// again when it is put.
func (s *Subscriptions) wanted(v fsm.View) map[string]broker.Subscription {
	out := map[string]broker.Subscription{}
	for h := range v.Handlers("") {
		if !h.Active {
			continue
		}
		sink, err := broker.ParseSink(h.Event)
		if err != nil || sink.Provider == "webhook" {
			continue // events of others
		}
		i, ok, err := v.Connect(sink.Integration, s.secret)
		if err != nil || !ok || !i.Enabled || i.Type != sink.Provider {
			s.log.Warn("cannot subscribe an event handler: its integration is missing, is disabled, has the wrong type or uses a secret that cannot be decrypted",
				"handler", h.Name, "event", h.Event, "err", err)
			continue
		}
		group := i.Configuration.Text("consumerGroup")
		if group == "" {
			group = "pawl-" + s.cluster
		}
		since := time.UnixMilli(int64(h.Created)).Add(-maxSkew)
		if w, ok := out[h.Event]; ok && w.Since.Before(since) {
			since = w.Since
		} else if !ok && len(out) >= maxSubscriptions {
			s.log.Warn("cannot subscribe an event handler: too many subscriptions", "handler", h.Name, "event", h.Event)
			continue
		}
		out[h.Event] = broker.Subscription{Integration: i, Topic: sink.Rest, Name: group + "." + strings.ReplaceAll(h.Event, ":", "."), Since: since}
	}
	return out
}

// run keeps a subscription open until ctx ends.
func (s *Subscriptions) run(ctx context.Context, event string, w broker.Subscription) {
	wait := subscribePause
	w.Warn = func(err error) {
		s.log.Warn("a subscription is not receiving all messages", "event", event, "err", err)
	}
	for {
		opened := time.Now()
		err := broker.Subscribe(ctx, w, s.policy, func(m broker.Received, done func(bool)) { s.take(ctx, event, m, done) })
		if ctx.Err() != nil {
			return
		}
		if time.Since(opened) > subscribePauseMax {
			wait = subscribePause
		}
		s.log.Warn("subscription broke", "event", event, "err", err)
		if !syncx.Sleep(ctx, wait) {
			return
		}
		wait = min(2*wait, subscribePauseMax)
	}
}

// take gives a message to the machine. One that it will never take is noted and left out,
// since all behind it would wait for ever.
func (s *Subscriptions) take(ctx context.Context, event string, m broker.Received, done func(bool)) {
	c := &fsm.Command{Body: &fsm.PublishEvent{Event: event, ID: m.ID, Payload: m.Body}}
	if s.TraceCaller != nil {
		c.Caller = s.TraceCaller(m.Traceparent, m.Tracestate)
	}
	if err := fsm.Validate(c); err != nil {
		s.log.Warn("skipped a message", "event", event, "id", m.ID, "err", err)
		done(true)
		return
	}
	if fault := fsm.BrokenMessage(m.Body); fault != "" {
		s.warn(event, m.ID, fault)
	}
	s.propose(ctx, c, reportPause, done)
}

// warn tells of a message that handlers get as a text, once in a while: whoever writes it so
// writes all so.
func (s *Subscriptions) warn(event, id, fault string) {
	last, now := s.warned.Load(), time.Now().UnixNano()
	if now-last > int64(warnPause) && s.warned.CompareAndSwap(last, now) {
		s.log.Warn("message looks like JSON but is invalid; handlers receive it as a string", "event", event, "id", id, "fault", fault)
	}
}

// propose proposes a message until it is taken or ctx ends.
func (s *Subscriptions) propose(ctx context.Context, c *fsm.Command, wait time.Duration, done func(bool)) {
	s.proposer.ProposeAsync(c, func(out fsm.Outcome, err error) {
		switch {
		case taken(out, err):
			done(true)
		case ctx.Err() != nil:
			done(false)
		default:
			time.AfterFunc(wait, func() { s.propose(ctx, c, min(2*wait, reportPauseMax), done) })
		}
	})
}

func taken(out fsm.Outcome, err error) bool {
	refused := out.Result.Rejection
	if err != nil && !errors.As(err, &refused) {
		return false
	}
	return refused == nil || refused.Code != fsm.Exhausted
}
