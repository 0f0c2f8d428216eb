package fsm

import "github.com/pawlhq/pawl/fsm/store"

// startOptions holds the fields of an execution for delays, scoped keys and call options. Few executions have them.
// It is never changed in place.
type startOptions struct {
	// keyScope is the scope of the idempotency key; see keyScope.
	keyScope string
	// beginAt is the end of the start delay. delayed stays set until the execution begins.
	beginAt Millis
	delayed bool
	// stagedBy is the uncommitted call of the strict method that has detached the execution; see entity_outbox.go.
	stagedBy TaskID
	// caller is the row of callOrder that is released when the execution begins or ends.
	caller callOrderKey
	// compensable means that the parent's call declares a compensation for this child.
	compensable bool
	// undoRow is the number of the parent's compensation for this child, or 0. undoPending means that the row was
	// recorded while the child was still running.
	undoRow     uint32
	undoPending bool
	// signalKeys has the hashes of the newest signal keys, oldest first. As a Data, it is hashed only when it changes.
	signalKeys Data
}

func (o *startOptions) fields(f *store.Codec) {
	store.Str(f, 1, &o.keyScope)
	store.Signed(f, 2, &o.beginAt)
	f.Flag(3, &o.delayed)
	taskID(f, 4, &o.caller.task)
	store.Num(f, 5, &o.caller.target)
	store.Num(f, 6, &o.undoRow)
	f.Flag(7, &o.undoPending)
	data(f, 8, &o.signalKeys)
	f.Flag(9, &o.compensable)
	taskID(f, 30, &o.stagedBy)
}

func (e *execution) options() startOptions {
	if e.links == nil || e.links.options == nil {
		return startOptions{}
	}
	return *e.links.options
}

// changeOptions replaces the options of an execution that the caller may change.
func (s *State) changeOptions(e *execution, change func(*startOptions)) {
	o := e.options()
	change(&o)
	s.link(e, func(l *links) {
		if l.options = &o; o.keyScope == "" && o.beginAt == 0 && o.stagedBy.IsZero() && o.caller.task.IsZero() && !o.compensable && o.signalKeys.size() == 0 {
			l.options = nil
		}
	})
}

// setStartOptions sets the key scope and the delay of an execution that is about to be added.
func (s *State) setStartOptions(e *execution, p *plan, delay Millis) {
	if e.idempotencyKey != "" && hasScopedKeys(p.compiled) {
		s.changeOptions(e, func(o *startOptions) { o.keyScope = s.keyScope(p.compiled, e.input.bytes()) })
	}
	if delay > 0 {
		s.delayStart(e, delay)
	}
}
