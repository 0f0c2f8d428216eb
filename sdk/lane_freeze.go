package pawl

import (
	"sync"
	"time"
)

// A process that was frozen, for example by SIGSTOP, may find tasks in its socket or its backlog whose leases have
// expired. Another worker may have completed them, so the lane renews each lease before it starts the task.

const (
	// freezeTick is the interval at which a lane checks that its process is running.
	freezeTick = 250 * time.Millisecond
	// minFreeze is the shortest gap between two checks that counts as a freeze. No lease is shorter.
	minFreeze = time.Second
	// thawTime is how long a lane confirms leases after a freeze. It is enough to read the buffered messages.
	thawTime = 5 * time.Second
)

// freezeDetector detects gaps in the running time of the process.
type freezeDetector struct{ checked, thawed time.Time }

// check reports whether the process has recently been frozen.
func (d *freezeDetector) check(now time.Time) bool {
	if !d.checked.IsZero() && now.Sub(d.checked) >= minFreeze {
		d.thawed = now.Add(thawTime)
	}
	d.checked = now
	return now.Before(d.thawed)
}

// watch updates the lane's freeze detector and limits the wait in its backlog, until stop is called.
func (l *lane) watch() (stop func()) {
	done, ticker := make(chan struct{}), time.NewTicker(freezeTick)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for {
			l.mu.Lock()
			now := time.Now()
			l.freeze.check(now)
			l.returnBacklogLocked(now)
			l.mu.Unlock()
			select {
			case <-ticker.C:
			case <-done:
				return
			}
		}
	})
	return func() {
		ticker.Stop()
		close(done)
		watcher.Wait()
	}
}

// confirmLeaseLocked renews the lease of j if it may have expired during a freeze, in transit or in the backlog. It returns
// a channel that is closed if the lease is still valid, or nil if j can start at once.
func (l *lane) confirmLeaseLocked(j *job) <-chan struct{} {
	if !j.waitedLong && (j.renewal() == 0 || !j.late && !l.freeze.check(time.Now())) {
		return nil
	}
	j.confirmed = make(chan struct{})
	if !j.extending {
		l.queueLocked(l.renewLocked(j))
	}
	return j.confirmed
}

// awaitConfirmation waits for the result of confirmLeaseLocked, and reports whether j may start.
func (j *job) awaitConfirmation(confirmed <-chan struct{}) bool {
	if confirmed == nil {
		return true
	}
	select {
	case <-confirmed:
		return j.ctx.Err() == nil
	case <-j.ctx.Done():
		return false
	}
}
