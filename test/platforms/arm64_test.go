// Package platforms tests release binaries for other CPU architectures in an emulator.
package platforms

import (
	"context"
	"flag"
	"path/filepath"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/orders"
)

var arm64Binary = flag.String("arm64", "", "the absolute path of the linux/arm64 binary")

// The test runs the workload of "pawl demo", with emulated nodes and an emulated worker. It must run under emulate.sh.
func TestFailoverOnARM64(t *testing.T) {
	if *arm64Binary == "" {
		t.Skip("run by make arm64-test")
	}
	const executions, kills = 40, 2
	dir := testlog.Dir(t)
	servers, err := fleet.New(dir, 3, "lan")
	if err != nil {
		t.Fatal(err)
	}
	servers.Program = *arm64Binary
	for _, node := range servers.Nodes {
		node.Program = servers.Program
	}
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	defer cancel()
	defer servers.Stop()
	if err := servers.Start(ctx); err != nil {
		t.Fatal(err)
	}
	ledger := filepath.Join(dir, "worker.ledger")
	run := &orders.Run{
		Fleet: servers, Executions: executions, Kills: kills, Pace: 500 * time.Millisecond, Ledger: ledger,
		Worker:   []string{"demo", "worker", "--functions", "--ledger", ledger, "--seed", "1"},
		Talk:     testlog.File(t, "worker"),
		Announce: func(kill string) { t.Log(kill) },
	}
	verdict, err := run.Judge(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if !verdict.Good() {
		t.Errorf("%d lost, %d completed twice and %d wrong results, want none: %q", verdict.Lost, verdict.CompletedTwice, verdict.Wrong(), verdict.Faults)
	}
	if verdict.Started != executions || verdict.LeaderKills != kills {
		t.Errorf("started %d workflows and killed %d leaders, want %d and %d", verdict.Started, verdict.LeaderKills, executions, kills)
	}
}
