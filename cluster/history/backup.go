package history

import (
	"slices"
	"sync"
	"time"

	"github.com/pawlhq/pawl/fsm/types"
)

// Hold suspends Trim until release is called, or for limit at most. A backup uses it to export the
// executions that are deleted or expire while it runs. Erase is not suspended.
func (s *Store) Hold(limit time.Duration) (release func()) {
	s.holds.Add(1)
	end := sync.OnceFunc(func() { s.holds.Add(-1) })
	timer := time.AfterFunc(limit, end)
	return func() {
		timer.Stop()
		end()
	}
}

// Executions returns the number of executions in a part that Export or ReadPart has returned.
func (p Part) Executions() (n int) {
	_, rows, _, _ := readPart(p.Data)
	for _, r := range rows {
		h, _ := decodeHead(r.from, r.head, func([]byte) string { return "" })
		n += h.number
	}
	return n
}

// CountLive returns, for each range, the number of executions that ExportLive would export as of an
// index. The ranges must not go beyond that index. Blocks that cannot be read count as empty.
func (s *Store) CountLive(ranges []Range, at uint64, expired Expired) []int {
	copies, _ := s.deadCopies()
	var dead []uint64 // the indexes at which the copies with a tombstone were archived
	for _, f := range copies {
		if f.at <= at && !expired(f.target.Definition, f.target.Status, f.target.LeftAt) {
			dead = append(dead, f.target.Left)
		}
	}
	slices.Sort(dead)
	now := s.readView()
	counts := make([]int, len(ranges))
	for i, r := range ranges {
		first, _ := slices.BinarySearch(dead, r.From+1)
		end, _ := slices.BinarySearch(dead, r.To+1)
		counts[i] = s.countUnexpired(now, r, expired) - (end - first)
	}
	return counts
}

func (s *Store) countUnexpired(now readView, r Range, expired Expired) int {
	c := count{at: r.To, expired: expired, is: func(string, types.Status) bool { return true }}
	for _, items := range now.fresh {
		for _, i := range items {
			if r.has(i.left) {
				c.add(i.get(), 0)
			}
		}
	}
	first, _ := searchBlocks(now.blocks, r.From)
	for _, b := range now.blocks[max(first-1, 0):] {
		if b.span.From >= r.To {
			break
		}
		if b.number == 0 || b.span.To <= r.From || b.span.From >= r.From && c.whole(&b.head) {
			continue
		}
		if d, err := s.open(b); err == nil {
			for i := range d.records {
				if r.has(d.records[i].Left) {
					c.add(&d.records[i], 0)
				}
			}
		}
	}
	return c.sum.Number
}
