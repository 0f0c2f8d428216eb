package fleet

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pawlhq/pawl/internal/apistub"
	"github.com/pawlhq/pawl/internal/ports"
	"github.com/pawlhq/pawl/internal/syncx"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// Set gives every node a flag. It is called before the nodes are started.
func (f *Fleet) Set(flag, value string) {
	for _, p := range f.Nodes {
		p.set(flag, value)
	}
}

// BackupDir is the directory that holds the continuous backup, once it is enabled.
func (f *Fleet) BackupDir() string { return filepath.Join(f.Dir, "backups") }

// EnableBackup makes the nodes write a continuous backup. It is called before they are started.
func (f *Fleet) EnableBackup() error {
	f.Set("--backup", f.BackupDir())
	return os.MkdirAll(f.BackupDir(), 0o700)
}

// backupPoll is the time between two attempts to restore a backup that is not yet up to date.
const backupPoll = time.Second

// Restore waits until the continuous backup includes every entry that the cluster has committed,
// verifies it, and starts a new cluster of one node from it. The caller kills that node.
func (f *Fleet) Restore(ctx context.Context) (*Node, error) {
	_, st, err := f.leaderStatus(ctx)
	if err != nil {
		return nil, err
	}
	p, err := f.extra("restored")
	if err != nil {
		return nil, err
	}
	for {
		var restored struct {
			Index uint64 `json:"index"`
		}
		out, err := f.run(ctx, "backup", "restore", f.BackupDir(), "--data", p.Dir, "-o", "json")
		if err == nil {
			err = json.Unmarshal(out, &restored)
		}
		if err == nil && restored.Index >= st.Applied {
			break
		}
		if err == nil {
			err = fmt.Errorf("the backup ends at index %d, and the cluster is at %d", restored.Index, st.Applied)
		}
		if ended := errors.Join(os.RemoveAll(p.Dir), pause(ctx, backupPoll)); ended != nil {
			return nil, err
		}
	}
	if _, err := f.run(ctx, "backup", "verify", f.BackupDir()); err != nil {
		return nil, err
	}
	p.set("--expect", "1")
	p.unset("--join", "--backup")
	if err := f.Start(ctx, p); err != nil {
		p.Kill()
		return nil, err
	}
	return p, nil
}

// run runs a command of the program and returns its standard output. The command is not
// interrupted when ctx ends, so that its error is the one reported.
func (f *Fleet) run(ctx context.Context, args ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), faultLimit)
	defer cancel()
	c := exec.CommandContext(ctx, f.Program, args...)
	c.Env = f.rootEnvironment()
	out, err := c.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("pawl %s %s: %w: %s", args[0], args[1], err, strings.TrimSpace(string(exit.Stderr)))
	}
	return out, err
}

func pause(ctx context.Context, d time.Duration) error {
	if !syncx.Sleep(ctx, d) {
		return ctx.Err()
	}
	return nil
}

// extra prepares a node that has the settings of the fleet and addresses of its own, without
// wires. It is not one of Nodes.
func (f *Fleet) extra(name string) (*Node, error) {
	addrs, err := ports.Free(2)
	if err != nil {
		return nil, err
	}
	first := f.Nodes[0]
	p := &Node{fleet: f, Name: name, Client: addrs[0], Front: addrs[0], Peer: addrs[1], Dir: filepath.Join(f.Dir, name),
		Program: first.Program, Args: slices.Clone(first.Args)}
	p.Args = slices.DeleteFunc(p.Args, func(arg string) bool { return arg == "--auto-join" })
	p.unset("--advertise", "--peer-advertise", "--debug-listen", "--token", "--replaces")
	p.set("--data", p.Dir)
	p.set("--listen", p.Client)
	p.set("--peer-listen", p.Peer)
	var peers []string
	for _, o := range f.Nodes {
		peers = append(peers, o.Peer)
	}
	p.set("--join", strings.Join(peers, ","))
	return p, os.RemoveAll(p.Dir)
}

// unset removes flags and their values.
func (p *Node) unset(flags ...string) {
	for _, flag := range flags {
		if i := slices.Index(p.Args, flag); i >= 0 {
			p.Args = slices.Delete(p.Args, i, i+2)
		}
	}
}

// HistoryFiles lists the files in which the node stores archived executions.
func (p *Node) HistoryFiles() ([]string, error) {
	return filepath.Glob(filepath.Join(p.Dir, "history", "*.history"))
}

// HasHistory reports whether the node answers and knows of no gap in its history.
func (p *Node) HasHistory(ctx context.Context) bool {
	st, err := p.status(ctx)
	return err == nil && st.GetHistory().GetMissing() == 0
}

// CompactLogs fills the log until no running node holds any of the entries that were committed before.
// It is for nodes that take snapshots after a few kilobytes of log.
func (f *Fleet) CompactLogs(ctx context.Context) error {
	leader, st, err := f.leaderStatus(ctx)
	if err != nil {
		return err
	}
	holdsOld := func(p *Node) bool {
		start, err := p.logStart()
		return p.Running() && (err != nil || start <= st.Committed)
	}
	client := apistub.NewExecutionServiceClient(f.http, "http://"+leader.Client)
	filler := &apiv1.StartExecutionRequest{Name: "undefined", Input: `{"x":"` + strings.Repeat("x", fillerBytes) + `"}`}
	for slices.ContainsFunc(f.Nodes, holdsOld) {
		_, _ = client.Start(ctx, filler) // it is refused, so it leaves nothing in State
		if err := pause(ctx, fillerPause); err != nil {
			return fmt.Errorf("compact the logs: %w", err)
		}
	}
	return nil
}

// CompactLogs writes fillerBytes after each fillerPause.
const (
	fillerBytes = 16 << 10
	fillerPause = 50 * time.Millisecond
)

// logStart returns the index at which the node's oldest log file begins.
func (p *Node) logStart() (uint64, error) {
	files, err := filepath.Glob(filepath.Join(p.Dir, "raft", "wal", "0*.wal"))
	if err != nil || len(files) == 0 {
		return 0, errors.Join(fmt.Errorf("%s has no log files", p.Name), err)
	}
	index, _, _ := strings.Cut(filepath.Base(slices.Min(files)), "-")
	return strconv.ParseUint(index, 10, 64)
}

// SnapshotsInstalled counts the snapshots that the node has received from a leader. The node must
// log at level info.
func (p *Node) SnapshotsInstalled() int {
	b, _ := os.ReadFile(p.Dir + ".log") // a node without a log has received none
	return strings.Count(string(b), "state restored from a snapshot")
}
