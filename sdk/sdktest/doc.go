// Package sdktest runs a real Pawl cluster inside a Go test, with a clock that the test can
// advance. Like sdk and proto/gen, it is public API.
//
// Start returns a Cluster of one, three or five nodes on loopback, each with its own in-memory
// data directory. The nodes run the production code, including the Raft log, the state machine and
// the network protocol. StartSecure adds TLS, access control and encryption.
//
// Serve starts a cluster and serves the declared durable functions. It fails the test if a function
// stalls or is not deterministic. Run, Wait and Skip skip time while no task is ready or leased.
// Explore runs a function once for each point at which it can crash, be canceled, or have a step fail or time out.
//
// Cluster time passes normally, and Advance skips ahead, so a retry after one hour takes
// milliseconds. Timers that become due fire in order. Only the cluster's clock and pawl.Now skip: workers,
// clients, elections and connections use real time. A handler that is running while an hour is
// skipped therefore loses its lease, if its response timeout is shorter.
//
// A test can inject node crashes (Kill, Restart) and lost responses (LoseNextCompletion). Lost
// responses affect only the connections of Cluster.Client, so the workers under test must use that
// client.
//
// Call the methods of a Cluster from the test's goroutine, because they stop the test if the
// cluster does not respond. Kill, KillLeader, Restart, Leader, CrashAfter and LoseNextCompletion
// may also be called from other goroutines.
package sdktest
