package flow

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// resolve turns a DYNAMIC step that is to be made into what its input names. It reports
// false when the execution has ended instead.
func resolve(s *state.State, r *state.Run, st *step, n *def.Node) (*def.Node, bool) {
	name, in := dynamicName(s, r, st, n)
	if name == "" {
		End(s, r, types.Failed, command.Join("Cannot map a dynamic task based on the parameter and input. Parameter= ", n.Param, ", input= ", in), state.Ending{})
		return nil, false
	}
	plan := s.PlanFor(r.E, st.node)
	compiled := def.Resolve(plan, n, name)
	if compiled == nil {
		End(s, r, types.Failed, command.Join("A dynamic task cannot be of the type ", command.Truncate(name), ". Parameter= ", n.Param), state.Ending{})
		return nil, false
	}
	st.resolved = &state.Fragment{Name: name, Of: st.node, Compiled: compiled}
	return &compiled.Nodes[0], true
}

// dynamicName is the task that the input of a DYNAMIC step names, empty when it names
// none; and the input as Conductor prints it.
func dynamicName(s *state.State, r *state.Run, st *step, n *def.Node) (name, shown string) {
	if r.As != nil && r.As.Name != "" {
		return r.As.Name, ""
	}
	var in []byte
	t := &state.Task{ID: types.TaskID{Exec: r.E.ID, Serial: r.E.NextSerial}, Node: st.node, Member: st.member}
	tmpl, err := inputTemplate(s, r.E, t, n)
	if err == nil {
		in, err = render.Evaluate(s, r.E, t, tmpl)
	}
	if err != nil {
		return "", err.Error()
	}
	budget := expr.Budget{Steps: expr.MaxEvalSteps}
	text, err := expr.AppendText(nil, expr.Raw(in), &budget)
	if err != nil {
		return "", err.Error()
	}
	v, ok := expr.Get(in, n.Param)
	if !ok || expr.KindOf(v) == expr.Null {
		return "", string(text)
	}
	value, err := expr.AppendText(nil, expr.Raw(v), &budget)
	if err != nil || len(value) > command.MaxName {
		return "", string(text)
	}
	return string(value), string(text)
}

// RelinkDynamicTask gives what a DYNAMIC step became the successors that the step has now: another
// version of the definition may have given it others.
func RelinkDynamicTask(s *state.State, e *state.Execution, t *state.Task) {
	if t.Node.Fragment != t.ID.Serial {
		return
	}
	if p, _ := s.Plans.Get(e.Plan); p.Over == 0 {
		return
	}
	if f, ok := s.Fragments.Get(t.ID); ok && f.Name != "" {
		f = s.Fragments.Mut(f)
		f.Compiled = def.Relink(f.Compiled, s.NodeOf(e, f.Of))
	}
}

// DeriveFragments makes the steps of all fragments again. One may be of a step in
// another, whose record is older and so comes before it.
func DeriveFragments(s *state.State) (err error) {
	s.Fragments.Derive((*state.Fragment).Fields, func(f *state.Fragment) {
		if err == nil {
			err = DeriveFragment(s, f)
		}
	})
	return err
}

// DeriveFragment compiles the plan of a loaded fragment. It returns command.ErrCorrupt if that is impossible.
func DeriveFragment(s *state.State, f *state.Fragment) error {
	if f.Call.Kind != 0 {
		f.Compiled = callPlan(s, &f.Call)
		return nil
	}
	if f.Compensation.Size() > 0 {
		if f.Compiled = def.CompensationPlan(f.Compensation.Raw); f.Compiled == nil {
			return command.ErrCorrupt
		}
		return nil
	}
	t, ok := s.Tasks.Get(f.ID)
	e, found := s.Executions.Get(f.ID.Exec)
	if !ok || !found {
		return command.ErrCorrupt
	}
	at := t.Node
	if f.Name != "" {
		at = f.Of
	}
	if at.Fragment != 0 {
		if _, ok := s.Fragments.Get(types.TaskID{Exec: f.ID.Exec, Serial: at.Fragment}); !ok {
			return command.ErrCorrupt
		}
	}
	p := s.PlanFor(e, at)
	if int(at.Node) >= len(p.Nodes) {
		return command.ErrCorrupt
	}
	if n := &p.Nodes[at.Node]; f.Name != "" {
		f.Compiled = def.Resolve(p, n, f.Name)
	} else if f.Members, _ = forked(s, e, p, n, t.Ref, t.Input.Bytes(), f.Prefixed); f.Members != nil {
		f.Compiled = f.Members.Plan
	}
	if f.Compiled == nil {
		return command.ErrCorrupt
	}
	return nil
}
