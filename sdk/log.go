package pawl

import (
	"errors"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	// complainAfter is how long a call looks for a node in silence, and complainEvery how
	// often it is said after that.
	complainAfter = time.Second
	complainEvery = 30 * time.Second
	// maxTaskLines bounds the lines about tasks of one type within complainEvery: when a
	// database is down, thousands fail a second, all for one reason.
	maxTaskLines = 10
	// maxLogged bounds a reason in the log: an error may quote a whole answer.
	maxLogged = 2000
)

// outageLog tells that no node serves a client, and that one does again.
type outageLog struct {
	log   *slog.Logger
	nodes *nodes

	last atomic.Int64 // when an outage was last told, in Unix nanoseconds
	open atomic.Bool  // its end has not been told
}

// complain says now and then that a call which began some time ago finds nobody to serve it:
// most often the cluster was not started, or the address is wrong.
func (o *outageLog) complain(began time.Time, err error) {
	now, last := time.Now(), o.last.Load()
	if !errors.Is(err, ErrUnavailable) || now.Sub(began) < complainAfter || last != 0 && now.Sub(time.Unix(0, last)) < complainEvery {
		return
	}
	if o.last.CompareAndSwap(last, now.UnixNano()) {
		o.log.Warn("cluster is unavailable; retrying", "addresses", o.nodes.String(), "err", err)
		o.open.Store(true)
	}
}

// answered takes a complaint back.
func (o *outageLog) answered(n *node) {
	if o.open.Load() && o.open.CompareAndSwap(true, false) {
		o.log.Info("cluster is available again", "address", n.host)
	}
}

// taskLog tells what goes wrong with the tasks of one type. Each type has its own, so that
// one that fails all the time does not hide the others.
type taskLog struct {
	log      *slog.Logger
	taskType string

	mu    sync.Mutex
	lines int         // asked for in this period
	timer *time.Timer // ends the period
}

// warn writes a line about a task, or counts it when the period has had enough.
func (l *taskLog) warn(message string, attrs ...any) {
	l.mu.Lock()
	l.lines++
	lines := l.lines
	if lines == 1 {
		l.timer = time.AfterFunc(complainEvery, l.flush)
	}
	l.mu.Unlock()
	if lines <= maxTaskLines {
		l.log.With("type", l.taskType).Warn(message, attrs...)
	}
}

// failed tells of a handler's failure.
func (l *taskLog) failed(t *apiv1.LeasedTask, f *apiv1.FailReport) {
	l.warn("task failed", "execution", t.ExecutionId, "task", t.TaskId, "attempt", t.Retry+1,
		"terminal", f.Terminal, "err", shorten(f.Reason))
}

// shorten keeps the start and the end of a long error, where its cause usually is.
func shorten(reason string) string {
	if len(reason) <= maxLogged {
		return reason
	}
	const half = (maxLogged - len("…")) / 2
	return strings.ToValidUTF8(reason[:half]+"…"+reason[len(reason)-half:], "")
}

// flush ends the period and says how many lines it left out.
func (l *taskLog) flush() {
	l.mu.Lock()
	more := l.lines - maxTaskLines
	l.lines = 0
	if l.timer != nil {
		l.timer.Stop()
	}
	l.mu.Unlock()
	if more > 0 {
		l.log.Warn("suppressed further task warnings", "type", l.taskType, "more", more)
	}
}
