// Two copies of a forward-only application of 0.6.0, with equal names and keys in two namespaces.
package namespaces

import (
	"context"
	"errors"
	"testing"

	"github.com/pawlhq/pawl/internal/testwait"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

type order struct {
	*pawl.Execution[string]
	client *pawl.Client
	keys   chan string // the idempotency key of each attempt
}

// parkOrder starts an order in a new namespace, and waits until its call is parked.
func parkOrder(t *testing.T, cluster *sdktest.Cluster, namespace string) order {
	keys := make(chan string, 10)
	charge := pawl.NewStep("charge", func(ctx context.Context, _ int) (string, error) {
		attempt, _ := pawl.AttemptOf(ctx)
		if keys <- attempt.IdempotencyKey; len(keys) == 1 {
			return "", errors.New("the provider is down")
		}
		return namespace, nil
	}, pawl.Retries(0))
	checkout := pawl.NewDurable("checkout", func(c *pawl.Context, cents int) (string, error) { return charge.Call(c, cents) })
	client, err := cluster.Dial(pawl.WithNamespace(namespace))
	check(t, err)
	t.Cleanup(client.Close)
	_, err = client.Namespaces().Create(t.Context(), &apiv1.CreateNamespaceRequest{Name: namespace})
	check(t, err)
	worker := pawl.NewWorker(client)
	worker.Add(checkout, charge)
	stopped := make(chan error, 1)
	go func() { stopped <- worker.Run(t.Context()) }()
	t.Cleanup(func() { check(t, <-stopped) })
	run, err := checkout.Start(t.Context(), client, 900, pawl.WithKey("order-1"))
	check(t, err)
	testwait.Until(t, "the parked call", func() bool {
		info, err := run.Info(t.Context())
		check(t, err)
		return info.ParkedCalls == 1
	})
	return order{run, client, keys}
}

// namespaces.md: "Equal execution keys in two namespaces give their steps different idempotency keys".
func TestEachNamespaceResolvesItsOwnParkedCall(t *testing.T) {
	ctx, cluster := t.Context(), sdktest.Start(t, 1)
	red, blue := parkOrder(t, cluster, "red"), parkOrder(t, cluster, "blue")
	foreign := pawl.RemoteFunction[int, string]("checkout").Execution(blue.client, red.ID)
	if err := foreign.Resolve(ctx, "charge", pawl.ResolveAgain()); !errors.Is(err, pawl.ErrNotFound) {
		t.Errorf("a call of another namespace: got %v, want ErrNotFound", err)
	}
	check(t, red.Resolve(ctx, "charge", pawl.ResolveAgain()))
	check(t, blue.Resolve(ctx, "charge", pawl.ResolveResult("manual")))
	for want, run := range map[string]order{"red": red, "manual": blue} {
		if got, err := run.Wait(ctx); got != want || err != nil {
			t.Errorf("got %q and %v, want %q", got, err, want)
		}
	}
	if len(red.keys) != 2 || len(blue.keys) != 1 {
		t.Fatalf("got %d attempts in red and %d in blue, want 2 and 1", len(red.keys), len(blue.keys))
	}
	if first, second, other := <-red.keys, <-red.keys, <-blue.keys; first != second || first == other {
		t.Errorf("got the keys %q and %q in red and %q in blue, want one key for each namespace", first, second, other)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
