package main

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/apistub"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// halfUpgraded reports a cluster that still has an older node.
type halfUpgraded struct {
	apistub.UnimplementedClusterServiceHandler
}

func (halfUpgraded) Status(context.Context, *apiv1.ClusterStatusRequest) (*apiv1.ClusterStatusResponse, error) {
	const beforeServerDryRun = fsm.Version3
	return &apiv1.ClusterStatusResponse{StateVersion: uint32(beforeServerDryRun), NewestVersion: uint32(fsm.Newest), Members: []*apiv1.Member{{}, {}, {}}}, nil
}

// onlyLists fails all calls except List.
type onlyLists struct {
	apistub.UnimplementedExecutionServiceHandler
}

func (onlyLists) List(context.Context, *apiv1.ListExecutionsRequest) (*apiv1.ListExecutionsResponse, error) {
	return &apiv1.ListExecutionsResponse{Executions: []*apiv1.Execution{{Id: "found"}}}, nil
}

func TestDryRunIsNotSentToNodesThatWouldCarryItOut(t *testing.T) {
	mux := http.NewServeMux()
	mux.Handle(apistub.NewClusterServiceHandler(halfUpgraded{}))
	mux.Handle(apistub.NewExecutionServiceHandler(onlyLists{}))
	s := httptest.NewUnstartedServer(mux)
	s.Config.Protocols = new(http.Protocols)
	s.Config.Protocols.SetUnencryptedHTTP2(true)
	s.Start()
	defer s.Close()
	t.Setenv("PAWL_ADDR", s.URL)
	d := &desk{reader{t: t}}
	d.want(0, "execution delete --query def=order --dry-run", "found\n")
	d.want(cli.ExitRefused, "execution rerun found --dry-run", "until all nodes are upgraded")
}

func TestTerminateWarnsOfTheFailureThatItReplaces(t *testing.T) {
	d := newDesk(t)
	d.document("execution start order")
	if r := d.want(0, "execution terminate $executionId --dry-run"); r.errs != "" {
		t.Errorf("got %q, want no warning for one that runs", r.errs)
	}
	d.want(0, "task update --execution $executionId --ref pay --status FAILED --reason declined")
	d.want(0, "execution terminate --query def=order --dry-run", "$executionId: declined")
	d.want(0, "execution terminate $executionId", "$executionId: declined")
}
