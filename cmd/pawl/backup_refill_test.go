package main

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/test/upgrade"
)

func TestRefillRepairsHistoryThatAllNodesHaveLost(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), testLimit)
	defer cancel()
	f, err := fleet.New(testlog.Dir(t), 3, "lan")
	check(err)
	defer f.Stop()
	check(f.EnableBackup())
	up(t, ctx, f)
	c, err := pawl.Dial(ctx, f.ClientOptions()...)
	check(err)
	defer c.Close()
	s := shell{t, []string{"PAWL_ADDR=" + f.Nodes[0].Client}}
	s.want(0, "retention", "memory", "1s")
	var ledger upgrade.Ledger
	check(ledger.Add(ctx, c, 8))
	testwait.Until(t, "archiving", func() bool {
		st, err := c.Cluster().Status(ctx, &apiv1.ClusterStatusRequest{})
		return err == nil && st.GetHistory().GetExecutions() == 8
	})
	check(ledger.Change(ctx, c, 2, 0))
	s.want(0, "retention", "erase") // It waits for the backup, and then truncates the log.
	f.Stop()
	for _, n := range f.Nodes {
		check(os.RemoveAll(filepath.Join(n.Dir, "history")))
	}
	up(t, ctx, f) // A permanent gap does not prevent readiness.

	foreign, _ := unpackReleased(t, "0.2.0", "complete")
	s.says(cli.ExitRefused, "another cluster", "backup", "refill", filepath.Join(foreign.Dir, "full.pawl"))
	s.says(0, "archived executions", "backup", "refill", f.BackupDir(), "--dry-run")
	s.says(0, "refilled", "backup", "refill", f.BackupDir())
	for _, n := range f.Nodes {
		testwait.Until(t, "the history of "+n.Name, func() bool { return n.HasHistory(ctx) })
		check(ledger.Check(ctx, http.DefaultClient, n.Client))
	}
	s.says(0, "nothing to refill", "backup", "refill", f.BackupDir())
}
