package broker

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/pawlhq/pawl/builtin/web"
	"github.com/pawlhq/pawl/fsm/def"
)

const (
	// maxUnder bounds the messages of a subscription that are taken but not yet answered.
	maxUnder = 256
	// answerWithin is when a JetStream gives a message again that it has heard nothing of:
	// what was on its way to a node that died waits as long.
	answerWithin = 10 * time.Second
)

// Subscription says which messages are taken.
type Subscription struct {
	Integration def.Integration // with its secrets filled in
	Topic       string          // of Kafka, or the subject of NATS
	// Name is whose subscription it is. A broker remembers by it what has been taken, and
	// gives messages only to the newest that asks under it.
	Name string
	// Since leaves out older messages when the broker does not know the name yet.
	Since time.Time
	// Warn is told of what keeps some messages away while others come; nil for nobody. It
	// does not block.
	Warn func(error)
}

func (s Subscription) warn(err error) {
	if s.Warn != nil {
		s.Warn(err)
	}
}

// Received is a message that a subscription brings. Its ID is the same each time the
// broker gives it.
type Received struct {
	ID   string
	Body []byte
	// Traceparent and Tracestate are its W3C headers, if it has them.
	Traceparent, Tracestate string
}

// noteHeader keeps a header that belongs to the trace context. Brokers do not normalise the case of names.
func (m *Received) noteHeader(name string, value []byte) {
	switch {
	case strings.EqualFold(name, "traceparent"):
		m.Traceparent = string(value)
	case strings.EqualFold(name, "tracestate"):
		m.Tracestate = string(value)
	}
}

// Take is told of each message, in the order of its partition or stream, and calls done
// once it knows whether the message is taken. It does not block. What is not taken comes
// again.
type Take func(m Received, done func(taken bool))

// Subscribe brings messages until ctx ends or there is an error; then it is to be called
// again. A broker is told that a message is done with only after it was taken. Plain NATS
// keeps no messages: those that come while nobody listens are lost.
func Subscribe(ctx context.Context, s Subscription, p web.Policy, take Take) error {
	switch s.Integration.Type {
	case "kafka":
		return s.kafka(ctx, p, take)
	case "nats":
		return s.nats(ctx, p, take)
	}
	return fmt.Errorf("integration %s is of type %s, which does not support subscriptions", s.Integration.Name, s.Integration.Type)
}

// memberID is the same on every node, so that a node that takes over gets the partitions
// at once, and the one before it is shut out.
const memberID = "pawl"

var errNotTaken = errors.New("failed to process a message")

// receivedRecord names a record by its place, and by its time: a topic that is made anew
// counts from 0 again.
func receivedRecord(r *kgo.Record) Received {
	m := Received{ID: r.Topic + "/" + strconv.Itoa(int(r.Partition)) + "/" + strconv.FormatInt(r.Offset, 10) + "@" +
		strconv.FormatInt(r.Timestamp.UnixMilli(), 10), Body: r.Value}
	if r.Value == nil {
		m.Body = []byte("null")
	}
	for _, h := range r.Headers {
		m.noteHeader(h.Key, h.Value)
	}
	return m
}
