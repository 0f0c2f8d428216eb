package doctor

import (
	"slices"
	"strings"

	"github.com/pawlhq/pawl/internal/server"
)

// lostQuorum adds a finding for each survivor of a permanent loss of quorum, and reports whether it added any.
// The caller then omits all other findings, because they are symptoms and their advice would be wrong.
func (r *Report) lostQuorum(nodes []*node) (found bool) {
	for _, n := range nodes {
		for _, check := range n.checks {
			if i := strings.Index(check, server.QuorumLost); i >= 0 {
				cause, fix, _ := strings.Cut(check[i:], ". ")
				r.add(Broken, n.addr, cause, fix)
				found = true
			}
		}
	}
	return found
}

// allStarting adds a finding if nodes respond, but all of them are still starting.
func (r *Report) allStarting(nodes []*node) {
	if slices.ContainsFunc(nodes, func(n *node) bool { return n.status != nil || n.refused != nil }) ||
		!slices.ContainsFunc(nodes, func(n *node) bool { return len(n.checks) > 0 }) {
		return
	}
	r.add(Broken, "", "every node that responds is still loading its data or waiting for a cluster",
		"pass all nodes with --address, and read their logs; if all of them have lost their data, run `pawl backup restore`: docs/recovery.md")
}
