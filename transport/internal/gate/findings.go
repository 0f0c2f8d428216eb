package gate

import (
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

const (
	// MaxFindings bounds the findings of one node, so that they fit into one peer message.
	MaxFindings = 256
	// maxUserAgent bounds the User-Agent of a finding.
	maxUserAgent = 128
)

// The values of AccessFinding.problem.
const (
	problemNoToken      = "no_token"
	ProblemNoTLS        = "no_tls"
	ProblemNoPermission = "no_permission"
)

// findingKind is an index of findingProblems, and a bit of Request.reported.
type findingKind uint8

const (
	noToken findingKind = iota
	noTLS
	noPermission
)

var findingProblems = [...]string{noToken: problemNoToken, noTLS: ProblemNoTLS, noPermission: ProblemNoPermission}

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
	Permission access.Permission // only for ProblemNoPermission
}

type finding struct {
	Key       findingKey
	Operation string
	Needs     access.Permission
	Count     uint64
	LastSeen  time.Time
}

// NodeFindings is one node's part of a report.
type NodeFindings struct {
	Findings []finding
	Evicted  time.Time
	Now      time.Time // the clocks of nodes may differ
}

// OwnFindings returns this node's part of the access report.
func (g *Gate) OwnFindings() NodeFindings { return g.findings.snapshot() }

// noteCall adds an admitted call to the access report if it has no credential or no TLS. Plain text on
// loopback is always allowed, so it is not a finding.
func (g *Gate) noteCall(req *Request, rs *access.Rules, plainText bool) {
	if !g.HasKey() || !plainText && rs.Enforced {
		return
	}
	var permission access.Permission
	if len(req.Op.AnyOf) > 0 {
		permission = req.Op.AnyOf[0]
	}
	if req.IsAnonymous() {
		g.findings.add(req, noToken, permission)
	}
	if plainText {
		if addr, err := netip.ParseAddrPort(req.remoteAddr); err == nil && !addr.Addr().IsLoopback() {
			g.findings.add(req, noTLS, permission)
		}
	}
}

func (r *Request) hasReported(kind findingKind) bool { return r.reported.Load()&(1<<kind) != 0 }

// add counts a call once for each kind of finding. Adding the same call again only updates the time.
func (fs *findings) add(req *Request, kind findingKind, permission access.Permission) {
	first := req.reported.Or(1<<kind)&(1<<kind) == 0
	key := findingKey{Problem: findingProblems[kind], Subject: req.caller.Subject, Token: req.caller.Token, Source: req.source(), UserAgent: wire.Truncate(req.userAgent, maxUserAgent)}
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
	f.Operation, f.Needs, f.LastSeen = req.Op.Name, permission, time.Now()
	if first {
		f.Count++
	}
}

// evictLocked frees space for one finding by deleting the least recently seen.
func (fs *findings) evictLocked() {
	if fs.byKey == nil {
		fs.byKey = map[findingKey]*finding{}
	}
	if len(fs.byKey) < MaxFindings {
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

func (fs *findings) snapshot() NodeFindings {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	all := NodeFindings{Evicted: fs.evicted, Now: time.Now()}
	for _, f := range fs.byKey {
		all.Findings = append(all.Findings, *f)
	}
	return all
}
