package doctor

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	// behind is the replication lag, in log entries, that a healthy node never exceeds.
	behind = 10_000
	// unserved is how long the tasks of a queue may wait while no worker holds any of them.
	unserved = time.Minute
)

// Cluster checks the nodes at these addresses. With discovery, it also checks all members that they report.
// namespace is the name that the client sends with each request, or "".
func Cluster(ctx context.Context, client *http.Client, addrs []string, discovery bool, namespace string) *Report {
	nodes := discover(ctx, client, addrs, discovery)
	r := check(ctx, nodes, discovery, namespace)
	if i := slices.IndexFunc(nodes, func(n *node) bool { return n.status != nil || n.restricted != nil }); i >= 0 {
		r.Origin = url(nodes[i].addr)
	}
	return r
}

// discover queries the nodes at these addresses and, with discovery, the other members that they report.
func discover(ctx context.Context, client *http.Client, addrs []string, discovery bool) []*node {
	nodes := askAll(ctx, client, addrs)
	var more []string
	for _, n := range nodes {
		for _, m := range n.status.GetMembers() {
			if a := like(n.addr, m.ClientAddress); discovery && m.ClientAddress != "" && !m.Self && !known(nodes, m, a) && !slices.Contains(more, a) {
				more = append(more, a)
			}
		}
	}
	slices.Sort(more)
	own := furthest(nodes)
	for _, n := range askAll(ctx, client, more) {
		if id := n.status.GetClusterId(); id != "" && id != own.status.ClusterId { // behind a tunnel, for example
			n = &node{addr: n.addr, silent: fmt.Errorf("the address belongs to another cluster, %s", id)}
		}
		nodes = append(nodes, n)
	}
	return nodes
}

func check(ctx context.Context, nodes []*node, discovery bool, namespace string) *Report {
	if r := namespaceOnly(ctx, nodes, namespace); r != nil {
		return r
	}
	r, best := &Report{Of: "no cluster"}, furthest(nodes)
	if best != nil {
		r.Of = "a cluster of " + count(len(best.status.Members), "node")
		if best.status.LeaderId == "" && r.lostQuorum(nodes) {
			return r
		}
		r.members(best, nodes, discovery)
		r.versions(best)
		r.upgrade(best, nodes)
		r.clusterKeys(best, nodes)
		r.access(best)
		r.namespace(ctx, best, namespace)
		if r.Namespace != "" {
			r.Of = "namespace " + r.Namespace + " of " + r.Of
		}
		r.capacity(nodes)
	}
	r.allStarting(nodes)
	for _, n := range nodes {
		if n.silent != nil && (best == nil || member(best, n.addr) == nil) {
			r.add(Broken, n.addr, "the node does not respond: "+n.silent.Error(), "start the node, or pass other addresses with --address")
		}
		r.examine(n)
	}
	r.sort()
	return r
}

func askAll(ctx context.Context, client *http.Client, addrs []string) []*node {
	nodes := make([]*node, len(addrs))
	var asking sync.WaitGroup
	for i, a := range addrs {
		asking.Go(func() { nodes[i] = askNode(ctx, client, strings.TrimSpace(a)) })
	}
	asking.Wait()
	return nodes
}

// like returns the address of a member with the scheme of the address that was queried.
func like(asked, addr string) string {
	if scheme, _, given := strings.Cut(asked, "://"); given {
		return scheme + "://" + addr
	}
	return addr
}

// known reports whether a member was already queried, at this address or another.
func known(nodes []*node, m *apiv1.Member, addr string) bool {
	return slices.ContainsFunc(nodes, func(n *node) bool { return n.addr == addr || n.self().GetNodeId() == m.NodeId })
}

// furthest returns the most up-to-date node: the one with the highest applied index among those that have
// a leader. It returns nil if no node serves requests.
func furthest(nodes []*node) *node {
	var serve []*node
	for _, n := range nodes {
		if n.status != nil {
			serve = append(serve, n)
		}
	}
	if len(serve) == 0 {
		return nil
	}
	return slices.MaxFunc(serve, func(a, b *node) int {
		return cmp.Or(cmp.Compare(min(1, len(a.status.LeaderId)), min(1, len(b.status.LeaderId))), cmp.Compare(a.status.Applied, b.status.Applied))
	})
}

// member returns the member at an address, or nil.
func member(n *node, addr string) *apiv1.Member {
	for _, m := range n.status.Members {
		if like(n.addr, m.ClientAddress) == addr {
			return m
		}
	}
	return nil
}

// members adds findings about the nodes, based on the cluster's view of them.
func (r *Report) members(best *node, nodes []*node, discovery bool) {
	find := func(m *apiv1.Member) int {
		return slices.IndexFunc(nodes, func(n *node) bool {
			return n.self().GetNodeId() == m.NodeId || n.addr == like(best.addr, m.ClientAddress)
		})
	}
	// A node notices a failure after some seconds. Without a leader, a member that does not respond is probably down.
	justFailed := func(m *apiv1.Member) bool {
		i := find(m)
		return m.Alive && best.status.LeaderId == "" && i >= 0 && nodes[i].silent != nil
	}
	voters, gone := 0, 0
	for _, m := range best.status.Members {
		if m.Voter {
			voters++
			if !m.Alive || justFailed(m) {
				gone++
			}
		}
	}
	most := (voters - 1) / 2 // the number of failures that the cluster tolerates
	for _, m := range best.status.Members {
		i := find(m)
		answers := i >= 0 && nodes[i].silent == nil
		name := m.ClientAddress
		if name == "" {
			name = m.NodeId
		}
		switch {
		case justFailed(m):
			r.add(Broken, name, "the node does not respond", lostNodeFix)
		case !m.Alive && !answers:
			what := "the node is unreachable from the other nodes"
			if gone == most {
				what += "; one more failure would lose the quorum"
			}
			r.add(Broken, name, what, lostNodeFix)
		case !m.Alive && nodes[i].ready(): // the node has just started
		case !m.Alive:
			r.add(Broken, name, "the node responds to clients, but is unreachable from the other nodes", "check that the nodes can connect to each other's --peer-listen addresses")
		case !answers && (discovery || i >= 0):
			r.add(Warning, name, "the node is unreachable from this machine, but the other nodes have not reported a failure",
				"if it has just stopped, start it again; otherwise check --advertise and the firewall, because clients must reach the node too")
		case m.Applied+behind < best.status.Committed:
			r.add(Warning, name, fmt.Sprintf("the node lags %d log entries behind", best.status.Committed-m.Applied), "wait for it to catch up; if the lag grows, its disk or CPU is too slow")
		}
		for _, w := range m.Warnings {
			if !answers && m.Alive { // otherwise the node reports the warning itself
				r.add(Warning, name, w, "docs/operations.md#disk-and-memory-limits")
			}
		}
	}
	if voters > 0 && voters%2 == 0 {
		r.add(Warning, "", fmt.Sprintf("the cluster has %d voters, which tolerate no more failures than %d and need a larger quorum", voters, voters-1),
			"add a node, or demote one with `pawl cluster demote`; during a replacement this is temporary: docs/members.md")
	}
	if best.status.LeaderId == "" {
		r.add(Broken, "", fmt.Sprintf("there is no leader, so writes fail: %d of %d voters are up, and a quorum needs %d", voters-gone, voters, voters/2+1),
			"start the nodes that are down; if their data is lost, run `pawl node recover` on a survivor: docs/recovery.md#lost-quorum")
	}
}

// count formats a number with a singular or plural noun.
func count(n int, thing string) string {
	if n != 1 {
		thing += "s"
	}
	return fmt.Sprintf("%d %s", n, thing)
}

// versions adds a finding if the nodes run different versions.
func (r *Report) versions(best *node) {
	by := map[string][]string{}
	for _, m := range best.status.Members {
		if m.Version != "" {
			by[m.Version] = append(by[m.Version], m.ClientAddress)
		}
	}
	if len(by) < 2 {
		return
	}
	var list []string
	for v, at := range by {
		list = append(list, v+" at "+strings.Join(at, ", "))
	}
	slices.Sort(list)
	r.add(Warning, "", "nodes run different versions: "+strings.Join(list, "; "), "finish the rolling upgrade (docs/upgrades.md); new features are enabled once all nodes are upgraded")
}

// waiting adds findings for queues whose tasks no worker takes.
func (r *Report) waiting(ctx context.Context, n *node, workers []*apiv1.Worker) {
	all, err := queues(ctx, n)
	if err != nil {
		r.addUnchecked(n, "queues", err, "pawl queue list")
		return
	}
	const review = "; after a restore, first review promotions and repeated work: docs/backups.md#after-a-restore"
	if all.AllPaused {
		r.add(Warning, "", "a pause of all queues is in effect", "pawl queue resume '*'"+review)
	}
	for _, q := range all.Queues {
		since := time.Since(q.Oldest.AsTime()).Round(time.Second)
		switch {
		case q.Ready == 0:
		case q.Paused:
			r.add(Warning, "", fmt.Sprintf("queue %s is paused with %s waiting", q.Name, count(int(q.Ready), "task")),
				"pawl queue resume "+q.Name+review)
		case q.Leased == 0 && q.Permits != 0 && since > unserved:
			r.unservedQueue(q, since, workers)
		}
	}
	r.fullWorkers(all.Queues, workers)
}

// lostNodeFix is the advice for a member that no other node can reach.
const lostNodeFix = "restart the node; its exit code gives the cause: docs/codes.md#exit-codes. If its data is lost, start it with --auto-join " +
	"and an empty data directory at the same address, or replace it with a join token. If you scaled down, run `pawl cluster resize`: docs/members.md"
