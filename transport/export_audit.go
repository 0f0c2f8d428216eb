package transport

import (
	"context"
	"sync"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
)

const (
	// exportAuditInterval is the time for which one audit record covers the exports of a caller. A continuous export
	// calls every few seconds, and its records would otherwise displace those of access changes.
	exportAuditInterval = time.Minute
	// maxExporters bounds the callers that a node remembers. A full table is cleared, which only adds records.
	maxExporters = 1024
)

// auditedExports remembers when the exports of each caller were last audited. The zero value is ready to use.
type auditedExports struct {
	mu   sync.Mutex
	last map[exporter]time.Time
}

type exporter struct {
	subject access.Subject
	token   access.TokenID
}

// auditExport is audit for an export that continues after a position, which may be empty.
func (s *Server) auditExport(ctx context.Context, after string) error {
	c := callerOf(ctx)
	who := exporter{c.Subject, c.Token}
	if s.exports.covers(who) {
		return nil
	}
	if err := s.audit(ctx, "execution.export", truncate(after, fsm.MaxName)); err != nil {
		return err
	}
	s.exports.add(who)
	return nil
}

func (a *auditedExports) covers(who exporter) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	last, ok := a.last[who]
	return ok && time.Since(last) < exportAuditInterval
}

func (a *auditedExports) add(who exporter) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.last == nil || len(a.last) >= maxExporters {
		a.last = map[exporter]time.Time{}
	}
	a.last[who] = time.Now()
}
