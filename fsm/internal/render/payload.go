package render

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// The output of a loop or a join is not stored. A reader assembles it from the outputs of the tasks inside, so it can
// be larger than the node's memory.
const (
	// MaxAssembledOutput is the size above which readers get OmittedOutput instead.
	MaxAssembledOutput = 64 << 20
	OmittedOutput      = `{"_omitted":"too large: more than 64 MiB; read the outputs of the individual tasks"}`
	// memberOverhead is the punctuation of a member, which may be an empty object.
	memberOverhead = len(`"":{},`)
)

// Payload returns a payload as JSON for a reader.
func Payload(s *state.State, e *state.Execution, d state.Data) []byte {
	if d.Kind <= state.DataRaw {
		return d.Bytes()
	}
	size := AssembledSize(s, e, d, MaxAssembledOutput, 0)
	if size > MaxAssembledOutput {
		return []byte(OmittedOutput)
	}
	return DataValue(s, e, nil, d).AppendJSON(make([]byte, 0, size+size/8))
}

// DataValue gives a payload to walk; formulas answer member by member.
func DataValue(s *state.State, e *state.Execution, t *state.Task, d state.Data) expr.Value {
	switch d.Kind {
	case state.DataJoin:
		return expr.Composite(&JoinOutput{S: s, E: e, T: s.TaskAt(e, d.Of)})
	case state.DataLoop:
		if t == nil || t.ID.Serial != d.Of {
			t = s.TaskAt(e, d.Of)
		}
		return expr.Composite(&LoopOutput{S: s, E: e, T: t})
	case state.DataTask:
		if x, ok := s.Tasks.Get(types.TaskID{Exec: e.ID, Serial: d.Of}); ok {
			return DataValue(s, e, x, x.Output)
		}
	case state.DataShared:
		d = s.FullInput(e.ID, d)
	}
	return expr.Raw(d.Bytes())
}

// AssembledSize estimates the size of an output without reading a payload. It stops counting above limit.
func AssembledSize(s *state.State, e *state.Execution, d state.Data, limit, depth int) (size int) {
	add := func(member *state.Task, ok bool) bool {
		if ok && depth < expr.MaxDepth {
			size += len(member.Ref) + memberOverhead + AssembledSize(s, e, member.Output, limit-size, depth+1)
		}
		return size <= limit
	}
	switch d.Kind {
	case state.DataTask:
		add(s.Tasks.Get(types.TaskID{Exec: e.ID, Serial: d.Of}))
	case state.DataJoin:
		(&JoinOutput{S: s, E: e, T: s.TaskAt(e, d.Of)}).eachMember(func(member *state.Task, ok bool) bool {
			return add(member, ok && member.Status.Terminal())
		})
	case state.DataLoop:
		l := &LoopOutput{S: s, E: e, T: s.TaskAt(e, d.Of)}
		for iteration, last := l.T.Loops.Kept+1, l.over(); iteration <= last && !l.bare(); iteration++ {
			for member := range l.records(iteration) {
				if !add(member, true) {
					return size
				}
			}
		}
	default:
		return d.FullSize()
	}
	return size
}

// TaskInput returns the input of a task as JSON for a reader. It includes the members that are derived from other
// tasks, and is not masked.
func TaskInput(s *state.State, e *state.Execution, t *state.Task) []byte {
	v := shownInput(s, e, t)
	if raw, ok := v.Raw(); ok {
		return raw
	}
	return v.AppendJSON(nil)
}

// shownInput is a record's input as readers see it: what is stored, and members that
// follow from other records and would be large to store.
func shownInput(s *state.State, e *state.Execution, t *state.Task) expr.Value {
	switch n := s.NodeOf(e, t.Node); {
	case n.WholeInput:
		return expr.Raw(state.InputOfTask(e, t, n).Bytes())
	case t.Fork != 0:
		return expr.Composite(&extended{base: t.Input.Bytes(), keys: []string{"joinOn"},
			make: func(string) []byte { return forkedNames(s, e, t.Fork) }})
	case n.Kind == def.DynamicFork && t.Status == types.TaskStatusCompleted:
		return expr.Composite(&extended{base: t.Input.Bytes(), keys: []string{"forkedTasks", "forkedTaskDefs"},
			make: func(key string) []byte {
				if key == "forkedTasks" {
					return forkedNames(s, e, t.ID.Serial)
				}
				return forkedDefinitions(s, e, t.ID.Serial)
			}})
	}
	return DataValue(s, e, t, t.Input)
}

// extended is an object with further members, which are made when asked for.
type extended struct {
	base []byte
	keys []string
	make func(key string) []byte
}

// Get answers one member; those that are made win.
func (x *extended) Get(key string) (expr.Value, bool) {
	if slices.Contains(x.keys, key) {
		return expr.Raw(x.make(key)), true
	}
	v, ok := expr.Get(x.base, key)
	return expr.Raw(v), ok
}

// Range walks the stored members, then those that are made.
func (x *extended) Range(yield func(key string, v expr.Value) bool) {
	for k, v := range expr.Members(x.base) {
		if !slices.Contains(x.keys, k) && !yield(k, expr.Raw(v)) {
			return
		}
	}
	for _, k := range x.keys {
		if !yield(k, expr.Raw(x.make(k))) {
			return
		}
	}
}

// maxShownDefinitions bounds the bytes of the definitions that a FORK shows.
const maxShownDefinitions = 1 << 20

// forkedNames is the reference names of a dynamic fork's members.
func forkedNames(s *state.State, e *state.Execution, fork uint32) []byte {
	m := s.MembersOf(e, fork)
	b := []byte{'['}
	for i := range m.Len() {
		if i > 0 {
			b = append(b, ',')
		}
		b = expr.AppendString(b, m.Ref(i))
	}
	return append(b, ']')
}

// forkedDefinitions is the steps of a dynamic fork's members, as many as may be shown.
func forkedDefinitions(s *state.State, e *state.Execution, fork uint32) []byte {
	m := s.MembersOf(e, fork)
	b := []byte{'['}
	for i := 0; i < m.Len() && len(b) < maxShownDefinitions; i++ {
		if i > 0 {
			b = append(b, ',')
		}
		if s.Since(command.Version2) {
			b = m.AppendGiven(b, i)
		} else { // showed a few fields alone
			b = m.AppendDefinition(b, i)
		}
	}
	return append(b, ']')
}
