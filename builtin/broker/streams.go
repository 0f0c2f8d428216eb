package broker

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/pawlhq/pawl/builtin/web"
)

// streamsAgain is when a subscription looks whether other streams have its subject now.
const streamsAgain = time.Minute

func (s Subscription) nats(ctx context.Context, p web.Policy, take Take) error {
	n, err := newNATS(s.Integration.Configuration, p)
	if err != nil {
		return err
	}
	defer n.close()
	ctx, end := n.refusals.ask(ctx, "")
	defer end()
	c, err := n.connected(ctx)
	if err != nil {
		return err
	}
	if n.stream {
		err = s.streams(ctx, n, c, take)
	} else {
		err = s.plain(ctx, c, take)
	}
	if refused := notPermitted(ctx); refused != nil {
		return refused
	}
	return err
}

// streams takes from all streams that have messages of the subject, until one fails or
// others have some.
func (s Subscription) streams(ctx context.Context, n *natsLink, c *nats.Conn, take Take) error {
	js, err := jetstream.New(c)
	if err != nil {
		return err
	}
	names, err := s.named(ctx, js)
	if err != nil {
		return err
	}
	if len(names) == 0 {
		return fmt.Errorf("no stream has the subject %s: create one", s.Topic)
	}
	ctx, stop := context.WithCancel(ctx)
	ends := make(chan error)
	for _, name := range names {
		go func() { ends <- s.stream(ctx, n, js, name, take) }()
	}
	go func() { ends <- s.changed(ctx, js, names) }()
	err = <-ends
	stop()
	for range names {
		<-ends
	}
	return err
}

// named gives the streams that have messages of the subject, in order.
func (s Subscription) named(ctx context.Context, js jetstream.JetStream) ([]string, error) {
	list := js.StreamNames(ctx, jetstream.WithStreamListSubject(s.Topic))
	var names []string
	for name := range list.Name() {
		names = append(names, name)
	}
	slices.Sort(names)
	if err := list.Err(); err != nil {
		return nil, fmt.Errorf("streams of the subject %s: %w", s.Topic, err)
	}
	return names, nil
}

// changed returns when other streams have the subject than names.
func (s Subscription) changed(ctx context.Context, js jetstream.JetStream, names []string) error {
	for {
		select {
		case <-time.After(streamsAgain):
		case <-ctx.Done():
			return ctx.Err()
		}
		if now, err := s.named(ctx, js); err == nil && !slices.Equal(now, names) {
			return fmt.Errorf("the subject %s has moved to other streams: %s", s.Topic, strings.Join(now, ", "))
		}
	}
}

// stream takes from one stream.
func (s Subscription) stream(ctx context.Context, n *natsLink, js jetstream.JetStream, stream string, take Take) error {
	consumer, err := s.consumer(ctx, js, stream)
	if err != nil {
		return fmt.Errorf("stream %s: %w", stream, err)
	}
	if i := consumer.CachedInfo(); i.Paused {
		s.warn(fmt.Errorf("stream %s: the consumer %s is paused for %s", stream, i.Name, i.PauseRemaining))
	}
	messages, err := consumer.Messages(jetstream.PullMaxMessages(maxUnder))
	if err != nil {
		return err
	}
	defer messages.Stop()
	for {
		m, err := messages.Next(jetstream.NextContext(ctx))
		if err != nil {
			return n.dialer.because(err)
		}
		at, err := m.Metadata()
		if err != nil {
			return err
		}
		id := at.Stream + "/" + strconv.FormatUint(at.Sequence.Stream, 10) + "@" + strconv.FormatInt(at.Timestamp.UnixMilli(), 10)
		take(receivedMessage(id, m.Data(), m.Headers()), func(taken bool) {
			if taken {
				_ = m.Ack() // one that gets lost brings the message again
			} else {
				_ = m.Nak()
			}
		})
	}
}

// What a JetStream says of a consumer that its stream does not allow.
const (
	onlyFromTheStart jetstream.ErrorCode = 10101 // a work queue gives all that it has
	tooMuchPending   jetstream.ErrorCode = 10121 // less than maxUnder may be on the way
	takenByOthers    jetstream.ErrorCode = 10100 // a work queue gives each message to one consumer
)

// consumer gives the consumer of a stream that remembers what is taken.
func (s Subscription) consumer(ctx context.Context, js jetstream.JetStream, stream string) (jetstream.Consumer, error) {
	sum := sha256.Sum256([]byte(s.Name)) // names of consumers may not have the letters of subjects
	name := memberID + "-" + hex.EncodeToString(sum[:12])
	known, err := js.Consumer(ctx, stream, name)
	if !errors.Is(err, jetstream.ErrConsumerNotFound) {
		return known, err
	}
	wanted := jetstream.ConsumerConfig{
		Durable: name, Description: s.Name, FilterSubject: s.Topic, AckPolicy: jetstream.AckExplicitPolicy,
		DeliverPolicy: jetstream.DeliverByStartTimePolicy, OptStartTime: &s.Since, MaxAckPending: maxUnder, AckWait: answerWithin,
	}
	for {
		made, err := js.CreateConsumer(ctx, stream, wanted)
		var said *jetstream.APIError
		switch {
		case !errors.As(err, &said):
			return made, err
		case said.ErrorCode == onlyFromTheStart && wanted.OptStartTime != nil:
			wanted.DeliverPolicy, wanted.OptStartTime = jetstream.DeliverAllPolicy, nil
		case said.ErrorCode == tooMuchPending && wanted.MaxAckPending != 0:
			wanted.MaxAckPending = 0 // as many as are allowed
		case said.ErrorCode == takenByOthers:
			return nil, fmt.Errorf("another consumer reads this subject, and a work queue stream allows only one: %w", err)
		default:
			return nil, err
		}
	}
}

// plain takes what a server without a stream passes on. Who publishes may give an id;
// else each message is one of its own.
func (s Subscription) plain(ctx context.Context, c *nats.Conn, take Take) error {
	sub, err := c.SubscribeSync(s.Topic)
	if err != nil {
		return err
	}
	under := make(chan struct{}, maxUnder)
	for {
		m, err := sub.NextMsgWithContext(ctx)
		if errors.Is(err, nats.ErrSlowConsumer) {
			s.warn(fmt.Errorf("slow consumer: some messages were dropped: %w", err))
			continue
		}
		if err != nil {
			return err
		}
		id := m.Header.Get(nats.MsgIdHdr)
		if id == "" {
			id = nats.NewInbox()
		}
		select {
		case under <- struct{}{}:
		case <-ctx.Done():
			return ctx.Err()
		}
		take(receivedMessage(id, m.Data, m.Header), func(bool) { <-under })
	}
}

func receivedMessage(id string, body []byte, header nats.Header) Received {
	m := Received{ID: id, Body: body}
	for name := range header {
		m.noteHeader(name, []byte(header.Get(name)))
	}
	return m
}
