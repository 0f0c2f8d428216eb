package history

import (
	"cmp"
	"errors"
	"math"
	"slices"

	"github.com/pawlhq/pawl/fsm/types"
)

// Quota limits a set of executions to its newest members.
type Quota struct {
	Number, Bytes uint64 // 0 means no limit
	// Cut is the result of Surplus: the executions whose LeftAt is at or before it exceed the quota. It is
	// 0 when all fit.
	Cut types.Micros
}

// share is some executions that count against a quota: one, or those of a tally of a block.
type share struct {
	first, last   types.Micros
	number, bytes uint64
	expiring      bool // some of them have expired, so number and bytes are upper bounds
	block         *block
	kind          kind
}

// Surplus sets Cut of the quotas that of returns for a definition and status; nil means no quota. Expired
// executions do not count. Executions are not archived in the order of their age, so Surplus narrows down the cut
// by the heads, and reads only the blocks around it.
func (s *Store) Surplus(of func(definition string, status types.Status) *Quota, expired Expired) error {
	c, complete := s.cullOf(Retention{Expired: expired, At: math.MaxUint64})
	if !complete {
		return errors.New("count archived executions: a block is damaged")
	}
	dead := map[*block]map[kind]int{}
	for _, d := range c.dead {
		if dead[d.block] == nil {
			dead[d.block] = map[kind]int{}
		}
		dead[d.block][d.kind]++
	}
	now, shares := s.readView(), map[*Quota][]share{}
	for _, items := range now.fresh {
		for _, i := range items {
			r := i.get()
			if q := of(r.Definition, r.Status); q != nil && s.isLive(r, math.MaxUint64, expired) {
				shares[q] = append(shares[q], share{first: r.LeftAt, last: r.LeftAt, number: 1, bytes: uint64(r.diskBytes())})
			}
		}
	}
	for _, b := range now.blocks {
		for _, t := range b.tallies {
			k := kind{t.definition, t.status}
			live := t.number - dead[b][k]
			if q := of(t.definition, t.status); q != nil && live > 0 && !expired(t.definition, t.status, t.last) {
				shares[q] = append(shares[q], share{first: t.first, last: t.last, number: uint64(live), bytes: uint64(t.bytes / t.number * live),
					expiring: expired(t.definition, t.status, t.first), block: b, kind: k})
			}
		}
	}
	for q, all := range shares {
		if err := s.findCut(q, all, expired); err != nil {
			return err
		}
	}
	return nil
}

func (s *Store) findCut(q *Quota, all []share, expired Expired) error {
	latest := q.overflow(all, func(x share) types.Micros { return x.last })
	if latest == 0 {
		return nil
	}
	certain := slices.DeleteFunc(slices.Clone(all), func(x share) bool { return x.expiring })
	earliest := q.overflow(certain, func(x share) types.Micros { return x.first })
	var exact []share
	for _, x := range all {
		switch {
		case x.last < earliest:
		case x.block == nil || x.first > latest && !x.expiring:
			exact = append(exact, x)
		default:
			d, err := s.open(x.block)
			if err != nil {
				return err
			}
			for i := range d.records {
				if r := &d.records[i]; x.kind == (kind{r.Definition, r.Status}) && s.isLive(r, math.MaxUint64, expired) {
					exact = append(exact, share{first: r.LeftAt, last: r.LeftAt, number: 1, bytes: uint64(x.block.share(r))})
				}
			}
		}
	}
	q.Cut = q.overflow(exact, func(x share) types.Micros { return x.last })
	return nil
}

// overflow adds shares from the newest on, and returns the time of the first that does not fit, or 0.
func (q *Quota) overflow(all []share, time func(share) types.Micros) types.Micros {
	slices.SortFunc(all, func(a, b share) int { return cmp.Compare(time(b), time(a)) })
	var number, bytes uint64
	for _, x := range all {
		number, bytes = number+x.number, bytes+x.bytes
		if q.Number != 0 && number > q.Number || q.Bytes != 0 && bytes > q.Bytes {
			return time(x)
		}
	}
	return 0
}
