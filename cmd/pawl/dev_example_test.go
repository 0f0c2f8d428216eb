package main

import (
	"encoding/json"
	"regexp"
	"strings"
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

func TestExamplePurchasesStallUntilTheOutageEnds(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	const maxOpen = 8
	_, addrs := startDev(t, "--example", "--nodes", "1")
	c, s := dialDev(t, addrs), shell{t, []string{"PAWL_ADDR=" + addrs[0]}}
	list := func(query string) []*apiv1.Execution {
		page, err := c.Executions().List(t.Context(), &apiv1.ListExecutionsRequest{Definition: "example_purchase", Query: query})
		if err != nil {
			t.Fatal(err)
		}
		return page.Executions
	}
	var stalled []*apiv1.Execution
	testwait.Until(t, "a purchase has stalled", func() bool { return len(list("stalledAt = example_book_courier")) > 0 })
	testwait.Until(t, "all purchases have stalled", func() bool {
		stalled = list("stalledAt = example_book_courier")
		return len(stalled) >= maxOpen
	})
	// The last purchase took several seconds to stall, in which a shop without a limit would have started more.
	if got := len(list("")); got != maxOpen {
		t.Errorf("got %d purchases, want %d", got, maxOpen)
	}
	if got := s.want(0, "execution", "why", stalled[0].Id).out; !strings.Contains(got, "503 Service Unavailable") {
		t.Errorf("got %s, want the courier's error", got)
	}

	purchase := pawl.RemoteFunction[any, struct{ Receipt, Tracking string }]("example_purchase")
	s.want(0, "execution", "cancel", stalled[0].Id)
	testwait.Until(t, "the canceled purchase has ended", func() bool { return len(list("status = TERMINATED")) == 1 })

	id := strings.TrimSpace(s.want(0, "execution", "start", "example_end_outage").out)
	report, err := pawl.RemoteFunction[any, struct{ Retried int }]("example_end_outage").Execution(c, id).Wait(t.Context())
	if err != nil || report.Retried == 0 {
		t.Errorf("got %+v and the error %v, want retried purchases", report, err)
	}
	for _, e := range stalled[1:] {
		if got, err := purchase.Execution(c, e.Id).Wait(t.Context()); err != nil || got.Receipt == "" || got.Tracking == "" {
			t.Errorf("got %+v and the error %v, want a receipt and a tracking number", got, err)
		}
	}
	refunds, err := c.Tasks().List(t.Context(), &apiv1.ListTasksRequest{Query: "taskType = example_issue_refund AND status = COMPLETED"})
	if err != nil || len(refunds.Tasks) != 1 || refunds.Tasks[0].Task.ExecutionId != stalled[0].Id {
		t.Errorf("got %v and the error %v, want one refund, for the canceled purchase", refunds, err)
	}
}

func TestExampleBeginsTheOutageAgainAfterARestart(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	args := []string{"--example", "--nodes", "1", "--data", t.TempDir()}
	for range 2 {
		dev, addrs := startDev(t, args...)
		c, s := dialDev(t, addrs), shell{t, []string{"PAWL_ADDR=" + addrs[0]}}
		if got := s.want(0, "env", "list").out; !regexp.MustCompile(`example_courier +off`).MatchString(got) {
			t.Errorf("got %s, want example_courier off", got)
		}
		testwait.Until(t, "the shop has registered its function", func() bool {
			_, err := c.Definitions().Get(t.Context(), &apiv1.GetDefinitionRequest{Name: "example_end_outage"})
			return err == nil
		})
		s.want(0, "execution", "start", "example_end_outage", "--wait")
		c.Close()
		dev.end(t)
	}
}
