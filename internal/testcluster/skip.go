package testcluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/syncx"
	pawl "github.com/pawlhq/pawl/sdk"
)

const (
	// blockedAfter is the real time for which Finish waits for a signal or another outside event.
	blockedAfter = time.Second
	// stallHorizon is the cluster time for which one skip retries stalled functions, whose retries never end. It is
	// longer than 30 retries with the default backoff.
	stallHorizon = fsm.Millis(4 * time.Hour / time.Millisecond)
	// MaxSkip bounds one skip, so that the clock cannot overflow.
	MaxSkip = 100 * 365 * 24 * time.Hour
)

// The errors of a Skipper. The returned error wraps one of them, and explains the cause.
var (
	ErrBusy     = errors.New("the skip did not finish")
	ErrBlocked  = errors.New("no task or timer can continue the execution")
	ErrStalled  = errors.New("the execution has stalled")
	ErrNotFound = errors.New("no such execution")
)

// Skipper skips time from one timer to the next, but only while no task is ready or leased. A live
// worker therefore never loses a lease, unless a client creates a task during a skip. Use one Skipper
// at a time. If the context of a skip ends while workers are busy, the skip returns ErrBusy.
// Advance is the exception: it also skips time while workers are busy.
type Skipper struct {
	Cluster *Cluster
	Client  *pawl.Client
	// Force skips time without waiting for workers.
	Force bool
	// OnIdle, if set, is called by Finish whenever the workers are idle. It returns true if it has given them
	// more work, and Finish then waits for them again before it skips time.
	OnIdle func() bool
}

// Crashed declares that the workers whose names start with prefix have crashed. Skips do not wait for
// their leases, which then expire.
func (c *Cluster) Crashed(prefix string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !slices.Contains(c.crashed, prefix) {
		c.crashed = append(c.crashed, prefix)
	}
}

func (c *Cluster) crashedWorkers() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.crashed)
}

// Skip moves cluster time forward by d, and returns when the workers have handled all timers in that time.
func (s Skipper) Skip(ctx context.Context, d time.Duration) error {
	v, err := s.settle(ctx, nil)
	if err != nil {
		return err
	}
	return s.stepTo(v, v.Time()+fsm.Millis(d.Milliseconds()), func(fsm.Millis) (fsm.View, error) { return s.settle(ctx, nil) })
}

// stepTo jumps from one timer to the next until it reaches target. After each jump, it calls wait with the due
// time of the timer, or with 0 for a jump to target. wait gives workers time to respond, and returns a current View.
func (s Skipper) stepTo(v fsm.View, target fsm.Millis, wait func(due fsm.Millis) (fsm.View, error)) (err error) {
	for err == nil && !reached(v, target) {
		due := v.NextDue()
		if due > target {
			due = 0
		}
		s.jump(v, cmp.Or(due, target))
		v, err = wait(due)
	}
	return err
}

func reached(v fsm.View, target fsm.Millis) bool { return v.Time() >= target && !v.More() }

// SkipUntilIdle skips time until no open execution has a timer.
func (s Skipper) SkipUntilIdle(ctx context.Context) error {
	v, err := s.settle(ctx, nil)
	for start := v.Time(); err == nil && s.hasTimer(v, start); {
		s.jump(v, v.NextDue())
		v, err = s.settle(ctx, nil)
	}
	return err
}

// Finish skips time until an execution has ended, and returns its status. It returns ErrStalled as soon
// as the execution or one of its children stalls, and ErrBlocked if only an outside event can continue it.
func (s Skipper) Finish(ctx context.Context, execution string) (fsm.Status, error) {
	id, err := fsm.ParseExecID(execution)
	if err != nil {
		return 0, fmt.Errorf("%w: %q", ErrNotFound, execution)
	}
	var why fsm.Explanation
	var failure error
	done := func(v fsm.View) bool {
		why, failure = s.explain(ctx, v.In(id.Namespace()), id)
		return failure != nil || why.Status.Terminal()
	}
	var start fsm.Millis
	blockedSince := time.Now()
	for {
		v, err := s.settle(ctx, done)
		start = cmp.Or(start, v.Time())
		switch {
		case err != nil || failure != nil || why.Status.Terminal():
			return why.Status, errors.Join(err, failure)
		case s.OnIdle != nil && s.OnIdle():
			blockedSince = time.Time{}
		case s.hasTimer(v, start):
			s.jump(v, v.NextDue())
			blockedSince = time.Time{}
		case blockedSince.IsZero():
			blockedSince = time.Now()
		case time.Since(blockedSince) > blockedAfter:
			return why.Status, fmt.Errorf("%w:%s", ErrBlocked, reasons(why))
		}
	}
}

// explain returns the state of an execution, which may be in the archive.
func (s Skipper) explain(ctx context.Context, v fsm.View, id fsm.ExecID) (fsm.Explanation, error) {
	why, found := v.ExplainExecution(id)
	if n := s.Cluster.Newest(); !found && n != nil {
		whole, err := v.With(id, n.Past(ctx, v))
		if err != nil {
			return why, fmt.Errorf("read execution %s: %w", id, err)
		}
		why, found = whole.ExplainExecution(id)
	}
	if !found {
		return why, fmt.Errorf("%w: %s", ErrNotFound, id)
	}
	for _, r := range why.Reasons {
		if r.IsLastingStall() {
			return why, fmt.Errorf("%w: %s", ErrStalled, r.Text)
		}
	}
	return why, nil
}

func reasons(why fsm.Explanation) (text string) {
	for _, r := range why.Reasons {
		if r.Kind != fsm.WhyCalls {
			text += " " + r.Text
		}
	}
	return text
}

func (s Skipper) jump(v fsm.View, to fsm.Millis) {
	s.Cluster.jump(time.Duration(min(to-v.Time(), fsm.Millis(MaxSkip.Milliseconds()))) * time.Millisecond)
}

// settle returns a current View in which no worker is busy, or for which done returns true. done may be nil.
func (s Skipper) settle(ctx context.Context, done func(fsm.View) bool) (fsm.View, error) {
	var busy []string
	v, err := s.Cluster.tick(ctx, s.Client)
	for fresh := true; err == nil; {
		if done != nil && v.Index() != 0 && done(v) {
			return v, nil
		}
		if busy = s.busy(v); len(busy) == 0 && fresh {
			return v, nil
		}
		if fresh = len(busy) == 0; fresh { // The time of v is that of its last entry, which may be old.
			v, err = s.Cluster.tick(ctx, s.Client)
		} else if syncx.Sleep(ctx, PollInterval) {
			v = s.Cluster.View()
		} else {
			err = context.Cause(ctx)
		}
	}
	switch {
	case !errors.Is(context.Cause(ctx), context.DeadlineExceeded):
	case len(busy) > 0:
		err = fmt.Errorf("%w: %s", ErrBusy, strings.Join(busy, "; "))
	case s.Cluster.currentLeader() >= 0:
		err = fmt.Errorf("%w: the time limit passed while timers kept firing", ErrBusy)
	}
	return v, err
}

// busy lists the reasons why time must not skip.
func (s Skipper) busy(v fsm.View) (list []string) {
	if v.Index() == 0 {
		return []string{"no node runs"}
	}
	if v.More() {
		list = append(list, "the server has background work")
	}
	if s.Force {
		return list
	}
	for own := range v.EachNamespace() {
		list = append(list, s.busyQueues(own)...)
	}
	return list
}

func (s Skipper) busyQueues(v fsm.View) (list []string) {
	abandoned := s.abandoned(v)
	for q := range v.Queues() {
		switch {
		case q.Leased > abandoned[q.Queue]:
			list = append(list, fmt.Sprintf("a worker still runs a task of queue %s", q.Queue))
		case q.Ready > 0 && !q.Paused && q.Permits != 0:
			list = append(list, fmt.Sprintf("no worker takes the ready tasks of queue %s", q.Queue))
		}
	}
	return list
}

// abandoned counts the leases of crashed workers in each queue.
func (s Skipper) abandoned(v fsm.View) map[fsm.Queue]int {
	crashed := s.Cluster.crashedWorkers()
	if len(crashed) == 0 {
		return nil
	}
	counts := map[fsm.Queue]int{}
	for id := range openExecutions(v) {
		for t := range v.Tasks(id, 1) {
			if t.Lease != 0 && slices.ContainsFunc(crashed, func(prefix string) bool { return strings.HasPrefix(t.Worker, prefix) }) {
				counts[t.Queue]++
			}
		}
	}
	return counts
}

// hasTimer reports whether an open execution waits for a time. Schedules and archiving also have timers,
// but they are no reason to skip time. start is the time at which the skip began.
func (s Skipper) hasTimer(v fsm.View, start fsm.Millis) bool {
	return v.NextDue() != 0 && slices.ContainsFunc(slices.Collect(v.EachNamespace()), func(own fsm.View) bool { return waitsForTime(own, start) })
}

func waitsForTime(v fsm.View, start fsm.Millis) bool {
	retryStalls := v.Time() < start+stallHorizon
	waits := func(r fsm.Reason) bool { return r.Until != 0 && (retryStalls || r.Kind != fsm.WhyStalled) }
	for q := range v.Queues() {
		if q.Leased > 0 || q.Delayed > 0 && retryStalls {
			return true
		}
	}
	for id := range openExecutions(v) {
		why, _ := v.ExplainExecution(id)
		if why.More || slices.ContainsFunc(why.Reasons, waits) {
			return true
		}
	}
	return false
}

func openExecutions(v fsm.View) iter.Seq[fsm.ExecID] {
	return func(yield func(fsm.ExecID) bool) {
		for _, status := range []fsm.Status{fsm.Running, fsm.Paused} {
			for query, more := (fsm.Query{Status: status, Limit: fsm.MaxSearch}), true; more; more = query.After != "" {
				page, err := v.Search(query)
				if err != nil {
					panic(err) // The query is valid, and reads only State.
				}
				for _, e := range page.Items {
					if !yield(e.ID) {
						return
					}
				}
				query.After = page.Next
			}
		}
	}
}
