package upgrade

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/internal/apistub"
	"github.com/pawlhq/pawl/internal/testwait"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// secure follows the steps of docs/security.md on an upgraded cluster, while the released programs keep
// running. It then moves the load to tokens, enforces access control and rotates the keys.
func (j *upgradeRun) secure(t *testing.T, ctx context.Context, now program) {
	t.Helper()
	j.Program = now.pawl
	must(t, j.Secure())
	for _, n := range j.Nodes {
		j.awaitClients(t, n)
		stop(t, n)
		must(t, j.Start(ctx, n))
		j.load.more(t, between)
	}
	for _, n := range j.Nodes {
		testwait.Until(t, n.Name+" to require the key", func() bool { return status(t, ctx, j.Fleet, n).KeyRequired })
	}
	j.load.more(t, between)

	customer, err := j.NewAccount(ctx, "customer", "developer")
	must(t, err)
	worker, err := j.NewAccount(ctx, "worker", "worker")
	must(t, err)
	anonymous := len(j.load.running)
	j.load.add(t, "secure", now, customer.Environment(), worker.Environment())
	j.load.more(t, between)
	if out, err := j.Command("access", "enforce").CombinedOutput(); err == nil || !strings.Contains(string(out), "pawl access report") {
		t.Errorf("access enforce: got %v and %q, want a refusal, because callers have no token", err, out)
	}
	if out, err := j.Command("access", "report", "-o", "json").CombinedOutput(); err != nil || !strings.Contains(string(out), "no_token") {
		t.Errorf("access report: got %v and %q, want the callers without a token", err, out)
	}
	j.load.stop(t, anonymous)
	if out, err := j.Command("access", "enforce", "--force").CombinedOutput(); err != nil {
		t.Fatalf("access enforce --force: %v: %s", err, out)
	}
	for _, n := range j.Nodes {
		_, err := apistub.NewDefinitionServiceClient(http.DefaultClient, "http://"+n.Client).List(ctx, &apiv1.ListDefinitionsRequest{})
		if connect.CodeOf(err) != connect.CodeUnauthenticated {
			t.Errorf("%s: got %v for a call without a token, want unauthenticated", n.Name, err)
		}
	}
	for _, step := range []func(context.Context) error{j.AddKeys, j.PromoteKeys, j.RetireKeys} {
		must(t, step(ctx))
		j.load.more(t, between)
	}
	if j.ledger != nil {
		j.client = dial(t, ctx, j.Fleet)
	}
}
