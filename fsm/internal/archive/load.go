package archive

import (
	"encoding/binary"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// A command works on an archived execution by first loading it into State. A loaded execution is a cache of its
// archived copy: commands find it by id, but it is in no index, and searches, counts, keys and retention still use
// the copy. If nothing changes the execution, State drops it again and the load has no visible effect. The first
// change unarchives it: the copy gets a tombstone, and State is the authority.

// RecallExecution loads one part of an archived execution into State. The execution becomes visible with the last part.
func RecallExecution(s *state.State, c *command.RecallExecution) (command.Result, *command.Rejection) {
	e, here := s.Executions.Get(c.Exec)
	switch {
	case !s.Since(command.FinishedAreArchived):
		return command.Result{}, command.FeatureArchive.Unavailable()
	case here && !e.Gone:
		return command.Result{Exec: c.Exec, Repeated: true}, nil
	case here && e.Sweep == state.SweepPurging:
		return command.Result{}, flow.BusyRejection(e)
	case here && (e.Parts+1 != c.Part || e.Loaded() && e.CopyIndex != c.Left) || !here && c.Part != 1:
		return command.Result{}, command.Reject(command.Busy, "execution ", c.Exec.String(), " is being loaded from the archive; try again shortly")
	}
	var from Copy
	if s.Since(state.LoadsAreInvisible) && !(here && e.Loaded()) {
		var rej *command.Rejection
		if from, rej = provenCopy(s, c.Exec); rej != nil {
			return command.Result{}, rej
		}
	}
	k := &types.Kept{Exec: c.Exec, Body: c.Body, Shared: c.Shared}
	r, err := DecodeKept(k)
	if err != nil {
		return command.Result{}, command.BadField("body", err.Error())
	}
	if !here {
		if e, err = beginLoad(s, k, r); err != nil {
			return command.Result{}, command.BadField("shared", err.Error())
		}
	}
	s.Spend(loadWork(r))
	e = s.Executions.Mut(e)
	e.Parts++
	if !e.Loaded() {
		e.CopyIndex, e.RetainFrom = from.Index, from.At
	}
	PutRecords(s, e, r)
	if c.Part < c.Parts {
		return command.Result{Exec: c.Exec}, nil
	}
	for _, x := range r.Fragments {
		if err := flow.DeriveFragment(s, FragmentOf(s, x)); err != nil {
			return command.Result{}, command.BadField("body", err.Error())
		}
	}
	finishLoad(s, e)
	return command.Result{Exec: c.Exec}, nil
}

// beginLoad inserts the execution record, which stays hidden until all parts are loaded.
func beginLoad(s *state.State, k *types.Kept, r *state.Remains) (*state.Execution, error) {
	if r.Execution == nil || r.Execution.ID != k.Exec {
		return nil, command.ErrCorrupt
	}
	plan, err := PlanOfKept(s, k.Shared)
	if err != nil {
		return nil, err
	}
	e := PutExecution(s, r.Execution, plan)
	e.Gone, e.Sweep = true, state.SweepComing
	s.SetDormant(e, s.Now+state.KeepRequests)
	return e, nil
}

// PutExecution inserts an archived execution record into State.
func PutExecution(s *state.State, kept *state.Execution, plan state.PlanID) *state.Execution {
	e := *kept
	e.Plan = plan
	p, _ := s.Plans.Get(plan)
	s.Plans.Mut(p).Refs++
	return s.Executions.Insert(&e)
}

// PutRecords inserts the tasks of an execution and their dependent rows into State. The caller must derive the
// steps of fragments and index the execution.
func PutRecords(s *state.State, e *state.Execution, r *state.Remains) {
	for _, table := range archivedTables {
		table.put(s, e, r)
	}
}

// FragmentOf returns the copy of an archived fragment that PutRecords has inserted into State.
func FragmentOf(s *state.State, x *state.Fragment) *state.Fragment {
	f, _ := s.Fragments.Get(x.ID)
	return f
}

// finishLoad makes an execution visible to readers and operations again.
func finishLoad(s *state.State, e *state.Execution) {
	e.Gone, e.Sweep, e.Parts = false, state.SweepNone, 0
	flow.RestartStay(s, e)
	if e.Loaded() {
		return
	}
	dispatch.IndexExecution(s, e)
	if key := flow.KeyOf(s, e); e.IdempotencyKey != "" && !s.Keys.Has(key) {
		s.Keys.Put(key, e.ID)
	}
	s.Out.Back = append(s.Out.Back, e.ID)
	s.LastLeft = s.Index
}

// Unarchive makes State the authority on a loaded execution, and ignores other executions. The execution keeps its
// age. The caller must be allowed to change e.
func Unarchive(s *state.State, e *state.Execution) {
	if !e.Loaded() {
		return
	}
	removeCopy(s, copyOf(s, e, e.CopyIndex))
	e.CopyIndex, e.KeyShared = 0, e.IdempotencyKey != ""
	dispatch.IndexExecution(s, e)
	flow.IndexKey(s, e)
}

// unload drops a fully or partly loaded execution from State. A child that its parent may continue stays with the
// parent.
func unload(s *state.State, e *state.Execution) {
	if !s.Hidden(e) && parentHolds(s, e) {
		if parent, _ := s.Find(e.Parent.Exec); !parent.Loaded() {
			Unarchive(s, e)
		}
		return
	}
	e.Gone, e.Parts = true, 0
	flow.BeginPurge(s, e)
}

// RecallID returns the request id of a part. The id prevents a stale body from undoing changes that were made to
// the execution after it was restored.
func RecallID(id types.ExecID, left uint64, part uint32) command.RequestID {
	b := binary.BigEndian.AppendUint64(nil, id.Hi)
	b = binary.BigEndian.AppendUint64(b, id.Lo)
	b = binary.BigEndian.AppendUint64(b, left)
	d := store.HashRow(binary.BigEndian.AppendUint32(b, part))
	var out command.RequestID
	binary.BigEndian.PutUint64(out[:8], d.Hi)
	binary.BigEndian.PutUint64(out[8:], d.Lo)
	return out
}
