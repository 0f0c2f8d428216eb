package main

import (
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

func TestDelaysSignalKeysAndScopedKeys(t *testing.T) {
	d := newDesk(t)
	d.registerReport(t)
	d.want(cli.ExitUsage, "execution start report --delay -1s", "negative")
	d.want(0, "execution start report --delay 48h --dry-run", "after 48h")
	d.document("execution start report --delay 48h --key r")
	d.want(0, "execution get $executionId", "RUNNING, delayed", "begins")
	d.want(0, "execution why $executionId", "start delay")
	d.want(0, "execution signal --key r --ref ok --dedup-key k", "kept")
	d.want(0, "execution signal --key r --ref ok --dedup-key k", "duplicate")

	method := &apiv1.RegisterFunctionRequest{Name: "Account.get", Version: 1, Protocol: 2, Entity: "Account"}
	if _, err := d.cluster.Client.Functions().Register(t.Context(), method); err != nil {
		t.Fatal(err)
	}
	const call = "execution start Account.get --delay 1h --key k --on-conflict RETURN_EXISTING --input "
	d.document(call + `'{"entityKey":1}'`)
	d.want(0, call+`'{"entityKey":"1"}' --dry-run`, "start nothing", "$executionId")
	d.want(0, call+`'{"entityKey":2}' --dry-run`, "start an execution")
	d.want(0, "execution get --key k", "$executionId")
	d.document(call + `'{"entityKey":2}'`)
	d.want(cli.ExitUsage, "execution cancel --key k", "several calls")
}
