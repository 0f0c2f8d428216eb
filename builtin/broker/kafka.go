package broker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/pawlhq/pawl/builtin/web"
	"github.com/pawlhq/pawl/fsm/def"
)

const (
	// maxBuffered bounds the records that wait for a broker; publishing more waits.
	maxBuffered = 10_000
	// unknownTopicTries is how often a topic is looked for that the cluster does not know:
	// one that has just been made takes a moment.
	unknownTopicTries = 3
	// maxRecord is what a record may have that goes alone, so that the broker alone decides:
	// it is more than a message of the cluster can have.
	maxRecord = 64 << 20
)

// kafka is a link to a Kafka cluster.
type kafka struct {
	client  *kgo.Client
	dialer  *dialer
	options []kgo.Opt
}

func newKafka(c def.Configuration, p web.Policy) (*kafka, error) {
	options, d, err := kafkaOptions(c, p)
	if err != nil {
		return nil, err
	}
	// A message that was given up may be there nevertheless. It is published again under
	// its ID anyway, so waiting for certainty would gain nothing.
	options = append(options, kgo.AllowIdempotentProduceCancellation(), kgo.AllowAutoTopicCreation(),
		kgo.ProducerLinger(0), // whoever publishes waits for it
		kgo.MaxBufferedRecords(maxBuffered), kgo.UnknownTopicRetries(unknownTopicTries))
	client, err := kgo.NewClient(options...)
	if err != nil {
		return nil, err
	}
	return &kafka{client: client, dialer: d, options: slices.Clip(options)}, nil
}

// kafkaOptions are those of every connection to a cluster.
func kafkaOptions(c def.Configuration, p web.Policy) ([]kgo.Opt, *dialer, error) {
	d := newDialer(p, nil)
	if c.Flag("tls") || c.Text("caCertificate") != "" || c.Text("clientCertificate") != "" {
		var err error
		if d.tls, err = secured(c); err != nil {
			return nil, nil, err
		}
	}
	var servers []string
	for s := range strings.SplitSeq(c.Text("bootstrapServers"), ",") {
		if s = strings.TrimSpace(s); s != "" {
			servers = append(servers, s)
		}
	}
	if len(servers) == 0 {
		return nil, nil, fmt.Errorf("bootstrapServers is empty: a secret may be missing")
	}
	options := []kgo.Opt{kgo.SeedBrokers(servers...), kgo.Dialer(d.dial), kgo.ClientID("pawl"), kgo.WithHooks(kafkaHooks{d})}
	if user := c.Text("username"); user != "" {
		options = append(options, kgo.SASL(mechanism(c.Text("saslMechanism"), user, c.Text("password"))))
	}
	return options, d, nil
}

func mechanism(name, user, password string) sasl.Mechanism {
	switch name {
	case "SCRAM-SHA-256":
		return scram.Auth{User: user, Pass: password}.AsSha256Mechanism()
	case "SCRAM-SHA-512":
		return scram.Auth{User: user, Pass: password}.AsSha512Mechanism()
	}
	return plain.Auth{User: user, Pass: password}.AsMechanism()
}

func (k *kafka) publish(ctx context.Context, topic string, m Message) error {
	r := &kgo.Record{Topic: topic, Value: m.Body}
	if m.Key != "" {
		r.Key = []byte(m.Key)
	}
	for _, name := range slices.Sorted(maps.Keys(m.Headers)) {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: name, Value: []byte(m.Headers[name])})
	}
	r.Headers = append(r.Headers, kgo.RecordHeader{Key: headerID, Value: []byte(m.ID)})
	if m.Index > 0 {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: headerIndex, Value: strconv.AppendUint(nil, m.Index, 10)})
	}
	err := k.connected(ctx)
	if err == nil {
		err = k.client.ProduceSync(ctx, r).FirstErr()
	}
	if tooLarge(err) {
		err = k.alone(ctx, r)
	}
	var said *kerr.Error
	switch {
	case err == nil:
		return nil
	case tooLarge(err):
		err = fmt.Errorf("%w: %w", ErrTooLarge, err)
	case refusesLogin(err):
		err = ended(err)
	case !errors.As(err, &said):
		err = k.dialer.because(err)
	}
	return fmt.Errorf("topic %s: %w", topic, err)
}

// tooLarge says whether the batch of a record was too large for its topic, or for one of
// the files in which a broker keeps it.
func tooLarge(err error) bool {
	return errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge)
}

// alone produces a record in a batch of its own: the library judges by a limit that
// the topic need not have, and brokers refuse a batch for what others put into it.
func (k *kafka) alone(ctx context.Context, r *kgo.Record) error {
	client, err := kgo.NewClient(append(k.options, kgo.ProducerBatchMaxBytes(maxRecord))...)
	if err != nil {
		return err
	}
	defer client.Close()
	return client.ProduceSync(ctx, r).FirstErr()
}

// connected returns when a broker answers, and with an error when none ever will, which
// the library would try until time is over.
func (k *kafka) connected(ctx context.Context) error {
	for !k.dialer.answers() {
		err := k.client.Ping(ctx)
		if err == nil || hopeless(err) || refusesLogin(err) {
			return err
		}
		select {
		case <-time.After(brokerPause):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

func refusesLogin(err error) bool {
	return errors.Is(err, kerr.SaslAuthenticationFailed) || errors.Is(err, kerr.UnsupportedSaslMechanism)
}

// greetings are the requests that brokers answer before a login.
var greetings = []int16{kmsg.ApiVersions.Int16(), kmsg.SASLHandshake.Int16(), kmsg.SASLAuthenticate.Int16()}

// kafkaHooks have the dialer know what the library keeps to itself: why brokers end
// connections.
type kafkaHooks struct{ *dialer }

// OnBrokerConnect hears of a connection, with its login.
func (h kafkaHooks) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, made net.Conn, err error) {
	if made != nil && err != nil {
		h.note(context.Background(), ended(err))
	}
}

// OnBrokerRead hears of an answer.
func (h kafkaHooks) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	if slices.Contains(greetings, key) {
		return
	}
	if err != nil {
		err = ended(err)
	}
	h.note(context.Background(), err)
}

// ended says why a broker ended a connection. Most do so without a word when they do not
// understand what they read, and some when they do not like it.
func ended(err error) error {
	switch {
	case refusesLogin(err):
		return fmt.Errorf("login refused: %w", err)
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
		return errors.New("the broker closed the connection: check tls, saslMechanism, username and password")
	}
	return err
}

// The headers in which the id of a message, its index and its time travel where a broker
// has none of its own.
const (
	headerID    = "Pawl-Id"
	headerIndex = "Pawl-Index"
	headerMade  = "Pawl-Made"
)

func (k *kafka) check(ctx context.Context) error {
	if err := k.client.Ping(ctx); err != nil {
		return k.dialer.because(err)
	}
	return nil
}

func (k *kafka) close() { k.client.Close() }
