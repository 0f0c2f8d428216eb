package pawl

import (
	"context"
	"fmt"
	"slices"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// A client is pinned to the cluster that answered first. It sends that cluster's id with every call, and
// other clusters refuse the call. Servers up to release 0.2.0 ignore the id, so the client also asks
// each address for its cluster id before the first call to it.

// clusterHeader carries the expected cluster id in a request, and the node's own in a response.
const clusterHeader = "Pawl-Cluster"

// clusterID returns the id of the client's cluster, or "" while no node has reported one.
func (ns *nodes) clusterID() string {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	return ns.cluster
}

// identify records the cluster id that a node reported, and returns an error if it is another cluster's.
// The id is empty for a node that has not joined a cluster yet.
func (ns *nodes) identify(n *node, id string) *Error {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	if ns.cluster == "" && n.given {
		ns.cluster = id
	}
	if id == "" || ns.cluster == "" || id == ns.cluster {
		n.verified, n.foreign = true, ""
		return nil
	}
	n.verified, n.foreign, n.silent = false, id, false
	ns.failedLocked(n)
	text := fmt.Sprintf("%s belongs to cluster %s, but this client is connected to cluster %s", n.host, id, ns.cluster)
	now := time.Now()
	if slices.ContainsFunc(ns.all, func(o *node) bool { return o.foreign == "" && (o.given || o.up(now)) }) {
		return &Error{Code: codeUnreachable, Message: text, Definite: true} // another address may still work
	}
	return &Error{Code: codeWrongCluster, Definite: true,
		Message: text + "; if the cluster was replaced or restored from a backup, restart this program"}
}

func (ns *nodes) isVerified(n *node) bool {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	return n.verified
}

// verify checks that an address leads to the client's cluster, unless that is known already. The error
// is definite, because the caller's own request has not been sent.
func (c *caller) verify(ctx context.Context, n *node) *Error {
	if c.nodes.isVerified(n) {
		return nil
	}
	once, cancel := context.WithTimeout(context.WithValue(ctx, targetKey{}, n), max(lookTime, c.nodes.patienceWith(n.host)))
	defer cancel()
	st, err := c.look.Status(once, &apiv1.ClusterStatusRequest{})
	if err == nil {
		return c.nodes.identify(n, st.ClusterId)
	}
	e := c.note(n, err, ctx.Err() != nil)
	e.Definite = true
	if !e.passes() && e.Code != codeWrongCluster { // another program, or a proxy without a backend
		c.nodes.failed(n)
		if !n.given {
			e.Code, e.Message = codeUnreachable, n.host+": "+e.Message
		}
	}
	return e
}

// pickVerified returns a node of the client's cluster for a stream, which cannot move after it has been
// opened. It skips addresses that fail the check.
func (c *caller) pickVerified(ctx context.Context) (n *node, err *Error) {
	for range maxNodes {
		n = c.pick()
		if err = c.verify(ctx, n); err == nil || ctx.Err() != nil || !c.nodes.spare() {
			break
		}
	}
	return n, err
}
