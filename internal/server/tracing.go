package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"strings"

	"github.com/pawlhq/pawl/builtin"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/tracing"
	"github.com/pawlhq/pawl/transport"
)

// TracingEnvironment reads the standard OTEL_ variables into c. Tracing is off without this call. An invalid
// value never stops the node, because platforms set these variables for all programs.
func (c *Config) TracingEnvironment(lookup func(string) (string, bool)) {
	c.tracing, c.tracingError = tracing.ReadConfig(lookup)
}

func (n *Node) newSpanExporter(cfg Config, version string, log *slog.Logger) *tracing.Exporter {
	if cfg.tracingError != nil {
		log.Error("tracing is off because of an unsupported setting", "err", cfg.tracingError)
	}
	cfg.tracing.Version = version
	cfg.tracing.NamespaceName = func(number fsm.Namespace) string { return n.namespaces.name(number) }
	return tracing.NewExporter(cfg.tracing, log)
}

func (c *Config) checkTraceURL() error {
	u, err := url.Parse(strings.ReplaceAll(c.TraceURL, transport.TraceIDPlaceholder, "0"))
	switch {
	case c.TraceURL == "":
		return nil
	case err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" || !strings.Contains(c.TraceURL, transport.TraceIDPlaceholder):
		return c.bad("trace_url", fmt.Sprintf("must be an http or https URL that contains %[1]s, such as https://jaeger.example.com/trace/%[1]s",
			transport.TraceIDPlaceholder))
	}
	return nil
}

// spanExport is the leader job that sends spans. It runs for the whole term, so no entry has to wake it.
func (n *Node) spanExport() builtin.Duty {
	return builtin.Duty{
		Name:  "span export",
		Asked: func(*fsm.Applied) bool { return false },
		Do: func(ctx context.Context, _ fsm.View) error {
			n.spans.Lead(ctx, n.parts.Cluster, n.parts.Proposer)
			return nil
		},
	}
}

// traceCaller returns the context for the command of a request or a message with these headers, or nil.
func (n *Node) traceCaller(traceparent, tracestate string) *fsm.SpanContext {
	return tracing.Caller(n.parts.Replica.Tracing(), traceparent, tracestate)
}

// checkTracing reports settings that are unsupported or differ from the cluster's, and a failing export.
func (n *Node) checkTracing(cfg Config) error {
	switch v, _ := n.parts.Reads.Stale(); {
	case cfg.tracingError != nil:
		return fmt.Errorf("tracing is off: %w", cfg.tracingError)
	case !n.CaughtUp(): // the cluster's settings are unknown, and another check reports the cause
		return nil
	case cfg.tracing.Sampling.On && v.Version() < fsm.Tracing:
		return errors.New("tracing starts when all nodes are upgraded")
	}
	return n.spans.Check(n.parts.Replica.Tracing())
}
