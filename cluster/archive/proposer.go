package archive

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/syncx"
)

const (
	// maxWaiting bounds the commands of ProposeAsync that wait for the archive.
	maxWaiting = 256
	// maxRelatives bounds the executions that are loaded for one command.
	maxRelatives = 1_000
	// maxTries bounds how often one command is proposed: its evidence may be outdated each time.
	maxTries = 8
	// asyncTimeout bounds the work for a command whose caller does not wait.
	asyncTimeout = 10 * time.Second
	// busyPause is the wait while State purges or loads the same execution.
	busyPause = 20 * time.Millisecond
)

// Proposer proposes commands for callers that know nothing of the archive. It looks up idempotency keys,
// and loads the executions that a command names. Its methods may be called concurrently.
type Proposer struct {
	node    Node
	archive *Archive
	slots   chan struct{}
}

// NewProposer returns a Proposer for the node of an Archive.
func NewProposer(a *Archive) *Proposer {
	return &Proposer{node: a.node, archive: a, slots: make(chan struct{}, maxWaiting)}
}

// Propose returns once the command is applied, as Node.Propose does.
func (p *Proposer) Propose(ctx context.Context, c *fsm.Command) (fsm.Outcome, error) {
	if err := p.loadFamilies(ctx, revives(c.Body)); err != nil {
		return fsm.Outcome{}, err
	}
	c, err := p.withKeyEvidence(ctx, c)
	if err != nil {
		return fsm.Outcome{}, err
	}
	out, err := p.node.Propose(ctx, c)
	for range maxTries {
		if err != nil || !needsArchive(out.Result.Rejection) {
			break
		}
		// The leader may have responded before this node applied the entry that caused the rejection.
		if _, err := p.node.At(ctx, out.Position.Index); err != nil {
			return fsm.Outcome{}, err
		}
		found := false
		if c, found, err = p.provide(ctx, c, out.Result.Rejection); err != nil || !found {
			return out, err
		}
		out, err = p.node.Propose(ctx, c)
	}
	out.Result.Items = p.retryArchived(ctx, out)
	return out, err
}

// retryArchived returns the items of a Bulk. It marks an item as busy if its execution was archived again after it
// was loaded, so that the caller retries it. A repeated request gets the same response.
func (p *Proposer) retryArchived(ctx context.Context, out fsm.Outcome) []fsm.BulkItem {
	items := slices.Clone(out.Result.Items) // the state machine shares its slice
	for i, item := range items {
		if !needsArchive(item.Rejection) {
			continue
		}
		v, err := p.node.At(ctx, out.Position.Index)
		if err == nil {
			v, err = v.With(item.Exec, p.archive.Past(ctx, v))
		}
		// Failing the call would hide the results of the other items.
		if _, is := v.Execution(item.Exec); is || err != nil {
			items[i].Rejection = &fsm.Rejection{Code: fsm.Busy, Message: "execution " + item.Exec.String() + " is being looked up in the archive; try again shortly"}
		}
	}
	return items
}

// ProposeAsync calls done once the command is applied, as Node.ProposeAsync does. It never waits for a peer.
func (p *Proposer) ProposeAsync(c *fsm.Command, done func(fsm.Outcome, error)) {
	if _, needed := p.node.View().KeyToLookUp(c.Body); needed {
		if len(p.archive.current().gaps) > 0 {
			p.inBackground(c, done)
			return
		}
		var err error
		if c, err = p.withKeyEvidence(context.Background(), c); err != nil {
			done(fsm.Outcome{}, err)
			return
		}
	}
	p.node.ProposeAsync(c, func(out fsm.Outcome, err error) {
		if err == nil && needsArchive(out.Result.Rejection) {
			p.inBackground(c, done)
		} else {
			done(out, err)
		}
	})
}

func (p *Proposer) inBackground(c *fsm.Command, done func(fsm.Outcome, error)) {
	select {
	case p.slots <- struct{}{}:
	default:
		done(fsm.Outcome{}, &fsm.OverloadedError{Reason: "too many calls are waiting for the archive", RetryAfter: 100})
		return
	}
	go func() { // ends with its context
		defer func() { <-p.slots }()
		ctx, cancel := context.WithTimeout(context.Background(), asyncTimeout)
		defer cancel()
		done(p.Propose(ctx, c))
	}()
}

// needsArchive reports whether the archive could turn a rejection into another answer.
func needsArchive(rej *fsm.Rejection) bool {
	return rej != nil && (rej.Code == fsm.Unsearched || rej.Code == fsm.NotFound && !rej.Exec.IsZero())
}

// provide looks up or loads the data that a rejected command needs, and reports whether a retry may succeed.
func (p *Proposer) provide(ctx context.Context, c *fsm.Command, rej *fsm.Rejection) (next *fsm.Command, found bool, err error) {
	if rej.Exec.IsZero() {
		next, err = p.withKeyEvidence(ctx, c)
		return next, true, err
	}
	v := p.node.View()
	if _, here := v.Execution(rej.Exec); here {
		return c, true, nil // it was loaded meanwhile
	}
	k, err := p.archive.Past(ctx, v).Kept(rej.Exec)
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
	if again := revives(c.Body); len(again) > 0 { // its relatives may be archived too
		return c, true, p.loadFamilies(ctx, again)
	}
	return c, true, p.load(ctx, v, k)
}

// Load implements builtin.Archive.
func (p *Proposer) Load(ctx context.Context, index uint64, id fsm.ExecID) (fsm.Outside, error) {
	v, err := p.node.At(ctx, index)
	if err != nil {
		return fsm.Outside{}, err
	}
	found := fsm.Outside{At: v.Index(), Holder: id}
	if _, here := v.Execution(id); here {
		return found, nil
	}
	k, err := p.archive.Past(ctx, v).Kept(id)
	if err != nil || k == nil {
		return fsm.Outside{At: v.Index()}, err
	}
	return found, p.load(ctx, v, k)
}

// withKeyEvidence looks up the idempotency key of a command, if its outcome depends on the archive.
func (p *Proposer) withKeyEvidence(ctx context.Context, c *fsm.Command) (_ *fsm.Command, err error) {
	v := p.node.View()
	key, needed := v.KeyToLookUp(c.Body)
	if !needed {
		return c, nil
	}
	next := *c
	next.Outside, err = p.Holder(ctx, v, key)
	return &next, err
}

// Holder implements builtin.Archive.
func (p *Proposer) Holder(ctx context.Context, v fsm.View, key fsm.StartKey) (fsm.Outside, error) {
	term := key.Term()
	cursor := p.archive.Past(ctx, v).Scan(fsm.PastQuery{Any: [][]uint64{{term}}, Key: term, Definitions: []string{key.Definition}, From: -1 << 63, To: 1<<63 - 1})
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

// revives returns the executions that a command may run again. Their relatives may continue with them.
func revives(b fsm.Body) []fsm.ExecID {
	_, load := fsm.Reopens(b)
	return load
}

// loadFamilies loads executions, and the relatives that may continue with them.
func (p *Proposer) loadFamilies(ctx context.Context, ids []fsm.ExecID) error {
	if len(ids) == 0 {
		return nil
	}
	v := p.node.View()
	if v.LastLeft() == 0 {
		return nil
	}
	past, shelf := p.archive.Past(ctx, v), v.Shelf()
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
			if err := errors.Join(shelf.Lay(k), p.load(ctx, v, k)); err != nil {
				return err
			}
		}
		ids = append(ids[:len(ids):len(ids)], shelf.Relatives(id)...)
	}
	return nil
}

// load restores an execution that is archived as of a View. It is not an error if the execution was deleted
// meanwhile.
func (p *Proposer) load(ctx context.Context, v fsm.View, k *fsm.Kept) error {
	for try := 1; ; try++ {
		out, err := p.sendParts(ctx, v, k)
		rej := out.Result.Rejection
		if err != nil || rej == nil {
			return err
		}
		switch {
		case rej.Code != fsm.Unsearched && rej.Code != fsm.Busy:
			return rej
		case rej.Code == fsm.Unsearched && try >= maxTries:
			return &fsm.OverloadedError{Reason: "the archive changes faster than an execution can be loaded", RetryAfter: 100}
		case rej.Code == fsm.Busy && !syncx.Sleep(ctx, busyPause):
			return ctx.Err()
		}
		if v, err = p.node.At(ctx, out.Position.Index); err != nil {
			return err
		}
		if _, here := v.Execution(k.Exec); here {
			return nil
		}
		if k, err = p.archive.Past(ctx, v).Kept(k.Exec); err != nil || k == nil {
			return err
		}
	}
}

// sendParts proposes the parts of an execution that State lacks, up to the first rejection.
func (p *Proposer) sendParts(ctx context.Context, v fsm.View, k *fsm.Kept) (out fsm.Outcome, err error) {
	parts, err := v.Recall(k)
	if err != nil {
		return out, err
	}
	for _, c := range parts[min(v.Recalled(k.Exec), len(parts)-1):] {
		if out, err = p.node.Propose(ctx, c); err != nil || out.Result.Rejection != nil {
			break
		}
	}
	return out, err
}
