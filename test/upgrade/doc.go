// Package upgrade tests rolling upgrades from each released version to this one, and back, while
// clients and workers of both versions are at work. The test checks that nothing acknowledged is lost
// or done twice, that no call is refused, that archived history and its backup stay complete, and that
// a node with the older version is refused once it can no longer take part.
//
// `make upgrade` builds the released versions from the repository's history and caches the binaries.
// All versions are built with limits so small that a returning node needs a snapshot. The package also
// records the fixtures of released data that the tests of cmd/pawl open; Ledger is for those tests.
package upgrade
