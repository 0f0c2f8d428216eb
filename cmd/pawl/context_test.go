package main

import (
	"os"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

func TestContextsChooseTheCluster(t *testing.T) {
	d := newDesk(t)
	d.vars["other"] = sdktest.Start(t, 1).Address(0)
	os.Unsetenv("PAWL_ADDR") // the desk restores the variable
	d.want(0, "context set full $node")
	d.want(0, "context set empty $other")
	d.want(0, "context show", cli.DefaultAddress)
	d.want(0, "context use full")
	d.want(0, "definition get order")
	t.Setenv("PAWL_CONTEXT", "empty")
	d.want(cli.ExitNotFound, "definition get order")
	d.want(0, "context use full", "PAWL_CONTEXT is set")
	t.Setenv("PAWL_ADDR", d.node)
	d.want(0, "definition get order")
	d.want(cli.ExitNotFound, "definition get order --context empty -o json", "pawl definition list --context empty")
	d.want(cli.ExitUsage, "definition get order --context empty --address $node", "cannot be combined")
	d.want(cli.ExitUsage, "definition get order --context ''", "does not exist")
	d.want(cli.ExitUsage, "doctor --context nope", "default, empty, full")
	d.want(0, "context delete full -o json", `"current":"default"`)
}

func TestBrokenFileOfContextsStopsOnlyWhatNeedsIt(t *testing.T) {
	d := newDesk(t)
	t.Setenv("PAWL_CONTEXT_FILE", write(t, "broken.yaml", "curent: prod"))
	d.want(0, "queue list")
	d.want(0, "version --context prod")
	d.want(cli.ExitUsage, "queue list --context prod", "broken.yaml", "curent")
	d.want(cli.ExitUsage, "context set a $node", "broken.yaml")
}

func TestConnectionErrorNamesTheSavedContext(t *testing.T) {
	d := newDesk(t)
	os.Unsetenv("PAWL_ADDR") // the desk restores the variable
	d.want(0, "context set secure https://$node")
	d.want(cli.ExitUnreachable, "queue list --context secure", `the context "secure"`, "--context default")
	d.want(0, "context use secure")
	d.want(cli.ExitUnreachable, "queue list", "does not use TLS", `the context "secure"`, "pawl context use default")
}
