package gate

import (
	"context"
	"net/http"
	"time"
)

// RevalidateEvery is the longest time between two checks of an open call. It bounds the effect of a jump of
// cluster time on an expiry, and keeps an open stream in the access report.
const RevalidateEvery = 5 * time.Second

// Follow returns a context that is canceled when the caller of a stream, a poll or a wait loses its
// credential or its permission. The gate's Recheck then returns the reason. The caller must call stop
// before its handler returns.
func (g *Gate) Follow(ctx context.Context) (_ context.Context, stop func()) {
	req := RequestOf(ctx)
	if !g.canBeRevoked(req) || !req.admitted {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		if !g.awaitRevocation(ctx, req) {
			return
		}
		cancel()
		if req.Op.Duplex { // a canceled context does not interrupt a read of the request stream
			_ = http.NewResponseController(req.writer).SetReadDeadline(time.Unix(1, 0)) // fails only for a test's writer
		}
	}()
	return ctx, func() {
		cancel()
		<-done
	}
}

// awaitRevocation returns true when a call may no longer continue, and false when ctx ends first.
func (g *Gate) awaitRevocation(ctx context.Context, req *Request) bool {
	timer := time.NewTimer(g.untilNextCheck(req))
	defer timer.Stop()
	for {
		state := g.stateOf(req)
		if g.recheckAt(ctx, req, state.rules) != nil {
			return req.Revocation() != nil
		}
		select {
		case <-ctx.Done():
			return false
		case <-state.changed:
		case <-timer.C:
			rs := g.stateOf(req).rules
			if g.revalidate(ctx, req, rs) != nil {
				return req.Revocation() != nil
			}
			g.noteCall(req, rs, req.hasReported(noTLS))
			timer.Reset(g.untilNextCheck(req))
		}
	}
}

func (g *Gate) untilNextCheck(req *Request) time.Duration {
	if req.caller.Expires == 0 || req.outlivesExpiry() {
		return RevalidateEvery
	}
	left := min(req.caller.Expires-g.timeOf(req), RevalidateEvery.Milliseconds())
	return max(time.Duration(left)*time.Millisecond, clockResolution)
}
