package transport

import (
	"cmp"
	"context"
	"encoding/json"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	// maxFindings bounds the findings of one node, so that they fit into one peer message.
	maxFindings = 256
	// maxUserAgent bounds the User-Agent of a finding.
	maxUserAgent = 128
	// defaultReportWindow is the period that a report covers by default.
	defaultReportWindow = 15 * time.Minute
)

// The values of AccessFinding.problem.
const (
	problemNoToken      = "no_token"
	problemNoTLS        = "no_tls"
	problemNoPermission = "no_permission"
)

// findingKind is an index of findingProblems, and a bit of request.reported.
type findingKind uint8

const (
	noToken findingKind = iota
	noTLS
	noPermission
)

var findingProblems = [...]string{noToken: problemNoToken, noTLS: problemNoTLS, noPermission: problemNoPermission}

// findings lists the callers that succeed now, but would fail in the enforced mode or without
// listen_without_tls. The zero value is ready to use.
type findings struct {
	mu      sync.Mutex
	byKey   map[findingKey]*finding
	evicted time.Time // the last call of the latest finding that was evicted
}

// findingKey identifies one problem of one caller.
type findingKey struct {
	Problem    string
	Subject    access.Subject
	Token      access.TokenID
	Source     string
	UserAgent  string
	Permission access.Permission // only for problemNoPermission
}

type finding struct {
	Key       findingKey
	Operation string
	Needs     access.Permission
	Count     uint64
	LastSeen  time.Time
}

// nodeFindings is one node's part of a report.
type nodeFindings struct {
	Findings []finding
	Evicted  time.Time
	Now      time.Time // the clocks of nodes may differ
}

// noteCall adds an admitted call to the access report if it has no credential or no TLS. Plain text on
// loopback is always allowed, so it is not a finding.
func (g *gate) noteCall(req *request, rs *access.Rules, plainText bool) {
	if !g.hasKey() || !plainText && rs.Enforced {
		return
	}
	var permission access.Permission
	if len(req.op.anyOf) > 0 {
		permission = req.op.anyOf[0]
	}
	if req.isAnonymous() {
		g.findings.add(req, noToken, permission)
	}
	if plainText {
		if addr, err := netip.ParseAddrPort(req.remoteAddr); err == nil && !addr.Addr().IsLoopback() {
			g.findings.add(req, noTLS, permission)
		}
	}
}

func (r *request) hasReported(kind findingKind) bool { return r.reported.Load()&(1<<kind) != 0 }

// add counts a call once for each kind of finding. Adding the same call again only updates the time.
func (fs *findings) add(req *request, kind findingKind, permission access.Permission) {
	first := req.reported.Or(1<<kind)&(1<<kind) == 0
	key := findingKey{Problem: findingProblems[kind], Subject: req.caller.Subject, Token: req.caller.Token, Source: req.source(), UserAgent: truncate(req.userAgent, maxUserAgent)}
	if kind == noPermission {
		key.Permission = permission
	}
	fs.mu.Lock()
	defer fs.mu.Unlock()
	f := fs.byKey[key]
	if f == nil {
		fs.evictLocked()
		key.UserAgent = strings.Clone(key.UserAgent) // the header may be large
		f, first = &finding{Key: key}, true
		fs.byKey[key] = f
	}
	f.Operation, f.Needs, f.LastSeen = req.op.name, permission, time.Now()
	if first {
		f.Count++
	}
}

// evictLocked frees space for one finding by deleting the least recently seen.
func (fs *findings) evictLocked() {
	if fs.byKey == nil {
		fs.byKey = map[findingKey]*finding{}
	}
	if len(fs.byKey) < maxFindings {
		return
	}
	var oldest *finding
	for _, f := range fs.byKey {
		if oldest == nil || f.LastSeen.Before(oldest.LastSeen) {
			oldest = f
		}
	}
	delete(fs.byKey, oldest.Key)
	fs.evicted = oldest.LastSeen
}

// ownFindings returns this node's part of the access report.
func (g *gate) ownFindings() nodeFindings { return g.findings.snapshot() }

func (fs *findings) snapshot() nodeFindings {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	all := nodeFindings{Evicted: fs.evicted, Now: time.Now()}
	for _, f := range fs.byKey {
		all.Findings = append(all.Findings, *f)
	}
	return all
}

// accessReport gathers the findings of all nodes for a recent period, newest first. Its error is ready for the client.
func (n *Node) accessReport(ctx context.Context, since time.Duration) (*apiv1.AccessReportResponse, error) {
	if since < 0 {
		return nil, readError(badField("sinceSeconds", "must be positive, or 0 for the default of 900"))
	}
	since = cmp.Or(since, defaultReportWindow)
	nodes, unreached := n.gatherFindings(ctx)
	resp := &apiv1.AccessReportResponse{Mode: apiv1.AccessMode_ACCESS_MODE_OPEN, UnreachedNodes: unreached}
	if n.gate.currentRules().Enforced {
		resp.Mode = apiv1.AccessMode_ACCESS_MODE_ENFORCED
	}
	for name, node := range nodes {
		from := node.Now.Add(-since)
		resp.Truncated = resp.Truncated || node.Evicted.After(from)
		for _, f := range node.Findings {
			if f.LastSeen.After(from) {
				resp.Findings = append(resp.Findings, &apiv1.AccessFinding{
					Problem: f.Key.Problem, Subject: validText(string(f.Key.Subject)), TokenId: f.Key.Token.String(), Source: f.Key.Source,
					UserAgent: validText(f.Key.UserAgent), Operation: f.Operation, Permission: string(f.Needs), Count: f.Count,
					LastSeen: timestamppb.New(f.LastSeen), Node: name,
				})
			}
		}
	}
	slices.SortFunc(resp.Findings, func(a, b *apiv1.AccessFinding) int { return b.LastSeen.AsTime().Compare(a.LastSeen.AsTime()) })
	return resp, nil
}

// AccessFindings returns this node's part of the access report, for Deps.PeerFindings of another node.
func (s *Server) AccessFindings() ([]byte, error) { return json.Marshal(s.node.gate.ownFindings()) }

// gatherFindings returns the findings of all nodes by node name, and the names of the nodes that did not respond.
func (n *Node) gatherFindings(ctx context.Context) (nodes map[string]nodeFindings, unreached []string) {
	var ownName string
	for _, m := range n.deps.Cluster.Status().Members {
		if m.Self {
			ownName = m.Name
		}
	}
	nodes = map[string]nodeFindings{ownName: n.gate.ownFindings()}
	if n.deps.PeerFindings == nil {
		return nodes, nil
	}
	encoded, unreached := n.deps.PeerFindings(ctx)
	for name, data := range encoded {
		var node nodeFindings
		if json.Unmarshal(data, &node) != nil {
			unreached = append(unreached, name)
			continue
		}
		nodes[name] = node
	}
	return nodes, unreached
}

// truncate returns at most n bytes of a text, without a partial character at its end.
func truncate(text string, n int) string {
	if len(text) <= n {
		return text
	}
	return strings.ToValidUTF8(text[:n], "")
}
