package main

import (
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

func TestRestoreReportsUndonePromotions(t *testing.T) {
	seed.SkipIfShort(t)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	store, file, first := t.TempDir(), filepath.Join(t.TempDir(), "today.pawl"), filepath.Join(t.TempDir(), "first.pawl")
	ctx, cancel := context.WithTimeout(t.Context(), testLimit)
	defer cancel()
	var s shell
	var c *pawl.Client
	start := func(prepare func(dir string)) *fleet.Fleet {
		f, err := fleet.New(testlog.Dir(t), 1, "lan")
		check(err)
		t.Cleanup(f.Stop)
		f.Nodes[0].Args = append(f.Nodes[0].Args, "--backup", store)
		prepare(f.Nodes[0].Dir)
		up(t, ctx, f)
		client, err := pawl.Dial(ctx, f.ClientOptions()...)
		check(err)
		t.Cleanup(func() { client.Close() })
		s, c = shell{t, []string{"PAWL_ADDR=" + f.Addresses()[0]}}, client
		return f
	}
	old := start(func(string) {})
	var summary struct {
		Cluster    string
		Index      uint64
		Promotions struct {
			Restored, Undone []struct {
				Build       string
				Unconfirmed bool
			}
		}
	}
	release := func(name string) {
		_, err := c.Builds().Register(ctx, &apiv1.RegisterBuildRequest{Name: name, Steps: []*apiv1.StepDefaults{{Name: "pay"}}})
		check(err)
		s.want(0, "build", "promote", name, "--force")
		testwait.NoError(t, "a backup of the promotion", func() error {
			r := runPawl(t, nil, "", "backup", "restore", store, "--check", "-o", "json")
			if json.Unmarshal([]byte(r.out), &summary) != nil || len(summary.Promotions.Restored) != 1 || summary.Promotions.Restored[0].Build != name {
				return fmt.Errorf("got %+v", r)
			}
			return nil
		})
	}
	s.want(0, "backup", "create", first)
	release("shop/v1")
	cluster, index := summary.Cluster, strconv.FormatUint(summary.Index, 10)
	s.want(0, "backup", "create", file)
	release("shop/v2")

	restore := func(wanted []string, args ...string) ran {
		t.Helper()
		r := s.want(0, append([]string{"backup", "restore", "--data", filepath.Join(t.TempDir(), "new")}, args...)...)
		for _, text := range wanted {
			if !strings.Contains(r.out+r.errs, text) {
				t.Errorf("%v: got\n%s%swant %q in it", args, r.out, r.errs, text)
			}
		}
		return r
	}
	r := restore([]string{"undoes the promotion of shop/v2 to 100%", "new work goes to shop/v1 (100%)", "backups.md#builds", "without --paused"}, store, "--index", index, "-o", "json")
	if check(json.Unmarshal([]byte(r.out), &summary)); len(summary.Promotions.Undone) != 1 || summary.Promotions.Undone[0].Unconfirmed {
		t.Errorf("got %s, want one confirmed promotion", r.out)
	}
	restore([]string{"would undo the promotion of shop/v2"}, store, "--index", index, "--dry-run")
	restore([]string{"cannot be listed", "new work goes to shop/v1 (100%)"}, file, "--paused")
	restore([]string{"has no promoted build", "cannot be listed"}, first)

	// A second restore to the same point also undoes the promotions of the first restored cluster.
	old.Nodes[0].Kill()
	start(func(dir string) { s.want(0, "backup", "restore", store, "--index", index, "--data", dir, "--paused") })
	testwait.NoError(t, "a full backup of the restored cluster", func() error {
		if out := runPawl(t, nil, "", "backup", "restore", store, "--check").out; out == "" || strings.Contains(out, cluster) {
			return fmt.Errorf("got %q", out)
		}
		return nil
	})
	release("shop/v3")
	restore([]string{"promotion of shop/v2", "promotion of shop/v3", "of cluster " + summary.Cluster}, store, "--cluster", cluster, "--index", index)
}
