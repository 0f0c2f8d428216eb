package main

import (
	"strconv"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

func TestStreamPrintsChunks(t *testing.T) {
	d := newDesk(t)
	d.document("execution start order")
	d.document("task poll --type charge")
	lease, _ := strconv.ParseUint(d.vars["lease"], 10, 64)
	if _, err := d.cluster.Client.Tasks().AppendChunks(t.Context(), &apiv1.AppendChunksRequest{
		TaskId: d.vars["taskId"], Lease: lease, Number: 1, Chunks: []string{`"Hel"`, `"lo\u001b"`, "{\n\"done\": 1}"},
	}); err != nil {
		t.Fatal(err)
	}
	d.want(cli.ExitUnknown, "execution stream $executionId --timeout 300ms", "1      pay              \"Hel\"\n", "did not finish")
	d.want(0, "execution terminate $executionId")
	d.want(cli.ExitExecution, "execution stream $executionId --text", "Hello\\u001b\n{\"done\":1}\n", "is TERMINATED")
	d.want(cli.ExitExecution, "execution stream $executionId --after 2 -o json", `{"cursor":3,"taskId":"$taskId","ref":"pay","attempt":1,`, `"data":{"done":1}}`)
	d.want(cli.ExitRefused, "execution stream $executionId --after 4", "last cursor is 3")
	d.want(cli.ExitNotFound, "execution stream 00000000-0000-8000-8000-000000000000")
}
