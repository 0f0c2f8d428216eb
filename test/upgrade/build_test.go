package upgrade

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
)

// program holds the paths of the binaries built from one checkout.
type program struct {
	pawl     string
	customer string // built with the checkout's SDK
}

// customer is the package of the client program that starts orders.
const customer = "test/upgrade/customer"

// small lists the limits that are reduced in both versions so that nodes retain very little log. A node that was down
// must then catch up from a snapshot.
var small = []struct{ file, name, value string }{
	{"cluster/config.go", "defaultKeep", "1"},
	{"cluster/config.go", "defaultSnapMin", "64 << 10"},
	{"cluster/config.go", "defaultSnapMax", "64 << 10"},
	{"cluster/config.go", "defaultTrailing", "1"},
	{"cluster/wal/log.go", "defaultSegment", "64 << 10"},
	{"cluster/snapshots.go", "snapshotLook", "time.Second"},
}

// moduleRoot returns the root directory of this checkout.
func moduleRoot(t *testing.T) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "go", "list", "-m", "-f", "{{.Dir}}").Output()
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(out))
}

// currentProgram builds this checkout.
func currentProgram(t *testing.T) program {
	t.Helper()
	return build(t, t.Context(), moduleRoot(t), t.TempDir())
}

// releasedProgram returns the binaries of a released commit from the user's cache directory, and
// builds them if they are not there. It skips the test if the repository lacks the commit.
func releasedProgram(t *testing.T, commit string) program {
	t.Helper()
	ctx, root := t.Context(), moduleRoot(t)
	dir := cacheDir(t, root, commit)
	if _, err := os.Stat(dir); err == nil {
		return programIn(dir)
	}
	if out, err := exec.CommandContext(ctx, "git", "-C", root, "cat-file", "-e", commit+"^{commit}").CombinedOutput(); err != nil {
		t.Skipf("NOT RUN: the repository has no commit %s to upgrade from: %v %s", commit, err, out)
	}
	source, archive := t.TempDir(), filepath.Join(t.TempDir(), "released.tar")
	command(t, ctx, root, "git", "archive", "--output", archive, commit)
	command(t, ctx, source, "tar", "-xf", archive)
	if err := errors.Join(os.RemoveAll(filepath.Join(source, customer)),
		os.CopyFS(filepath.Join(source, customer), os.DirFS(filepath.Join(root, customer))),
		os.MkdirAll(filepath.Dir(dir), 0o700)); err != nil {
		t.Fatal(err)
	}
	draft, err := os.MkdirTemp(filepath.Dir(dir), "building-") // an interrupted build must not look complete
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(draft)
	build(t, ctx, source, draft)
	if err := os.Rename(draft, dir); err != nil && !errors.Is(err, os.ErrExist) { // another run may have been faster
		t.Fatal(err)
	}
	return programIn(dir)
}

// cacheDir returns the directory for the binaries of a commit. Its name includes a hash of the other
// inputs of the build.
func cacheDir(t *testing.T, root, commit string) string {
	t.Helper()
	cache, err := os.UserCacheDir()
	if err != nil {
		t.Logf("released binaries are not cached: %v", err)
		cache = t.TempDir()
	}
	source, err := os.ReadFile(filepath.Join(root, customer, "main.go"))
	if err != nil {
		t.Fatal(err)
	}
	inputs := sha256.Sum256(fmt.Append(source, small, runtime.Version(), runtime.GOOS, runtime.GOARCH))
	return filepath.Join(cache, "pawl", "released", fmt.Sprintf("%s-%x", commit, inputs[:6]))
}

// command runs a command in a directory, and fails the test if the command fails.
func command(t *testing.T, ctx context.Context, dir, name string, args ...string) {
	t.Helper()
	c := exec.CommandContext(ctx, name, args...)
	c.Dir = dir
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
}

func programIn(dir string) program {
	return program{pawl: filepath.Join(dir, "pawl"), customer: filepath.Join(dir, "customer")}
}

// build builds the checkout at root into dir.
func build(t *testing.T, ctx context.Context, root, dir string) program {
	t.Helper()
	p := programIn(dir)
	flags := []string{"build", "-buildvcs=false", "-o"}
	command(t, ctx, root, "go", append(flags, p.customer, "./"+customer)...)
	command(t, ctx, root, "go", append(flags, p.pawl, "-overlay", limited(t, root, t.TempDir()), "./cmd/pawl")...)
	return p
}

// limited writes source files with the small limits, and returns the path of a compiler overlay file for them.
func limited(t *testing.T, root, dir string) string {
	t.Helper()
	replace := map[string]string{}
	for _, s := range small {
		original := filepath.Join(root, s.file)
		now, begun := replace[original]
		if !begun {
			now = original
		}
		source, err := os.ReadFile(now)
		if err != nil {
			t.Fatal(err)
		}
		line := regexp.MustCompile(`(?m)^(\s+` + s.name + `\s+= ).*$`)
		if len(line.FindAll(source, -1)) != 1 {
			t.Fatalf("%s has no line for %s", original, s.name)
		}
		now = filepath.Join(dir, strings.ReplaceAll(s.file, "/", "-"))
		if err := os.WriteFile(now, line.ReplaceAll(source, []byte("${1}"+s.value)), 0o600); err != nil {
			t.Fatal(err)
		}
		replace[original] = now
	}
	list, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(dir, "overlay.json")
	if err := os.WriteFile(name, list, 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}
