package main

import (
	"encoding/json"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// Scripts for 0.5.0 may restart the example shop's function, so it must remain a classic function.
func TestExampleReturnCanBeRestarted(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	_, addrs := startDev(t, "--example", "--nodes", "1")
	c, s := dialDev(t, addrs), shell{t, []string{"PAWL_ADDR=" + addrs[0]}}
	testwait.Until(t, "the shop has registered its function", func() bool {
		_, err := c.Definitions().Get(t.Context(), &apiv1.GetDefinitionRequest{Name: "example_return"})
		return err == nil
	})
	e, err := pawl.RemoteFunction[map[string]any, any]("example_return").Start(t.Context(), c, map[string]any{"order": 7, "item": "teapot", "euros": 34})
	if err != nil {
		t.Fatal(err)
	}
	if err := e.Signal(t.Context(), "received", map[string]any{"damaged": false}); err != nil {
		t.Fatal(err)
	}
	if _, err := e.Wait(t.Context()); err != nil {
		t.Fatal(err)
	}
	var rejection struct{ Plan struct{ Digest string } }
	output := s.want(cli.ExitRefused, "execution", "restart", e.ID, "-o", "json").errs
	if err := json.Unmarshal([]byte(output), &rejection); err != nil || rejection.Plan.Digest == "" {
		t.Fatalf("got %s, want a repair plan with a digest", output)
	}
	s.want(0, "execution", "restart", e.ID, "--confirm", rejection.Plan.Digest)
}
