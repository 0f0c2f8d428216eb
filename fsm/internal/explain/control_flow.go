package explain

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// expanding is said of a fork whose branches have not all been begun.
func (x *Explainer) expanding(t *state.Task, n *def.Node) {
	all := len(n.Heads)
	if n.Kind == def.DynamicFork {
		all = int(t.Width)
	}
	x.add(Reason{Kind: state.WhyAgenda, Count: all - int(t.Done), Text: command.Join(
		"Fork ", command.Quote(render.VisibleRef(x.S, t)), " has started ", command.Itoa(int64(t.Done)), " of ", command.Itoa(int64(all)), " branches. The others will start automatically.")})
}

// join is said of a JOIN.
func (x *Explainer) join(e *state.Execution, t *state.Task, n *def.Node) {
	switch {
	case x.S.Held.Has(state.HeldKey{Exec: e.ID, List: state.HeldJoins, Serial: t.ID.Serial}):
		x.say(WhyHeld, "All joined tasks have finished. The join is evaluated when the execution continues.")
	case t.Join.Pending == 0 && n.Source != "" && flow.MayRun(x.S, e):
		x.say(WhyNever, "The join's expression returned false, and no joined task is left that could change the result.")
	case t.Join.Pending == 0:
		x.lost(e)
	case t.Fork != 0:
		x.forked(e, t)
	default:
		x.members(e, t, n.JoinOn, int(t.Join.Pending), false)
	}
}

// exclusive is said of an EXCLUSIVE_JOIN.
func (x *Explainer) exclusive(e *state.Execution, t *state.Task, n *def.Node) {
	if x.S.Held.Has(state.HeldKey{Exec: e.ID, List: state.HeldJoins, Serial: t.ID.Serial}) {
		x.say(WhyHeld, "The selected step has finished. The join is evaluated when the execution continues.")
		return
	}
	on := append(n.JoinOn[:len(n.JoinOn):len(n.JoinOn)], n.Fallback...)
	if m, ok := flow.ChosenCandidate(x.S, e, t, n); ok {
		if m.Settled {
			x.lost(e)
			return
		}
		on = []int32{x.S.Base(e, m.Node).Node}
	}
	x.members(e, t, on, 1, true)
}

// members says which steps a join waits for, how they are, and which will not come any
// more; first says that the first of them is enough.
func (x *Explainer) members(e *state.Execution, t *state.Task, on []int32, count int, first bool) {
	var waited, never names
	r, dead := Reason{Kind: WhyMembers, Count: count}, Reason{Kind: WhyNever}
	comes := x.leads(e, t)
	for _, number := range on {
		if waited.full() && never.full() || !x.spend() {
			break
		}
		ref := x.S.NodeOf(e, t.Node.At(number)).Ref
		m, made := x.S.RecordAt(e, t.Node.At(number), t.Loop, t.Iteration)
		switch {
		case made && m.Settled:
		case made:
			if waited.add(command.Join(ref, " (", render.EffectiveStatus(e, m).String(), ")")) {
				r.Names = append(r.Names, ref)
			}
		case comes == nil || comes[number]:
			if waited.add(command.Join(ref, " (not reached)")) {
				r.Names = append(r.Names, ref)
			}
		default:
			dead.Count++
			if never.add(ref) {
				dead.Names = append(dead.Names, ref)
			}
		}
	}
	switch {
	case first && waited.n > 1:
		r.Text = command.Join("The join is waiting for the first of ", waited.text, ".")
	case waited.n > 0:
		r.Text = command.Join("The join is waiting for ", waited.text, ".")
	case never.n == 0:
		r.Text = command.Join("The join is waiting for ", state.Plural(count, "step", "steps"), ".")
	}
	if r.Text != "" {
		x.add(r)
	}
	if never.n > 0 && !(first && waited.n > 0) {
		dead.Text = command.Join("The join is waiting for ", never.text, ", which the execution can no longer reach.")
		x.add(dead)
	}
}

// forked says which members of a dynamic fork its JOIN waits for.
func (x *Explainer) forked(e *state.Execution, t *state.Task) {
	m := x.S.MembersOf(e, t.Fork)
	r := Reason{Kind: WhyMembers, Count: int(t.Join.Pending)}
	var list names
	for i := range m.Len() {
		if list.full() || !x.spend() {
			break
		}
		ref := m.Ref(i)
		o, made := x.S.RecordOf(e, ref, t.Loop, t.Iteration)
		switch {
		case made && o.Settled:
			continue
		case made:
			ref = command.Join(ref, " (", render.EffectiveStatus(e, o).String(), ")")
		default:
			ref = command.Join(ref, " (not reached)")
		}
		if list.add(ref) {
			r.Names = append(r.Names, m.Ref(i))
		}
	}
	if list.text != "" { // else all that were looked at have settled
		list.text = command.Join(": ", list.text)
	}
	r.Text = command.Join("The join is waiting for ", command.Itoa(int64(r.Count)), " of ", state.Plural(m.Len(), "branch", "branches"), list.text, ".")
	x.add(r)
}

// loop is said of a DO_WHILE.
func (x *Explainer) loop(e *state.Execution, t *state.Task) {
	if x.S.Held.Has(state.HeldKey{Exec: e.ID, List: state.HeldLoops, Serial: t.ID.Serial}) {
		x.say(WhyHeld, "The iteration has finished. The loop condition is evaluated when the execution continues.")
		return
	}
	if t.Loops.Open == 0 && flow.MayRun(x.S, e) {
		x.lost(e)
		return
	}
	r := Reason{Kind: WhyIteration, Count: int(t.Loops.Open)}
	var list names
	for k := range x.S.Iterations.From(state.IterationKey{Exec: e.ID, Loop: t.ID.Serial, Iteration: t.Loops.Cur}) {
		if k.Exec != e.ID || k.Loop != t.ID.Serial || k.Iteration != t.Loops.Cur || list.full() || !x.spend() {
			break
		}
		o := x.S.TaskAt(e, k.Serial)
		if x.S.Hides(e, k.Serial) || render.EffectiveStatus(e, o).Terminal() {
			continue
		}
		if ref := render.VisibleRef(x.S, o); list.add(command.Join(ref, " (", o.Status.String(), ")")) {
			r.Names = append(r.Names, ref)
		}
	}
	r.Text = command.Join("Iteration ", command.Itoa(int64(t.Loops.Cur)), " is running.")
	if list.text != "" {
		r.Text = command.Join(r.Text, " Open tasks: ", list.text, ".")
	}
	x.add(r)
}

// leads marks the steps of a join's plan or fragment that are still to be made in its
// iteration: those to which a record leads from which the flow has not gone on. It is nil
// when that would take too long to tell.
func (x *Explainer) leads(e *state.Execution, t *state.Task) []bool {
	w := walkAhead{nodes: x.S.PlanFor(e, t.Node).Nodes}
	w.marks = make([]bool, len(w.nodes))
	home := x.S.Base(e, t.Node).Fragment
	ok := x.scope(e, t, func(o *state.Task) {
		n := x.S.NodeOf(e, o.Node)
		if o.ID == t.ID || o.Retried || o.PassedOn && !flow.HasUnexpandedBranches(o, n) {
			return
		}
		if at, inside := x.climb(e, x.S.Base(e, o.Node), home); inside {
			w.from(at)
		}
	})
	for ok && len(w.todo) > 0 {
		number := w.todo[len(w.todo)-1]
		w.todo = w.todo[:len(w.todo)-1]
		w.from(state.NodeRef{Node: number})
	}
	if !ok {
		return nil
	}
	return w.marks
}

// climb gives the step of a fragment, or of the plan for 0, that a step further in ends
// with: for a member of a dynamic fork the fork's JOIN.
func (x *Explainer) climb(e *state.Execution, at state.NodeRef, home uint32) (state.NodeRef, bool) {
	for range flow.MaxForkNesting {
		if at.Fragment == home {
			return at, true
		}
		if at.Fragment == 0 {
			return at, false
		}
		fork := x.S.Base(e, x.S.TaskAt(e, at.Fragment).Node)
		at = fork.At(x.S.NodeOf(e, fork).JoinOf)
		if at.Node < 0 {
			return at, false
		}
	}
	return at, false
}

// maxScope bounds the records that are looked at for those that lead to a step.
const maxScope = 4096

// scope gives the records of a record's iteration, or of the root list. It reports
// whether it came to the last.
func (x *Explainer) scope(e *state.Execution, t *state.Task, f func(o *state.Task)) bool {
	left := min(x.Budget, maxScope)
	more := func() bool {
		left--
		return x.spend() && left >= 0
	}
	if t.Loop == 0 {
		for o := range x.S.RecordsOf(e, 1) {
			if !more() {
				return false
			}
			if o.Loop == 0 {
				f(o)
			}
		}
		return true
	}
	for k := range x.S.Iterations.From(state.IterationKey{Exec: e.ID, Loop: t.Loop, Iteration: t.Iteration}) {
		if k.Exec != e.ID || k.Loop != t.Loop || k.Iteration != t.Iteration {
			break
		}
		if !more() {
			return false
		}
		if !x.S.Hides(e, k.Serial) {
			f(x.S.TaskAt(e, k.Serial))
		}
	}
	return true
}

// walkAhead marks what follows steps.
type walkAhead struct {
	nodes []def.Node
	marks []bool
	todo  []int32
}

func (w *walkAhead) from(at state.NodeRef) {
	n := &w.nodes[at.Node]
	w.visit(n.Next)
	w.visit(n.JoinOf)
	if n.Kind == def.Switch || n.Kind == def.Fork {
		for _, head := range n.Heads {
			w.visit(head)
		}
	}
}

func (w *walkAhead) visit(number int32) {
	if number >= 0 && !w.marks[number] {
		w.marks[number] = true
		w.todo = append(w.todo, number)
	}
}
