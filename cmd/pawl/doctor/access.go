package doctor

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/meter"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// maxAuditBacklog is more than a working sink lags behind, even after a bulk operation.
const maxAuditBacklog = 5_000

// access adds warnings about expiring credentials and a lagging audit sink, and advice for an unprotected cluster.
func (r *Report) access(n *node) {
	for _, w := range n.status.AccessWarnings {
		fix := "replace the certificate before it expires: docs/tls.md"
		if strings.HasPrefix(w, "token") {
			fix = "issue a new token, and revoke the old one: docs/access.md#token-expiry-and-rotation"
		}
		r.add(Warning, "", w, fix)
	}
	for _, notice := range n.status.AccessNotices {
		r.Advice = append(r.Advice, Finding{Level: Advice, What: notice,
			Fix: "in the account's namespace, issue a new token, and revoke the old one: docs/access.md#token-expiry-and-rotation"})
	}
	for _, chain := range access.Chains() {
		if backlog := n.metrics.Value(meter.AuditBacklog, chain.String()); backlog > maxAuditBacklog {
			r.add(Warning, "", fmt.Sprintf("the audit sink has not received %.0f records of the chain %s", backlog, chain),
				"the leader's log gives the cause: docs/audit.md#the-sink")
		}
	}
	switch {
	case n.status.AccessMode == "": // the node's version has no access control
	case !n.status.KeyRequired:
		fix := "run `pawl init DIR`, and restart each node with --keys DIR: docs/keys.md"
		if slices.ContainsFunc(n.status.Members, func(m *apiv1.Member) bool { return len(m.KeyIds) > 0 }) {
			fix = "some nodes already have a key, so do not create another one; start all nodes with it: docs/keys.md#adding-a-key-to-a-running-cluster"
		}
		r.Advice = append(r.Advice, Finding{Level: Advice, What: "the cluster does not require a key, so anybody who can reach a node has full access", Fix: fix})
	case n.status.AccessMode == "open":
		r.Advice = append(r.Advice, Finding{Level: Advice, What: "the access mode is open, so calls need no token",
			Fix: "run `pawl access report`, and then `pawl access enforce`: docs/access.md#access-modes"})
	}
}
