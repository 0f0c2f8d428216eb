package replay

import (
	"cmp"
	"fmt"
	"runtime"
	"slices"
)

// scheduler runs the branches of a function one at a time. A branch that waits or ends selects its
// successor itself, so a sequential replay needs no goroutine switch.
type scheduler struct {
	root, current *branch
	runnable      []*branch // first in, first out
	newestBranch  *branch   // the head of the list of branches that have not ended
	idle          chan struct{}
	serial        uint64
	orphans       []*Future // calls whose record was dropped by an earlier run
	refused       int       // calls that were made during a panic
	scheduled     []*batch  // the batches with a schedule that have items left
}

// branch is one goroutine of a function.
type branch struct {
	future       Future
	body         func() (any, error)
	resume       chan struct{} // nil until the branch starts
	older, newer *branch
	owned        []*Future
	awaited      []*Future
	scope        *scope // a worker of a batch has a new one for each item
	batch        *batch // the batch that it waits for, or nil

	queued      bool
	canceled    bool
	interrupted bool // it must stop when it runs next
	doomed      bool // the branch stops at its next unshielded call; see stopBranch
	exiting     bool // this package has called Goexit on it
	mayCleanUp  bool // see stopBranch
	abandoned   bool // it was doomed by Cancel, so no code will use its result
	shielded    bool
	// lastCanceled means that the future which the branch has read last is a call that a cancellation interrupted.
	lastCanceled bool

	awareOf   int // the number of cancellations that the branch is aware of
	ignored   int // see maxIgnored
	lateWaits int // see maxLateWaits
	effects   int // the number of its effects and registrations

	cancelNotice *CancelNotice // of the newest cancellation that it has received

	lastResult   *Future   // the effect whose result it has read last, also through another branch
	unregistered *Future   // lastResult, if it was read while doomed and no registration has followed
	badSignals   []*Future // those that it has received since its last effect

	abandonedCalls []*Future // see Future.abandonedCalls
}

// Spawn creates a branch. It starts after the branches that can already run.
func (m *Machine) Spawn(body func() (any, error)) *Future {
	s := m.openScope()
	s.future = m.spawn(m.current, s, body)
	return s.future
}

// SpawnMain is like Spawn for the function's body, whose calls belong to the main branch.
func (m *Machine) SpawnMain(body func() (any, error)) *Future {
	return m.spawn(m.root, m.root.scope, body)
}

func (m *Machine) spawn(parent *branch, s *scope, body func() (any, error)) *Future {
	b := &branch{body: body, older: m.newestBranch, scope: s}
	if parent != nil {
		b.doomed = parent.doomed && !(parent.exiting && parent.mayCleanUp)
		b.shielded, b.awareOf, b.badSignals = parent.shielded, parent.awareOf, slices.Clip(parent.badSignals)
		if !b.shielded {
			b.cancelNotice = parent.cancelNotice
		}
	}
	b.future.branch, b.future.scope = b, s
	if b.older != nil {
		b.older.newer = b
	}
	m.newestBranch = b
	m.adopt(parent, &b.future)
	m.wake(b)
	return &b.future
}

// Wait blocks the current branch until one of the futures has ended. It returns the index of the
// future that ended first, whose result is then final.
func (m *Machine) Wait(futures ...*Future) int {
	m.prepareWaits(futures)
	m.noteWait(futures)
	for {
		candidates := futures
		if m.stopped(m.current) {
			if candidates = worthWaiting(futures); len(candidates) == 0 {
				m.unwind()
			}
		}
		if winner := m.firstReady(candidates); winner != nil {
			m.compareNames(futures)
			for _, f := range futures {
				if f != winner {
					m.compareOrders(f, true)
					m.lose(f)
				}
			}
			m.read(winner)
			m.noteIgnored(winner)
			return slices.Index(futures, winner)
		}
		if m.draining {
			m.countLateWait()
		}
		m.parkOn(candidates)
	}
}

// Ready reports whether f has ended. If so, its result is final.
func (m *Machine) Ready(f *Future) bool {
	if f.polledAt, f.lost = m.serial, f.ended == 0; f.ended > 0 {
		m.read(f)
	} else {
		f.minOrder = m.highestSince(0)
		m.noteAbandoned(f)
	}
	return f.ended > 0
}

func firstEnded(futures []*Future) (winner *Future) {
	for _, f := range futures {
		if f.ended > 0 && (winner == nil || f.ended < winner.ended) {
			winner = f
		}
	}
	return winner
}

// read makes the result of f final, and notes that the current branch may act on it.
func (m *Machine) read(f *Future) {
	f.disown()
	b := m.current
	m.noteInterruption(b, f)
	m.noteOutcome(f)
	b.scope.receive(f)
	b.future.lastRead = cmp.Or(f.orderRecord(), b.future.lastRead)
	switch other := f.branch; {
	case f.Dropped:
	case other != nil:
		delete(m.unreadErrors, f)
		b.lastResult, b.unregistered = cmp.Or(other.lastResult, b.lastResult), cmp.Or(other.unregistered, b.unregistered)
		b.badSignals, other.badSignals = append(b.badSignals, other.badSignals...), nil
	case isEffect(f.call.Kind):
		delete(m.unread, f)
		if b.lastResult = f; b.doomed && !b.exiting && !b.shielded {
			b.unregistered = f
		}
	case f.reader == nil:
		f.reader, f.readerEffects = b, b.effects
		if f.options.AutoReply && f.record.holdsSignal() {
			m.Reply(f, `{"result":null}`, false)
		}
	}
}

// block waits until one of the futures has ended, without reading its result.
func (m *Machine) block(futures ...*Future) {
	for firstEnded(futures) == nil {
		m.parkOn(futures)
	}
}

func (m *Machine) parkOn(futures []*Future) {
	b := m.current
	b.awaited = append(b.awaited, futures...)
	for _, f := range futures {
		f.waiters = append(f.waiters, b)
	}
	m.park(b)
}

// yield waits until no other branch can run.
func (m *Machine) yield() {
	for len(m.runnable) > 0 {
		m.wake(m.current)
		m.park(m.current)
	}
}

// Exit ends the current branch with err, after its deferred functions. It does not return.
func (m *Machine) Exit(err error) {
	m.current.future.Err, m.current.exiting = err, true
	runtime.Goexit()
}

// quit ends the branch without a result. It must be the current branch.
func (b *branch) quit() {
	b.future.Dropped, b.exiting, b.interrupted = true, true, false
	runtime.Goexit()
}

func (m *Machine) cancelBranch(b *branch) {
	if b.canceled {
		return
	}
	b.canceled, b.interrupted = true, true
	for _, f := range b.awaited {
		m.compareOrders(f, false)
		m.lose(f)
	}
	m.cancelOwned(b)
	if b != m.current {
		m.wake(b)
	}
}

func (m *Machine) cancelOwned(b *branch) {
	owned := slices.Clone(b.owned)
	slices.SortFunc(owned, func(a, b *Future) int { return cmp.Compare(b.serial, a.serial) })
	for _, f := range owned {
		m.Cancel(f)
	}
}

// adopt makes b, which is nil for the root, the owner of a new future.
func (m *Machine) adopt(b *branch, f *Future) {
	m.serial++
	f.serial = m.serial
	if b != nil {
		f.awareOf = b.awareOf
		b.own(f)
	}
}

func (b *branch) own(f *Future) {
	if f.owner = b; b != nil {
		f.slot, b.owned = len(b.owned), append(b.owned, f)
	}
}

func (f *Future) disown() {
	b := f.owner
	if b == nil {
		return
	}
	last := len(b.owned) - 1
	b.owned[f.slot] = b.owned[last]
	b.owned[f.slot].slot = f.slot
	b.owned[last], b.owned, f.owner = nil, b.owned[:last], nil
}

// finish ends a future and wakes its waiters. A signal keeps its owner until a branch reads it.
func (m *Machine) finish(f *Future) {
	m.serial++
	f.ended, f.endedAfter, f.Closure = m.serial, m.cancellations, nil
	if m.config.Offline != nil && f.record != nil {
		m.config.Offline.Delivered(f)
	}
	if f.record == nil || !f.record.holdsSignal() {
		f.disown()
	}
	m.wakeWaiters(f)
}

func (m *Machine) wakeWaiters(f *Future) {
	m.trackEnd(f)
	waiters := f.waiters
	f.waiters = nil
	for _, b := range waiters {
		m.wake(b)
	}
}

func (m *Machine) wake(b *branch) {
	for _, f := range b.awaited {
		f.waiters = slices.DeleteFunc(f.waiters, func(w *branch) bool { return w == b })
	}
	clear(b.awaited)
	b.awaited = b.awaited[:0]
	if !b.queued {
		b.queued = true
		m.runnable = append(m.runnable, b)
	}
}

func (s *scheduler) popRunnable() *branch {
	if len(s.runnable) == 0 {
		return nil
	}
	b := s.runnable[0]
	s.runnable[0], b.queued = nil, false
	if len(s.runnable) == 1 {
		s.runnable = s.runnable[:0] // keeps the array
	} else {
		s.runnable = s.runnable[1:]
	}
	return b
}

// newestStarted returns the next branch to unload, and deletes those that never started.
func (s *scheduler) newestStarted() *branch {
	for s.newestBranch != nil && s.newestBranch.resume == nil {
		s.unlink(s.newestBranch)
	}
	return s.newestBranch
}

func (s *scheduler) unlink(b *branch) {
	if b.newer != nil {
		b.newer.older = b.older
	} else {
		s.newestBranch = b.older
	}
	if b.older != nil {
		b.older.newer = b.newer
	}
	b.older, b.newer = nil, nil
}

// pass gives control to b, or to the driver if b is nil. The caller must not use m afterwards.
func (m *Machine) pass(b *branch) {
	m.current = b
	switch {
	case b == nil:
		m.idle <- struct{}{}
	case b.resume == nil:
		b.resume = make(chan struct{}, 1)
		go m.run(b)
	default:
		b.resume <- struct{}{}
	}
}

// park lets other branches run until b is next.
func (m *Machine) park(b *branch) {
	if next := m.next(); next != b {
		m.pass(next)
		<-b.resume
	}
	m.checkStop(b)
}

func (m *Machine) checkStop(b *branch) {
	if m.stopping.Load() || b.interrupted {
		b.quit()
	}
}

// run is the goroutine of a branch.
func (m *Machine) run(b *branch) {
	if b != m.root { // The root runs no code of the function, so it needs little stack.
		GrowStack()
	}
	defer m.exit(b)
	defer func() {
		v := recover()
		switch {
		case m.stopping.Load(): // Deferred functions may panic while the function is unloaded.
		case v != nil:
			m.setFault(Bug, fmt.Sprint("panic: ", v), Cause{Panic: v})
		case !b.exiting:
			m.stall("the function called runtime.Goexit")
		case b.canceled, b.abandoned:
			m.awaitCanceled(b)
		}
	}()
	m.checkStop(b)
	b.future.Value, b.future.Err = callBody(b.body)
	b.exiting = true
}

// awaitCanceled waits for the deferred functions of the branches that were canceled together with b.
func (m *Machine) awaitCanceled(b *branch) {
	b.interrupted = false
	owned := slices.Clone(b.owned)
	for _, f := range owned {
		if f.branch != nil && (f.branch.canceled || f.branch.doomed) {
			m.block(f)
		}
	}
}

// exit ends the future of b. The owner of b inherits its open calls and branches.
func (m *Machine) exit(b *branch) {
	if b.queued { // It has stopped one of its ancestors, and thereby itself.
		m.runnable = slices.DeleteFunc(m.runnable, func(other *branch) bool { return other == b })
	}
	m.unlink(b)
	if !m.stopping.Load() {
		for _, f := range b.owned {
			b.future.owner.own(f)
		}
		if f := b.unregistered; b.abandoned && f != nil && f.leftEffect() {
			m.drop(f.record) // The server lists it as unconfirmed.
		}
		b.owned, b.body = nil, nil
		if b.future.Err != nil {
			m.unreadErrors[&b.future] = struct{}{}
			m.noteFailure(&b.future)
		} else if !b.future.Dropped {
			m.CheckCancelNotice(&b.future)
		}
		m.trackConsumer(&b.future)
		m.finish(&b.future)
		if b.future.lost { // The branch has read the results of its calls, but its opener has not.
			m.noteAbandoned(&b.future)
		}
	}
	m.pass(m.next())
}
