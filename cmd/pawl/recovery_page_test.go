package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/cluster/guard"
	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/server"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/fleet"
)

// panicWorkflowVariable names a workflow whose start makes the test binary panic in Apply.
const panicWorkflowVariable = "TEST_PANIC_WORKFLOW"

func injectApplyPanic() {
	name := os.Getenv(panicWorkflowVariable)
	if name == "" {
		return
	}
	server.SetApplyForTest(func(s fsm.Machine, index uint64, e *fsm.Entry) *fsm.Applied {
		applied := s.Apply(index, e)
		for _, c := range e.Commands {
			if start, ok := c.Body.(*fsm.StartExecution); ok && start.Name == name {
				panic("injected bug")
			}
		}
		return applied
	})
}

// runbook runs the commands of docs/recovery.md against three secure nodes with auto-join and a backup store.
type runbook struct {
	shell
	ctx       context.Context
	fleet     *fleet.Fleet
	execution string // started before the failure
}

func newRunbook(t *testing.T) *runbook {
	f, ctx := supervisedFleet(t, 3, "--log-level=info")
	r := &runbook{ctx: ctx, fleet: f, shell: shell{t, []string{
		"PATH=" + f.Dir + ":" + os.Getenv("PATH"), "PAWL_ADDR=" + strings.Join(f.Addresses(), ","), "PAWL_KEYS=" + f.Keys, "BACKUP=recovered.pawl",
	}}}
	r.must(os.Symlink(f.Program, filepath.Join(f.Dir, "pawl")))
	r.must(f.EnableBackup())
	up(t, ctx, f)
	r.want(0, "definition", "apply", write(t, "flows.json", "["+oneStep("order", "1", "charge")+","+oneStep("poison", "1", "other")+"]"))
	r.execution = field(t, r.want(0, "execution", "start", "order", "-o", "json").out, "executionId")
	return r
}

func (r *runbook) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// blocks returns the shell blocks of a section, which must have n of them.
func (r *runbook) blocks(heading string, n int) (blocks []string) {
	r.t.Helper()
	page, err := os.ReadFile("../../docs/recovery.md")
	r.must(err)
	_, section, _ := strings.Cut(string(page), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, m := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(section, -1) {
		blocks = append(blocks, m[1])
	}
	if len(blocks) != n {
		r.t.Fatalf("%s: got %d shell blocks, want %d", heading, len(blocks), n)
	}
	return blocks
}

func (r *runbook) runOn(n *fleet.Node, blocks ...string) {
	r.t.Helper()
	operator := &typist{t: r.t, dir: r.fleet.Dir, env: slices.Concat(os.Environ(), r.env, []string{"DATA=" + n.Dir})}
	operator.enter(strings.Join(blocks, "\n"))
}

func (r *runbook) awaitLog(n *fleet.Node, text string) {
	r.t.Helper()
	testwait.NoError(r.t, text, func() error {
		if !strings.Contains(logOf(r.t, n), text) {
			return fmt.Errorf("the log of %s ends with %s", n.Name, n.LastLog())
		}
		return nil
	})
}

func (r *runbook) awaitOutput(text string, args ...string) (result ran) {
	r.t.Helper()
	testwait.NoError(r.t, text, func() error {
		if result = runPawl(r.t, r.env, "", args...); !strings.Contains(result.out, text) {
			return fmt.Errorf("got %+v", result)
		}
		return nil
	})
	return result
}

func (r *runbook) killAll() {
	for _, n := range r.fleet.Nodes {
		n.Kill()
	}
}

func (r *runbook) loseDisks(nodes ...*fleet.Node) {
	for _, n := range nodes {
		n.Kill()
		r.must(os.RemoveAll(n.Dir))
	}
	for _, n := range nodes {
		r.must(n.Start())
	}
}

// restore starts the restored cluster, and completes the execution from before the failure.
func (r *runbook) restore() {
	blocks := r.blocks("Starting the restored cluster", 3)
	for _, n := range r.fleet.Nodes {
		r.runOn(n, blocks[:2]...)
	}
	first := r.fleet.Nodes[0]
	args := first.Args
	first.Args = append(slices.Clone(args), "--expect=0")
	r.must(first.Start())
	r.awaitLog(first, "holds a restored backup, but --expect is not set")
	first.Kill()
	first.Args = args
	up(r.t, r.ctx, r.fleet)
	r.runOn(r.fleet.Nodes[0], blocks[2])
	task := shell{r.t, append(slices.Clone(r.env), "PAWL_OUTPUT=json")}.polled("charge")
	r.want(0, "task", "complete", task.TaskID, "--lease", task.Lease)
	r.says(0, "COMPLETED", "execution", "get", r.execution)
}

func TestRunbookForADeletedDataDirectory(t *testing.T) {
	r := newRunbook(t)
	n := r.fleet.Nodes[2]
	r.must(os.Rename(n.Dir, n.Dir+".deleted")) // Unlike a recursive deletion, a rename is atomic.
	if code, err := n.Ended(r.ctx); code != guard.ExitDamaged {
		t.Fatalf("got exit code %d and error %v, want 65: %s", code, err, n.LastLog())
	}
	r.awaitLog(n, "docs/recovery.md#deleted-data-directory")
	r.runOn(n, r.blocks("Deleted data directory", 1)...)
	up(t, r.ctx, r.fleet, n)
	r.says(0, "RUNNING", "execution", "get", r.execution, "--address", n.Client, "--discovery=false")
}

func TestRunbookForALostQuorum(t *testing.T) {
	r := newRunbook(t)
	survivor, err := r.fleet.Leader(r.ctx) // A follower might not have the execution yet.
	r.must(err)
	r.loseDisks(slices.DeleteFunc(slices.Clone(r.fleet.Nodes), func(n *fleet.Node) bool { return n == survivor })...)
	out := r.awaitOutput("2 of 3 voters restarted without their data", "doctor", "-o", "json").out
	if strings.Count(out, `"what"`) != 1 || !strings.Contains(out, "pawl node recover") {
		t.Errorf("got %s, want one finding with the next command", out)
	}
	r.killAll()
	r.runOn(survivor, r.blocks("Lost quorum", 2)...)
	r.restore()
}

func TestRunbookForTheLossOfAllDisks(t *testing.T) {
	r := newRunbook(t)
	backups := r.fleet.BackupDir()
	r.want(0, "backup", "create", backups)
	r.loseDisks(r.fleet.Nodes...)
	for _, n := range r.fleet.Nodes {
		r.awaitLog(n, "refusing to bootstrap an empty cluster")
	}
	r.awaitOutput("pawl backup restore", "doctor", "-o", "json")
	r.killAll()
	r.want(0, "backup", "verify", backups, "--max-age", "24h")
	r.says(1, "older than --max-age", "backup", "verify", backups, "--max-age", "1ns")
	r.env = append(r.env, "BACKUP="+backups)
	r.runOn(r.fleet.Nodes[0], r.blocks("Loss of all disks", 1)...)
	r.restore()
}

func TestRunbookForAPanicInApply(t *testing.T) {
	t.Setenv(panicWorkflowVariable, "poison")
	r := newRunbook(t)
	var crashed *fleet.Node
	hasCrashed := func() bool {
		i := slices.IndexFunc(r.fleet.Nodes, func(n *fleet.Node) bool { return !n.Running() })
		if i >= 0 {
			crashed = r.fleet.Nodes[i]
		}
		return i >= 0
	}
	testwait.Until(t, "a crash", func() bool {
		if runPawl(t, r.env, "", "execution", "start", "poison", "--timeout", "1s").code == 0 {
			t.Fatal("the start that caused the panic was acknowledged")
		}
		return hasCrashed()
	})
	r.killAll()
	for _, n := range r.fleet.Nodes {
		r.must(n.Start())
	}
	testwait.Until(t, "a crash after the restart", hasCrashed)
	r.killAll()
	advice := regexp.MustCompile(`pawl node recover --data DIR --index (\d+)`).FindStringSubmatch(logOf(t, crashed))
	if code, _ := crashed.Ended(r.ctx); code != guard.ExitInvariant || advice == nil {
		t.Fatalf("got exit code %d, want 70 and the next command: %s", code, crashed.LastLog())
	}
	r.says(1, "use --index "+advice[1], "node", "recover", "--data", crashed.Dir)
	r.want(cli.ExitUsage, "node", "recover", "--data", crashed.Dir, "--index", "0")
	r.env = append(r.env, "INDEX="+advice[1])
	r.runOn(crashed, r.blocks("Panic while applying an entry", 1)...)
	r.restore()
	if out := r.want(0, "execution", "list").out; strings.Contains(out, "poison") {
		t.Errorf("got %s, want no execution from the omitted entry", out)
	}
}
