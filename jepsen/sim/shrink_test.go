package sim

import "testing"

// shrink removes faults and operations from a failing scenario as long as it still fails in any way. It runs at most
// tries scenarios, and returns the smallest failing one with its error.
func shrink(t *testing.T, sc scenario, wrong mistake, err error, tries int) (scenario, error) {
	fails := func(smaller scenario) bool {
		if tries--; tries < 0 {
			return false
		}
		_, now := run(t, smaller, wrong)
		if now == nil {
			return false
		}
		sc, err = smaller, now
		return true
	}
	for before := -1; before != len(sc.ops)+len(sc.faults); {
		before = len(sc.ops) + len(sc.faults)
		less(sc.faults, func(fs []fault) bool {
			smaller := sc
			smaller.faults = fs
			return fails(smaller)
		})
		less(sc.ops, func(os []operation) bool {
			smaller := sc
			smaller.ops = os
			return fails(smaller)
		})
	}
	for _, change := range []func(*scenario){
		func(s *scenario) { s.streams = false },
		func(s *scenario) { s.snapshots = 1000 },
	} {
		smaller := sc
		change(&smaller)
		fails(smaller)
	}
	return sc, err
}

// less removes chunks from a list, largest first, as long as does returns true for the remainder.
func less[T any](list []T, does func([]T) bool) {
	for size := (len(list) + 1) / 2; size > 0; size /= 2 {
		for from := 0; from < len(list); {
			rest := append(list[:from:from], list[min(len(list), from+size):]...)
			if does(rest) {
				list = rest
			} else {
				from += size
			}
		}
	}
}
