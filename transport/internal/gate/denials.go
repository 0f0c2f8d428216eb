package gate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/meter"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

const (
	// denialAuditInterval is the time between two summaries of a node, so callers cannot fill the log.
	denialAuditInterval = 10 * time.Second
	// The node logs DenialLogBurst refusals at once, and then one in each denialLogInterval.
	DenialLogBurst    = 10
	denialLogInterval = time.Second
)

// denialReason is an index of denialLabels.
type denialReason uint8

const (
	deniedNoCredential denialReason = iota
	deniedInvalid
	deniedExpired
	deniedPermission
	deniedFailures
	deniedRate
)

// denialLabels holds the values of the label reason of meter.AccessDenials.
var denialLabels = [...]string{
	deniedNoCredential: "no_credential", deniedInvalid: "invalid_credential", deniedExpired: "expired_credential",
	deniedPermission: "missing_permission", deniedFailures: "too_many_failures", deniedRate: "rate_limit",
}

// denials counts the calls that the gate refuses. The zero value is ready to use.
type denials struct {
	byReason [len(denialLabels)]atomic.Uint64

	mu       sync.Mutex
	pending  map[fsm.Denial]uint64 // the refusals since the last summary; Count is 0 in the keys
	logLimit *rate.Limiter
	unlogged int // the refusals since the last log line
}

// otherDenials collects the refusals that do not fit into a summary.
var otherDenials = fsm.Denial{Subject: "(various)", Operation: "(various)", Reason: "more kinds of refusals than one summary lists"}

// refused counts, logs and audits a refusal for a credential or a permission, and returns err.
func (g *Gate) refused(req *Request, err error) error {
	d := fsm.Denial{Subject: req.caller.Subject, Token: req.caller.Token, Source: req.source(), Operation: req.Op.Name, Namespace: req.namespace}
	var kind denialReason
	if denied, ok := errors.AsType[*access.DeniedError](err); ok {
		kind, d.Reason = deniedPermission, "missing permission "+string(denied.Permission)
		if name, _ := selectedName(req); req.Op.Reach == InCluster && name != "" && name != fsm.DefaultNamespaceName {
			err = fmt.Errorf("%w; this operation concerns the whole cluster, so only a role in the namespace default counts", err)
		} else if hint := g.namespaceHint(req, denied); hint != "" {
			err = fmt.Errorf("%w; %s", err, hint)
		}
	} else if invalid, ok := errors.AsType[*wire.UnauthenticatedError](err); ok {
		kind, d.Token = reason(invalid), invalid.Token
	} else if errors.Is(err, errTooManyFailures) {
		kind = deniedFailures
	} else {
		return err
	}
	d.Reason = cmp.Or(d.Reason, strings.ReplaceAll(denialLabels[kind], "_", " "))
	g.denials.byReason[kind].Add(1)
	if log, omitted := g.denials.add(d); log {
		g.log.Warn("refused a call", "operation", d.Operation, "subject", d.Subject, "token", d.Token.String(), "source", d.Source,
			"reason", d.Reason, "omitted", omitted)
	}
	return err
}

func reason(e *wire.UnauthenticatedError) denialReason {
	switch {
	case errors.Is(e.Cause, errNoCredential):
		return deniedNoCredential
	case e.Expired():
		return deniedExpired
	}
	return deniedInvalid
}

// DenialMetrics returns the number of refused calls for each reason.
func (g *Gate) DenialMetrics() []meter.Sample { return g.denials.samples() }

// samples returns all counters, including those that are 0, so that an alert sees the first refusal as an increase.
func (ds *denials) samples() (all []meter.Sample) {
	for reason, label := range denialLabels {
		all = append(all, meter.AccessDenials.Is(float64(ds.byReason[reason].Load()), label))
	}
	return all
}

// add counts a refusal for the next summary. It returns whether to log it, and the number of refusals that
// were not logged before it.
func (ds *denials) add(d fsm.Denial) (log bool, omitted int) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	ds.countLocked(d, 1)
	if ds.logLimit == nil {
		ds.logLimit = rate.NewLimiter(rate.Every(denialLogInterval), DenialLogBurst)
	}
	if !ds.logLimit.Allow() {
		ds.unlogged++
		return false, 0
	}
	omitted, ds.unlogged = ds.unlogged, 0
	return true, omitted
}

func (ds *denials) countLocked(d fsm.Denial, n uint64) {
	if ds.pending == nil {
		ds.pending = map[fsm.Denial]uint64{}
	}
	if _, known := ds.pending[d]; !known && len(ds.pending) >= fsm.MaxDenials-1 {
		d = otherDenials
	}
	ds.pending[d] += n
}

// take returns the summary of the pending refusals, most frequent first, and starts a new one.
func (ds *denials) take() (list []fsm.Denial) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	for d, n := range ds.pending {
		d.Count = n
		list = append(list, d)
	}
	clear(ds.pending)
	slices.SortFunc(list, func(a, b fsm.Denial) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Operation, b.Operation))
	})
	return list
}

// restore keeps denials whose proposal failed, so that the next summary includes them.
func (ds *denials) restore(list []fsm.Denial) {
	ds.mu.Lock()
	defer ds.mu.Unlock()
	for _, d := range list {
		n := d.Count
		d.Count = 0
		ds.countLocked(d, n)
	}
}

// auditDenials proposes at most one summary in each denialAuditInterval, until ctx ends.
func (g *Gate) auditDenials(ctx context.Context) {
	ticker := time.NewTicker(denialAuditInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			g.FlushDenials(ctx)
		}
	}
}

// FlushDenials proposes a summary of the calls that were refused since the previous one. If the proposal definitely
// fails, the next summary includes them.
func (g *Gate) FlushDenials(ctx context.Context) {
	if !g.current().rules.KeyRequired {
		return // the cluster has no audit log yet
	}
	list := g.denials.take()
	if len(list) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	c, err := g.Command(ctx, Proposal{Body: &fsm.RecordDenials{Denials: list}, Internal: true})
	if err == nil {
		if _, err = wire.RejectionAsError(g.Propose(ctx, c)); fsm.Definite(err) {
			g.denials.restore(list)
		}
	}
	if err != nil {
		g.log.Debug("failed to audit refused calls", "err", err)
	}
}
