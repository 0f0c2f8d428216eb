// Package worker dispatches tasks to workers, and turns their reports into commands. Service serves the worker streams.
// It renews the leases of a worker while bytes arrive, suspends dispatch when they stop, and returns the leases that
// did not reach their worker.
//
// Package service uses Poll and the functions for reports, so that unary calls and streams behave alike.
package worker
