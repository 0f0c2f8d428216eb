package pawl

import (
	"encoding/json"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	// complainAfter is how long a call looks for a node before it logs an outage. complainEvery is the
	// interval between later log lines.
	complainAfter = time.Second
	complainEvery = 30 * time.Second
	// maxTaskLines limits the log lines for one task type within complainEvery. When a database is down,
	// thousands of tasks fail each second for the same reason.
	maxTaskLines = 10
	// maxLogged limits the length of a logged reason, because an error may quote a whole response.
	maxLogged = 2000
	// maxLoggedTexts limits the memory of a loggedTexts. A program has at most one warning for each function and step.
	maxLoggedTexts = 1000
)

// outageLog logs when no node serves a client, and when the cluster is available again.
type outageLog struct {
	log   *slog.Logger
	nodes *nodes

	last atomic.Int64 // when an outage was last logged, in Unix nanoseconds
	open atomic.Bool  // the end of the outage has not been logged
}

// complain logs, at a limited rate, that a call has found no available node for some time. Usually the
// cluster was not started, or the address is wrong.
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

// answered logs the end of an outage.
func (o *outageLog) answered(n *node) {
	if o.open.Load() && o.open.CompareAndSwap(true, false) {
		o.log.Info("cluster is available again", "address", n.host)
	}
}

// loggedTexts is the set of messages that a client has logged. The zero value is empty.
type loggedTexts struct {
	mu    sync.Mutex
	texts map[string]bool
}

// add reports whether text is new. A full set is cleared, so a message may be repeated but is never lost.
func (l *loggedTexts) add(text string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.texts[text] {
		return false
	}
	if l.texts == nil || len(l.texts) == maxLoggedTexts {
		l.texts = make(map[string]bool)
	}
	l.texts[text] = true
	return true
}

// logCallWarnings logs each distinct warning of the cluster about a call once.
func (c *Client) logCallWarnings(receipts []*apiv1.CallReceipt) {
	for _, receipt := range receipts {
		if text := shorten(receipt.Warning); text != "" && c.callWarnings.add(text) {
			c.log.Warn("the cluster has accepted a call with a warning", "reason", text)
		}
	}
}

// taskLog logs the problems of the tasks of one type. Each type has its own taskLog, so that a type that
// always fails does not hide the others.
type taskLog struct {
	log      *slog.Logger
	taskType string

	mu    sync.Mutex
	lines int         // lines requested in this period
	timer *time.Timer // ends the period
}

// warn logs a line about a task, or only counts the line if the period's limit is reached.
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

// failed logs a handler's failure.
func (l *taskLog) failed(t *apiv1.LeasedTask, f *apiv1.FailReport) {
	l.warn("task failed", "execution", t.ExecutionId, "task", t.TaskId, "attempt", t.Retry+1,
		"terminal", f.Terminal, "err", loggedReason(f))
}

// loggedReason returns the reason of a failure, followed by its stack if it has one.
func loggedReason(f *apiv1.FailReport) string {
	var output errorOutput
	if json.Unmarshal([]byte(f.Output), &output) == nil && output.Error.Stack != "" {
		return shorten(f.Reason) + "\n" + output.Error.Stack
	}
	return shorten(f.Reason)
}

// shorten keeps the start and the end of a long error, where its cause usually is.
func shorten(reason string) string {
	if len(reason) <= maxLogged {
		return reason
	}
	const half = (maxLogged - len("…")) / 2
	return strings.ToValidUTF8(reason[:half]+"…"+reason[len(reason)-half:], "")
}

// flush ends the period and logs the number of suppressed lines.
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
