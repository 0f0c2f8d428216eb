//go:build unix

package conformance_test

import (
	"context"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/internal/testlog"
	"github.com/pawlhq/pawl/jepsen/fleet"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
	"github.com/pawlhq/pawl/test/nginxtest"
)

// cluster is either three server processes, or one node of the test kit in the test's process.
type cluster struct {
	addresses []string
	processes *fleet.Fleet
	inProcess *sdktest.Cluster
	web       http.Client

	// These fields are set only in the production setting, where addresses belong to nginx.
	nginx *nginxtest.Proxy
	roots *x509.CertPool // verifies nginx's certificate
	token string         // the driver's token
}

func startProcesses(t *testing.T) cluster {
	f := newFleet(t)
	for _, n := range f.Nodes {
		n.Args = append(n.Args, "--public-url", "http://"+n.Client)
	}
	startFleet(t, f)
	return cluster{addresses: f.Addresses(), processes: f}
}

func newFleet(t *testing.T) *fleet.Fleet {
	f, err := fleet.New(testlog.Dir(t), 3, "lan")
	check(t, err)
	binary, err := filepath.Abs(*serverBinary)
	check(t, err)
	for _, n := range f.Nodes {
		n.Program = binary
	}
	return f
}

func startFleet(t *testing.T, f *fleet.Fleet) {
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

func (c cluster) scheme() string {
	if c.nginx != nil {
		return "https"
	}
	return "http"
}

// baseURL returns the URL of a node. The index wraps around.
func (c cluster) baseURL(node int) string {
	return c.scheme() + "://" + c.addresses[node%len(c.addresses)]
}

// doHTTP sends a request with the driver's token. A callback URL must work without it.
func (c cluster) doHTTP(req *http.Request) (*http.Response, error) {
	if c.token != "" && !strings.HasPrefix(req.URL.Path, "/callbacks/") {
		req.Header.Set("Authorization", "Bearer "+c.token)
	}
	return c.web.Do(req)
}

func (c cluster) dial(ctx context.Context, t *testing.T, opts ...pawl.Option) *pawl.Client {
	t.Helper()
	opts = append(opts, pawl.WithLogger(slog.New(slog.DiscardHandler)), pawl.WithToken(c.token), pawl.WithCAFile(""), pawl.WithClientCertificate("", ""))
	if c.nginx != nil {
		opts = append(opts, pawl.WithCAFile(c.nginx.CAFile), pawl.WithDiscovery(false))
	}
	client, err := pawl.Dial(ctx, opts...)
	check(t, err)
	t.Cleanup(client.Close)
	return client
}
