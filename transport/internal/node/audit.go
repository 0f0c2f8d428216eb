package node

import (
	"context"
	"sync"
	"time"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// Audit commits the audit record of an operation before the operation starts. Its error is ready for the client.
func (n *Node) Audit(ctx context.Context, action, target string) error {
	if err := n.Gate.Record(ctx, action, target); err != nil {
		return wire.ReadError(n.LogInternal(err))
	}
	return nil
}

const (
	// repeatedAuditInterval is the time for which one audit record covers the exports or the erasures of a caller.
	// Clients repeat these calls every few seconds, and their records would otherwise displace those of access changes.
	repeatedAuditInterval = time.Minute
	// maxRecentRecords bounds the records that a node remembers. A full table is cleared, which only adds records.
	maxRecentRecords = 1024
)

// recentRecords remembers when each action of each caller was last audited. The zero value is ready to use.
type recentRecords struct {
	mu   sync.Mutex
	last map[callerAction]time.Time
}

type callerAction struct {
	subject access.Subject
	token   access.TokenID
	action  string
}

// AuditRepeated is Audit, unless a recent record covers the same action of the same caller.
func (n *Node) AuditRepeated(ctx context.Context, action, target string) error {
	c := gate.CallerOf(ctx)
	key := callerAction{c.Subject, c.Token, action}
	if n.recentRecords.covers(key) {
		return nil
	}
	if err := n.Audit(ctx, action, target); err != nil {
		return err
	}
	n.recentRecords.add(key)
	return nil
}

func (r *recentRecords) covers(key callerAction) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	last, ok := r.last[key]
	return ok && time.Since(last) < repeatedAuditInterval
}

func (r *recentRecords) add(key callerAction) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last == nil || len(r.last) >= maxRecentRecords {
		r.last = map[callerAction]time.Time{}
	}
	r.last[key] = time.Now()
}
