package history

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// TestQuotasKeepTheNewest compares the result of Surplus with a walk over all executions.
func TestQuotasKeepTheNewest(t *testing.T) {
	r := rand.New(rand.NewPCG(seed.Of(t), 3))
	s := open(t, small(t.TempDir()))
	var all []*types.Kept // oldest first
	made := 0
	for index := uint64(1); index <= 600; index++ {
		var e entry
		for range r.IntN(4) {
			made++
			k := kept(made, index)
			k.Left, k.LeftAt = index, types.Micros(made)
			if r.IntN(3) == 0 { // executions are not archived in the order of their age
				other := r.IntN(made)
				k.LeftAt = types.Micros(max(1, made-other%40))
			}
			all, e.left = append(all, k), append(e.left, k)
		}
		if len(all) > 100 && r.IntN(5) == 0 {
			at := r.IntN(90)
			e.back = append(e.back, all[at].Exec)
			all = slices.Delete(all, at, at+1)
		}
		e.add(t, s, index)
	}
	slices.SortFunc(all, func(a, b *types.Kept) int { return int(a.LeftAt - b.LeftAt) })
	for range 200 {
		number, before := 1+r.IntN(len(all)), types.Micros(r.IntN(300))
		expired := func(definition string, _ types.Status, left types.Micros) bool {
			return definition == "orders-1" && left < before
		}
		one, rest := &Quota{Number: uint64(number)}, &Quota{Number: uint64(number / 2)}
		of := func(definition string, status types.Status) *Quota {
			switch {
			case definition == "orders-2":
				return nil
			case status == types.Failed:
				return one
			}
			return rest
		}
		if err := s.Surplus(of, expired); err != nil {
			t.Fatal(err)
		}
		for _, q := range []*Quota{one, rest} {
			want, room := types.Micros(0), int(q.Number)
			if q.Number == 0 {
				continue
			}
			for _, k := range slices.Backward(all) {
				if of(k.Definition, k.Status) != q || expired(k.Definition, k.Status, k.LeftAt) {
					continue
				}
				if room--; room < 0 {
					want = k.LeftAt
					break
				}
			}
			if q.Cut != want {
				t.Fatalf("the newest %d: cut at %d, want %d", q.Number, q.Cut, want)
			}
		}
	}
}

func TestQuotaOfBytesIsThatOfTheDisk(t *testing.T) {
	seed.SkipIfShort(t)
	s := open(t, Options{Dir: t.TempDir()})
	for index := uint64(1); index <= 20_000; index++ {
		k := kept(int(index), index)
		k.Left, k.LeftAt, k.Body = index, types.Micros(index), fmt.Append(k.Body, rand.Perm(200))
		entry{left: []*types.Kept{k}}.add(t, s, index)
	}
	if err := s.Sync(t.Context(), 20_000); err != nil {
		t.Fatal(err)
	}
	all := s.Count(20_000, 0, "", Never)
	if used := s.Usage().Bytes; all.Bytes > used || 2*all.Bytes < used {
		t.Errorf("executions take %d bytes of %d on the disk", all.Bytes, used)
	}
	half := &Quota{Bytes: uint64(all.Bytes / 2)}
	if err := s.Surplus(func(string, types.Status) *Quota { return half }, Never); err != nil {
		t.Fatal(err)
	}
	if half.Cut < 9_900 || half.Cut > 10_100 {
		t.Errorf("half of the bytes leaves what left after %d, want about 10000", half.Cut)
	}
}
