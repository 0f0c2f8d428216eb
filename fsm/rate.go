package fsm

import (
	"cmp"
	"math"
	"slices"

	"github.com/pawlhq/pawl/fsm/store"
)

// maxGrants bounds the grants that a limit remembers one by one. With up to
// maxExact leases a window each is remembered and the limit is exact; above that
// those of one slice of the window count as if they were made at the last of them, so
// that a window never has more than allowed and waits at most a slice too long.
const (
	maxExact  = 64
	maxGrants = maxExact + 2
)

// granted is leases of a type that were given at one time, or within one slice.
type granted struct {
	at Millis
	n  uint32 // leases, or units if the rate has a cost
	// reservedFrom is the time of the first reservation in it, or 0. It keeps an expired reservation from refunding a later one.
	reservedFrom Millis
}

func (g *granted) fields(f *store.Codec) {
	store.Signed(f, 1, &g.at)
	store.Num(f, 2, &g.n)
	store.Signed(f, 90, &g.reservedFrom)
}

// noteGrant records a lease or a start in the window of a policy's limit.
func (s *State) noteGrant(l *limit, r rule) { s.noteUnits(l, r, max(1, r.reserve)) }

func (s *State) noteUnits(l *limit, r rule, units uint32) {
	if r.rate == 0 {
		return
	}
	for len(l.grants) > 0 && l.grants[0].at <= s.now-r.window {
		l.grants = l.grants[1:]
	}
	l.grants = addGrant(l.grants, s.now, units, r.rate, r.window)
}

// addGrant returns a copy of grants with more units at now. A View may see the original.
func addGrant(grants []granted, now Millis, units uint32, most int, window Millis) []granted {
	out := append(make([]granted, 0, min(len(grants)+1, maxGrants+1)), grants...)
	if n := len(out); n > 0 && sameSlice(out[n-1].at, now, most, window) {
		out[n-1].at, out[n-1].n = now, addUnits(out[n-1].n, units)
	} else {
		out = append(out, granted{at: now, n: units})
	}
	if len(out) <= maxGrants {
		return out
	}
	if out[0].at > now-window { // limits were changed: keep it, as if it were younger
		out[1].n, out[1].reservedFrom = addUnits(out[1].n, out[0].n), cmp.Or(out[0].reservedFrom, out[1].reservedFrom)
	}
	return out[1:]
}

// addUnits saturates at twice the highest limit, so refunds cannot bring a saturated grant below its limit.
func addUnits(a, b uint32) uint32 { return a + min(b, math.MaxUint32-a) }

// sameSlice says whether two leases are remembered as one.
func sameSlice(a, b Millis, most int, window Millis) bool {
	if most <= maxExact {
		return a == b
	}
	return a == b || int64(a)*maxExact/int64(window) == int64(b)*maxExact/int64(window)
}

// ratePermits returns the permits that the window that ends now has left.
func (s *State) ratePermits(l *limit, r rule) permits {
	if r.rate == 0 {
		return unlimited
	}
	free, needed := int64(r.rate), int64(max(1, r.reserve))
	for _, g := range slices.Backward(l.grants) {
		if g.at <= s.now-r.window {
			break
		}
		if free -= int64(g.n); free < needed {
			return permits{why: WhyRate, until: g.at + r.window}
		}
	}
	return permits{free: int(free / needed)}
}
