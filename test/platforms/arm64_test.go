// Package platforms tests release binaries for other CPU architectures in an emulator.
package platforms

import (
	"context"
	"flag"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/orders"
)

var arm64Binary = flag.String("arm64", "", "the absolute path of the linux/arm64 binary")

// The test runs the workload of "pawl demo", with emulated nodes and an emulated worker. The demo itself cannot
// start its child processes unless the emulator is registered with the kernel.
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
	servers.Program = emulated(t, *arm64Binary)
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

// emulated returns the path of a script that runs binary in QEMU. The script replaces itself, so signals reach QEMU.
func emulated(t *testing.T, binary string) string {
	t.Setenv("ARM64_BINARY", binary)
	script := filepath.Join(t.TempDir(), "pawl")
	if err := os.WriteFile(script, []byte("#!/bin/sh\nexec qemu-aarch64 \"$ARM64_BINARY\" \"$@\"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	return script
}
