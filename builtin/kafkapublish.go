package builtin

//lint:file-ignore ST1005 some errors are told in Conductor's words

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"github.com/pawlhq/pawl/builtin/broker"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/internal/redact"
)

const (
	// kafkaFailed begins the reason of each record that was not published, as in Conductor.
	kafkaFailed = "Failed to invoke kafka task due to: "
	// The time for one record is requestTimeoutMs and maxBlockMs together, but no less
	// than a first connection takes, and no more than a person would wait for the error.
	kafkaLeast, kafkaDue, kafkaMost = 5000, 15_000, 60_000 // milliseconds
)

// KafkaPublish is the kind of KAFKA_PUBLISH steps.
func KafkaPublish(p *broker.Publisher, views Views, log *slog.Logger) Kind {
	k := &kafkaPublisher{publisher: p, views: views, log: log}
	return Kind{Queues: []fsm.Queue{"$kafka"}, Room: publishRoom, Renew: true, Do: k.do, Failure: failTask}
}

// kafkaPublisher publishes the records of steps.
type kafkaPublisher struct {
	publisher *broker.Publisher
	views     Views
	log       *slog.Logger
}

func (k *kafkaPublisher) do(ctx context.Context, l fsm.Leased) (fsm.Body, bool) {
	v, filled, err := completeAt(ctx, k.views, l)
	if err != nil {
		k.log.Debug("failed to publish a Kafka record", "task", l.Task.String(), "err", err)
		return nil, false
	}
	m := redact.New(filled.Secrets).Strict()
	r, err := readKafkaRequest(filled.Input)
	if err != nil {
		return failTask(l, m.Text(err.Error())), true
	}
	r.message.ID, r.message.Headers = v.MessageID(l.Task), withTraceHeaders(r.message.Headers, l.Context)
	trying, cancel := context.WithTimeout(ctx, r.within)
	defer cancel()
	if r.integration != "" {
		err = k.publisher.Publish(trying, "kafka:"+r.integration+":"+r.topic, r.message)
	} else {
		err = k.publisher.PublishTo(trying, r.cluster(), r.topic, r.message)
	}
	switch {
	case err != nil && ctx.Err() != nil:
		return nil, false
	case err != nil:
		return failTask(l, kafkaFailed+m.Text(err.Error())), true
	}
	return &fsm.CompleteTask{Task: l.Task, Lease: l.Lease}, true
}

// kafkaRequest is what a KAFKA_PUBLISH step asks for.
type kafkaRequest struct {
	integration string // instead of servers, for clusters that want a login
	servers     string
	topic       string
	message     broker.Message
	within      time.Duration
}

// cluster is an integration with no more than an address.
func (r *kafkaRequest) cluster() def.Integration {
	return def.Integration{Name: "kafka://" + r.servers, Type: "kafka",
		Configuration: object(map[string]any{"bootstrapServers": r.servers})}
}

func readKafkaRequest(input []byte) (*kafkaRequest, error) {
	f := readFields(input).within("kafka_request")
	if len(f.of) == 0 {
		return nil, errors.New("Missing Kafka request. Task input MUST have a 'kafka_request' key")
	}
	r := &kafkaRequest{integration: f.text("integration"), servers: f.text("bootStrapServers"), topic: f.text("topic")}
	value, given := f.get("value")
	switch {
	case r.servers == "" && r.integration == "":
		return nil, errors.New("No boot strap servers specified")
	case r.topic == "":
		return nil, errors.New("Missing Kafka topic. See documentation for KafkaTask for required input parameters")
	case !given:
		return nil, errors.New("Missing Kafka value. See documentation for KafkaTask for required input parameters")
	}
	r.message = broker.Message{Body: value, Headers: map[string]string{}}
	for name, v := range f.within("headers").of {
		r.message.Headers[name] = textOf(v)
	}
	var err error
	if r.message.Key, err = kafkaKey(f.text("key"), f.text("keySerializer")); err != nil {
		return nil, err
	}
	within := f.number("requestTimeoutMs", 0, 0, 1<<31-1) + f.number("maxBlockMs", 0, 0, 1<<31-1)
	if within == 0 {
		within = kafkaDue
	}
	r.within = time.Duration(min(max(within, kafkaLeast), kafkaMost)) * time.Millisecond
	return r, *f.wrong
}

// kafkaKey gives the bytes that a serializer of Kafka's Java client makes of a key.
func kafkaKey(key, serializer string) (string, error) {
	bits := 0
	switch name := serializer[strings.LastIndex(serializer, ".")+1:]; name {
	case "", "StringSerializer":
		return key, nil
	case "LongSerializer":
		bits = 64
	case "IntegerSerializer":
		bits = 32
	default:
		return "", fmt.Errorf("keySerializer: %q is not one of StringSerializer, LongSerializer and IntegerSerializer", cut(name))
	}
	n, err := strconv.ParseInt(key, 10, bits)
	if err != nil {
		return "", fmt.Errorf("key: %q is not a %d-bit integer", cut(key), bits)
	}
	out := binary.BigEndian.AppendUint64(nil, uint64(n))
	return string(out[8-bits/8:]), nil
}
