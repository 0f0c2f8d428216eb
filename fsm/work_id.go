package fsm

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/pawlhq/pawl/fsm/store"
)

// A restored cluster repeats the work that followed its backup, with other log positions, task ids and execution
// ids. Idempotency keys must therefore depend on none of these. This file derives the identity of work from what the
// work is, and from the identity of the work that caused it. The derivations are part of the data format.

// KeysSurviveRestores is the State version from which new steps get keys that derive from their WorkID.
const KeysSurviveRestores = Version13

// ValueSecretSize is the size of the secret from which the UUIDs and random numbers of functions derive.
const ValueSecretSize = 32

// WorkID identifies an execution or a step in the original cluster and in all its restores. The zero value means none.
type WorkID struct{ Hi, Lo uint64 }

// IsZero reports whether w identifies nothing.
func (w WorkID) IsZero() bool { return w == WorkID{} }

func workID(f *store.Codec, tag int, w *WorkID) { execID(f, tag, (*ExecID)(w)) }

// workKind keeps the derivations apart. The numbers are part of the keys.
type workKind uint8

const (
	workOfStep workKind = 1 + iota
	workOfFork
	workOfCall
	workOfRerun
	workOfChild
	workOfFailure
	workOfSchedule
	workOfValues
	workOfCompensation
	workOfKey
)

// derive returns the identity of work that belongs to w.
func (w WorkID) derive(kind workKind, name string, numbers ...uint64) WorkID {
	b := append(make([]byte, 0, 128), byte(kind), byte(len(numbers)))
	b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, w.Hi), w.Lo)
	for _, n := range numbers {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	sum := sha256.Sum256(append(b, name...))
	return WorkID{binary.BigEndian.Uint64(sum[:]), binary.BigEndian.Uint64(sum[8:])}
}

// lineage is the part of an execution's links that identifies its work. It is zero for a client's ordinary start.
type lineage struct {
	// work is set if the cluster started the execution or its key identifies it, because a restore starts it again under another id.
	work WorkID
	// round counts the operations after which the same step is new work: restarts, reruns and continuations.
	round uint32
	// revivals also counts retries.
	revivals uint32
	// predecessors counts the replaced method calls that had the same identity; see inheritIdentity.
	predecessors uint32
}

// hasEarlierCalls reports whether the work may include calls for which the execution has no record.
func (l lineage) hasEarlierCalls() bool { return l.round > 0 || l.predecessors > 0 }

func (e *execution) lineage() lineage {
	if e.links == nil {
		return lineage{}
	}
	return e.links.lineage
}

func (e *execution) work() WorkID {
	if w := e.lineage().work; !w.IsZero() {
		return w
	}
	return WorkID(e.id)
}

// identify sets the identity of an execution that is about to be added.
func (s *State) identify(e *execution, w WorkID) {
	if !w.IsZero() && s.since(KeysSurviveRestores) {
		s.link(e, func(l *links) { l.work = w })
	}
}

// countRevival notes that an execution which the caller may change runs again.
func (s *State) countRevival(e *execution, mode revivalMode) {
	if !s.since(KeysSurviveRestores) {
		return
	}
	s.link(e, func(l *links) {
		if l.revivals++; mode != reviveRetry {
			l.round++
		}
	})
}

// stepWork returns the identity of a first attempt.
func (s *State) stepWork(t *task) WorkID {
	e := s.execOf(t)
	if e.isCall(t) {
		c := &s.callOf(t).call
		return e.work().derive(workOfCall, c.name, c.signature, uint64(c.occurrence))
	}
	w := e.work()
	for member := t; member.member != 0; { // the members of different forks may have equal names
		fork := s.forkOf(e, member)
		w, member = w.derive(workOfFork, fork.ref, uint64(member.member)), fork
	}
	return w.derive(workOfStep, visibleRef(s, t), uint64(t.rareState().key.round), uint64(t.iteration),
		store.HashText(s.nodeOf(e, t.node).Name), s.identityHash(t.input))
}

// childWork returns the identity of the execution that an attempt starts. Each attempt of a JSON step starts new work, because the
// child of an earlier attempt may have undone its steps.
func (s *State) childWork(e *execution, t *task) WorkID {
	if e.isCall(t) && s.since(KeysSurviveRestores) {
		return s.calledChildWork(e, t)
	}
	var retry, revivals uint32
	if !t.derivesKey {
		retry, revivals = t.retry, e.lineage().revivals
	}
	return e.work().derive(workOfChild, s.idempotencyKey(t).String(), uint64(retry), uint64(revivals))
}

// failureWork returns the identity of the failure workflow for the current failure of e.
func (e *execution) failureWork(name string) WorkID {
	return e.work().derive(workOfFailure, name, uint64(e.lineage().revivals))
}

// scheduledWork returns the identity of a schedule's run. The secret keeps the runs of different clusters apart.
// A manual run has none, because a restore does not repeat it.
func (s *State) scheduledWork(x *schedule, r *ScheduleRun) WorkID {
	if r.Manual || s.valueSecret == "" {
		return WorkID{}
	}
	return WorkID{}.derive(workOfSchedule, join(s.valueSecret, x.parsed.Name), uint64(r.At), uint64(x.created), store.HashText(r.Cron))
}

// valueSeed returns the seed of a function's UUIDs and random numbers, or the zero value for any other task. These
// values are often arguments of steps, so they must survive a restore too. The secret keeps them unpredictable.
func (s *State) valueSeed(e *execution, t *task) WorkID {
	if !e.isFunctionTask(t) || s.valueSecret == "" {
		return WorkID{}
	}
	return e.work().derive(workOfValues, s.valueSecret, uint64(e.lineage().round))
}

// Bytes returns the 16 bytes of w, or nil for the zero value.
func (w WorkID) Bytes() []byte {
	if w.IsZero() {
		return nil
	}
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(make([]byte, 0, 16), w.Hi), w.Lo)
}
