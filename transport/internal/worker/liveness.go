package worker

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// A worker's renewals share a stream with its results, so they can arrive late. The node therefore watches the bytes
// of each stream. While bytes arrive, it renews the leases whose renewals are late. When they stop, it suspends dispatch.

const (
	// livenessTick is the interval between two checks of a stream. It is well below the shortest lease.
	livenessTick = 200 * time.Millisecond
	// missedHeartbeats is the number of silent heartbeat intervals after which a worker gets no more tasks.
	missedHeartbeats = 6
	// The range of Hello.heartbeat_millis.
	minHeartbeatMillis, maxHeartbeatMillis = 100, 60_000
)

// liveness checks one worker stream. One goroutine owns it.
type liveness struct {
	ws        *workStream
	activity  *wire.StreamActivity
	heartbeat time.Duration // 0 if the worker sends none
	// reconnects is set for a worker that manages its leases across streams, as all SDKs do.
	reconnects bool

	seen time.Time // when bytes last arrived
	// silence is counted in ticks. A frozen node misses its ticks, so its own pause does not count against the worker.
	silence   time.Duration
	overdue   bool // a lease has reached its deadline during this silence
	suspended bool
	published condition

	blockRecorded time.Time // when recordBlock last proposed a command
}

func checkHeartbeat(h *apiv1.Hello) error {
	if ms := h.HeartbeatMillis; ms != 0 && (ms < minHeartbeatMillis || ms > maxHeartbeatMillis) {
		return wire.BadField("hello.heartbeatMillis", "must be 0, or from 100 to 60000")
	}
	return nil
}

// watchLiveness checks the stream until stop is called.
func (ws *workStream) watchLiveness(ctx context.Context, h *apiv1.Hello) (stop func()) {
	l := &liveness{ws: ws, activity: ctx.Value(wire.StreamActivityKey{}).(*wire.StreamActivity), seen: time.Now(),
		heartbeat: time.Duration(h.HeartbeatMillis) * time.Millisecond, reconnects: h.ReturnOthers}
	l.updateLeases()
	ctx, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		ticker := time.NewTicker(livenessTick)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				l.check(ctx, time.Now())
			case <-ctx.Done():
				return
			}
		}
	})
	return func() {
		cancel()
		watcher.Wait()
	}
}

func (l *liveness) check(ctx context.Context, now time.Time) {
	ws := l.ws
	l.updateLeases()
	l.publishCondition()
	ws.program.check(now)
	alive, uploading := l.activity.Received.Swap(false), l.activity.Uploaded.Swap(false)
	if alive {
		l.seen = now
	} else if !l.activity.Reading.Load() && now.Sub(l.seen) < maxUnconfirmed { // The node itself delays the worker's bytes.
		alive, uploading = true, true
	}
	if l.reconnects && ws.session.mayBeDownloading(now) && now.Sub(l.seen) < maxUnconfirmed {
		alive, uploading = true, true
	}
	if alive {
		l.silence, l.overdue = 0, false
		l.recordBlock(ctx, now)
	} else {
		l.silence += livenessTick
		l.overdue = l.overdue || (l.heartbeat > 0 || l.reconnects) && ws.session.expiresInSilence(now, l.silence)
	}
	// A worker that is short of CPU time can send a late heartbeat much sooner than it can reconnect.
	if l.heartbeat > 0 && !alive && l.silence < assumedLease && len(ws.session.all()) > 0 {
		wire.KeepConnectionOpen(ctx)
	}
	// Without heartbeats, the node cannot tell a dropped task from a late renewal. Only a transfer explains the delay.
	if uploading || alive && l.heartbeat > 0 {
		ws.renewLate(ctx, ws.session.takeLate(now, ws.node.Gate.Undelivered(ws.id)))
	}
	silent := l.heartbeat > 0 && l.silence >= missedHeartbeats*l.heartbeat
	l.setSuspended(silent || l.overdue || ws.session.isStalled())
}

// updateLeases compares the leases of the session with State.
func (l *liveness) updateLeases() {
	ws := l.ws
	leases := ws.session.all()
	if len(leases) == 0 {
		return
	}
	v, _ := ws.node.Gate.Stale(ws.request)
	if err := errors.Join(l.dropEndedLeases(v, leases), ws.session.adoptLocalSteps(v)); err != nil {
		ws.node.Deps.Log.Debug("failed to check a worker's leases", "worker", ws.worker, "err", err)
	}
}

func (l *liveness) dropEndedLeases(v fsm.View, leases []fsm.Extension) (err error) {
	defer fsm.CatchLost(&err)
	for _, x := range leases {
		if !v.Runs(x.Task, x.Lease) {
			l.ws.session.drop(x)
		}
	}
	return nil
}

func (l *liveness) setSuspended(suspended bool) {
	if suspended == l.suspended {
		return
	}
	ws := l.ws
	if l.suspended = suspended; !suspended {
		ws.node.Gate.Resume(ws.id)
		ws.node.Deps.Log.Info("worker is responding again", "worker", ws.worker)
		return
	}
	ws.node.Gate.Suspend(ws.id, l.seen)
	ws.node.Deps.Log.Warn("worker is not responding; suspending dispatch", "worker", ws.worker)
	if l.heartbeat == 0 { // The worker may be idle and healthy, and would then never send anything.
		wire.Notify(ws.probe)
	}
}
