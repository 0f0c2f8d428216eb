package fsm

import (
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
	n  uint32
}

func (g *granted) fields(f *store.Codec) {
	store.Signed(f, 1, &g.at)
	store.Num(f, 2, &g.n)
}

// noteGrant records a lease or a start in the window of a policy's limit.
func (s *State) noteGrant(l *limit, r rule) {
	if r.rate == 0 {
		return
	}
	for len(l.grants) > 0 && l.grants[0].at <= s.now-r.window {
		l.grants = l.grants[1:]
	}
	l.grants = addGrant(l.grants, s.now, r.rate, r.window)
}

// addGrant adds a lease at now. The list it is given is left as it was: a View may
// see it.
func addGrant(grants []granted, now Millis, most int, window Millis) []granted {
	out := append(make([]granted, 0, min(len(grants)+1, maxGrants+1)), grants...)
	if n := len(out); n > 0 && sameSlice(out[n-1].at, now, most, window) {
		out[n-1].at, out[n-1].n = now, out[n-1].n+1
	} else {
		out = append(out, granted{at: now, n: 1})
	}
	if len(out) <= maxGrants {
		return out
	}
	if out[0].at > now-window { // limits were changed: keep it, as if it were younger
		out[1].n += out[0].n
	}
	return out[1:]
}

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
	free := r.rate
	for _, g := range slices.Backward(l.grants) {
		if g.at <= s.now-r.window {
			break
		}
		if free -= int(g.n); free <= 0 {
			return permits{why: WhyRate, until: g.at + r.window}
		}
	}
	return permits{free: free}
}
