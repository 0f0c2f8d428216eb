// Otlpreceiver runs the OTLP receiver of the OpenTelemetry Collector for tests. It listens only on
// loopback addresses, and sends no telemetry.
//
// It prints "ready" when it listens, and then one line of OTLP JSON for each span, including the
// span's resource and scope. A line is written before its request is acknowledged. The program
// exits when its standard input is closed.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"

	"go.opentelemetry.io/collector/component/componenttest"
	"go.opentelemetry.io/collector/confmap"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/receiver/otlpreceiver"
	"go.opentelemetry.io/collector/receiver/receivertest"
)

func main() {
	httpAddress := flag.String("http", "", "loopback address for OTLP/HTTP, such as 127.0.0.1:4318")
	grpcAddress := flag.String("grpc", "", "loopback address for OTLP/gRPC, such as 127.0.0.1:4317")
	count := flag.Bool("count", false, "print only the number of spans, at the end; for benchmarks, because printing a span costs more than receiving it")
	flag.Parse()
	out := &printer{quiet: *count}
	if err := run(context.Background(), map[string]string{"http": *httpAddress, "grpc": *grpcAddress}, out); err != nil {
		log.Fatal(err)
	}
	if *count {
		fmt.Println(out.spans.Load(), "spans")
	}
}

func run(ctx context.Context, addresses map[string]string, out *printer) error {
	protocols := map[string]any{}
	for protocol, address := range addresses {
		if address == "" {
			continue
		}
		if parsed, err := netip.ParseAddrPort(address); err != nil || !parsed.Addr().IsLoopback() {
			return fmt.Errorf("-%s: %q is not a loopback IP address with a port", protocol, address)
		}
		protocols[protocol] = map[string]any{"endpoint": address}
	}
	if len(protocols) == 0 {
		return errors.New("pass -http, -grpc or both")
	}
	factory := otlpreceiver.NewFactory()
	config := factory.CreateDefaultConfig()
	if err := confmap.NewFromStringMap(map[string]any{"protocols": protocols}).Unmarshal(config); err != nil {
		return fmt.Errorf("configure the receiver: %w", err)
	}
	next, err := consumer.NewTraces(out.print)
	if err != nil {
		return err
	}
	receiver, err := factory.CreateTraces(ctx, receivertest.NewNopSettings(factory.Type()), config, next)
	if err != nil {
		return fmt.Errorf("create the receiver: %w", err)
	}
	if err := receiver.Start(ctx, componenttest.NewNopHost()); err != nil {
		return fmt.Errorf("start the receiver: %w", err)
	}
	fmt.Println("ready")
	_, err = io.Copy(io.Discard, os.Stdin)
	return errors.Join(err, receiver.Shutdown(ctx))
}

// printer keeps the lines of concurrent requests apart.
type printer struct {
	quiet bool
	spans atomic.Int64
	mu    sync.Mutex
}

func (p *printer) print(_ context.Context, traces ptrace.Traces) error {
	if p.spans.Add(int64(traces.SpanCount())); p.quiet {
		return nil
	}
	var lines []byte
	for _, resource := range traces.ResourceSpans().All() {
		for _, scope := range resource.ScopeSpans().All() {
			for _, span := range scope.Spans().All() {
				one := ptrace.NewTraces()
				r := one.ResourceSpans().AppendEmpty()
				resource.Resource().CopyTo(r.Resource())
				s := r.ScopeSpans().AppendEmpty()
				scope.Scope().CopyTo(s.Scope())
				span.CopyTo(s.Spans().AppendEmpty())
				line, err := new(ptrace.JSONMarshaler).MarshalTraces(one)
				if err != nil {
					return err
				}
				lines = append(append(lines, line...), '\n')
			}
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	_, err := os.Stdout.Write(lines)
	return err
}
