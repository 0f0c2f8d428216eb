//go:build unix

package ledger_test

import "testing"

// runReleases runs the family releases. Its scripted cases are chooseCases(t, releases.Cases()).
func runReleases(t *testing.T, language string, seeds []uint64) {
	t.Fatalf("the family releases has no programs in %s for its %d seeds", language, len(seeds))
}
