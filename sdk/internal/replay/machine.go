// Package replay runs the body of a durable function against its recorded calls. It matches calls
// to records, delivers results in the order of the journal, and collects the new calls. It does no
// I/O. docs/internals/protocol.md specifies the rules.
//
// A Machine has two kinds of callers. Its driver is the one goroutine that calls Run and the methods
// in machine.go, journal.go and outbox.go. Its branches are the goroutines that run the function's
// code. They call Enter, and then the methods that make and await calls. Branches run only during
// Run and Unload, and only one of them runs at a time, so a Machine needs no lock.
package replay

import (
	"fmt"
	"sync/atomic"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	// BlockTime is how long a branch may run without waiting for a call before the function stalls.
	BlockTime = 10 * time.Second
	// blockChecks is the number of progress checks within BlockTime.
	blockChecks = 10
)

// Config describes the code that a Machine runs.
type Config struct {
	// Body is the root branch. It must call End or Stall.
	Body func()
	// Declared reports whether the code declares the step or the function that a call refers to.
	Declared func(kind apiv1.CallKind, name string) bool
	// StrictStep reports whether the code declares a step as strict. It may be nil.
	StrictStep func(name string) bool
	// Strict is set for a strict function.
	Strict bool
	// Rules holds the rules that the execution follows.
	Rules apiv1.FunctionRules
	// DependsOnRules is called at most once, if the function would behave differently under other Rules. It may be nil.
	DependsOnRules func(reason string)
	// DependsOnOrder is called at most once, if the message loser would have won under the code order. It may be nil.
	DependsOnOrder func(winner, loser string)
	// WaitsForSeveralNames is called at most once, if the code waits for two messages at once. It may be nil.
	WaitsForSeveralNames func(first, second string)
	// IgnoredCancel is called if a forward-only function continues without testing for a cancellation. location is the
	// source line that has received the error. It may be nil.
	IgnoredCancel func(location string)
	// Input is the function's input.
	Input string
	// Dropped lists the names of calls that were removed from the function.
	Dropped []string
	// Changed is called for the first call that gets the record of a call with other arguments.
	Changed func(ref string)
	// HasInputs means that the records were read with their inputs. Otherwise a run that needs them ends with NeedsInputs.
	HasInputs bool
	// Trace makes the machine remember its calls for Differs.
	Trace bool
	// Offline is set for the replay of a recording.
	Offline Offline
}

// Machine is one run of a function, from its first line until it ends or is unloaded.
type Machine struct {
	config Config
	journal
	matcher
	verifier
	scheduler
	cancellation
	ending
	signals
	arrivals
	ambiguities
	keyed      map[stepKey]*keyedCall
	undeclared map[string][]*Future // by compensation; see noteUndeclared

	outbox   []operation
	notes    []*apiv1.CallNote
	end      *apiv1.AdvanceReport // holds only Then
	salvaged bool
	// notesDue means that a note must be sent even if no call is queued.
	notesDue bool

	target *record           // the argument of Seek
	ran    uint32            // the highest entry that the last Run could deliver
	trace  map[string]uint64 // the digest of each call, by reference name

	// These fields are shared with a blocked branch and with goroutines that misuse the function's context.
	fault     atomic.Pointer[fault]
	stopping  atomic.Bool
	repeating atomic.Bool
	turns     atomic.Uint64 // counts waits, to detect a blocked branch

	blocked  bool // a branch may still run, so the driver must not touch the machine
	watchdog *time.Timer
}

// New returns a machine that has not run yet. It takes ownership of calls, which are all recorded
// calls in the order of their ids. Every result with an entry up to known must be among them.
func New(config Config, calls []*apiv1.RecordedCall, known uint32) *Machine {
	m := &Machine{config: config}
	m.idle = make(chan struct{}, 1)
	m.known = known
	m.open = make(map[string]*record)
	m.groups = make(map[groupKey]*group)
	m.counts = make(map[string]int)
	m.unread, m.unreadErrors = make(map[*Future]struct{}), make(map[*Future]struct{})
	if config.Trace {
		m.trace = make(map[string]uint64, len(calls))
	}
	m.load(calls)
	m.root = m.spawn(nil, new(scope), func() (any, error) {
		config.Body()
		return nil, nil
	}).branch
	return m
}

// Run runs the function until it ends, stalls, or waits for a result that is not known. It reports
// whether any code ran. If Fault is not empty afterwards, the driver must call Salvage or Unload next.
func (m *Machine) Run() bool { return m.runUntil(m.known) }

// Repeat is like Run, but repeats an earlier run that had this Horizon. Replaying is true throughout.
func (m *Machine) Repeat(horizon uint32) {
	m.repeating.Store(true)
	m.runUntil(horizon)
	m.repeating.Store(false)
}

func (m *Machine) runUntil(limit uint32) bool {
	if m.stopping.Load() {
		return false
	}
	m.ran, m.unreported = limit, false
	b := m.next()
	if b == nil {
		return false
	}
	m.pass(b)
	m.watch()
	return true
}

// Unload ends all branches. Their deferred functions run, but cannot make calls. A blocked branch
// ends at its next call, and the other branches end after it.
func (m *Machine) Unload() {
	m.stopping.Store(true)
	if m.blocked {
		return
	}
	if b := m.next(); b != nil {
		m.pass(b)
		m.watch()
	}
}

// Ending returns the argument of End, or nil if the function has not ended.
func (m *Machine) Ending() *apiv1.AdvanceReport { return m.end }

// Horizon returns the highest entry that the last run could deliver.
func (m *Machine) Horizon() uint32 { return m.ran }

// Differs describes a difference between the calls of m and those of an earlier run of the same
// execution, or returns "". Both need Config.Trace, and m must have repeated the earlier run.
func (m *Machine) Differs(earlier *Machine) string {
	var extra, missing, changed string
	for ref, digest := range m.trace {
		if before, ok := earlier.trace[ref]; !ok {
			extra = first(extra, ref)
		} else if before != digest {
			changed = first(changed, ref)
		}
	}
	for ref := range earlier.trace {
		if _, ok := m.trace[ref]; !ok {
			missing = first(missing, ref)
		}
	}
	switch {
	case extra != "" && missing != "":
		return fmt.Sprintf("the replay calls %s, but the previous run called %s", extra, missing)
	case extra != "":
		return fmt.Sprintf("the replay calls %s, which the previous run did not call", extra)
	case missing != "":
		return fmt.Sprintf("the replay does not call %s, which the previous run called", missing)
	case changed != "":
		return fmt.Sprintf("the replay calls %s with other arguments than the previous run", changed)
	case m.end != nil:
		return "the replay ends, but the previous run waited for a result"
	}
	return ""
}

// first returns the smaller name, so that a message does not depend on the order of a map.
func first(found, ref string) string {
	if found == "" {
		return ref
	}
	return min(found, ref)
}

// watch waits until no branch can run, or until one branch has run for BlockTime.
func (m *Machine) watch() {
	if m.config.Offline != nil {
		<-m.idle
		return
	}
	const interval = BlockTime / blockChecks
	if m.watchdog == nil {
		m.watchdog = time.NewTimer(interval)
	} else {
		m.watchdog.Reset(interval)
	}
	defer m.watchdog.Stop()
	for turns, still := m.turns.Load(), 0; still < blockChecks; m.watchdog.Reset(interval) {
		select {
		case <-m.idle:
			return
		case <-m.watchdog.C:
		}
		still++
		if now := m.turns.Load(); now != turns {
			turns, still = now, 0
		}
	}
	m.blocked = true
	m.stall(fmt.Sprintf("the function blocked for %v outside a step; move I/O, locks, channels and long computations into a step", BlockTime))
}

// next returns the branch that runs next, or nil. It delivers a result only when every branch waits.
func (m *Machine) next() *branch {
	m.turns.Add(1)
	if m.refused > 0 {
		m.stall(callInPanic)
	}
	for !m.stopping.Load() {
		if b := m.popRunnable(); b != nil {
			return b
		}
		if !m.paused() && m.orderMessages() && (m.resumeDeferred() || m.startItem() || m.deliver() || m.reopen()) {
			continue
		}
		m.replaying, m.caughtUp = false, true
		switch reason := m.verify(false); {
		case reason != "":
			m.mismatch(reason)
		case m.paused():
			return nil
		case len(m.open)+len(m.results) > 0, m.holding:
			m.releaseLostWaits()
			return nil
		case !m.breakDeadlock():
			m.stall("deadlock: all branches wait for each other, and no call is open")
		}
	}
	return m.newestStarted()
}
