package chaos

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"github.com/pawlhq/pawl/internal/apistub"
	"github.com/pawlhq/pawl/jepsen/fleet"
	"github.com/pawlhq/pawl/jepsen/inject"
	"github.com/pawlhq/pawl/jepsen/workload"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// archiveFaults leave a node without a part of its archived history.
var archiveFaults = []kind{
	{name: "snapshot", what: "down until the log is compacted, then restored from a snapshot", loss: true, fastMaintenance: true,
		do: (*Run).missLog, count: (*fleet.Node).SnapshotsInstalled},
	{name: "turnover", what: "replaced while running, followed immediately by every other node", loss: true, brief: true,
		do: func(r *Run, p *fleet.Node) (func() error, error) {
			return withRepairTimeout(func(ctx context.Context) error { return r.Fleet.Turnover(ctx, p) }), nil
		}, count: (*fleet.Node).PID},
	{name: volumesFault, what: "restarted with an empty volume and auto-join, followed by every other node", loss: true, brief: true,
		do: (*Run).replaceVolumes, count: (*fleet.Node).PID},
	{name: "corrupt", what: "restarted with flipped bits in its history files", loss: true, brief: true, applies: hasHistoryFiles,
		do: func(r *Run, p *fleet.Node) (func() error, error) { return r.spoilHistory(p, flipBits) }},
	{name: "unlink", what: "restarted without its history files", loss: true, brief: true, applies: hasHistoryFiles,
		do: func(r *Run, p *fleet.Node) (func() error, error) { return r.spoilHistory(p, os.Remove) }},
}

const (
	// historyPoll is the time between two checks of a node's history.
	historyPoll = 100 * time.Millisecond
	// compactWithin bounds the wait for log compaction.
	compactWithin = 20 * time.Second
	// restoreWithin bounds the wait for the continuous backup and the start of the restored cluster.
	restoreWithin = 45 * time.Second
)

// prepare configures the nodes for the faults and workloads of the run, before they are started.
func (r *Run) prepare(faults []string) error {
	if slices.ContainsFunc(faults, func(name string) bool { return find(name).fastMaintenance }) {
		r.Fleet.Set("--log-level", "info") // the level at which nodes log the snapshots that they receive
		if err := inject.EnableFastMaintenance(r.Fleet.Dir); err != nil {
			return err
		}
	}
	if r.checksHistory() {
		return r.Fleet.EnableBackup()
	}
	return nil
}

func (r *Run) checksHistory() bool {
	return r.Clients != nil && slices.Contains(r.Clients.Kinds, workload.HistoryKind)
}

// missLog kills a node. It is restarted once the other nodes have deleted log entries that it lacks.
func (r *Run) missLog(p *fleet.Node) (heal func() error, err error) {
	p.Kill()
	return func() error {
		ctx, cancel := context.WithTimeout(context.Background(), compactWithin)
		defer cancel()
		_ = r.Fleet.CompactLogs(ctx) // if it fails, no snapshot is sent and the fault counts as not seen
		return p.Start()
	}, nil
}

func hasHistoryFiles(p *fleet.Node) bool {
	files, err := p.HistoryFiles()
	return err == nil && len(files) > 0
}

// spoilHistory kills a node and damages each of its history files. After the restart the node has to
// read its whole history, so that no damage stays hidden when another node loses its copy.
func (r *Run) spoilHistory(p *fleet.Node, spoil func(path string) error) (heal func() error, err error) {
	p.Kill()
	files, err := p.HistoryFiles()
	for _, path := range files {
		err = errors.Join(err, spoil(path))
	}
	return withRepairTimeout(func(ctx context.Context) error {
		if err := r.Fleet.Start(ctx, p); err != nil {
			return err
		}
		node := apistub.NewExecutionServiceClient(r.admin.HTTP, "http://"+p.Client)
		for req := (&apiv1.ListExecutionsRequest{Limit: 5000}); ; {
			res, err := node.List(ctx, req)
			switch {
			case err == nil && res.Next == "":
				return nil
			case err == nil:
				req.Cursor = res.Next
			case workload.Pause(ctx, historyPoll) != nil:
				return err
			}
		}
	}), err
}

// flips is the number of bits that flipBits changes in a file.
const flips = 8

// flipBits flips random bits of a file, in bytes that are not zero: most of a small file is unused.
func flipBits(path string) error {
	data, err := os.ReadFile(path)
	if err != nil || !slices.ContainsFunc(data, func(b byte) bool { return b != 0 }) {
		return err
	}
	for flipped := 0; flipped < flips; {
		if at := rand.IntN(len(data)); data[at] != 0 {
			data[at] ^= 1 << rand.IntN(8)
			flipped++
		}
	}
	return os.WriteFile(path, data, 0o600)
}

// awaitHistory waits until every node has its complete history, so that the next fault cannot destroy
// the last copy. It returns false if ctx ends first.
func (r *Run) awaitHistory(ctx context.Context) bool {
	return await(ctx, func() bool {
		return !slices.ContainsFunc(r.Fleet.Nodes, func(p *fleet.Node) bool { return !p.HasHistory(ctx) })
	})
}

// listRestored restores a cluster from the continuous backup, and lists its history.
func (r *Run) listRestored(ctx context.Context) workload.Listing {
	const source = "the restored cluster"
	r.now.Store("restoring the backup")
	restoring, cancel := context.WithTimeout(ctx, restoreWithin)
	defer cancel()
	p, err := r.Fleet.Restore(restoring)
	if err != nil {
		return workload.Listing{Source: source, Error: err.Error()}
	}
	defer p.Kill()
	return r.Clients.ListHistory(ctx, source, p.Client)
}
