package dispatch

import (
	"iter"
	"unicode/utf8"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/store"
)

const LimitOfFunctions state.LimitKind = 0xfe // functions of one key of an inherited fair policy; it only orders them

// FirstPolicyLimit sorts before the limits of all policies.
const FirstPolicyLimit state.LimitKey = "\xfc"

// TypeLimit returns the key of a task type's limit.
func TypeLimit(name string) state.LimitKey { return state.LimitKey(name) }

// PolicyLimit returns the key of the limit that a policy applies to one value of its key template.
func PolicyLimit(p *def.Policy, key string) state.LimitKey {
	if p.Workflows != nil {
		return state.LimitKey(command.Join("\xfc", p.Name, "\x00", key))
	}
	return state.LimitKey(command.Join("\xfd", p.Name, "\x00", key))
}

func functionLimit(policy, key string) state.LimitKey {
	return state.LimitKey(command.Join("\xfe", policy, "\x00", key))
}

// DescribeLimit names a policy's limit in a message.
func DescribeLimit(s *state.State, k state.LimitKey) string {
	name, key := k.Split()
	if p, ok := s.Policies.Get(name); ok && p.Parsed.Key == nil && key == "" {
		return command.Join("policy ", command.Quote(name))
	}
	return command.Join("policy ", command.Quote(name), " for key ", command.Quote(key))
}

// PolicyKey evaluates the key of a policy. A missing value, null and an error give the empty key. A value that
// is too long or is no valid text gives its hash.
func PolicyKey(s *state.State, p *def.Policy, e *state.Execution, input state.Data) string {
	if p.Key == nil {
		return ""
	}
	b := expr.Budget{Steps: expr.MaxEvalSteps, Members: s.KeyLookups}
	v, err := p.Key.Eval(expr.Composite(&keyEnv{workflow: render.WorkflowEnv{S: s, E: e}, input: input}), &b)
	var text []byte
	if err == nil && !v.Missing() && v.Kind() != expr.Null {
		text, err = expr.AppendText(nil, v, &b)
	}
	s.Spend((expr.MaxEvalSteps - b.Steps) / 1024)
	switch {
	case err != nil:
		return ""
	case len(text) > command.MaxName || !utf8.Valid(text):
		return command.Join("#", store.HashRow(text).String())
	}
	return string(text)
}

// KeyIsMissing reports whether k is the empty key of a policy that has a key template.
func KeyIsMissing(k state.LimitKey, p *state.Policy) bool {
	return p != nil && p.Parsed.Key != nil && k == PolicyLimit(p.Parsed, "")
}

// KeyIsIncomplete reports whether a value in the key of an execution is missing or empty, as in "user-null".
func KeyIsIncomplete(s *state.State, p *state.Policy, e *state.Execution) bool {
	b := expr.Budget{Steps: expr.MaxEvalSteps, Members: s.KeyLookups}
	return p.Parsed.Key != nil && p.Parsed.Key.HasEmptyValue(expr.Composite(&keyEnv{workflow: render.WorkflowEnv{S: s, E: e}}), &b)
}

// keyEnv provides the data that the key of a policy may read.
type keyEnv struct {
	workflow render.WorkflowEnv
	input    state.Data
}

// Get returns the task's input or its execution.
func (v *keyEnv) Get(name string) (expr.Value, bool) {
	switch name {
	case "input":
		return render.DataValue(v.workflow.S, v.workflow.E, nil, v.input), true
	case "workflow":
		return expr.Composite(&v.workflow), true
	}
	return expr.Value{}, false
}

// Range yields nothing, because a valid key names its root.
func (*keyEnv) Range(func(string, expr.Value) bool) {}

// taskLimit is one element of state.TaskLimits.
type taskLimit struct {
	Name                   state.LimitKey
	keyed, Fair, FailsFast bool
}

// EachLimit iterates over the limits of a task.
func EachLimit(l state.TaskLimits) iter.Seq[taskLimit] {
	return func(yield func(taskLimit) bool) {
		for rest := l[min(4, len(l)):]; rest != ""; {
			flags, end := rest[0], 3+int(rest[1])<<8+int(rest[2])
			if !yield(taskLimit{state.LimitKey(rest[3:end]), flags&state.FlagKeyed != 0, flags&state.FlagFair != 0, flags&state.FlagFailsFast != 0}) {
				return
			}
			rest = rest[end:]
		}
	}
}

// HomeLimit returns the first limit, and the number of limits that have a key.
func HomeLimit(l state.TaskLimits) (first taskLimit, keyed int) {
	for x := range EachLimit(l) {
		if x.keyed && keyed == 0 {
			first = x
		}
		if x.keyed {
			keyed++
		}
	}
	return first, keyed
}

// HasLimit reports whether k is one of the limits of a task.
func HasLimit(l state.TaskLimits, k state.LimitKey) bool {
	for x := range EachLimit(l) {
		if x.Name == k {
			return true
		}
	}
	return false
}

// limitsFor evaluates the limits of a task under the current policies of its type.
func limitsFor(s *state.State, e *state.Execution, t *state.Task, sc state.Scope) state.TaskLimits {
	if len(sc.Policies) == 0 && sc.Inherited == "" {
		return ""
	}
	input := state.InputOfTask(e, t, s.NodeOf(e, t.Node))
	b := append(make([]byte, 0, 128), byte(sc.Revision>>24), byte(sc.Revision>>16), byte(sc.Revision>>8), byte(sc.Revision))
	if sc.Inherited != "" {
		b = appendLimit(b, state.FlagKeyed|state.FlagFair, functionLimit(sc.Inherited, PolicyKey(s, PolicyNamed(s, sc.Inherited).Parsed, e, input)))
	}
	for _, name := range sc.Policies {
		p := PolicyNamed(s, name).Parsed
		var flags byte
		if p.Key != nil {
			flags |= state.FlagKeyed
		}
		if p.Fair {
			flags |= state.FlagFair
		}
		if p.FailsFast() && !s.IsUndoWork(e, t) {
			flags |= state.FlagFailsFast
		}
		b = appendLimit(b, flags, PolicyLimit(p, PolicyKey(s, p, e, input)))
	}
	return state.TaskLimits(b)
}

func appendLimit(b []byte, flags byte, k state.LimitKey) []byte {
	return append(append(b, flags, byte(len(k)>>8), byte(len(k))), k...)
}

// assignLimits gives a task that counts against no limit at the moment the limits of the current policies.
func assignLimits(s *state.State, t *state.Task, q *state.Queue) {
	if s.Scopes.Len() == 0 && t.Rare == nil {
		return
	}
	if sc := TaskScope(s, LimitOf(s, t, q)); sc.Revision != t.Limits().Revision() {
		setLimits(s, t, limitsFor(s, s.ExecOf(t), t, sc))
	}
}

func setLimits(s *state.State, t *state.Task, limits state.TaskLimits) {
	if limits == t.Limits() {
		return
	}
	rare := t.RareState()
	if rare.Limits = limits; rare.Empty() {
		t.Rare = nil
		return
	}
	t.Rare = new(state.RareState)
	*t.Rare = rare
	for x := range EachLimit(limits) {
		if policy, key := x.Name.Split(); x.keyed && key == "" && x.Name.OfPolicy() {
			s.Emit(command.Event{Kind: command.PolicyKeyMissing, Ref: policy})
		}
	}
}

// HasStaleLimits reports whether the policies of a task's type have changed since its limits were evaluated.
func HasStaleLimits(s *state.State, t *state.Task) bool {
	if t.Place != state.PlaceReady && t.Place != state.PlaceLeased && !t.Awaited() {
		return false
	}
	q, _ := s.Queues.Get(t.Queue)
	return TaskScope(s, LimitOf(s, t, q)).Revision != t.Limits().Revision()
}
