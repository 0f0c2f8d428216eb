// Package fleet runs clusters of real server processes on this machine: on loopback, with
// data on disk, to be killed and started again. It promises that a node which was killed or
// stopped is gone when the call returns, and that nothing runs after Stop. The servers are
// processes of the program that calls it, which has to understand "server" and its flags.
// Demonstrations, measurements and tests use it, from any goroutine.
package fleet

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pawlhq/pawl/internal/apistub"
	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/internal/platform"
	"github.com/pawlhq/pawl/internal/ports"
	"github.com/pawlhq/pawl/jepsen/nemesis"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// Fleet is a cluster of server processes.
type Fleet struct {
	Dir     string // the nodes' folders, logs and key
	Program string // what commands run, and the nodes at first
	Nodes   []*Node
	// Keys is the key directory after Secure, and empty for an open fleet.
	Keys string
	// NodeVariables are additional environment variables of the nodes, as NAME=VALUE.
	NodeVariables []string

	http *http.Client

	keepCA bool // limits rotations to the cluster key
}

// secretKeyFile, in the directory of a fleet, holds the key for secrets.
const secretKeyFile = "secret.key"

// New reserves addresses for n nodes, whose folders will be in dir. Nothing runs yet.
func New(dir string, n int, profile string) (*Fleet, error) {
	if err := platform.NeedUnix("a cluster of server processes"); err != nil {
		return nil, err
	}
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	f := &Fleet{Dir: dir, Program: program, http: http.DefaultClient}
	addrs, err := ports.Free(3 * n)
	if err != nil {
		return nil, err
	}
	keys := filepath.Join(dir, secretKeyFile)
	if err := os.WriteFile(keys, []byte(keyring.NewKey().Encode()+"\n"), 0o600); err != nil {
		return nil, err
	}
	peers := strings.Join(addrs[n:2*n], ",")
	for i := range n {
		name := fmt.Sprintf("n%d", i+1)
		p := &Node{fleet: f, Name: name, Client: addrs[i], Front: addrs[i], Peer: addrs[n+i], Debug: addrs[2*n+i], Dir: filepath.Join(dir, name), Program: program}
		p.Args = []string{"server", "--data", p.Dir, "--listen", p.Client, "--peer-listen", p.Peer, "--expect", fmt.Sprint(n),
			"--join", peers, "--profile", profile, "--secret-key-file", keys, "--gossip=false", "--log-level", "warn", "--debug-listen", p.Debug,
			"--allow-addresses", "127.0.0.0/8,::1"}
		f.Nodes = append(f.Nodes, p)
	}
	return f, f.record()
}

// Addresses lists where clients reach each node.
func (f *Fleet) Addresses() []string {
	var out []string
	for _, p := range f.Nodes {
		out = append(out, p.Front)
	}
	return out
}

// Clients is the place of a network where all clients of a fleet are.
const Clients = "clients"

// Wire lays wires of a network between each two nodes, and between each node and its clients,
// so that they can be cut and slowed down. It is called before the nodes are started.
func (f *Fleet) Wire(net *nemesis.Network) error {
	for _, p := range f.Nodes {
		var others []string
		for _, o := range f.Nodes {
			if o == p {
				continue
			}
			addr, err := net.Wire(p.Name, o.Name, o.Peer)
			if err != nil {
				return err
			}
			others = append(others, addr)
		}
		front, err := net.Wire(Clients, p.Name, p.Client)
		if err != nil {
			return err
		}
		nowhere, err := net.Nowhere() // what all others are told: each has its own wire
		if err != nil {
			return err
		}
		p.Front = front
		p.Args[slices.Index(p.Args, "--join")+1] = strings.Join(others, ",")
		p.Args = append(p.Args, "--advertise", front, "--peer-advertise", nowhere)
	}
	return nil
}

// Start starts nodes, all of them when none is named, and waits until they are ready.
func (f *Fleet) Start(ctx context.Context, nodes ...*Node) error {
	if len(nodes) == 0 {
		nodes = f.Nodes
	}
	for _, p := range nodes {
		if err := p.Start(); err != nil {
			return err
		}
	}
	// The first failure ends the wait, because the other nodes may be waiting for the node that failed.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan error, len(nodes))
	for _, p := range nodes {
		go func() { results <- p.Ready(ctx) }()
	}
	for range nodes {
		if err := <-results; err != nil {
			return err
		}
	}
	return nil
}

// Stop ends every node at once, for good. A node that is asked to end hands over what it
// leads, which takes seconds when the others end as well.
func (f *Fleet) Stop() {
	var wg sync.WaitGroup
	for _, p := range f.Nodes {
		wg.Go(func() { p.Kill() })
	}
	wg.Wait()
}

// Command is a run of the same program beside the servers, told their addresses. What the
// terminal signals is for the caller alone.
func (f *Fleet) Command(args ...string) *exec.Cmd {
	c := exec.Command(f.Program, append(args, "--address", strings.Join(f.Addresses(), ","))...)
	c.Env = f.rootEnvironment()
	platform.OwnGroup(c)
	return c
}

// errNoLeader says that no node of a fleet knew who leads.
var errNoLeader = errors.New("no node knows the leader")

// Leader finds the node that leads, and waits until there is one.
func (f *Fleet) Leader(ctx context.Context) (*Node, error) {
	leader, _, err := f.leaderStatus(ctx)
	return leader, err
}

// leaderStatus is like Leader, and also returns the status in which the node reported itself as the leader.
func (f *Fleet) leaderStatus(ctx context.Context) (*Node, *apiv1.ClusterStatusResponse, error) {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		for _, p := range f.Nodes {
			if st, leads := p.leads(ctx); leads {
				return p, st, nil
			}
		}
		select {
		case <-ctx.Done():
			return nil, nil, errNoLeader
		case <-tick.C:
		}
	}
}

// askLimit bounds one question for the leader; a node that was killed answers at once.
const askLimit = time.Second

// quiet keeps what clients tell of nodes that are down out of the log.
var quiet = pawl.WithLogger(slog.New(slog.DiscardHandler))

// leads asks a node whether it leads. What others say of it may be old: it may have been
// killed since. A client of the SDK would go on to another node that serves it better.
func (p *Node) leads(ctx context.Context) (*apiv1.ClusterStatusResponse, bool) {
	if !p.Running() {
		return nil, false
	}
	st, err := p.status(ctx)
	return st, err == nil && slices.ContainsFunc(st.Members, func(m *apiv1.Member) bool { return m.Leader && m.Self })
}

// status asks a node for the cluster as it sees it.
func (p *Node) status(ctx context.Context) (*apiv1.ClusterStatusResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	return apistub.NewClusterServiceClient(p.fleet.http, "http://"+p.Client).Status(ctx, &apiv1.ClusterStatusRequest{})
}

// handOver has a node that leads give its leadership to another.
func (p *Node) handOver(ctx context.Context) error {
	c, err := pawl.Dial(ctx, p.fleet.ClientOptions(pawl.WithAddresses(p.Client))...)
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Cluster().Transfer(ctx, &apiv1.TransferLeadershipRequest{})
	return err
}
