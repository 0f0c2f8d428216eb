package history

import (
	"github.com/pawlhq/pawl/fsm/types"
)

// Sum is how many executions there are, and about how many bytes they take on the disk.
type Sum struct {
	Number int
	Bytes  int64
	// Inexact means that a block could not be read, so that the numbers may be wrong.
	Inexact bool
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
	for tries := 3; ; tries-- {
		generation := s.Generation()
		if sum := s.count(c); generation == s.Generation() || tries == 0 {
			return sum
		}
	}
}

func (s *Store) count(c count) Sum {
	at, now := c.at, s.still()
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
