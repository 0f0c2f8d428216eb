package e2e

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/keyring/keydir"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/seed"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

const relayWorkflow = `{"name":"relay","version":1,"outputParameters":{"secret":"${a.output.secret}"},
	"tasks":[{"name":"relay","taskReferenceName":"a","inputParameters":{"secret":"${workflow.input.secret}"}}]}`

type envelope struct {
	Secret pawl.Sealed[string] `json:"secret"`
}

var relay = pawl.Definition[envelope, envelope]{Name: "relay"}

func must[T any](value T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
}

// The worker knows one address and has only the role worker, so it sees only the restricted status.
func TestRestrictedWorkerSurvivesFailoverAndRotationOfTheCA(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cluster := sdktest.StartSecure(t, 3, relayWorkflow)
	keys := must(pawl.ParsePayloadKeys("AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="))(t)
	leader, token := cluster.Leader(), cluster.Token("relay", "worker", "relay")
	if _, err := cluster.Dial(); !errors.Is(err, pawl.ErrUnauthenticated) {
		t.Errorf("without a token: got %v, want ErrUnauthenticated", err)
	}
	client := must(cluster.Dial(pawl.WithAddresses(cluster.Address(leader)), pawl.WithToken(token)))(t)
	if _, err := relay.Start(ctx, client, envelope{}); !errors.Is(err, pawl.ErrPermissionDenied) {
		t.Errorf("a worker's start: got %v, want ErrPermissionDenied", err)
	}
	intruder := pawl.NewWorker(client)
	pawl.Handle(intruder, "other", func(context.Context, *pawl.Task[envelope]) (envelope, error) { return envelope{}, nil })
	if err := intruder.Run(ctx); !errors.Is(err, pawl.ErrPermissionDenied) {
		t.Errorf("a worker of another queue: got %v, want ErrPermissionDenied", err)
	}
	w := pawl.NewWorker(client)
	pawl.Handle(w, "relay", func(_ context.Context, task *pawl.Task[envelope]) (out envelope, err error) {
		text, err := task.Input.Secret.Decrypt(keys)
		if err == nil {
			out.Secret, err = pawl.Encrypt(keys, strings.ToUpper(text))
		}
		return out, err
	})
	cluster.Work(w)
	run := func() {
		t.Helper()
		x := must(relay.Start(ctx, cluster.Client, envelope{must(pawl.Encrypt(keys, "mark"))(t)}))(t)
		if got := must(must(x.Wait(ctx))(t).Secret.Decrypt(keys))(t); got != "MARK" {
			t.Errorf("got %q, want MARK", got)
		}
	}
	run()
	must(keydir.Edit(cluster.KeyDirectory(), func(c *keydir.Contents) error {
		_, added := c.Add(keydir.CA)
		_, promoted := c.Promote(keydir.CA, "")
		_, retired := c.Retire(keydir.CA, "")
		return errors.Join(added, promoted, retired)
	}))(t)
	cluster.Kill(leader)
	run()
}

func TestPollDataOfOtherNodesIsListedOnASecureCluster(t *testing.T) {
	t.Parallel()
	cluster := sdktest.StartSecure(t, 3)
	client := cluster.HTTPClient(cluster.RootToken())
	get := func(node int, path string) string {
		res := must(client.Get(cluster.URL(node) + path))(t)
		defer res.Body.Close()
		return string(must(io.ReadAll(res.Body))(t))
	}
	get(0, "/api/tasks/poll/batch/relay?workerid=remote&timeout=1")
	testwait.Until(t, "the worker that polled another node", func() bool {
		return strings.Contains(get(1, "/api/tasks/queue/polldata/all"), `"workerId":"remote"`)
	})
}
