package main

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/operate"
	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// markedRun is a cluster of three processes whose data contains random marks.
type markedRun struct {
	*desk
	ctx         context.Context
	fleet       *fleet.Fleet
	store, file string            // backups
	marks       map[string]string // by the kind of data
	archived    string            // an execution id
	secure      string            // the flag --keys, if any
}

// mark returns a new text for a kind of data. Compression can merge the ends of the text with its
// surroundings, so the search uses only its middle.
func (r *markedRun) mark(kind string) string {
	text := rand.Text()
	r.marks[kind] = text[5 : len(text)-5]
	return text
}

func (r *markedRun) call(line string, texts ...string) ran {
	r.t.Helper()
	return r.want(0, line+r.secure+" --address "+strings.Join(r.fleet.Addresses(), ","), texts...)
}

func (r *markedRun) untilFilesIn(dir string) {
	r.t.Helper()
	testwait.Until(r.t, "a file in "+dir, func() bool { files, _ := os.ReadDir(dir); return len(files) > 0 })
}

// runWithMarks fills logs, spill files, history, snapshots and backups with marks, and kills the nodes.
func runWithMarks(t *testing.T, secure bool) *markedRun {
	ctx, cancel := context.WithTimeout(t.Context(), testLimit)
	t.Cleanup(cancel)
	f, err := fleet.New(testlog.Dir(t), 3, "lan")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(f.Stop)
	r := &markedRun{desk: &desk{reader{t: t}}, ctx: ctx, fleet: f, store: t.TempDir(), file: filepath.Join(t.TempDir(), "full.pawl"), marks: map[string]string{}}
	if secure {
		err = f.Secure()
		r.secure = " --keys " + f.Keys
	}
	for _, n := range f.Nodes {
		n.Args = append(n.Args, "--backup", r.store)
	}
	if err != nil || f.Start(ctx) != nil {
		t.Fatalf("the cluster did not start: %v", err)
	}
	name := r.mark("definition name")
	r.call("definition apply " + write(t, "marked.yaml", "---\n{name: "+name+", tasks: [{name: w, taskReferenceName: w, type: WAIT}]}"))
	r.call("secret put " + r.mark("secret name") + " " + r.mark("secret value"))
	r.call("retention memory 1s")
	start := func(kind string, padding int) string {
		input := write(t, "input.json", fmt.Sprintf(`{"name":%q,"padding":%q}`, r.mark(kind+" input"), strings.Repeat("x", padding)))
		line := fmt.Sprintf("execution start %s -o json --key %s --correlation %s --input @%s", name, r.mark(kind+" key"), r.mark(kind+" correlation id"), input)
		return field(t, r.call(line).out, "executionId")
	}
	start("large", 2<<20)
	r.archived = start("archived", 0)
	r.call("execution terminate " + r.archived)
	for _, n := range f.Nodes {
		r.untilFilesIn(n.Dir + "/history")
	}
	r.call("backup create " + r.file)
	r.call("retention erase") // writes snapshots, and waits for the continuous backup
	r.call("backup create " + r.store)
	kill := func() {
		for _, n := range f.Nodes {
			n.Kill()
		}
	}
	kill() // a node spills the payloads of its snapshot at once, and those of a running execution only later
	if err := f.Start(ctx); err != nil {
		t.Fatal(err)
	}
	r.untilFilesIn(f.Nodes[0].Dir + "/spill")
	start("last", 0) // in the log only
	kill()
	return r
}

// find returns the kinds of data whose marks are in the files below a path, compressed or not.
func (r *markedRun) find(root string) []string {
	found, files := map[string]bool{}, 0
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		if z, err := gzip.NewReader(bytes.NewReader(data)); err == nil {
			data, _ = io.ReadAll(z)
		}
		data, files = bytes.TrimRight(data, "\x00"), files+1
		for kind, mark := range r.marks {
			if bytes.Contains(data, []byte(mark)) || strings.Contains(path, mark) {
				found[kind] = true
			}
		}
		return err
	})
	if err != nil || files == 0 {
		r.t.Fatalf("%s: read %d files, %v", root, files, err)
	}
	return slices.Sorted(maps.Keys(found))
}

// TestMarksAreFoundWithoutAClusterKey is the control for TestNoFileOfASecureClusterHasAMark.
func TestMarksAreFoundWithoutAClusterKey(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	r := runWithMarks(t, false)
	dir := r.fleet.Nodes[0].Dir
	for path, kinds := range map[string][]string{
		dir + "/raft/snap": {"definition name", "secret name", "large input", "large key", "large correlation id"},
		dir + "/spill":     {"large input"},
		dir + "/history":   {"definition name", "archived input", "archived key", "archived correlation id"},
		r.fleet.Dir:        {"last input"},
		r.store:            {"large input", "archived input"},
		r.file:             {"large input", "archived input"},
	} {
		got := r.find(path)
		if slices.ContainsFunc(kinds, func(kind string) bool { return !slices.Contains(got, kind) }) {
			t.Errorf("%s: found %q, want at least %q", path, got, kinds)
		}
	}
	keys := t.TempDir()
	r.want(0, "init "+keys)
	r.want(0, "backup restore --check "+r.file+" --keys "+keys, "encrypts 1 secret of the backup, but is not among the cluster keys")
}

func TestNoFileOfASecureClusterHasAMark(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	r := runWithMarks(t, true)
	ring, err := keyring.ReadDirectory(r.fleet.Keys)
	if err != nil {
		t.Fatal(err)
	}
	id, dir, outputs := ring.Primary().String(), r.fleet.Nodes[0].Dir, t.TempDir()
	if got := r.find(r.fleet.Dir); len(got) > 0 {
		t.Errorf("the data directories and logs contain %q", got)
	}
	r.want(0, "backup list "+r.store, "KEYS", id)
	r.want(0, "backup verify "+r.store+r.secure, "keys "+id)
	for _, line := range []string{"backup verify " + r.store, "backup verify " + r.file, "backup restore --check " + r.store, "node recover --data " + dir} {
		r.want(64, line, "cluster key "+id)
	}
	r.want(operate.ExitBroken, "doctor --data "+dir, "cluster key "+id)
	if got := inProcess(r.ctx, "doctor", "--data", dir, "--keys", r.fleet.Keys); got.code == operate.ExitBroken || strings.Contains(got.out, "encrypted") {
		t.Errorf("doctor: got %+v", got)
	}
	r.want(0, "node recover --data "+dir+" "+outputs+"/recovered.pawl"+r.secure)
	r.want(0, "backup restore "+outputs+"/recovered.pawl --data "+outputs+"/a"+r.secure, "1 ended")
	r.want(0, "backup restore "+r.file+" --data "+outputs+"/b"+r.secure, "1 ended")
	for _, path := range []string{r.store, r.file, outputs} {
		if got := r.find(path); len(got) > 0 {
			t.Errorf("%s contains %q", path, got)
		}
	}
	if err := r.fleet.Start(r.ctx); err != nil {
		t.Fatal(err)
	}
	r.call("execution get "+r.archived, r.marks["archived input"])
}
