// Package doctor checks a cluster or the data directory of a node, and reports the problems that an
// operator should fix. It changes nothing.
package doctor

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"connectrpc.com/connect"
)

// Level is the severity of a finding.
type Level string

// The levels.
const (
	Broken  Level = "broken"  // something does not work, or is about to
	Warning Level = "warning" // the system works, but an operator should investigate
	Advice  Level = "advice"  // the setup may be intended, so it does not affect the exit code
)

// Finding is one problem to fix.
type Finding struct {
	Level Level  `json:"level"`
	Node  string `json:"node,omitempty"` // client address; empty for the cluster as a whole
	What  string `json:"what"`
	Fix   string `json:"mend"` // a command, or a page of the manual
}

// Report names the subject of a check and lists its findings, the most severe first.
type Report struct {
	Of string `json:"of"`
	// Namespace is the namespace whose work was checked. It is empty for the default namespace.
	Namespace string    `json:"namespace,omitempty"`
	Findings  []Finding `json:"findings"`
	// Advice is separate from Findings, which is empty for a healthy cluster.
	Advice []Finding `json:"advice,omitempty"`
	// Capacity lists the limits of the cluster, the nearest first.
	Capacity []Usage `json:"capacity,omitempty"`
	// Origin is the base URL of a node that responded and so serves the manual. It is empty if there is none.
	Origin string `json:"-"`
}

// Worst returns the level of the most severe finding, or "" if there are no findings.
func (r *Report) Worst() Level {
	if len(r.Findings) == 0 {
		return ""
	}
	return r.Findings[0].Level
}

// manualPage matches a citation such as docs/keys.md.
var manualPage = regexp.MustCompile(`\bdocs/[\w/-]+\.md\b`)

// LinkPages replaces the manual pages that a fix cites with their URLs. Without an Origin it changes nothing.
func (r *Report) LinkPages(fix string) string {
	if r.Origin == "" {
		return fix
	}
	return manualPage.ReplaceAllStringFunc(fix, func(page string) string { return r.Origin + "/" + strings.TrimSuffix(page, ".md") })
}

// CitesFiles reports whether a fix cites a manual page for which LinkPages has no URL.
func (r *Report) CitesFiles() bool {
	return r.Origin == "" && slices.ContainsFunc(slices.Concat(r.Findings, r.Advice), func(f Finding) bool { return manualPage.MatchString(f.Fix) })
}

func (r *Report) add(l Level, node, what, fix string) {
	r.Findings = append(r.Findings, Finding{Level: l, Node: node, What: what, Fix: fix})
}

// addUnchecked reports a check that could not read its data. A missing permission is no problem of the cluster,
// so it is only advice.
func (r *Report) addUnchecked(n *node, subject string, err error, command string) {
	if connect.CodeOf(err) == connect.CodeResourceExhausted && strings.Contains(err.Error(), "max_connections") {
		f := Finding{Level: Warning, Node: n.addr, What: "the node is at its connection limit, so it rejects requests, and some checks could not run",
			Fix: "raise --max-connections, or reduce the number of clients and long polls: docs/operations.md#connection-limits"}
		if !slices.Contains(r.Findings, f) {
			r.Findings = append(r.Findings, f)
		}
		return
	}
	what := "could not check the " + subject + ": " + err.Error()
	if connect.CodeOf(err) != connect.CodePermissionDenied {
		r.add(Warning, n.addr, what, command)
		return
	}
	r.Advice = append(r.Advice, Finding{Level: Advice, What: what, Fix: "use a token that also has the role viewer: docs/access.md"})
}

// sort orders the findings by severity. The sort is stable.
func (r *Report) sort() {
	rank := map[Level]int{Broken: 0, Warning: 1}
	slices.SortStableFunc(r.Findings, func(a, b Finding) int { return cmp.Compare(rank[a.Level], rank[b.Level]) })
}
