//go:build unix

package conformance_test

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/jepsen/fleet"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// cluster is either three server processes, or one node of the test kit in the test's process.
type cluster struct {
	addresses []string
	processes *fleet.Fleet
	inProcess *sdktest.Cluster
}

func startProcesses(t *testing.T) cluster {
	f, err := fleet.New(testlog.Dir(t), 3, "lan")
	check(t, err)
	binary, err := filepath.Abs(*serverBinary)
	check(t, err)
	for _, n := range f.Nodes {
		n.Program = binary
		n.Args = append(n.Args, "--public-url", "http://"+n.Client)
	}
	t.Cleanup(func() {
		for _, n := range f.Nodes {
			if n.Crashed() {
				t.Errorf("%s has crashed: %s", n.Name, n.LastLog())
			}
		}
		f.Stop()
	})
	ctx, cancel := context.WithTimeout(t.Context(), *deadline)
	defer cancel()
	check(t, f.Start(ctx))
	return cluster{addresses: f.Addresses(), processes: f}
}

func startInProcess(t *testing.T) cluster {
	c := sdktest.Start(t, 1)
	return cluster{addresses: []string{c.Address(0)}, inProcess: c}
}

// killLeader kills the leader, and starts it again.
func (c cluster) killLeader(ctx context.Context) error {
	if c.inProcess != nil {
		leader := c.inProcess.Leader()
		c.inProcess.Kill(leader)
		c.inProcess.Restart(leader)
		return nil
	}
	leader, err := c.processes.Leader(ctx)
	if err != nil {
		return err
	}
	if !leader.Kill() {
		return fmt.Errorf("%s exited before it was killed: %s", leader.Name, leader.LastLog())
	}
	return c.processes.Start(ctx, leader)
}

func dial(ctx context.Context, t *testing.T, opts ...pawl.Option) *pawl.Client {
	t.Helper()
	client, err := pawl.Dial(ctx, append(opts, pawl.WithLogger(slog.New(slog.DiscardHandler)),
		pawl.WithToken(""), pawl.WithCAFile(""), pawl.WithClientCertificate("", ""))...)
	check(t, err)
	t.Cleanup(client.Close)
	return client
}
