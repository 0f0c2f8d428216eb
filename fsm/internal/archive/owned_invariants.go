package archive

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// verifyFragments checks that each fragment belongs to a record.
func verifyFragments(s *state.State) error {
	for id, f := range s.Fragments.All() {
		t, ok := s.Tasks.Get(id)
		switch {
		case !ok:
			return state.InvariantError("fragment of ", id.String(), " has no record")
		case (f.Name != "" || f.Call.Kind != 0 || f.Compensation.Size() > 0) && t.Node.Fragment != id.Serial, f.Members != nil && int(t.Width) != f.Members.Len():
			return state.InvariantError("fragment of ", id.String(), " is not that of its record")
		}
	}
	return nil
}

func verifyLatest(s *state.State) error {
	for k, serial := range s.Latest.All() {
		if t, ok := s.Tasks.Get(types.TaskID{Exec: k.Exec, Serial: serial}); !ok || t.Ref != k.Ref {
			return state.InvariantError("latest of ", k.Ref, " is no record of it")
		}
	}
	return nil
}

// verifyCompensations checks that each recorded compensation belongs to an execution that counts it.
func verifyCompensations(s *state.State) error {
	bytes := map[types.ExecID]uint64{}
	for k, c := range s.Compensations.All() {
		if e, ok := s.Executions.Get(k.Exec); !ok || e.Saga == nil || k.Serial > e.Saga.Last && k.Serial < state.RunningCompensation {
			return state.InvariantError("recorded compensation ", k.String(), " has no execution")
		}
		bytes[k.Exec] += c.Size()
	}
	for id, e := range s.Executions.All() {
		if e.Saga != nil && !e.Gone && e.Saga.Bytes != bytes[id] {
			return state.InvariantError("compensations of ", id.String(), ": bytes are ", command.Itoa(int64(e.Saga.Bytes)), ", recounted ", command.Itoa(int64(bytes[id])))
		}
	}
	return verifyLiveChildren(s)
}

// verifyLiveChildren recounts the children that a barrier waits for.
func verifyLiveChildren(s *state.State) error {
	live := map[types.ExecID]uint32{}
	for id, e := range s.Executions.All() {
		if !e.Live {
			continue
		}
		if live[e.Parent.Exec]++; e.Status.Terminal() && e.Sweep == state.SweepNone && e.LiveChildren == 0 {
			return state.InvariantError("execution ", id.String(), ": counts as live although its tree has ended")
		}
	}
	for id, e := range s.Executions.All() {
		if e.LiveChildren != live[id] {
			return state.InvariantError("execution ", id.String(), ": has ", command.Itoa(int64(e.LiveChildren)), " live children, recounted ", command.Itoa(int64(live[id])))
		}
	}
	return nil
}
