// Package upgrade tests rolling upgrades from released versions to this one, and back, while
// clients and workers of both versions are at work. The test checks that nothing acknowledged is lost
// or done twice, that no call is refused, that archived history and its backup stay complete, and that
// a node with the older version is refused once it can no longer take part.
// Since 0.3.0, it also keeps functions of the released SDKs open during the upgrade, and checks that policies stay in force.
// Some of these functions are compensating or canceled. Both the released and the current SDKs must finish them.
// Since 0.4.0, the same applies to entities, requests, callbacks and agents, and recordings must replay in both directions.
// Since 0.5.0, it also applies to pinned builds, parked calls, functions with rounds, and failed batches.
// Since 0.6.0, it also applies to forward-only functions in two namespaces, and to forward-only agents.
//
// `make upgrade` starts from the oldest and the last release, and RELEASES selects others. It builds them from the
// repository's history into bin/upgrade, with limits so small that a returning node needs a snapshot.
//
// The tests of cmd/pawl open the recorded data of every release, and check it with Ledger, OpenWork and ForwardWork.
// `make upgrade-recorded` finishes the recorded functions and agents that need Python or Node.
// `make upgrade-fixtures RELEASE=VERSION` records that data.
package upgrade
