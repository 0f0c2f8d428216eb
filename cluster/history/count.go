package history

import (
	"github.com/pawlhq/pawl/fsm/types"
)

// Sum is a number of executions and their approximate size on disk.
type Sum struct {
	Number int
	Bytes  int64
	// Inexact means that a block could not be read, so that the numbers may be wrong.
	Inexact bool
}

// packed is the approximate compression ratio. It is used to estimate the disk space of unwritten executions.
const packed = 4

// Count counts the unexpired executions that were archived as of an index and have the given status and scoped
// definition. A zero status matches all, and an empty name all definitions of its namespace. Count ignores holes.
func (s *Store) Count(at uint64, status types.Status, definition string, expired Expired) Sum {
	namespace, plain := types.Unscope(definition)
	return s.countUnchanged(count{at: at, expired: expired, is: func(name string, st types.Status) bool {
		n, _ := types.Unscope(name)
		return (status == 0 || st == status) && (plain == "" && n == namespace || name == definition)
	}})
}

// CountAll is Count for all executions of all namespaces.
func (s *Store) CountAll(at uint64, expired Expired) Sum {
	return s.countUnchanged(count{at: at, expired: expired, is: func(string, types.Status) bool { return true }})
}

// countUnchanged counts again if the files have changed meanwhile.
func (s *Store) countUnchanged(c count) Sum {
	for tries := 3; ; tries-- {
		generation := s.Generation()
		if sum := s.count(c); generation == s.Generation() || tries == 0 {
			return sum
		}
	}
}

func (s *Store) count(c count) Sum {
	at, now := c.at, s.readView()
	for _, items := range now.fresh {
		for _, i := range items {
			if i.left <= at {
				r := i.get()
				c.add(r, r.diskBytes())
			}
		}
	}
	for _, g := range s.groups.of(now.blocks) {
		if !c.whole(&g.head) {
			s.countBlocks(&c, g.blocks)
		}
	}
	copies, complete := s.deadCopies()
	c.sum.Inexact = c.sum.Inexact || !complete
	for _, d := range copies {
		if d.at <= at && c.wants(d.target) {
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
		d, err := s.open(b)
		if err != nil {
			c.sum.Inexact = true
			continue
		}
		for i := range d.records {
			c.add(&d.records[i], b.share(&d.records[i]))
		}
	}
}

// count is the state of a running Count.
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

// whole counts a block or a group from its head. It reports false if the head is not sufficient.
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

// share returns the approximate disk space of one execution in the block.
func (h *head) share(r *record) int {
	for _, t := range h.tallies {
		if t.definition == r.Definition && t.status == r.Status {
			return t.bytes / t.number
		}
	}
	return 0
}
