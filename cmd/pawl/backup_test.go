package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/builtin/servertest"
	"github.com/pawlhq/pawl/internal/ports"
	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// TestANewClusterGoesOnWithABackup takes a backup while a worker has a task, and bootstraps three nodes
// from the backup. The new cluster's worker receives the task again, and the old worker is rejected.
func TestANewClusterGoesOnWithABackup(t *testing.T) {
	seed.SkipIfShort(t)
	_, old := startDev(t)
	at := []string{"PAWL_ADDR=" + old[0], "PAWL_OUTPUT=json"}
	must := func(env []string, args ...string) string {
		t.Helper()
		r := runPawl(t, env, "", args...)
		if r.code != 0 {
			t.Fatalf("%v: exit code %d: %s", args, r.code, r.errs)
		}
		return r.out
	}
	must(at, "definition", "apply", write(t, "flow.json", `{"name":"flow","version":1,"ownerEmail":"me@example.com","schemaVersion":2,"tasks":[{"name":"step","taskReferenceName":"step","type":"SIMPLE"}]}`))
	must(at, "execution", "start", "flow")
	type task struct{ TaskID, ExecutionID, Lease string }
	poll := func(env []string) task {
		t.Helper()
		var polled struct{ Tasks []task }
		if err := json.Unmarshal([]byte(must(env, "task", "poll", "--type", "step", "--wait-millis", "10000")), &polled); err != nil || len(polled.Tasks) != 1 {
			t.Fatalf("polled %+v, %v, want one task", polled, err)
		}
		return polled.Tasks[0]
	}
	before := poll(at)
	file := filepath.Join(t.TempDir(), "today.pawl")
	if told := must(at, "backup", "create", file); !strings.Contains(told, `"running":1`) || must(at, "backup", "verify", file) != told {
		t.Errorf("got %s, want one execution running", told)
	}

	f, err := fleet.New(testlog.Dir(t), 3, "lan")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Stop()
	must(nil, "backup", "restore", file, "--data", f.Nodes[0].Dir+","+f.Nodes[1].Dir)
	must(nil, "backup", "restore", file, "--data", f.Nodes[2].Dir)
	start := func() {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), runLimit)
		defer cancel()
		if err := f.Start(ctx); err != nil {
			t.Fatal(err)
		}
	}
	start()
	now := []string{"PAWL_ADDR=" + strings.Join(f.Addresses(), ","), "PAWL_OUTPUT=json"}
	after := poll(now)
	if after.TaskID != before.TaskID || after.Lease == before.Lease {
		t.Errorf("polled %+v, before the backup %+v, want the same task under another lease", after, before)
	}
	if late := runPawl(t, now, "", "task", "complete", before.TaskID, "--lease", before.Lease); late.code == 0 {
		t.Error("the worker of the old cluster was not refused")
	}
	must(now, "task", "complete", after.TaskID, "--lease", after.Lease)
	if e := must(now, "execution", "get", before.ExecutionID); !strings.Contains(e, "COMPLETED") {
		t.Errorf("got %s, want it completed", e)
	}

	// After all nodes are killed together, they restart with the changes made after the backup.
	for _, p := range f.Nodes {
		p.Kill()
	}
	start()
	if e := must(now, "execution", "get", before.ExecutionID); !strings.Contains(e, "COMPLETED") {
		t.Errorf("after a restart got %s, want it completed", e)
	}
}

// TestANewClusterGoesOnFromAPlaceForBackups is the disaster recovery drill: three servers back up to an S3-compatible
// store, and are killed together while a worker has a task. Digests verify the restored state.
func TestANewClusterGoesOnFromAPlaceForBackups(t *testing.T) {
	seed.SkipIfShort(t)
	addrs, err := ports.Free(1)
	if err != nil {
		t.Fatal(err)
	}
	servertest.S3(t, t.TempDir(), addrs[0], "backups")
	restoreDrill(t)
}

func TestRestoreDrillWithSeaweedFS(t *testing.T) {
	addrs, err := ports.Free(servertest.SeaweedFSPorts)
	if err != nil {
		t.Fatal(err)
	}
	servertest.SeaweedFS(t, addrs, "backups")
	restoreDrill(t)
}

func restoreDrill(t *testing.T) {
	const place = "s3://backups/pawl"
	start := func(prepare func(dir string)) (shell, *fleet.Fleet) {
		f, err := fleet.New(testlog.Dir(t), 3, "lan")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(f.Stop)
		for _, n := range f.Nodes {
			prepare(n.Dir)
			n.Args = append(n.Args, "--backup", place)
		}
		ctx, cancel := context.WithTimeout(t.Context(), testLimit)
		defer cancel()
		up(t, ctx, f)
		return shell{t, []string{"PAWL_ADDR=" + strings.Join(f.Addresses(), ","), "PAWL_OUTPUT=json"}}, f
	}
	old, killed := start(func(string) {})
	old.want(0, "definition", "apply", write(t, "flow.json", "["+oneStep("flow", "1", "step")+`,{"name":"step","retryCount":0}]`))
	saved := func(s shell, wanted func() state) {
		t.Helper()
		testwait.NoError(t, "the backup", func() error {
			want := wanted()
			r := runPawl(t, s.env, "", "backup", "restore", place, "--index", want.Applied, "--check")
			if r.code != 0 {
				return fmt.Errorf("index %s is not saved: %s", want.Applied, r.errs)
			}
			if got := field(t, r.out, "digest"); got != want.Digest {
				t.Fatalf("index %s: got digest %s, want %s", want.Applied, got, want.Digest)
			}
			return nil
		})
	}
	saved(old, old.state) // recovery cannot go back before the first full backup, which a later leader may take
	first := field(t, old.want(0, "execution", "start", "flow").out, "executionId")
	before := old.polled("step")
	then := old.state()
	second := field(t, old.want(0, "execution", "start", "flow").out, "executionId")
	last := old.state()
	saved(old, func() state { return last })
	saved(old, func() state { return then })
	if one := old.want(0, "backup", "create", place).out; field(t, one, "digest") != old.state().Digest {
		t.Errorf("got %s, want the digest of the cluster", one)
	}
	killed.Stop()

	here := shell{t, nil}
	now, _ := start(func(dir string) { here.want(0, "backup", "restore", place, "--data", dir) })
	after := now.polled("step")
	if after.TaskID != before.TaskID || after.Lease == before.Lease {
		t.Errorf("polled %+v, before %+v, want the same task under another lease", after, before)
	}
	if late := runPawl(t, now.env, "", "task", "complete", before.TaskID, "--lease", before.Lease); late.code == 0 {
		t.Error("the worker of the old cluster was not refused")
	}
	now.want(0, "task", "complete", after.TaskID, "--lease", after.Lease)
	next := now.polled("step")
	now.want(0, "task", "complete", next.TaskID, "--lease", next.Lease)
	for _, id := range []string{first, second} {
		if e := now.want(0, "execution", "get", id).out; !strings.Contains(e, "COMPLETED") {
			t.Errorf("got %s, want it completed", e)
		}
	}
	saved(now, now.state) // in the same backup store
	here.want(0, "backup", "verify", place)
	if list := here.want(0, "backup", "list", place).out; strings.Count(list, "\n") < 3 {
		t.Errorf("got %s, want backups of both clusters", list)
	}
}

// state is the applied position of a cluster and the digest of its data.
type state struct{ Applied, Digest string }

func (s shell) state() state {
	s.t.Helper()
	said := s.want(0, "cluster", "status").out
	return state{field(s.t, said, "applied"), field(s.t, said, "digest")}
}

type polledTask struct{ TaskID, ExecutionID, Lease string }

// polled polls for the next task of a type.
func (s shell) polled(kind string) polledTask {
	s.t.Helper()
	var polled struct{ Tasks []polledTask }
	if err := json.Unmarshal([]byte(s.want(0, "task", "poll", "--type", kind, "--wait-millis", "10000").out), &polled); err != nil || len(polled.Tasks) != 1 {
		s.t.Fatalf("polled %+v, %v, want one task", polled, err)
	}
	return polled.Tasks[0]
}

func TestADamagedBackupIsRefused(t *testing.T) {
	seed.SkipIfShort(t)
	_, addrs := startDev(t)
	file := filepath.Join(t.TempDir(), "b.pawl")
	if r := runPawl(t, nil, "", "backup", "create", file, "--address", addrs[0]); r.code != 0 {
		t.Fatal(r.errs)
	}
	whole, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	flipped := append([]byte(nil), whole...)
	flipped[len(flipped)/2] ^= 4
	for name, content := range map[string][]byte{"cut": whole[:len(whole)-9], "flipped": flipped, "something else": []byte("hello"), "empty": {}} {
		if err := os.WriteFile(file, content, 0o600); err != nil {
			t.Fatal(err)
		}
		if r := runPawl(t, nil, "", "backup", "restore", file, "--check"); r.code == 0 || !strings.Contains(r.errs, "backup") {
			t.Errorf("%s: exit code %d, %s", name, r.code, r.errs)
		}
	}
	if err := os.WriteFile(file, whole, 0o600); err != nil {
		t.Fatal(err)
	}
	// The directory already holds the backup file, which does not matter. The restored data does.
	if r := runPawl(t, nil, "", "backup", "restore", file, "--data", filepath.Dir(file)); r.code != 0 {
		t.Errorf("into a directory with other files: %s", r.errs)
	}
	if r := runPawl(t, nil, "", "backup", "restore", file, "--data", filepath.Dir(file)); r.code == 0 || !strings.Contains(r.errs, "is not empty") {
		t.Errorf("into the directory of a node: exit code %d, %s", r.code, r.errs)
	}
	for _, args := range [][]string{{"backup", "verify", "-"}, {"backup", "restore", "-", "--check"}} {
		if r := runPawl(t, nil, string(whole), args...); r.code != 0 || !strings.Contains(r.out, "cluster") {
			t.Errorf("%v: exit code %d, %s", args, r.code, r.errs)
		}
	}
	if r := runPawl(t, nil, "", "backup", "restore", file, "--check"); r.code != 0 {
		t.Errorf("the drill failed: %s", r.errs)
	}
}
