package pawl

import (
	"context"
	"net/http"
)

// "pawl dev" creates a new cluster at each start. A client follows such a restart only if both the old and the new
// cluster are development servers, so it never moves to or from a production cluster.

// developmentHeader is "true" in the responses of "pawl dev".
const developmentHeader = "Pawl-Development"

// generation identifies one of the successive clusters of a client.
type generation struct {
	nodes    *nodes
	restarts int
}

type generationKey struct{ nodes *nodes }

func (ns *nodes) generation() generation {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	return generation{ns, ns.restarts}
}

// bind returns a context whose requests fail with ErrWrongCluster after a restart. A worker uses it, so that the new
// cluster never receives a report for a task of the old one.
func (g generation) bind(ctx context.Context) context.Context {
	return context.WithValue(ctx, generationKey{g.nodes}, g.restarts)
}

// expectedCluster returns the cluster id for a request, or an error if ctx is bound to an earlier generation.
func (ns *nodes) expectedCluster(ctx context.Context) (string, *Error) {
	restarts, bound := ctx.Value(generationKey{ns}).(int)
	ns.mu.Lock()
	defer ns.mu.Unlock()
	if bound && restarts != ns.restarts {
		return "", &Error{Code: codeWrongCluster, Message: "the development server has restarted, so the execution no longer exists", Definite: true}
	}
	return ns.cluster, nil
}

// checkCluster returns an error if a response does not come from the cluster that its request expected.
func (r *router) checkCluster(n *node, expected string, response http.Header) *Error {
	id := response.Get(clusterHeader)
	if r.nodes.followRestart(n, expected, id, response.Get(developmentHeader) == "true") {
		r.log.Warn("the development server has restarted with a new cluster; earlier executions no longer exist", "address", n.host)
	}
	e := r.nodes.identify(n, id)
	if e == nil && expected != "" && expected != id { // The node has refused the old id, and a retry sends the new one.
		return &Error{Code: codeUnreachable, Message: n.host + ": the development server has restarted", Definite: true}
	}
	return e
}

// followRestart pins the client to the cluster id if it has replaced a development server, and reports whether it did.
func (ns *nodes) followRestart(n *node, expected, id string, development bool) bool {
	ns.mu.Lock()
	defer ns.mu.Unlock()
	if id == ns.cluster || ns.cluster == "" && n.given {
		ns.cluster, ns.development = id, development
		return false
	}
	if !ns.development || !development || !n.given || expected != ns.cluster { // A late response must not undo a switch.
		return false
	}
	ns.cluster, ns.namespaces = id, false
	ns.restarts++
	for _, other := range ns.all {
		other.verified, other.foreign = false, ""
	}
	return true
}
