package builtin

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm"
)

// publishes does a KAFKA_PUBLISH step with an input, and gives the reason if it fails.
func publishes(t *testing.T, l *ledger, k Kind, input string) string {
	t.Helper()
	answer, done := k.Do(t.Context(), fsm.Leased{Task: fsm.TaskID{Exec: someExec, Serial: 1}, Lease: 1, Input: []byte(input)})
	if !done {
		t.Fatal("no answer")
	}
	if f, ok := answer.(*fsm.FailTask); ok {
		return f.Reason
	}
	if c := answer.(*fsm.CompleteTask); len(c.Output) > 0 {
		t.Errorf("output %s, want none", c.Output)
	}
	return ""
}

func TestKafkaPublishWritesWhatConductorWould(t *testing.T) {
	l := newLedger(t)
	servers := l.kafka("t")
	k := KafkaPublish(l.publisher(), l, slog.New(slog.DiscardHandler))
	for _, rest := range []string{
		`"value":{"a":[1,2.50]},"key":"k","headers":{"h":1}`,
		`"value":"text","key":258,"keySerializer":"org.apache.kafka.common.serialization.LongSerializer"`,
		`"value":5,"key":"-2","keySerializer":"org.apache.kafka.common.serialization.IntegerSerializer"`,
		`"value":true`,
	} {
		if why := publishes(t, l, k, fmt.Sprintf(`{"kafka_request":{"bootStrapServers":%q,"topic":"t",%s}}`, servers, rest)); why != "" {
			t.Errorf("%s: %s", rest, why)
		}
	}
	if why := publishes(t, l, k, `{"kafka_request":{"integration":"orders","topic":"t","value":1}}`); why != "" {
		t.Errorf("by the name of an integration: %s", why)
	}
	want := []struct{ key, value string }{{"k", `{"a":[1,2.50]}`}, {"\x00\x00\x00\x00\x00\x00\x01\x02", `"text"`}, {"\xff\xff\xff\xfe", "5"}, {"", "true"}, {"", "1"}}
	for i, r := range kafkaRecords(t, servers, "t", len(want)) {
		if string(r.Key) != want[i].key || string(r.Value) != want[i].value || (r.Key == nil) != (want[i].key == "") {
			t.Errorf("record %d: got %q = %s, want %q = %s", i, r.Key, r.Value, want[i].key, want[i].value)
		}
		if i == 0 && header(r, "h") != "1" {
			t.Errorf("headers %v", r.Headers)
		}
	}
}

func TestKafkaPublishSaysWhatIsMissing(t *testing.T) {
	l := newLedger(t)
	k := KafkaPublish(l.publisher(), l, slog.New(slog.DiscardHandler))
	for input, want := range map[string]string{
		`{}`:                              "Missing Kafka request.",
		`{"kafka_request":{"topic":"t"}}`: "No boot strap servers specified",
		`{"kafka_request":{"bootStrapServers":"a","value":1}}`:                                                        "Missing Kafka topic.",
		`{"kafka_request":{"bootStrapServers":"a","topic":"t","value":null}}`:                                         "Missing Kafka value.",
		`{"kafka_request":{"bootStrapServers":"a","topic":"t","value":1,"key":"x","keySerializer":"LongSerializer"}}`: `key: "x" is not a 64-bit integer`,
		`{"kafka_request":{"bootStrapServers":"a","topic":"t","value":1,"keySerializer":"AvroSerializer"}}`:           `keySerializer: "AvroSerializer" is not one of`,
		`{"kafka_request":{"bootStrapServers":"a","topic":"t","value":1,"maxBlockMs":"long"}}`:                        "maxBlockMs:",
		`{"kafka_request":{"integration":"nobody","topic":"t","value":1}}`:                                            "Failed to invoke kafka task due to: integration nobody is not configured",
	} {
		if why := publishes(t, l, k, input); !strings.HasPrefix(why, want) {
			t.Errorf("%s: got %q, want %q", input, why, want)
		}
	}
}
