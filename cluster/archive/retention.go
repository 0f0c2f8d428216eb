package archive

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/pawlhq/pawl/cluster/history"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/internal/syncx"
)

const (
	// RetainEvery is how often the leader applies the rules by number and bytes, and each node frees disk space.
	RetainEvery = 30 * time.Second
	// trimPause is the wait between two files that are rewritten.
	trimPause = time.Second
)

// retain applies the retention rules until ctx ends. An execution that expires is invisible at once. A node
// erases it a round later, when nobody reads by an older View, and only by the time of State: its own clock
// may be wrong.
func (a *Archive) retain(ctx context.Context, every time.Duration) {
	var previous *history.Retention
	for syncx.Sleep(ctx, every) {
		v := a.node.View()
		if a.node.Leads() {
			if err := a.expire(ctx, v); err != nil && ctx.Err() == nil {
				a.log.Info("retention rules will be applied in the next round", "err", err)
			}
		}
		if previous != nil {
			a.trim(ctx, *previous)
		}
		previous = retentionOf(v)
	}
}

func retentionOf(v fsm.View) *history.Retention {
	m := v.Manifest()
	return &history.Retention{Expired: v.Expiry().Expired, At: v.Index(), Manifest: &m}
}

// expire is the leader's part: it cuts the executions that exceed a quota, and advances the time of an idle
// State if executions have expired since its last entry.
func (a *Archive) expire(ctx context.Context, v fsm.View) error {
	now := v.At(a.node.Now())
	var commands []*fsm.Command
	var err error
	for own := range now.EachNamespace() {
		cuts, failed := a.surplus(own)
		for _, c := range cuts {
			commands = append(commands, fsm.NewCommand(own.Namespace(), c))
		}
		err = cmp.Or(err, failed)
	}
	if now.Time()-v.Time() > fsm.Millis(RetainEvery.Milliseconds())/2 &&
		(a.count(now) != a.count(v) || len(now.Manifest().Segments) != len(v.Manifest().Segments)) {
		commands = append(commands, &fsm.Command{Body: &fsm.ExtendLeases{}}) // which every version refuses without an effect
	}
	for _, c := range commands {
		if _, failed := a.node.Propose(ctx, c); failed != nil {
			return errors.Join(err, failed)
		}
	}
	return err
}

func (a *Archive) count(v fsm.View) history.Sum {
	return a.store.CountAll(v.Index(), v.Expiry().Expired)
}

// erasing notes that copies with a tombstone up to an index may be gone from now on.
func (a *Archive) erasing(index uint64) {
	for old := a.erased.Load(); old < index && !a.erased.CompareAndSwap(old, index); {
		old = a.erased.Load()
	}
}

// trim frees disk space, a file at a time.
func (a *Archive) trim(ctx context.Context, keep history.Retention) {
	a.erasing(keep.At)
	restored, err := a.store.RestoreDeleted(keep)
	if restored > 0 {
		a.log.Warn("history files were deleted while in use, and will be rewritten", "files", restored)
	}
	for freed := 1; err == nil && freed > 0 && syncx.Sleep(ctx, trimPause); {
		freed, err = a.store.Trim(keep)
	}
	if err != nil && !errors.Is(err, history.ErrClosed) {
		a.log.Warn("disk space of deleted and expired executions was not freed", "err", err)
	}
}

// Erase removes the bytes of all executions that are deleted or expired as of a View from the history
// files. Damaged files that were put aside go too, unless the node still has a gap.
func (a *Archive) Erase(ctx context.Context, v fsm.View) error {
	a.erasing(v.Index())
	if err := a.store.Erase(ctx, *retentionOf(v)); err != nil || len(a.current().gaps) > 0 {
		return err
	}
	return a.store.RemoveDamaged()
}

// surplus finds the executions that exceed the quotas of a View. Without all tombstones it would count
// deleted executions and cut too many, so it needs a complete history.
func (a *Archive) surplus(v fsm.View) (list []*fsm.CutRetention, err error) {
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
	if len(a.current().gaps) > 0 {
		return nil, a.incomplete()
	}
	err = a.store.Surplus(func(scoped string, status fsm.Status) *history.Quota {
		n, definition := types.Unscope(scoped)
		if n != v.Namespace() {
			return nil
		}
		k := key{definition, status}
		q, known := all[k]
		if !known {
			r := v.RetentionOf(definition, status)
			q = rules[key{r.Definition, r.Status}]
			all[k] = q
		}
		return q
	}, v.Expiry().Expired)
	if err != nil {
		return nil, err
	}
	for k, q := range rules {
		if q.Cut != 0 {
			list = append(list, &fsm.CutRetention{Definition: k.definition, Status: k.status, Cut: q.Cut})
		}
	}
	return list, nil
}

// Frees returns the executions that a change of the rules would expire now, and the cut that the new rule
// needs for its quota, or nil. A *fsm.Rejection says why the change cannot be made. With a gap the error is a
// *fsm.IncompleteHistoryError, and the sum covers only the history that this node has.
func (a *Archive) Frees(v fsm.View, c *fsm.SetRetention) (sum history.Sum, cut *fsm.CutRetention, err error) {
	v = v.At(a.node.Now())
	shelf := v.Shelf()
	if rej := shelf.Retain(c, 0); rej != nil {
		return sum, nil, rej
	}
	list, err := a.surplus(shelf.View())
	for _, one := range list {
		if one.Definition == c.Definition && one.Status == c.Status {
			cut, shelf = one, v.Shelf()
			_ = shelf.Retain(c, cut.Cut) // it was accepted above
		}
	}
	before, after := a.count(v), a.count(shelf.View())
	if err == nil && (before.Inexact || after.Inexact || len(a.current().gaps) > 0) {
		err = a.incomplete()
	}
	return history.Sum{Number: before.Number - after.Number, Bytes: before.Bytes - after.Bytes}, cut, err
}
