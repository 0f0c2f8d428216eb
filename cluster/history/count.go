package history

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/types"
)

// Sum is how many executions there are, and about how many bytes they take on the disk.
type Sum struct {
	Number int
	Bytes  int64
}

// packed is how many times smaller an execution is on the disk than in memory, about: what is not
// written yet is counted by that.
const packed = 4

// Count says how many executions were outside State at an index, of one status and definition, or
// of any where these are zero, but for those that have expired. It knows nothing of holes.
func (s *Store) Count(at uint64, status types.Status, definition string, expired Expired) Sum {
	c := count{at: at, expired: expired, is: func(name string, st types.Status) bool {
		return (status == 0 || st == status) && (definition == "" || name == definition)
	}}
	now := s.still()
	for _, items := range now.fresh {
		for _, i := range items {
			if i.left <= at {
				r := i.get()
				c.add(r, len(r.Body)/packed)
			}
		}
	}
	for _, g := range s.groups.of(now.blocks) {
		if !c.whole(&g.head) {
			s.countBlocks(&c, g.blocks)
		}
	}
	for _, fall := range s.falls() {
		if fall.at <= at && c.wants(fall.what) {
			c.sum.Number--
		}
	}
	return c.sum
}

func (s *Store) countBlocks(c *count, blocks []*block) {
	for _, b := range blocks {
		if b.span.From >= c.at || c.whole(&b.head) {
			continue
		}
		if d, err := s.open(b); err == nil {
			for i := range d.records {
				c.add(&d.records[i], b.share(&d.records[i]))
			}
		}
	}
}

// count is a Count under way.
type count struct {
	at      uint64
	is      func(definition string, status types.Status) bool
	expired Expired
	sum     Sum
}

func (c *count) wants(r *record) bool {
	return r.Left <= c.at && c.is(r.Definition, r.Status) && !c.expired(r.Definition, r.Status, r.LeftAt)
}

func (c *count) add(r *record, bytes int) {
	if c.wants(r) {
		c.sum.Number++
		c.sum.Bytes += int64(bytes)
	}
}

// whole counts a block or a group by what its head says, unless that does not do.
func (c *count) whole(b *head) bool {
	if b.span.To > c.at {
		return false
	}
	sum := c.sum
	for _, t := range b.tallies {
		switch {
		case !c.is(t.definition, t.status), c.expired(t.definition, t.status, t.last):
		case c.expired(t.definition, t.status, t.first):
			return false
		default:
			sum.Number += t.number
			sum.Bytes += int64(t.bytes)
		}
	}
	c.sum = sum
	return true
}

// share is about what an execution takes of the block in the file.
func (h *head) share(r *record) int {
	for _, t := range h.tallies {
		if t.definition == r.Definition && t.status == r.Status {
			return t.bytes / t.number
		}
	}
	return 0
}

// ended is a copy that holds no more, with the index from which on it does not.
type ended struct {
	at   uint64
	what *record
	by   *fall
}

// falls gives every copy that came back or was deleted. Each is sought once, in the order of ids,
// in which neighbours are in one block.
func (s *Store) falls() (all []ended) {
	type sought struct {
		exec types.ExecID
		of   *fall
	}
	var open []sought
	s.mu.Lock()
	for id, falls := range s.backs {
		for _, f := range falls {
			if !f.sought {
				open = append(open, sought{id, f})
			} else if f.what != nil {
				all = append(all, ended{f.at, f.what, f})
			}
		}
	}
	s.mu.Unlock()
	slices.SortFunc(open, func(a, b sought) int { return a.exec.Compare(b.exec) })
	for _, o := range open {
		what, err := s.newest(o.exec, o.of.at-1)
		if err != nil {
			continue // it is sought again
		}
		if what != nil && !s.shown(what, o.of.at-1) {
			what = nil // an earlier entry ended it
		}
		if what != nil {
			what = &record{Kept: types.Kept{Exec: what.Exec, Left: what.Left, Definition: what.Definition, Status: what.Status, LeftAt: what.LeftAt}}
			all = append(all, ended{o.of.at, what, o.of})
		}
		s.mu.Lock()
		o.of.what, o.of.sought = what, len(clip(s.missing, Range{0, o.of.at})) == 0
		s.mu.Unlock()
	}
	return all
}
