package table

import (
	"cmp"
	"slices"
	"testing"
)

type frozenCopy struct{ keys, vals []int }

func freezeCopy(keys, vals []int, _ uint64) Frozen[int, int] {
	return frozenCopy{slices.Clone(keys), slices.Clone(vals)}
}

func (z frozenCopy) Thaw() (keys, vals []int) { return slices.Clone(z.keys), slices.Clone(z.vals) }

func (z frozenCopy) Get(k int) (int, bool) {
	if i, found := slices.BinarySearch(z.keys, k); found {
		return z.vals[i], true
	}
	return 0, false
}

func TestFreezeReachesEveryLeafInBoundedSteps(t *testing.T) {
	const size = 3 * fanout * fanout
	tree := New[int, int](cmp.Compare[int])
	var rows []row
	for k := range size {
		Set(tree, k, -k)
		rows = append(rows, row{k, -k})
	}
	for next, more := 0, true; more; {
		leaves := 0
		next, more = Freeze(tree, next, 1, func(keys, vals []int, gen uint64) Frozen[int, int] {
			leaves++
			return freezeCopy(keys, vals, gen)
		})
		if leaves != 1 {
			t.Fatalf("got %d leaves in the step before key %d, want 1", leaves, next)
		}
	}
	same(t, Read(tree), rows, size/2)
	ordinary := func() []row {
		return collect(FromExcept(Read(tree), 0, func(any) bool { return true }))
	}
	if got := ordinary(); got != nil {
		t.Errorf("got %d rows in ordinary leaves, want none", len(got))
	}
	Set(tree, fanout, -fanout)
	if got, want := ordinary(), rows[fanout:2*fanout]; !slices.Equal(got, want) {
		t.Errorf("got the ordinary rows %v after a write, want %v", got, want)
	}
}

func TestFrozenLeafCanBecomeTheRoot(t *testing.T) {
	tree := New[int, int](cmp.Compare[int])
	var rows []row
	for k := range fanout + 1 {
		Set(tree, k, k)
		rows = append(rows, row{k, k})
	}
	Freeze(tree, 0, 2*fanout, freezeCopy)
	Delete(tree, fanout)
	same(t, Read(tree), rows[:fanout], 1)
}
