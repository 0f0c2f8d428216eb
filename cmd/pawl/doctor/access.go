package doctor

import (
	"fmt"
	"strings"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/meter"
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
	for _, chain := range access.Chains() {
		if backlog := n.metrics.Value(meter.AuditBacklog, chain.String()); backlog > maxAuditBacklog {
			r.add(Warning, "", fmt.Sprintf("the audit sink has not received %.0f records of the chain %s", backlog, chain),
				"the leader's log gives the cause: docs/audit.md#the-sink")
		}
	}
	switch {
	case n.status.AccessMode == "": // the node's version has no access control
	case !n.status.KeyRequired:
		r.Advice = append(r.Advice, Finding{Level: Advice, What: "the cluster does not require a key, so anybody who can reach a node has full access",
			Fix: "run `pawl init DIR`, and restart each node with --keys DIR: docs/keys.md"})
	case n.status.AccessMode == "open":
		r.Advice = append(r.Advice, Finding{Level: Advice, What: "the access mode is open, so calls need no token",
			Fix: "run `pawl access report`, and then `pawl access enforce`: docs/access.md#access-modes"})
	}
}
