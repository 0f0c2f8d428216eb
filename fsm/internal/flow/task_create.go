package flow

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// step is what a record is to be made of.
type step struct {
	node            state.NodeRef
	ref             string // of a member of a dynamic fork; else the node's
	member          uint32 // its place in the fork, from 1; 0 for other steps
	loop, iteration uint32
	serial, seq     uint32          // reserved for it; 0: the next
	resolved        *state.Fragment // of a DYNAMIC step
}

// MakeTask makes the record of a step, unless it has one in this iteration already.
func MakeTask(s *state.State, r *state.Run, ref state.NodeRef, loop, iteration uint32) {
	makeAt(s, r, ref, loop, iteration, 0)
}

func makeAt(s *state.State, r *state.Run, ref state.NodeRef, loop, iteration uint32, depth int) {
	makeStep(s, r, step{node: ref, loop: loop, iteration: iteration}, depth)
}

func makeStep(s *state.State, r *state.Run, st step, depth int) {
	if r.Stop {
		return
	}
	if depth > state.MaxInline {
		panic("fsm: steps nested too deeply")
	}
	n := s.NodeOf(r.E, st.node)
	if st.member == 0 {
		st.ref = n.Ref
	}
	x, made := s.LatestOf(r.E, st.ref)
	if made && InLaterIteration(x, &state.Task{Loop: st.loop, Iteration: st.iteration}) { // a round that is over has been taken up again
		x, made = s.RecordOf(r.E, st.ref, st.loop, st.iteration)
	}
	if r.As == nil && made && madeAlready(s, r, &st, n, x) {
		return
	}
	if n.Kind == def.Dynamic {
		var ok bool
		if n, ok = resolve(s, r, &st, n); !ok {
			return
		}
	}
	if n.Kind == def.Worker && unregistered(s, n) {
		End(s, r, types.Failed, command.Join("Invalid task specified. Cannot find task by name ", n.Name, " in the task definitions"), state.Ending{})
		return
	}
	if st.resolved != nil && n.Type == "SIMPLE" && LacksTaskType(s, n) && !s.Since(command.Version2) { // version 1 asked for its task type
		End(s, r, types.Failed, command.Join("Invalid task specified.  Cannot find task by name ", n.Name, " in the task definitions"), state.Ending{})
		return
	}
	before := r.E.NextSerial
	t := NewTask(s, r, st.node, n, st.loop, st.iteration)
	number(s, r, t, &st)
	switch n.Kind {
	case def.DynamicFork:
		makeDynamicFork(s, r, t, n, depth)
	case def.Fork:
		makeFork(s, r, t, n, depth)
	case def.Switch:
		makeSwitch(s, r, t, n, depth)
	default:
		addTask(s, r, t, n)
	}
	if _, made := s.Tasks.Get(t.ID); !made && r.E.NextSerial == before+1 { // it ended the execution instead
		r.E.NextSerial--
		r.E.NextSeq--
	}
}

// madeAlready says whether the newest record of a step's name stands for the step. One
// that was skipped is passed over.
func madeAlready(s *state.State, r *state.Run, st *step, n *def.Node, x *state.Task) bool {
	if clashes(s, r.E, st, x) {
		duplicateName(s, r, n, st.ref)
		return true
	}
	if x.Loop != st.loop || x.Iteration != st.iteration || leftBehind(s, r, x) {
		return false
	}
	passOver(s, r, x, n)
	return true
}

// leftBehind says whether a jump canceled a step's newest record: the flow, when it
// comes there after all, then makes a further attempt.
func leftBehind(s *state.State, r *state.Run, t *state.Task) bool {
	if !t.Behind() {
		return false
	}
	dispatch.NextAttempt(s, r, t)
	return true
}

// clashes says whether the reference name of a step that is to be made is that of
// another one: then the two could not be told apart.
func clashes(s *state.State, e *state.Execution, st *step, x *state.Task) bool {
	if x.Loop == st.loop && x.Iteration == st.iteration {
		return s.Base(e, x.Node) != s.Base(e, st.node) || x.Member != st.member
	}
	return !sameOrigin(s, e, x.Node, st.node)
}

// MaxForkNesting bounds how deep dynamic forks are members of others.
const MaxForkNesting = state.MaxDepth

// sameOrigin says whether two steps are one in the text of the definition: members of
// the same dynamic fork made at different times are.
func sameOrigin(s *state.State, e *state.Execution, a, b state.NodeRef) bool {
	for range MaxForkNesting {
		a, b = s.Base(e, a), s.Base(e, b)
		switch {
		case a == b:
			return true
		case a.Fragment == 0 || b.Fragment == 0:
			return false
		}
		x, ok := s.Tasks.Get(types.TaskID{Exec: e.ID, Serial: a.Fragment})
		y, found := s.Tasks.Get(types.TaskID{Exec: e.ID, Serial: b.Fragment})
		if !ok || !found {
			return false
		}
		a, b = x.Node, y.Node
	}
	return false
}

// duplicateName ends an execution because a step would have the name of another.
func duplicateName(s *state.State, r *state.Run, n *def.Node, ref string) {
	End(s, r, types.Failed, command.Join("No dynamic tasks could be created for the Workflow: ", r.P.Name, ".", command.Itoa(int64(r.P.Version)), "/",
		r.E.ID.String(), ", Dynamic Fork Task: ", n.Name, "/", ref, " attempted to create a duplicate task reference name: ", ref), state.Ending{})
}

// number gives a new record what its step brings: name, place in a fork, the numbers
// reserved for it, and the fragment of what a DYNAMIC step was resolved to.
func number(s *state.State, r *state.Run, t *state.Task, st *step) {
	t.Ref, t.Member = st.ref, st.member
	if st.serial != 0 {
		r.E.NextSerial--
		r.E.NextSeq--
		t.ID.Serial, t.Seq = st.serial, st.seq
	}
	if st.resolved != nil {
		st.resolved.ID = t.ID
		s.Fragments.Insert(st.resolved)
		t.Node = state.NodeRef{Fragment: t.ID.Serial}
	}
}

// NewTask numbers a record; it is not in any table yet.
func NewTask(s *state.State, r *state.Run, ref state.NodeRef, n *def.Node, loop, iteration uint32) *state.Task {
	s.Spend(1)
	if r.As != nil {
		return dispatch.RemakeTask(s, r, ref, n, loop, iteration)
	}
	t := &state.Task{
		ID: types.TaskID{Exec: r.E.ID, Serial: r.E.NextSerial}, Node: ref, Ref: n.Ref,
		Loop: loop, Iteration: iteration, Seq: r.E.NextSeq,
		Status: types.TaskStatusInProgress, Scheduled: s.Now, FirstScheduled: s.Now,
	}
	if loop != 0 { // as Conductor counts
		t.Retry = s.TaskAt(r.E, loop).Retry
	}
	dispatch.AssignIdempotencyKey(s, r.E, t)
	r.E.NextSerial++
	r.E.NextSeq++
	return t
}

// InsertTask puts a new record into the tables.
func InsertTask(s *state.State, r *state.Run, t *state.Task) *state.Task {
	t = s.Tasks.Insert(t)
	NoteLatest(s, t)
	if t.Loop != 0 {
		s.Iterations.Put(state.IterationKey{Exec: r.E.ID, Loop: t.Loop, Iteration: t.Iteration, Serial: t.ID.Serial}, state.None{})
	}
	s.Emit(command.Event{Kind: command.TaskScheduled, Exec: r.E.ID, Serial: t.ID.Serial, Ref: render.VisibleRef(s, t), Task: t.Status,
		Retry: t.Retry, Delay: max(0, t.Ready-s.Now)})
	on := def.OnScheduled
	if t.Status != types.TaskStatusScheduled {
		on |= def.OnStart
	}
	dispatch.EmitStateChange(s, on, t)
	return t
}

// NoteLatest makes a record the newest of its step, but for a further attempt in a round of
// a loop that a later one has followed.
func NoteLatest(s *state.State, t *state.Task) {
	k := state.LatestKey{Exec: t.ID.Exec, Ref: t.Ref}
	if t.Loop != 0 {
		newest, _ := s.Latest.Get(k)
		if x, ok := s.Tasks.Get(types.TaskID{Exec: t.ID.Exec, Serial: newest}); ok && InLaterIteration(x, t) {
			return
		}
	}
	s.Latest.Put(k, t.ID.Serial)
}

// InLaterIteration says whether a record of a step was made for a later round than another.
func InLaterIteration(x, t *state.Task) bool {
	return x.Loop > t.Loop || x.Loop == t.Loop && x.Iteration > t.Iteration
}

// addTask makes a record that is open when it is made.
func addTask(s *state.State, r *state.Run, t *state.Task, n *def.Node) {
	tt := s.TypeOf(n)
	failure := attemptInput(s, r, t, n, tt)
	switch n.Kind {
	case def.Join:
		countMembers(s, r.E, t, n)
	case def.ExclusiveJoin:
		showCandidates(s, r.E, t, n)
	}
	if failure == "" && completeFromCache(s, r, t, n) {
		return
	}
	switch {
	case RunsOnWorker(t, n):
		dispatch.SetDelay(s, t, n.StartDelay)
		dispatch.PlaceWorker(s, r, t, n, tt, t.Callback, 0)
	case begins(n.Kind), n.Kind.Leased():
		dispatch.SetDelay(s, t, n.StartDelay)
		DelaySystemTask(s, t, n, t.Callback, 0)
	default:
		t.Start, t.Updated = s.Now, s.Now
		t.Place = state.PlaceWaiting
	}
	t = InsertTask(s, r, t)
	CountOpenTask(s, r, t, 1)
	if failure != "" {
		failNew(s, r, t, failure)
		return
	}
	dispatch.EnterPlace(s, t)
	if t.Place != state.PlaceDelayed && !RunsOnWorker(t, n) { // else nothing is to be done now but by a worker
		r.Batch = state.AddSorted(r.Batch, t.ID.Serial)
	}
}

// RunsOnWorker says whether a record is for workers. An EVENT whose sink is the machine's
// own is not: it is published here.
func RunsOnWorker(t *state.Task, n *def.Node) bool { return n.Kind.Leased() && !publishesHere(t, n) }

// begins says whether records of a kind are SCHEDULED until the step that they begin.
func begins(k def.Kind) bool { return k == def.SubWorkflow || acts(k) }

// DelaySystemTask places a further attempt of a step that no worker does: it acts only
// when its delay is over.
func DelaySystemTask(s *state.State, t *state.Task, n *def.Node, delay int64, jitter types.Millis) {
	t.Place = state.PlaceWaiting
	t.Status = types.TaskStatusScheduled
	if after := command.AddSeconds(s.Now, delay) + jitter; after > s.Now {
		t.Place, t.Ready = state.PlaceDelayed, after
		return
	}
	if !begins(n.Kind) {
		t.Status, t.Start = types.TaskStatusInProgress, s.Now
	}
}

// failNew ends a record whose input cannot be made. It never was in its place.
func failNew(s *state.State, r *state.Run, t *state.Task, failure string) {
	t.Place = state.PlaceNone
	FailInline(s, r, t, types.TaskStatusFailedTerminal, failure)
}

// unregistered says whether a step of a type that is not built in lacks its task type.
func unregistered(s *state.State, n *def.Node) bool {
	if def.Served(n.Type) || n.Embedded != nil || n.InCode() {
		return false
	}
	return LacksTaskType(s, n)
}

// LacksTaskType says whether no task type is known for a step.
func LacksTaskType(s *state.State, n *def.Node) bool {
	_, ok := s.TaskTypes.Get(n.Name)
	return !ok && n.Embedded == nil && !s.Owners.Has(state.CodeName{Name: n.Name, Step: true})
}
