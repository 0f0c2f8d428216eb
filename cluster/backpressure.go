package cluster

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pawlhq/pawl/fsm"
)

const (
	// smallCommand is the size up to which a command never waits behind large ones. It is also the minimum cost
	// of a throttled command, because the command creates rows besides its payload.
	smallCommand = 4 << 10
	// leaseCost is charged for a lease before the size of its result is known.
	leaseCost = 16 << 10
	// minRate, in bytes per second, keeps running work moving, because only running work frees memory.
	minRate = 32 << 10
	// drainSeconds is the time in which one throttled class could use the free memory at its current rate.
	drainSeconds = 128
	// retryShortage is the Retry-After of a refused command.
	retryShortage fsm.Millis = 1000
	// admitWithin limits the wait for a current View. It outlasts an election.
	admitWithin = 5 * time.Second
	// maxChunkDelay limits how long the stream of a task is refused. The TypeScript SDK fails a step after five minutes.
	maxChunkDelay = time.Minute
	// maxDelayedStreams limits the tasks whose delay is tracked. It equals the slots of a node.
	maxDelayedStreams = 65_536
)

// shortage describes a lack of memory or disk space in the cluster. It is immutable.
type shortage struct {
	reason    string
	disk      bool   // too few voters have disk space
	critical  bool   // memory is so low that running work is throttled too
	exhausted bool   // memory is critical, and so low that no task is leased
	free      uint64 // the lowest free memory of a voter, in bytes; 0 if disk is set
}

// rate returns the bytes per second for each class of running work.
func (s *shortage) rate() float64 { return max(minRate, float64(s.free)/drainSeconds) }

// refusal returns the error for a command of a class. SDKs retry the code "overloaded". They return "exhausted"
// to the caller, which suits new work on a full disk, because that usually needs an operator.
func (s *shortage) refusal(class admissionClass) error {
	overloaded := &fsm.OverloadedError{Reason: s.reason, RetryAfter: retryShortage}
	if s.disk && class == classNewWork {
		return diskFullError{&fsm.Rejection{Code: fsm.Exhausted, Message: s.reason}, overloaded}
	}
	return overloaded
}

// diskFullError combines a rejection with the error that supplies its Retry-After.
type diskFullError [2]error

func (e diskFullError) Error() string   { return e[0].Error() }
func (e diskFullError) Unwrap() []error { return e[:] }

// admissionClass determines how a command is treated during a shortage.
type admissionClass uint8

const (
	classExempt   admissionClass = iota // always admitted
	classProgress                       // lets accepted work continue; throttled while memory is critical
	classOutput                         // stream chunks; throttled
	classInput                          // may be needed later; throttled to minRate, and refused while memory is critical
	classNewWork                        // refused
)

// classOf derives the class from the command table, without State.
func classOf(c *fsm.Command, s *shortage) admissionClass {
	growth := fsm.GrowthOf(c.Body)
	if growth == fsm.NoGrowth {
		return classExempt
	}
	switch b := c.Body.(type) {
	case *fsm.Piece, *fsm.ProgressTask: // The whole command was admitted before its chunks. Progress ends a lease.
		return classExempt
	case *fsm.AdvanceFunction:
		if b.Done != nil || growth == fsm.FinishesWork {
			return classExempt
		}
		return classProgress
	case *fsm.RecallExecution, *fsm.PlanSchedule: // Deletions and running parents need archived executions too.
		return classProgress
	case *fsm.AppendChunks:
		return classOutput
	case *fsm.UpdateTask, *fsm.AppendLogs: // They need no lease, so only State shows whether a worker sent them.
		return classInput
	case *fsm.PublishEvent: // An event handler may keep a signal for a later wait.
		if !s.disk {
			return classInput
		}
	}
	switch {
	case growth == fsm.FinishesWork:
		return classExempt
	case growth == fsm.StartsWork || growth == fsm.ReopensWork:
		return classNewWork
	case c.Urgent() && c.Size() <= smallCommand: // Operators can still log in, add nodes and repair executions.
		return classProgress
	}
	return classInput
}

// backpressure is the admission control for commands and leases. It is safe for concurrent use. The zero value
// admits everything; set view and isRepeat before the first shortage.
type backpressure struct {
	view     func(context.Context) (fsm.View, error) // linearizable
	isRepeat func(*fsm.Command) bool
	shortage atomic.Pointer[shortage] // nil while resources are sufficient

	mu           sync.Mutex
	small, large [classNewWork]throttle
	leases       throttle
	delayed      map[fsm.TaskID]time.Time // the first of the consecutive refusals of each task's chunks
}

// set starts or updates a shortage, or ends it if s is nil.
func (b *backpressure) set(s *shortage) {
	if b.shortage.Swap(s) != nil && s == nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		clear(b.small[:])
		clear(b.large[:])
		b.leases, b.delayed = throttle{}, nil
	}
}

// screen returns the command to propose, and a shortage if the command must pass admit first. It does not block.
func (b *backpressure) screen(c *fsm.Command) (*fsm.Command, *shortage) {
	s := b.shortage.Load()
	if s == nil || c.Body == nil {
		return c, nil
	}
	if s.critical {
		c = withoutLocalLeases(c)
	}
	if class := classOf(c, s); class == classExempt || class == classProgress && !s.critical {
		return c, nil
	}
	return c, s
}

// admit returns nil if c may be proposed during the shortage. It first waits until this node has applied every
// acknowledged write, because another node may have accepted the call that c repeats.
func (b *backpressure) admit(ctx context.Context, c *fsm.Command, s *shortage) error {
	ctx, cancel := context.WithTimeout(ctx, admitWithin)
	defer cancel()
	v, err := b.view(ctx)
	if err != nil {
		return fsm.ErrNoLeader // definite, unlike the error of a context
	}
	if v = v.In(c.Stamp.Namespace); v.IsFromWorker(c.Body) || b.isRepeat(c) {
		return nil
	}
	class := classOf(c, s)
	if v.Awaits(c.Body) {
		class = classProgress
	}
	switch {
	case class == classProgress && !s.critical:
		return nil
	case class == classNewWork, class == classInput && s.critical, !b.take(c, class, s):
		return s.refusal(class)
	}
	return nil
}

// take charges a command to the throttle of its class, and reports whether the command may proceed.
func (b *backpressure) take(c *fsm.Command, class admissionClass, s *shortage) bool {
	size, rate, now := max(c.Size(), smallCommand), s.rate(), time.Now()
	if class == classInput {
		rate = minRate
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	t := &b.small[class]
	if size > smallCommand {
		t = &b.large[class]
	}
	admitted := t.available(now, rate) > 0
	if chunks, ok := c.Body.(*fsm.AppendChunks); ok {
		if admitted = admitted || b.overdueLocked(chunks.Task, now); admitted {
			delete(b.delayed, chunks.Task)
		}
	}
	if admitted {
		t.charge(size)
	}
	return admitted
}

// overdueLocked records a refusal of a task's chunks, and reports whether they have waited for maxChunkDelay.
func (b *backpressure) overdueLocked(task fsm.TaskID, now time.Time) bool {
	if since, ok := b.delayed[task]; ok {
		return now.Sub(since) >= maxChunkDelay
	}
	if b.delayed == nil || len(b.delayed) == maxDelayedStreams { // A full map consists mostly of finished tasks.
		b.delayed = map[fsm.TaskID]time.Time{}
	}
	b.delayed[task] = now
	return false
}

// stamp asks for the offers of an entry. While memory is critical, the results of earlier leases determine how
// soon the next lease is granted. While it is exhausted, none is granted.
func (b *backpressure) stamp(stamper Stamper, commands []*fsm.Command) fsm.Stamp {
	s := b.shortage.Load()
	if s == nil || !s.critical {
		return stamper.Stamp(commands, fsm.MaxOffers)
	}
	if s.exhausted {
		return stamper.Stamp(commands, 0)
	}
	results := 0
	for _, c := range commands {
		if _, update := c.Body.(*fsm.UpdateTask); fsm.GrowthOf(c.Body) != fsm.NoGrowth && (update || classOf(c, s) == classExempt) {
			results += c.Size()
		}
	}
	b.mu.Lock()
	budget := b.leases.available(time.Now(), s.rate()) - results
	b.mu.Unlock()
	stamp := stamper.Stamp(commands, min(max(0, budget+leaseCost-1)/leaseCost, fsm.MaxOffers))
	b.mu.Lock()
	defer b.mu.Unlock()
	b.leases.charge(results + len(stamp.Offers)*leaseCost)
	return stamp
}

// withoutLocalLeases returns a command whose steps are queued, so that they wait for an offer like other tasks.
func withoutLocalLeases(c *fsm.Command) *fsm.Command {
	advance, ok := c.Body.(*fsm.AdvanceFunction)
	if !ok {
		return c
	}
	command, body := *c, *advance
	command.Body, body.Calls = &body, slices.Clone(body.Calls)
	for i := range body.Calls {
		body.Calls[i].Local = false
	}
	return &command
}
