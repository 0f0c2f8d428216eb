// This program is the Go worker and caller of the tracing tests. Package tracing describes its behaviour.
package main

import (
	"context"
	"errors"
	"log"
	"os"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/pawlotel"
)

type empty struct{}

var tracer = otel.Tracer("test")

func main() {
	ctx := context.Background()
	exporter, err := otlptracehttp.New(ctx)
	if err != nil {
		log.Fatal(err)
	}
	provider := sdktrace.NewTracerProvider(sdktrace.WithBatcher(exporter))
	otel.SetTracerProvider(provider)
	pawlotel.Install()
	declare(os.Args[1])
	switch os.Args[2] {
	case "work":
		err = pawl.Serve(ctx)
	case "replay":
		err = pawl.Serve(ctx, pawl.WithEagerReplay())
	default:
		err = call(ctx, os.Args[3], os.Args[4])
	}
	if err = errors.Join(err, provider.Shutdown(ctx)); err != nil {
		log.Fatal(err)
	}
}

func mark(ctx context.Context, name, owner string, point int) {
	_, span := tracer.Start(ctx, name, trace.WithAttributes(attribute.String("test.owner", owner), attribute.Int("test.point", point)))
	span.End()
}

func step(failures int) func(context.Context, empty) (empty, error) {
	return func(ctx context.Context, _ empty) (empty, error) {
		time.Sleep(20 * time.Millisecond) // Other tasks start meanwhile.
		attempt, _ := pawl.AttemptOf(ctx)
		mark(ctx, "user step", attempt.Task, 0)
		if attempt.Number <= failures {
			return empty{}, errors.New("private reason")
		}
		return empty{}, nil
	}
}

func declare(prefix string) {
	work, flaky := pawl.NewStep(prefix+"_work", step(0)), pawl.NewStep(prefix+"_flaky", step(1))
	body := func(c *pawl.Context, point int) { mark(c, "user body", c.ExecutionID(), point) }
	child := pawl.NewFunction(prefix+"_child", func(c *pawl.Context, _ empty) (empty, error) {
		body(c, 0)
		work.Must(c, empty{})
		body(c, 1)
		return empty{}, nil
	})
	pawl.NewFunction(prefix+"_flow", func(c *pawl.Context, _ empty) (empty, error) {
		body(c, 0)
		flaky.Must(c, empty{})
		body(c, 1)
		pawl.Receive[empty](c, "go").Must()
		body(c, 2)
		pawl.Spawn(c, func(c *pawl.Context) (empty, error) {
			body(c, 3)
			return work.Call(c, empty{})
		}).Must()
		body(c, 4)
		pawl.After(c, 50*time.Millisecond).Must()
		body(c, 5)
		child.Go(c, empty{}).Must()
		body(c, 6)
		return empty{}, nil
	})
}

func call(ctx context.Context, one, two string) error {
	c, err := pawl.Dial(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	startCtx, span := tracer.Start(ctx, "user start")
	first, err := pawl.Definition[empty, empty]{Name: one}.Start(startCtx, c, empty{})
	if span.End(); err != nil {
		return err
	}
	signalCtx, span := tracer.Start(ctx, "user signal")
	err = first.Signal(signalCtx, "go", nil)
	if span.End(); err != nil {
		return err
	}
	session, err := c.Session(ctx)
	if err != nil {
		return err
	}
	runCtx, span := tracer.Start(ctx, "user run")
	defer span.End()
	if _, err := session.Start(runCtx, two, 0, nil); err != nil {
		return err
	}
	_, err = first.Wait(ctx)
	return errors.Join(err, session.Close(ctx))
}
