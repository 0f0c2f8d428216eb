package transport

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/meter"
)

const (
	// expiryNotice is how long before its expiry a token causes a warning.
	expiryNotice = 30 * 24 * time.Hour
	// shortLifetime is the longest lifetime of a token that is meant to expire, and so causes no warning.
	shortLifetime = 24 * time.Hour
	// maxExpiryWarnings limits the tokens that a status response names.
	maxExpiryWarnings = 10
)

// expiringTokens returns the usable tokens of accounts that expire within expiryNotice, soonest first.
func expiringTokens(rs *access.Rules, now int64) (tokens []*access.Token) {
	for i := range rs.Tokens {
		t := &rs.Tokens[i]
		longLived := !t.IsLogin() && t.Expires-t.Created > shortLifetime.Milliseconds()
		if longLived && t.Expires-now <= expiryNotice.Milliseconds() && rs.Check(&access.Caller{Token: t.ID, Expires: t.Expires}, now) == nil {
			tokens = append(tokens, t)
		}
	}
	slices.SortStableFunc(tokens, func(a, b *access.Token) int { return cmp.Compare(a.Expires, b.Expires) })
	return tokens
}

// expiryWarnings describes the tokens that expire soon.
func expiryWarnings(rs *access.Rules, now int64) (warnings []string) {
	tokens := expiringTokens(rs, now)
	for _, t := range tokens[:min(len(tokens), maxExpiryWarnings)] {
		warnings = append(warnings, fmt.Sprintf("token %s of %s expires at %s", t.ID, t.Subject, time.UnixMilli(t.Expires).UTC().Format(time.RFC3339)))
	}
	if len(tokens) > maxExpiryWarnings {
		warnings = append(warnings, fmt.Sprintf("tokens that expire within 30 days: %d in total", len(tokens)))
	}
	return warnings
}

// accessMetrics returns the number of tokens that expire soon, and the backlog of the audit sink.
func (n *Node) accessMetrics() []meter.Sample {
	rs := n.gate.currentRules()
	samples := []meter.Sample{meter.TokensExpiring.Is(float64(len(expiringTokens(rs, n.gate.now()))))}
	v, _ := n.gate.Stale()
	for _, chain := range access.Chains() {
		backlog := uint64(0)
		if c := v.AuditChain(chain); v.AuditSink() != "" {
			backlog = c.Last - c.Delivered
		}
		samples = append(samples, meter.AuditBacklog.Is(float64(backlog), chain.String()))
	}
	return samples
}
