package pawl

import "time"

// credentialWait is how long a worker with renewable credentials keeps reconnecting after the cluster
// has refused them. It covers the update of a mounted Kubernetes secret, which takes up to two minutes.
const credentialWait = 5 * time.Minute

// acceptedAfter is the lifetime from which a stream counts as accepted. A node refuses a stream sooner,
// and sends no message to confirm one.
const acceptedAfter = lookTime + tryTime

// denials tracks the consecutive streams of a worker that the cluster has refused.
type denials struct {
	client *Client
	since  time.Time // of the first refusal
	count  int
}

// tolerate reports whether the worker should reconnect after a refusal. The first refusal is not logged,
// because a stream also ends when its token expires after a rotation.
func (d *denials) tolerate(err error) bool {
	credentials := d.client.credentials
	if !credentials.renewable() {
		return false
	}
	credentials.renewed(credentials.current.Load())
	switch d.count++; d.count {
	case 1:
		d.since = time.Now()
	case 2:
		d.client.log.Error("the cluster refuses this worker; retrying until its credential is replaced", "timeout", credentialWait, "err", err)
	}
	return time.Since(d.since) < credentialWait
}
