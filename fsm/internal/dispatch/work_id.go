package dispatch

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/admin"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
)

// A restored cluster repeats the work that followed its backup, with other log positions, task ids and execution
// ids. Idempotency keys must therefore depend on none of these. This file derives the identity of work from what the
// work is, and from the identity of the work that caused it. The derivations are part of the data format.

// The identity of a function's child depends on the State version. Before state.RetriesResumeChildren, a retry starts
// the failed children again from the beginning. If no effect of the earlier child was undone, the new child gets the
// same identity, so providers deduplicate its effects. If all effects were undone, it gets a new identity. In any other
// case the retry is rejected. In later versions, a new child gets a new identity, except under the rules in
// child_replacement.go of the package repair.

// ValueSecretSize is the size of the secret from which the UUIDs and random numbers of functions derive.
const ValueSecretSize = 32

// workKind keeps the derivations apart. The numbers are part of the keys.
type workKind uint8

// These are the kinds of work that DeriveWorkID distinguishes.
const (
	workOfStep workKind = 1 + iota
	workOfFork
	WorkOfCall
	workOfRerun
	WorkOfChild
	workOfFailure
	workOfSchedule
	workOfValues
	workOfCompensation
	WorkOfKey
)

// DeriveWorkID returns the identity of work that belongs to w.
func DeriveWorkID(w command.WorkID, kind workKind, name string, numbers ...uint64) command.WorkID {
	b := append(make([]byte, 0, 128), byte(kind), byte(len(numbers)))
	b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, w.Hi), w.Lo)
	for _, n := range numbers {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	sum := sha256.Sum256(append(b, name...))
	return command.WorkID{Hi: binary.BigEndian.Uint64(sum[:]), Lo: binary.BigEndian.Uint64(sum[8:])}
}

// SetWorkID sets the identity of an execution that is about to be added.
func SetWorkID(s *state.State, e *state.Execution, w command.WorkID) {
	if !w.IsZero() && s.Since(command.KeysSurviveRestores) {
		s.Link(e, func(l *state.Links) { l.Work = w })
	}
}

// CountRevival notes that an execution which the caller may change runs again.
func CountRevival(s *state.State, e *state.Execution, mode state.RevivalMode) {
	if !s.Since(command.KeysSurviveRestores) {
		return
	}
	s.Link(e, func(l *state.Links) {
		if l.Revivals++; mode != state.ReviveRetry {
			l.Round++
		}
	})
}

// stepWork returns the identity of a first attempt.
func stepWork(s *state.State, t *state.Task) command.WorkID {
	e := s.ExecOf(t)
	if e.IsCall(t) {
		c := &s.CallOf(t).Call
		return DeriveWorkID(e.Work(), WorkOfCall, c.Name, c.Signature, uint64(c.Occurrence))
	}
	w := e.Work()
	for member := t; member.Member != 0; { // the members of different forks may have equal names
		fork := s.ForkOf(e, member)
		w, member = DeriveWorkID(w, workOfFork, fork.Ref, uint64(member.Member)), fork
	}
	return DeriveWorkID(w, workOfStep, render.VisibleRef(s, t), uint64(t.RareState().Key.Round), uint64(t.Iteration),
		store.HashText(s.NodeOf(e, t.Node).Name), admin.IdentityHash(s, t.Input))
}

// FailureWork returns the identity of the failure workflow for the current failure of e.
func FailureWork(e *state.Execution, name string) command.WorkID {
	return DeriveWorkID(e.Work(), workOfFailure, name, uint64(e.Lineage().Revivals))
}

// ScheduledWork returns the identity of a schedule's run. The secret keeps the runs of different clusters apart.
// A manual run has none, because a restore does not repeat it.
func ScheduledWork(s *state.State, x *state.Schedule, r *state.ScheduleRun) command.WorkID {
	if r.Manual || s.ValueSecret == "" {
		return command.WorkID{}
	}
	return DeriveWorkID(command.WorkID{}, workOfSchedule, command.Join(s.WorkSecret(), x.Parsed.Name), uint64(r.At), uint64(x.Created), store.HashText(r.Cron))
}

// ValueSeed returns the seed of a function's UUIDs and random numbers, or the zero value for any other task. These
// values are often arguments of steps, so they must survive a restore too. The secret keeps them unpredictable.
func ValueSeed(s *state.State, e *state.Execution, t *state.Task) command.WorkID {
	if !e.IsFunctionTask(t) || s.ValueSecret == "" {
		return command.WorkID{}
	}
	return DeriveWorkID(e.Work(), workOfValues, s.ValueSecret, uint64(e.Lineage().Round))
}
