package broker

import (
	"fmt"
	"strings"
)

// Sink is an address that definitions, handlers and listeners write as
// provider:integration:rest, such as kafka:orders:created.
type Sink struct {
	Provider    string // kafka, nats or webhook
	Integration string
	// Rest is the topic of Kafka, the subject of NATS, and what a webhook has behind its
	// URL.
	Rest string
}

// aliases are names that Conductor has for the same providers.
var aliases = map[string]string{"jsm": "nats", "nats_stream": "nats"}

// ParseSink reads a sink. Where Conductor's own form names no integration, as in
// kafka:created, it is the one that is called like the provider.
func ParseSink(s string) (Sink, error) {
	provider, rest, _ := strings.Cut(s, ":")
	if a, ok := aliases[provider]; ok {
		provider = a
	}
	out := Sink{Provider: provider}
	switch provider {
	case "kafka", "nats":
		var both bool
		if out.Integration, out.Rest, both = strings.Cut(rest, ":"); !both {
			out.Integration, out.Rest = provider, rest
		}
		if out.Integration == "" || out.Rest == "" {
			return Sink{}, fmt.Errorf("sink %q is incomplete: %s needs an integration and a %s, as in %s:orders:created", s, provider,
				map[string]string{"kafka": "topic", "nats": "subject"}[provider], provider)
		}
	case "webhook":
		if out.Integration, out.Rest, _ = strings.Cut(rest, ":"); out.Integration == "" {
			return Sink{}, fmt.Errorf("sink %q is incomplete: webhook needs an integration, as in webhook:billing", s)
		}
	default:
		return Sink{}, fmt.Errorf("sink %q has an unsupported provider: use kafka:INTEGRATION:TOPIC, nats:INTEGRATION:SUBJECT "+
			"or webhook:INTEGRATION", s)
	}
	return out, nil
}
