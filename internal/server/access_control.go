package server

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/pawlhq/pawl/cluster/peer"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/transport"
)

const (
	// defaultAuthFailureLimit is far above the rate of a person's mistakes.
	defaultAuthFailureLimit = 60
	// findingsTimeout bounds the wait for another node's part of the access report.
	findingsTimeout = 2 * time.Second
)

// checkAccessSettings checks the rate limits and the metrics address.
func (c *Config) checkAccessSettings() error {
	for _, limit := range []struct {
		name  string
		value int
	}{{"request_rate_limit", c.RequestRateLimit}, {"start_rate_limit", c.StartRateLimit}, {"auth_failure_limit", c.AuthFailureLimit}} {
		if limit.value < 0 {
			return c.bad(limit.name, fmt.Sprintf("%d is negative; use a positive limit, or 0 for none", limit.value))
		}
	}
	if _, _, err := net.SplitHostPort(c.MetricsListen); c.MetricsListen != "" && err != nil {
		return c.bad("metrics_listen", fmt.Sprintf("%q is not HOST:PORT", c.MetricsListen))
	}
	return nil
}

// ConsoleFile marks a handler for Options.Site as a public page or asset of the console.
func ConsoleFile(h http.Handler) http.Handler { return transport.ConsoleFile{Handler: h} }

// publicProgress returns the progress of the start as unauthenticated callers may see it. The details name
// other nodes, so a node with a cluster key only logs them.
func (n *Node) publicProgress(progress func() string) func() string {
	if n.clusterKeys == nil {
		return progress
	}
	return func() string { return "see its log for the progress" }
}

// newAPI adds the dependencies of access control to d, and builds the API server.
func (n *Node) newAPI(cfg Config, d transport.Deps) *transport.Server {
	d.ClusterKeys, d.Access, d.KeyRequired, d.PeerFindings = n.clusterKeys, n.parts.Replica.Access, n.parts.KeyRequired, n.peerFindings
	d.RateLimits = transport.RateLimits{Requests: cfg.RequestRateLimit, Starts: cfg.StartRateLimit, AuthFailures: cfg.AuthFailureLimit}
	api := transport.New(d)
	n.parts.Net.Handle(peer.AccessFindings, func(context.Context, fsm.NodeID, []byte) ([]byte, error) { return api.AccessFindings() })
	return api
}

// peerFindings asks all other members concurrently for their part of the access report.
func (n *Node) peerFindings(ctx context.Context) (findings map[string][]byte, unreached []string) {
	ctx, cancel := context.WithTimeout(ctx, findingsTimeout)
	defer cancel()
	findings = map[string][]byte{}
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, m := range n.parts.Members.Status().Members {
		if m.Self {
			continue
		}
		asking.Go(func() {
			data, err := n.parts.Net.Call(ctx, m.ID, peer.AccessFindings, nil)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				unreached = append(unreached, nameOf(m.ID))
				return
			}
			findings[nameOf(m.ID)] = data
		})
	}
	asking.Wait()
	slices.Sort(unreached)
	return findings, unreached
}
