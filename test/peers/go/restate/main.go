// Command restate measures the three-step function or the counter on Restate.
package main

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"

	restate "github.com/restatedev/sdk-go"
	"github.com/restatedev/sdk-go/ingress"
	"github.com/restatedev/sdk-go/server"

	"github.com/pawlhq/pawl/test/peers/go/load"
)

func chain(ctx restate.Context, p load.Payload) (load.Payload, error) {
	for _, mark := range []string{"a", "b", "c"} {
		next, err := restate.Run(ctx, func(restate.RunContext) (load.Payload, error) { return load.Step(p, mark), nil })
		if err != nil {
			return p, err
		}
		p = next
	}
	return p, nil
}

func add(ctx restate.ObjectContext, in load.Count) (load.Count, error) {
	n, err := restate.Get[int64](ctx, "n") // The invocation includes the state, so this needs no round trip.
	if err != nil {
		return in, err
	}
	restate.Set(ctx, "n", n+in.N)
	return load.Count{N: n + in.N}, nil
}

func main() { load.Main(run) }

func run(s load.Settings) error {
	handler, err := server.NewRestate().
		WithLogger(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}), true).
		Bind(restate.NewObject("Counter").Handler("add", restate.NewObjectHandler(add))).
		Bind(restate.NewService("bench").Handler("chain", restate.NewServiceHandler(chain))).Handler()
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", s.Endpoint)
	if err != nil {
		return err
	}
	endpoint := &http.Server{Handler: handler, Protocols: new(http.Protocols)}
	endpoint.Protocols.SetUnencryptedHTTP2(true)
	go endpoint.Serve(listener) // It serves until the process exits.

	// The default transport keeps only two idle connections.
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: s.InFlight}}
	if err := register(client, s); err != nil {
		return err
	}
	caller := ingress.NewClient(s.Address, ingress.WithHttpClient(client))
	if s.Keys > 0 {
		return s.MeasureCounter(func(key string, in load.Count) (load.Count, error) {
			return ingress.Object[load.Count, load.Count](caller, "Counter", key, "add").Request(context.Background(), in)
		})
	}
	call := ingress.Service[load.Payload, load.Payload](caller, "bench", "chain")
	return s.Measure(func(in load.Payload) (load.Payload, error) { return call.Request(context.Background(), in) })
}

func register(client *http.Client, s load.Settings) error {
	resp, err := client.Post(s.Admin+"/deployments", "application/json", strings.NewReader(`{"uri":"http://`+s.Endpoint+`"}`))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode >= 300 {
		body, _ := io.ReadAll(resp.Body) // The status is enough if the body is lost.
		return fmt.Errorf("register the endpoint: %s: %s", resp.Status, body)
	}
	return nil
}
