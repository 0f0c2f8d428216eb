package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

func TestServerlessMistakesNameTheNextCommand(t *testing.T) {
	seed.SkipIfShort(t)
	const secret, wake = "the-secret-of-the-test-endpoint", "build wake shop/a --sink webhook:shop"
	d := newDesk(t)
	function, step := labeledProgram("a", 1)
	handler, err := d.buildWorker("shop/a", function, step).Handler(pawl.HandlerConfig{MaxDuration: time.Minute, Secret: secret})
	if err != nil {
		t.Fatal(err)
	}
	endpoint := httptest.NewServer(handler)
	defer endpoint.Close()
	d.want(0, "integration put "+write(t, "shop.json",
		`{"name":"shop","type":"webhook","configuration":{"url":"`+endpoint.URL+`","secret":"${workflow.secrets.WAKE}"}}`))
	d.want(cli.ExitRefused, wake, "pawl secret put WAKE")
	if _, err := d.cluster.Client.Settings().PutSecret(t.Context(), &apiv1.PutSecretRequest{Name: "WAKE", Value: secret}); err != nil {
		t.Fatal(err)
	}
	d.want(0, "integration check shop")
	d.want(cli.ExitRefused, "build wake shop/typo --sink webhook:shop", "not registered", "pawl "+wake)
	d.want(0, wake, "up to 10 ")
	d.want(0, wake+" --max 3")
	d.want(0, wake, "up to 3 ")
	d.want(0, "build promote shop/a")

	d.cluster.Work(d.buildWorker("shop/b", function, step))
	d.awaitBuildWorkers("shop/b", 1)
	d.want(0, "build promote shop/b")
	endpoint.Close()
	d.want(cli.ExitRefused, wake, "no response", "pawl "+wake+" --max 3")
	d.want(cli.ExitRefused, "build promote shop/a", "no response", "pawl build promote shop/a --skip-worker-check")
	d.want(cli.ExitRefused, "build promote shop/a --percent 5 --dry-run", "--percent 5 --skip-worker-check")
	d.want(0, "build promote shop/a --skip-worker-check --dry-run")
	d.want(0, "build promote shop/a --force")

	d.want(0, "integration delete shop")
	d.want(0, "build list", "failing", "pawl "+wake)
	if r := inProcess(t.Context(), "doctor", "-o", "json"); !strings.Contains(r.out, "integration shop is not configured") {
		t.Errorf("got %s, want a finding for the deleted integration", r.out)
	}
}

func TestDemandMatchesThePlainNameOfABuildQueue(t *testing.T) {
	seed.SkipIfShort(t)
	d := newDesk(t)
	for _, name := range []string{"shop/a", "shop/b"} {
		req := &apiv1.RegisterBuildRequest{Name: name, Functions: []*apiv1.RegisterFunctionRequest{{Name: "f", Version: 1, Protocol: 2}}}
		if _, err := d.cluster.Client.Builds().Register(t.Context(), req); err != nil {
			t.Fatal(err)
		}
		d.want(0, "execution start f --build "+name)
	}
	for queues, want := range map[string]string{"f.v1": "2", "f.v*,shop/a:*": "2", "shop/a:f.v1": "1", "other": "0"} {
		res, err := http.Get(d.cluster.URL(0) + "/demand?queues=" + queues)
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(res.Body)
		res.Body.Close()
		if err != nil || !strings.Contains(string(got), `"demand":`+want+",") {
			t.Errorf("%s: got %s and %v, want the demand %s", queues, got, err, want)
		}
	}
}
