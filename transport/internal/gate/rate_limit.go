package gate

import (
	"hash/maphash"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/pawlhq/pawl/fsm"
)

const (
	// maxBuckets bounds the callers that one limit tracks. Further callers share one bucket.
	maxBuckets = 10_000
	// sweepInterval is the minimum time between two scans of a full table for idle callers.
	sweepInterval = time.Second
	// knownFailures is the number of invalid credentials that are remembered for each source address.
	knownFailures = 8
	// ipv6Network is the prefix length that identifies a source, because one host usually has a whole /64.
	ipv6Network = 64
)

// RateLimits limits the callers of one node. A limit of 0 is off. The key holder is never limited.
type RateLimits struct {
	// Requests is the number of calls per second for each subject. It excludes task reports and lease extensions.
	Requests int
	// Starts is the number of started executions per second for each subject, over all APIs.
	Starts int
	// AuthFailures is the number of different invalid credentials per minute for each source address.
	AuthFailures int
}

// errTooManyFailures replaces the refusal of an invalid credential. A valid credential never gets it.
var errTooManyFailures = &fsm.OverloadedError{Reason: "this address has sent too many invalid credentials (auth_failure_limit)", RetryAfter: 1000}

// rateLimiters holds the table of each limit, or nil if the limit is off.
type rateLimiters struct{ requests, starts, failures *bucketTable }

func newRateLimiters(l RateLimits) rateLimiters {
	return rateLimiters{newBucketTable(l.Requests, time.Second), newBucketTable(l.Starts, time.Second), newBucketTable(l.AuthFailures, time.Minute)}
}

// SlowRateLimits divides the refill rate of every limit by a factor. It is for tests, which call it before any request.
func (g *Gate) SlowRateLimits(factor float64) {
	for _, table := range []*bucketTable{g.limiters.requests, g.limiters.starts, g.limiters.failures} {
		if table != nil {
			table.limit /= rate.Limit(factor)
		}
	}
}

// limit charges one event to the caller of a request. Anonymous callers are limited by source address.
func (g *Gate) limit(req *Request, table *bucketTable, events string) error {
	if table == nil || req.isRoot() {
		return nil
	}
	key := string(req.caller.Subject)
	if req.IsAnonymous() {
		key = sourceKey(req.source())
	}
	wait := table.take(key, 0)
	if wait == 0 {
		return nil
	}
	g.denials.byReason[deniedRate].Add(1)
	return &fsm.OverloadedError{
		Reason:     key + " exceeds this node's rate limit of " + strconv.Itoa(table.burst) + " " + events + " per second",
		RetryAfter: fsm.Millis(wait.Milliseconds() + 1),
	}
}

// failed charges an invalid credential to the source of a request. It returns err, or errTooManyFailures
// above the limit. A repeated credential is free: its sender is misconfigured, and needs to see the reason.
func (g *Gate) failed(req *Request, token string, err error) error {
	if t := g.limiters.failures; t != nil && t.take(sourceKey(req.source()), maphash.String(t.seed, token)|1) > 0 {
		return errTooManyFailures
	}
	return err
}

func sourceKey(source string) string {
	if addr, err := netip.ParseAddr(source); err == nil && addr.Unmap().Is6() {
		return netip.PrefixFrom(addr, ipv6Network).Masked().String()
	}
	return source
}

// bucketTable holds a token bucket for each caller.
type bucketTable struct {
	limit rate.Limit
	burst int
	seed  maphash.Seed

	mu       sync.Mutex
	buckets  map[string]*bucket
	overflow *bucket
	swept    time.Time
}

type bucket struct {
	*rate.Limiter
	charged [knownFailures]uint64 // the fingerprints of the latest events, as a ring
	next    int
}

// newBucketTable allows n events in each period, which may all come at once. It returns nil if n is 0.
func newBucketTable(n int, period time.Duration) *bucketTable {
	if n <= 0 {
		return nil
	}
	t := &bucketTable{limit: rate.Limit(float64(n) / period.Seconds()), burst: n, seed: maphash.MakeSeed(), buckets: map[string]*bucket{}}
	t.overflow = t.newBucket()
	return t
}

func (t *bucketTable) newBucket() *bucket { return &bucket{Limiter: rate.NewLimiter(t.limit, t.burst)} }

// take charges one event and returns 0, or returns the time until the caller's next event is allowed. An event
// with the fingerprint of a recent one is free. The fingerprint 0 means none.
func (t *bucketTable) take(key string, fingerprint uint64) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	b := t.bucketLocked(key, now)
	if fingerprint != 0 && slices.Contains(b.charged[:], fingerprint) {
		return 0
	}
	if !b.AllowN(now, 1) {
		return max(time.Duration((1-b.TokensAt(now))/float64(t.limit)*float64(time.Second)), 1)
	}
	b.charged[b.next], b.next = fingerprint, (b.next+1)%knownFailures
	return 0
}

func (t *bucketTable) bucketLocked(key string, now time.Time) *bucket {
	if b := t.buckets[key]; b != nil {
		return b
	}
	if len(t.buckets) >= maxBuckets && now.Sub(t.swept) >= sweepInterval {
		t.swept = now
		maps.DeleteFunc(t.buckets, func(_ string, b *bucket) bool { return b.TokensAt(now) >= float64(t.burst) })
	}
	if len(t.buckets) >= maxBuckets {
		return t.overflow
	}
	t.buckets[key] = t.newBucket()
	return t.buckets[key]
}
