package def

import "github.com/pawlhq/pawl/fsm/expr"

// Resolve compiles what the DYNAMIC step n of plan p becomes when its input names a
// task: a step of a built-in type, or one for workers. Node 0 of the result is that
// step. Its successors are those of n, which are nodes of p. It returns nil for a type
// whose steps have others inside or beside them, and for what does not compile.
func Resolve(p *Plan, n *Node, name string) *Plan {
	typ := "SIMPLE"
	if IsBuiltIn(name) {
		typ = name
	}
	step := expr.SetKey(n.Written, "name", expr.AppendString(nil, name))
	step = expr.SetKey(step, "type", expr.AppendString(nil, typ))
	if typ == "SUB_WORKFLOW" {
		step = namesChild(step)
	}
	compiled, _ := CompileFragment(p, append(append([]byte{'['}, step...), ']'))
	if compiled == nil || len(compiled.Nodes) != 1 {
		return nil
	}
	is := &compiled.Nodes[0]
	switch is.Kind {
	case Fork, DynamicFork, Join, ExclusiveJoin, DoWhile, Dynamic, Switch:
		return nil
	}
	is.link(n)
	return compiled
}

// link gives a step that a DYNAMIC one became the successors and the place of that.
func (n *Node) link(dynamic *Node) {
	n.Next, n.Loop, n.In, n.List = dynamic.Next, dynamic.Loop, dynamic.In, dynamic.List
	n.Joiners, n.Reach, n.Gone = dynamic.Joiners, dynamic.Reach, dynamic.Gone
}

// Relink gives what a DYNAMIC step became, a plan made by Resolve, the successors that n
// has in another plan. The plan itself is not changed.
func Relink(resolved *Plan, n *Node) *Plan {
	p := *resolved
	p.Nodes = []Node{resolved.Nodes[0]}
	p.Nodes[0].link(n)
	return &p
}

// childInputs are the inputs by which a DYNAMIC step says what its child runs, and the
// fields of subWorkflowParam that they stand for.
var childInputs = [...]struct{ input, field string }{
	{"subWorkflowName", "name"},
	{"subworkflowVersion", "version"}, // as the documentation of Orkes spells it once
	{"subWorkflowVersion", "version"},
	{"subWorkflowTaskToDomain", "taskToDomain"},
	{"subWorkflowDefinition", "workflowDefinition"},
}

// namesChild gives a step that is to be a SUB_WORKFLOW its subWorkflowParam, if it has
// none, from its inputs.
func namesChild(step []byte) []byte {
	if _, given := expr.Get(step, "subWorkflowParam"); given {
		return step
	}
	inputs, _ := expr.Get(step, "inputParameters")
	var param []byte
	for _, c := range childInputs {
		if v, ok := expr.Get(inputs, c.input); ok {
			param = expr.SetKey(param, c.field, v)
		}
	}
	if param == nil {
		return step
	}
	return expr.SetKey(step, "subWorkflowParam", param)
}
