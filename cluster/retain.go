package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/pawlhq/pawl/cluster/history"
	"github.com/pawlhq/pawl/fsm"
)

const (
	// retainEvery is how often the leader looks what its rules have no room for, and each node for
	// what it can free.
	retainEvery = 30 * time.Second
	// retainPause is the wait between two files that are freed.
	retainPause = time.Second
)

// retain lets go of what the rules of retention do not keep, until ctx ends. What expires is at once
// out of sight for all; a node frees it a round later, when nobody reads by a View of before.
func (p *Parts) retain(ctx context.Context) {
	tick := time.NewTicker(retainEvery)
	defer tick.Stop()
	var expiry fsm.Expiry
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		v := p.Replica.View()
		if _, leads := p.Leadership.Current(); leads {
			p.cut(ctx, v)
		}
		if expiry != nil {
			p.History.trim(ctx, expiry)
		}
		expiry = v.Expiry()
	}
}

// cut has the machine let go of what the rules have no room for.
func (p *Parts) cut(ctx context.Context, v fsm.View) {
	list, err := p.History.surplus(v)
	for _, c := range list {
		if _, e := p.Proposer.Propose(ctx, &fsm.Command{Body: c}); e != nil {
			err = errors.Join(err, e)
			break
		}
	}
	if err != nil && ctx.Err() == nil {
		p.deps.Log.Info("ended executions that are too many stay for now", "err", err)
	}
}

// trim frees the disk, a little at a time.
func (h *History) trim(ctx context.Context, expiry fsm.Expiry) {
	for ctx.Err() == nil {
		freed, err := h.store.Trim(history.Retention{Expired: expiry.Expired, At: h.store.Through()})
		switch {
		case errors.Is(err, history.ErrClosed):
			return
		case err != nil:
			h.log.Warn("ended executions that have expired still take room", "err", err)
			return
		case freed == 0:
			return
		}
		h.log.Debug("ended executions were freed", "number", freed)
		select {
		case <-time.After(retainPause):
		case <-ctx.Done():
		}
	}
}

// surplus finds what the rules of a View have no room for.
func (h *History) surplus(v fsm.View) (list []*fsm.CutRetention, err error) {
	type key struct {
		definition string
		status     fsm.Status
	}
	rules, all := map[key]*history.Quota{}, map[key]*history.Quota{}
	for r := range v.Retention() {
		if r.Number != 0 || r.Bytes != 0 {
			rules[key{r.Definition, r.Status}] = &history.Quota{Number: r.Number, Bytes: r.Bytes}
		}
	}
	if len(rules) == 0 {
		return nil, nil
	}
	err = h.store.Surplus(func(definition string, status fsm.Status) *history.Quota {
		k := key{definition, status}
		q, known := all[k]
		if !known {
			r := v.RetentionOf(definition, status)
			q = rules[key{r.Definition, r.Status}]
			all[k] = q
		}
		return q
	}, v.Expiry().Expired)
	for k, q := range rules {
		if q.Cut != 0 {
			list = append(list, &fsm.CutRetention{Definition: k.definition, Status: k.status, Cut: q.Cut})
		}
	}
	return list, err
}

// Frees says what a change of the rules lets go of at once, and gives what besides it lets go of what
// the new rule has no room for; nil when there is room. A *fsm.Rejection says why it cannot be made.
func (h *History) Frees(v fsm.View, c *fsm.SetRetention) (sum history.Sum, cut *fsm.CutRetention, err error) {
	shelf := v.Shelf()
	if rej := shelf.Retain(c, 0); rej != nil {
		return sum, nil, rej
	}
	list, err := h.surplus(shelf.View())
	if err != nil {
		return sum, nil, err
	}
	for _, one := range list {
		if one.Definition == c.Definition && one.Status == c.Status {
			cut, shelf = one, v.Shelf()
			_ = shelf.Retain(c, cut.Cut) // as before
		}
	}
	before := h.store.Count(v.Index(), 0, "", v.Expiry().Expired)
	after := h.store.Count(v.Index(), 0, "", shelf.View().Expiry().Expired)
	return history.Sum{Number: before.Number - after.Number, Bytes: before.Bytes - after.Bytes}, cut, nil
}
