package history

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/types"
)

// Quota is room for the newest of some executions.
type Quota struct {
	Number, Bytes uint64 // 0: however many
	// Cut is what Surplus finds: those that left State until then are too many. It is 0 when all have
	// room.
	Cut types.Micros

	number, bytes uint64
	next          Sum // what a block has for it
}

// Surplus finds what has no room in the quotas of executions; of gives that for a definition and
// status, nil for none. What has expired takes no room.
func (s *Store) Surplus(of func(definition string, status types.Status) *Quota, expired Expired) error {
	dead, died := map[copyKey]bool{}, map[*block]map[string]uint64{}
	falls, now := s.falls(), s.still()
	for _, e := range falls {
		dead[copyKey{e.what.Exec, e.what.Left}] = true
		if at, _ := place(now.blocks, e.what.Left); at > 0 && now.blocks[at-1].span.has(e.what.Left) {
			b := now.blocks[at-1]
			if died[b] == nil {
				died[b] = map[string]uint64{}
			}
			died[b][e.what.Definition+"\x00"+e.what.Status.String()]++
		}
	}
	each := func(r *record, bytes int) {
		if q := of(r.Definition, r.Status); q != nil && !dead[copyKey{r.Exec, r.Left}] && !expired(r.Definition, r.Status, r.LeftAt) {
			q.add(1, uint64(bytes), r.LeftAt)
		}
	}
	for _, items := range slices.Backward(now.fresh) {
		for _, i := range slices.Backward(items) {
			r := i.get()
			each(r, len(r.Body)/packed)
		}
	}
	for _, b := range slices.Backward(now.blocks) {
		if b.fit(of, died[b], expired) {
			continue
		}
		d, err := s.open(b)
		if err != nil {
			return err
		}
		for i := range slices.Backward(d.records) {
			each(&d.records[i], b.share(&d.records[i]))
		}
	}
	return nil
}

// fit counts a block by its head, unless some of it may have no room or may have expired.
func (h *head) fit(of func(string, types.Status) *Quota, died map[string]uint64, expired Expired) bool {
	for _, t := range h.tallies {
		if q := of(t.definition, t.status); q != nil {
			q.next = Sum{}
		}
	}
	for _, t := range h.tallies {
		q := of(t.definition, t.status)
		if q == nil || q.Cut != 0 || expired(t.definition, t.status, t.last) {
			continue
		}
		q.next.Number += t.number
		q.next.Bytes += int64(t.bytes)
		if expired(t.definition, t.status, t.first) || !q.has(uint64(q.next.Number), uint64(q.next.Bytes)) {
			return false
		}
	}
	for _, t := range h.tallies {
		if q := of(t.definition, t.status); q != nil && !expired(t.definition, t.status, t.last) {
			n := uint64(t.number)
			live := n - min(n, died[t.definition+"\x00"+t.status.String()])
			q.add(live, uint64(t.bytes)*live/n, t.first)
		}
	}
	return true
}

func (q *Quota) has(number, bytes uint64) bool {
	return (q.Number == 0 || q.number+number <= q.Number) && (q.Bytes == 0 || q.bytes+bytes <= q.Bytes)
}

// add takes the next older ones, of which one that has no room comes alone, with when it left.
func (q *Quota) add(number, bytes uint64, left types.Micros) {
	switch {
	case q.Cut != 0 || number == 0:
	case q.has(number, bytes):
		q.number, q.bytes = q.number+number, q.bytes+bytes
	default:
		q.Cut = left
	}
}
