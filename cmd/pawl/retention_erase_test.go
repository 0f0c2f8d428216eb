package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// filesContaining lists the files below a directory that contain a text.
func filesContaining(dir, text string) (names []string) {
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error { // The node deletes files during the walk.
		if data, _ := os.ReadFile(path); bytes.Contains(data, []byte(text)) {
			names = append(names, strings.TrimPrefix(path, dir))
		}
		return nil
	})
	return names
}

func TestEraseRemovesDeletedDataFromThreeNodesAndKeepsTheBackupWhole(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), testLimit)
	defer cancel()
	f, err := fleet.New(testlog.Dir(t), 3, "lan")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(f.Stop)
	backups := t.TempDir()
	for _, n := range f.Nodes {
		n.Args = append(n.Args, "--backup", backups)
	}
	if err := f.Start(ctx); err != nil {
		t.Fatal(err)
	}
	addresses := strings.Join(f.Addresses(), ",")
	want := func(code int, line string, texts ...string) ran {
		t.Helper()
		return (&desk{reader{t: t}}).want(code, line+" --address "+addresses, texts...)
	}
	testwait.Until(t, "a full backup exists", func() bool { return inProcess(ctx, "backup", "restore", backups, "--check").code == 0 })
	want(0, "definition apply "+write(t, "waits.yaml", "---\n"+deskFiles["waits.yaml"]))
	start := func(size int) (id, marker string) {
		// Compression can merge the ends of the name with the text around it, so the marker is its middle.
		name := rand.Text()
		marker = name[5 : len(name)-5]
		input := write(t, "input.json", fmt.Sprintf(`{"name":%q,"padding":%q}`, name, strings.Repeat("x", size)))
		return field(t, want(0, "execution start waits -o json --input @"+input).out, "executionId"), marker
	}
	kept, keptMarker := start(0)
	small, smallMarker := start(0)
	large, largeMarker := start(2 << 20)
	for _, n := range f.Nodes {
		testwait.Until(t, "the large input is in a spill file", func() bool { return len(filesContaining(n.Dir+"/spill", largeMarker)) > 0 })
	}
	want(0, "retention memory 1s")
	archived, archivedMarker := start(0)
	expired, expiredMarker := start(0)
	want(0, "execution terminate "+archived)
	want(0, "execution signal --status FAILED_WITH_TERMINAL_ERROR "+expired)
	for _, n := range f.Nodes {
		for _, marker := range []string{archivedMarker, expiredMarker} {
			testwait.Until(t, "the execution is in a history file", func() bool { return len(filesContaining(n.Dir+"/history", marker)) > 0 })
		}
	}
	want(0, "execution delete --force "+small+" "+large+" "+archived)
	want(0, "retention set --status FAILED --age 1s")
	testwait.Until(t, "the execution has expired", func() bool {
		return inProcess(ctx, "execution", "get", expired, "--address", addresses).code == cli.ExitNotFound
	})
	deletedAt := field(t, want(0, "cluster status -o json").out, "applied")
	old := filepath.Join(f.Nodes[0].Dir, "before-20260101T000000")
	if err := os.Mkdir(old, 0o700); err != nil {
		t.Fatal(err)
	}

	want(0, "retention erase --dry-run", "would erase", old)
	if len(filesContaining(f.Nodes[0].Dir, smallMarker)) == 0 {
		t.Fatal("the dry run has erased data")
	}
	if out := want(0, "retention erase", old).out; strings.Count(out, " erased  ") != 3 || strings.Contains(out, "gap") {
		t.Errorf("got\n%swant three erased nodes and no gap in the backup", out)
	}
	for _, n := range f.Nodes {
		for name, marker := range map[string]string{"small": smallMarker, "large": largeMarker, "archived": archivedMarker, "expired": expiredMarker} {
			if got := filesContaining(n.Dir, marker); len(got) > 0 {
				t.Errorf("%s: got the %s execution in %v, want it nowhere", n.Name, name, got)
			}
		}
		if len(filesContaining(n.Dir, keptMarker)) == 0 {
			t.Errorf("%s: the search does not find the execution that was kept", n.Name)
		}
	}
	want(0, "backup restore "+backups+" --check --index "+deletedAt)

	away := f.Nodes[2]
	away.Stop()
	r := want(cli.ExitUnreachable, "retention erase -o json", "could not reach node", away.Client)
	var report struct {
		Nodes []struct{ ClientAddress, State string }
	}
	if err := json.Unmarshal([]byte(r.out), &report); err != nil || len(report.Nodes) != 3 {
		t.Fatalf("got %s, %v; want three nodes", r.out, err)
	}
	for _, n := range report.Nodes {
		if want := map[bool]string{true: "UNREACHABLE", false: "ERASED"}[n.ClientAddress == away.Client]; n.State != want {
			t.Errorf("%s: got %s, want %s", n.ClientAddress, n.State, want)
		}
	}
	want(0, "execution get "+kept, keptMarker)
}
