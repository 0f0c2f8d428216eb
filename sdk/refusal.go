package pawl

import (
	"cmp"
	"errors"
	"time"

	"connectrpc.com/connect"
)

const (
	// credentialWait is how long a worker with renewable credentials keeps reconnecting after the cluster
	// has refused them. It covers the update of a mounted Kubernetes secret, which takes up to two minutes.
	credentialWait = 5 * time.Minute
	// startWait is how long a worker that has never been connected retries inconclusive errors. It covers the restart
	// of a proxy, and delays the report of a real misconfiguration.
	startWait = 5 * time.Second
	// acceptedAfter is the lifetime from which a stream counts as accepted. A node refuses a stream sooner,
	// and sends no message to confirm one.
	acceptedAfter = lookTime + tryTime
)

// refusals decides whether a worker retries after an error that would end an ordinary call. It tracks the consecutive
// attempts of one registration or one lane.
type refusals struct {
	client  *Client
	health  *health
	message string // of the warning for a failed attempt

	since    time.Time // of the first inconclusive error
	deniedAt time.Time // of the first denial
	denials  int

	warnedAt time.Time
	failures int // since warnedAt
}

// attempted starts the timeouts again if the attempt that has just ended was not refused promptly.
func (r *refusals) attempted(began time.Time) {
	if time.Since(began) > acceptedAfter {
		r.since, r.denials = time.Time{}, 0
	}
}

// tolerate reports whether the worker should try again after err.
func (r *refusals) tolerate(err error) bool {
	wasConnected := r.health.wasConnected.Load()
	if isDenial(err) && (r.client.credentials.renewable() || wasConnected && isInconclusive(err)) {
		return r.tolerateDenial(err)
	}
	r.since, r.denials = cmp.Or(r.since, time.Now()), 0
	if !isInconclusive(err) || !wasConnected && time.Since(r.since) >= startWait {
		return false
	}
	r.warn(err)
	r.health.lastRefusal.Store(&err)
	return true
}

// tolerateDenial does not log the first denial, because a stream also ends when its token expires after a rotation.
func (r *refusals) tolerateDenial(err error) bool {
	credentials := r.client.credentials
	credentials.renewed(credentials.current.Load())
	switch r.denials++; r.denials {
	case 1:
		r.deniedAt = time.Now()
	case 2:
		r.client.log.Error("the cluster refuses this worker; retrying until its credential is replaced", "timeout", credentialWait, "err", err)
	}
	return time.Since(r.deniedAt) < credentialWait
}

// warn logs a failed attempt, at most once in complainEvery.
func (r *refusals) warn(err error) {
	if r.failures++; time.Since(r.warnedAt) >= complainEvery {
		r.client.log.Warn(r.message, "failures", r.failures, "err", err)
		r.warnedAt, r.failures = time.Now(), 0
	}
}

// isInconclusive reports whether err may come from a proxy, a single address or a temporary state of a node. Such an
// error does not prove that the cluster rejects the worker.
func isInconclusive(err error) bool {
	if errors.As(err, new(missingCallError)) {
		return true
	}
	e := fault(err)
	switch e.Code {
	case codeNoStreams, codeTLS, codeTLSRequired, codeForeign, "internal", "exhausted":
		return true
	case codeMalformed: // The client also reports it, for a request that it cannot encode.
		return false
	}
	ce, ok := errors.AsType[*connect.Error](e)
	return ok && detailOf(ce) == nil // A node adds the detail to its own errors.
}
