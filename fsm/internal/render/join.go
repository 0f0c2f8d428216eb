package render

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// JoinOutput is {member: output} for the members whose output is not empty. In a loop the
// names have the suffix of the iteration, as Conductor gives them.
type JoinOutput struct {
	S *state.State
	E *state.Execution
	T *state.Task
}

// Get answers the output of one member.
func (j *JoinOutput) Get(key string) (expr.Value, bool) {
	ref, ok := strings.CutSuffix(key, VisibleRef(j.S, j.T)[len(j.T.Ref):])
	if !ok {
		return expr.Value{}, false
	}
	var x *state.Task
	if j.T.Fork != 0 {
		x, ok = j.forked(ref)
	} else {
		var number int32
		number, ok = j.S.PlanFor(j.E, j.T.Node).ByRef[ref]
		if ok = ok && contains(j.S.NodeOf(j.E, j.T.Node).JoinOn, number); ok {
			x, ok = j.member(number)
		}
	}
	if !ok || !j.shows(x) {
		return expr.Value{}, false
	}
	return DataValue(j.S, j.E, x, x.Output), true
}

// Range walks the members in the order of the definition.
func (j *JoinOutput) Range(yield func(key string, v expr.Value) bool) {
	j.eachMember(func(x *state.Task, ok bool) bool {
		return !ok || !j.shows(x) || yield(VisibleRef(j.S, x), DataValue(j.S, j.E, x, x.Output))
	})
}

// eachMember calls show for each member, including those that the output omits, until it returns false.
func (j *JoinOutput) eachMember(show func(x *state.Task, exists bool) bool) {
	if j.T.Fork != 0 {
		m := j.S.MembersOf(j.E, j.T.Fork)
		for i := range m.Len() {
			if !show(j.forked(m.Ref(i))) {
				return
			}
		}
		return
	}
	for _, number := range j.S.NodeOf(j.E, j.T.Node).JoinOn {
		if !show(j.member(number)) {
			return
		}
	}
}

func (j *JoinOutput) member(number int32) (*state.Task, bool) {
	return j.S.RecordAt(j.E, j.T.Node.At(number), j.T.Loop, j.T.Iteration)
}

func (j *JoinOutput) forked(ref string) (*state.Task, bool) {
	x, ok := j.S.RecordOf(j.E, ref, j.T.Loop, j.T.Iteration)
	return x, ok && x.Member != 0 && j.S.Base(j.E, x.Node).Fragment == j.T.Fork
}

func (j *JoinOutput) shows(x *state.Task) bool {
	return x.Status.Terminal() && !emptyOutput(j.S, j.E, x)
}

// emptyOutput says whether a record's output has no member.
func emptyOutput(s *state.State, e *state.Execution, t *state.Task) bool {
	switch t.Output.Kind {
	case state.DataNone:
		return true
	case state.DataRaw:
		return expr.Count(t.Output.Bytes()) == 0
	case state.DataJoin:
		for range (&JoinOutput{S: s, E: e, T: t}).Range {
			return false
		}
		return true
	}
	return false
}

func contains(list []int32, x int32) bool {
	for _, v := range list {
		if v == x {
			return true
		}
	}
	return false
}

// JoinInput is the $ of a JOIN's expression that a job judges.
func JoinInput(s *state.State, e *state.Execution, t *state.Task, n *def.Node) ([]byte, error) {
	budget := &expr.Budget{Steps: state.MaxJobSteps}
	b, err := expr.Composite(&JoinEnv{S: s, E: e, T: t, N: n}).AppendWithin(nil, budget)
	if err != nil {
		return []byte(state.EmptyObject), err
	}
	return b, nil
}

// JoinEnv is the $ of a JOIN's expression: its input, in which joinOn names the
// members, and each member by its name.
type JoinEnv struct {
	S *state.State
	E *state.Execution
	T *state.Task
	N *def.Node
}

// members names the members, those of a dynamic fork too.
func (j *JoinEnv) members(input expr.Value) func(yield func(string) bool) {
	on, _ := input.Member("joinOn").Raw()
	return func(yield func(string) bool) {
		for el := range expr.Elements(on) {
			if ref, _ := expr.Unquote(el); !yield(ref) {
				return
			}
		}
	}
}

// Get answers a member of the join, or of its input.
func (j *JoinEnv) Get(key string) (expr.Value, bool) {
	input := shownInput(j.S, j.E, j.T)
	for ref := range j.members(input) {
		if ref != key {
			continue
		}
		if x, ok := j.S.RecordOf(j.E, ref, j.T.Loop, j.T.Iteration); ok {
			return expr.Composite(&TaskEnv{S: j.S, E: j.E, T: x}), true
		}
	}
	v := input.Member(key)
	return v, !v.Missing()
}

// Range walks the input, then the members in order.
func (j *JoinEnv) Range(yield func(key string, v expr.Value) bool) {
	input := shownInput(j.S, j.E, j.T)
	for k, v := range expr.Members(j.T.Input.Bytes()) {
		if k != "joinOn" && !yield(k, expr.Raw(v)) {
			return
		}
	}
	if !yield("joinOn", input.Member("joinOn")) {
		return
	}
	for ref := range j.members(input) {
		if x, ok := j.S.RecordOf(j.E, ref, j.T.Loop, j.T.Iteration); ok && !yield(ref, expr.Composite(&TaskEnv{S: j.S, E: j.E, T: x})) {
			return
		}
	}
}
