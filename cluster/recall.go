package cluster

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

const (
	// maxRecalls bounds the commands that wait on a node for an execution to come back.
	maxRecalls = 256
	// maxRelatives bounds the executions that come back for one command.
	maxRelatives = 1_000
	// recallTries bounds how often one command is tried: each time something that it needs may have
	// left State again.
	recallTries = 8
	// recallTime bounds the recall for a command whose caller does not wait.
	recallTime = 10 * time.Second
)

// Recaller takes commands to the log for those who know nothing of what has left State: it looks up
// there whether an idempotency key is taken, and brings back what a command is for.
type Recaller struct {
	next    *Proposer
	history *History
	replica *Replica
	log     *slog.Logger
	slots   chan struct{}
}

// NewRecaller gives the Recaller of a node.
func NewRecaller(p *Parts, log *slog.Logger) *Recaller {
	return &Recaller{next: p.Proposer, history: p.History, replica: p.Replica, log: log, slots: make(chan struct{}, maxRecalls)}
}

// Propose is that of the Proposer.
func (r *Recaller) Propose(ctx context.Context, c *fsm.Command) (fsm.Outcome, error) {
	if err := r.recall(ctx, revives(c.Body)); err != nil {
		return fsm.Outcome{}, err
	}
	c, err := r.searched(ctx, c)
	if err != nil {
		return fsm.Outcome{}, err
	}
	out, err := r.next.Propose(ctx, c)
	for range recallTries {
		if err != nil || !lacksSome(out.Result.Rejection) {
			break
		}
		// The leader may have answered before this node has applied what made it refuse.
		if _, err := r.replica.At(ctx, out.Position.Index); err != nil {
			return fsm.Outcome{}, err
		}
		found := false
		if c, found, err = r.provide(ctx, c, out.Result.Rejection); err != nil || !found {
			return out, err
		}
		out, err = r.next.Propose(ctx, c)
	}
	out.Result.Items = r.justLeft(ctx, out)
	return out, err
}

// justLeft gives the items of a Bulk, with those as busy that have left State since they were looked
// for: such are asked for again, and come back then. A request that is repeated is told the same.
func (r *Recaller) justLeft(ctx context.Context, out fsm.Outcome) []fsm.BulkItem {
	items := slices.Clone(out.Result.Items) // the machine's own are shared
	for i, item := range items {
		if !lacksSome(item.Rejection) {
			continue
		}
		v, err := r.replica.At(ctx, out.Position.Index)
		if err == nil {
			v, err = v.With(item.Exec, r.history.Past(ctx, v))
		}
		if _, is := v.Execution(item.Exec); is || err != nil { // an error of the call would hide what was done to the others
			items[i].Rejection = &fsm.Rejection{Code: fsm.Busy, Message: "execution " + item.Exec.String() + " is looked for on disk: ask again shortly"}
		}
	}
	return items
}

// ProposeAsync is that of the Proposer.
func (r *Recaller) ProposeAsync(c *fsm.Command, done func(fsm.Outcome, error)) {
	c, err := r.searched(context.Background(), c)
	if err != nil {
		done(fsm.Outcome{}, err)
		return
	}
	r.next.ProposeAsync(c, func(out fsm.Outcome, err error) {
		if err != nil || !lacksSome(out.Result.Rejection) {
			done(out, err)
			return
		}
		select {
		case r.slots <- struct{}{}:
		default:
			done(fsm.Outcome{}, &fsm.OverloadedError{Reason: "too many executions come back from history", RetryAfter: 100})
			return
		}
		go func() { // ends with its context
			defer func() { <-r.slots }()
			ctx, cancel := context.WithTimeout(context.Background(), recallTime)
			defer cancel()
			done(r.Propose(ctx, c))
		}()
	})
}

// lacksSome says whether the machine has refused a command for want of what may be outside of State.
func lacksSome(rej *fsm.Rejection) bool {
	return rej != nil && (rej.Code == fsm.Unsearched || rej.Code == fsm.NotFound && !rej.Exec.IsZero())
}

// provide sees to what a refused command needs, and reports whether it is worth another try.
func (r *Recaller) provide(ctx context.Context, c *fsm.Command, rej *fsm.Rejection) (next *fsm.Command, found bool, err error) {
	if rej.Exec.IsZero() {
		next, err = r.searched(ctx, c)
		return next, true, err
	}
	v := r.replica.View()
	if _, here := v.Execution(rej.Exec); here {
		return c, true, nil // it has come back meanwhile
	}
	k, err := r.history.Past(ctx, v).Kept(rej.Exec)
	if err != nil || k == nil {
		without := *c
		without.Outside = fsm.Outside{}
		return &without, err == nil && rej.Code == fsm.Unsearched, err
	}
	if _, deletes := c.Body.(*fsm.DeleteExecution); deletes && v.Recalled(k.Exec) == 0 {
		next := *c
		next.Outside, err = v.CopyEvidence(k)
		return &next, true, err
	}
	if again := revives(c.Body); len(again) > 0 { // its relatives may have left with it
		return c, true, r.recall(ctx, again)
	}
	return c, true, r.bring(ctx, v, k)
}

// Load implements builtin.Archive.
func (r *Recaller) Load(ctx context.Context, index uint64, id fsm.ExecID) (fsm.Outside, error) {
	v, err := r.replica.At(ctx, index)
	if err != nil {
		return fsm.Outside{}, err
	}
	found := fsm.Outside{At: v.Index(), Holder: id}
	if _, here := v.Execution(id); here {
		return found, nil
	}
	k, err := r.history.Past(ctx, v).Kept(id)
	if err != nil || k == nil {
		return fsm.Outside{At: v.Index()}, err
	}
	return found, r.bring(ctx, v, k)
}

// searched looks for the idempotency key of a start among the executions that have left State.
func (r *Recaller) searched(ctx context.Context, c *fsm.Command) (_ *fsm.Command, err error) {
	v := r.replica.View()
	key, needed := v.KeyToLookUp(c.Body)
	if !needed {
		return c, nil
	}
	next := *c
	next.Outside, err = r.Holder(ctx, v, key)
	return &next, err
}

// Holder implements builtin.Archive.
func (r *Recaller) Holder(ctx context.Context, v fsm.View, key fsm.StartKey) (fsm.Outside, error) {
	term := key.Term()
	cursor := r.history.Past(ctx, v).Scan(fsm.PastQuery{Any: [][]uint64{{term}}, Key: term, From: -1 << 63, To: 1<<63 - 1})
	defer cursor.Close()
	var newest fsm.ExecID
	for {
		k, err := cursor.Next()
		if err != nil || k == nil {
			return v.KeyEvidence(key, newest), err
		}
		if !fsm.HasKey(k, key.Definition, key.Key) {
			continue
		}
		if k.Exec.Compare(newest) > 0 {
			newest = k.Exec
		}
		if !fsm.MayHaveRestarted(k) { // the scan is by start time, so all that follow have lower ids
			return v.KeyEvidence(key, newest), nil
		}
	}
}

// revives gives the executions that a command lets run again: their relatives may go on with them.
func revives(b fsm.Body) []fsm.ExecID {
	switch b := b.(type) {
	case *fsm.RestartExecution:
		return []fsm.ExecID{b.Exec}
	case *fsm.RetryExecution:
		return []fsm.ExecID{b.Exec}
	case *fsm.RerunExecution:
		if !b.Task.IsZero() {
			return []fsm.ExecID{b.Task.Exec, b.Exec}
		}
		return []fsm.ExecID{b.Exec}
	case *fsm.Bulk:
		return b.IDs
	}
	return nil
}

// recall brings executions back that are not in State, and those that may go on with them.
func (r *Recaller) recall(ctx context.Context, ids []fsm.ExecID) error {
	if len(ids) == 0 {
		return nil
	}
	v := r.replica.View()
	if v.LastLeft() == 0 {
		return nil
	}
	past, shelf := r.history.Past(ctx, v), v.Shelf()
	seen := map[fsm.ExecID]bool{}
	for n := 0; n < len(ids) && n < fsm.MaxBulk+maxRelatives; n++ {
		id := ids[n]
		if seen[id] {
			continue
		}
		seen[id] = true
		e, here := v.Execution(id)
		if here && !e.Status.Terminal() {
			continue
		}
		if !here {
			k, err := past.Kept(id)
			if err != nil {
				return err
			}
			if k == nil {
				continue
			}
			if err := errors.Join(shelf.Lay(k), r.bring(ctx, v, k)); err != nil {
				return err
			}
		}
		ids = append(ids[:len(ids):len(ids)], shelf.Relatives(id)...)
	}
	return nil
}

// bring takes the commands to the log that bring an execution back.
func (r *Recaller) bring(ctx context.Context, v fsm.View, k *fsm.Kept) error {
	list, err := v.Recall(k)
	if err != nil {
		return err
	}
	for i, c := range list {
		for r.replica.View().Recalled(k.Exec) <= i {
			out, err := r.next.Propose(ctx, c)
			if err != nil {
				return err
			}
			rej := out.Result.Rejection
			if rej == nil {
				break
			}
			if rej.Code != fsm.Busy { // somebody has deleted it, or was quicker
				r.log.Info("execution did not come back", "execution", k.Exec.String(), "why", rej.Message)
				return nil
			}
			select {
			case <-time.After(readAgain):
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
	return nil
}
