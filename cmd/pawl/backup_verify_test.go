package main

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/operate"
)

// says runs a command, and checks its exit code and a text in its output.
func (s shell) says(code int, text string, args ...string) ran {
	s.t.Helper()
	r := runPawl(s.t, s.env, "", args...)
	if r.code != code || !strings.Contains(r.out+r.errs, text) {
		s.t.Errorf("pawl %s: exit code %d, want %d and %q\n%s%s", strings.Join(args, " "), r.code, code, text, r.out, r.errs)
	}
	return r
}

func removeAll(t *testing.T, pattern string) {
	t.Helper()
	names, err := filepath.Glob(pattern)
	for _, name := range names {
		err = errors.Join(err, os.Remove(name))
	}
	if err != nil || len(names) == 0 {
		t.Fatalf("delete %s: %d files, %v", pattern, len(names), err)
	}
}

func TestVerifyAndRestoreFailForAStoreThatCannotBeRestored(t *testing.T) {
	t.Parallel()
	r, _ := unpackReleased(t, "0.2.0", "complete")
	s, store := shell{t, []string{"PAWL_OUTPUT=json"}}, filepath.Join(r.Dir, "backups")
	verified, restored := s.want(0, "backup", "verify", store).out, s.want(0, "backup", "restore", store, "--check").out
	if want := strconv.Itoa(len(r.ledger.Live)); field(t, verified, "ended") != want || field(t, restored, "ended") != want {
		t.Errorf("got %s and %s, want %s ended executions in both", verified, restored, want)
	}

	removeAll(t, store+"/*/ended-00000000000000000000-*")
	s.says(1, "the history is incomplete", "backup", "verify", store)
	s.says(1, `"missingHistory":[{"first":1,`, "backup", "restore", store, "--check")
	data := filepath.Join(t.TempDir(), "data")
	s.says(1, "--allow-incomplete-history", "backup", "restore", store, "--data", data)
	s.says(1, "--allow-incomplete-history", "backup", "restore", store, "--data", data, "--dry-run")
	if _, err := os.Stat(data); err == nil {
		t.Error("a refused restore has created the data directory")
	}
	s.says(0, "accept-loss", "backup", "restore", store, "--data", data, "--allow-incomplete-history")

	removeAll(t, store+"/*/full-*")
	for _, args := range [][]string{{"list", store}, {"verify", store}, {"restore", store, "--check"}} {
		s.says(1, "there is no full backup of the cluster", append([]string{"backup"}, args...)...)
	}
}

func TestGapInADataDirectoryIsReportedByEveryCommand(t *testing.T) {
	t.Parallel()
	const incomplete = "the history is incomplete"
	r, _ := unpackReleased(t, "0.2.0", "gap")
	s, file := shell{t: t}, filepath.Join(t.TempDir(), "survivor.pawl")
	s.says(operate.ExitBroken, incomplete, "doctor", "--data", r.node.Dir)
	s.says(1, incomplete, "node", "recover", "--data", r.node.Dir, file)
	s.says(1, incomplete, "backup", "verify", file)
	s.says(1, incomplete, "backup", "restore", file, "--check")
	s.says(0, incomplete, "backup", "restore", file, "--data", t.TempDir(), "--allow-incomplete-history")

	whole, _ := unpackReleased(t, "0.2.0", "complete")
	s.says(0, "ended", "node", "recover", "--data", whole.node.Dir)
	if r := runPawl(t, nil, "", "doctor", "--data", whole.node.Dir); strings.Contains(r.out, "history") {
		t.Errorf("a complete history: got %s", r.out)
	}
}
