package state

import (
	"bytes"
	"cmp"
	"iter"
	"math"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Definition is a registered version.
type Definition struct {
	store.Meta
	Name             string
	Version          int32
	Plan             PlanID
	Created, Updated types.Millis
	Tool             *command.ToolDeclaration // never changed in place
	Strict           bool                     // as in the most recent RegisterFunction
	ForwardOnly      bool                     // as in the most recent RegisterFunction of a worker
	// AddedBy is the application whose build has added the version, until a worker without a build registers it.
	AddedBy   string
	Unclaimed bool   // no worker has registered this function or request yet
	Domain    string // of the worker that has registered it
	// Declared holds the settings from the code, and AddedMasks the masked fields that no operator has listed. Both are immutable.
	Declared    *command.FunctionSettings
	AddedMasks  []string
	InputFields []string // never changed in place; see build.RecordFields
	// InputFieldsSettled is the time from which every worker is assumed to have the first of InputFields. It is 0 if their last
	// change preceded command.NewInputsAreMarked.
	InputFieldsSettled types.Millis
	// HasSoleWorker means that InputFieldsSettled relies on command.RegisterFunction.Alone. SoleWorker is the name of the only
	// worker that has connected since then, or "".
	HasSoleWorker bool
	SoleWorker    string
}

// DefinitionKey identifies one version of a definition or a schema.
type DefinitionKey struct {
	Name    string
	Version int32
}

func compareDefinition(a, b DefinitionKey) int {
	return cmp.Or(strings.Compare(a.Name, b.Name), cmp.Compare(a.Version, b.Version))
}

// Key returns the definition's name and version.
func (d *Definition) Key() DefinitionKey { return DefinitionKey{Name: d.Name, Version: d.Version} }

// Fields encodes or decodes the definition.
func (d *Definition) Fields(f *store.Codec) {
	store.Str(f, 1, &d.Name)
	store.Signed(f, 2, &d.Version)
	store.Num(f, 3, &d.Plan)
	store.Signed(f, 4, &d.Created)
	store.Signed(f, 5, &d.Updated)
	store.Optional(f, 90, &d.Tool, (*command.ToolDeclaration).Fields)
	f.Flag(150, &d.Strict)
	store.Str(f, 151, &d.AddedBy)
	f.Flag(160, &d.Unclaimed)
	store.Str(f, 161, &d.Domain)
	f.Flag(200, &d.ForwardOnly)
	store.Optional(f, 210, &d.Declared, (*command.FunctionSettings).Fields)
	store.Each(f, 211, &d.AddedMasks, store.Str)
	store.Each(f, 300, &d.InputFields, store.Str)
	store.Signed(f, 301, &d.InputFieldsSettled)
	f.Flag(303, &d.HasSoleWorker)
	store.Str(f, 304, &d.SoleWorker)
}

// ToolDiffers reports whether a declaration would change the tool of a version.
func (d *Definition) ToolDiffers(declared *command.ToolDeclaration) bool {
	return declared != nil && (d.Tool == nil && declared.Enabled || d.Tool != nil && *d.Tool != *declared)
}

// FunctionVersions returns the plans of a function, highest version first. It looks at limit versions at most.
func (s *State) FunctionVersions(name string, limit int) iter.Seq[*def.Plan] {
	return func(yield func(*def.Plan) bool) {
		left := limit
		for k, d := range s.Definitions.Before(DefinitionKey{Name: command.Join(name, "\x00"), Version: math.MinInt32}) {
			if left--; k.Name != name || left < 0 {
				return
			}
			if p, _ := s.Plans.Get(d.Plan); p.Compiled.Function && !yield(p.Compiled) {
				return
			}
		}
	}
}

// RequestPlans returns the registered requests of a function.
func (s *State) RequestPlans(function string) (plans []*def.Plan) {
	prefix := command.Join(function, ".")
	for k, d := range s.Definitions.From(DefinitionKey{Name: prefix}) {
		if !strings.HasPrefix(k.Name, prefix) {
			break
		}
		if p, _ := s.Plans.Get(d.Plan); p.Compiled.RequestTo == function {
			plans = append(plans, p.Compiled)
		}
	}
	return plans
}

// Plan is the compiled form of a definition's bytes, shared by every registered
// version and execution that has them.
type Plan struct {
	store.Meta
	ID       PlanID
	Source   Data
	Over     PlanID       // the plan that it succeeds, 0 for none
	Refs     uint64       // registered versions, live executions and successors; the plan goes at 0
	Turn     types.Millis // of the next job that its executions ask for
	Compiled *def.Plan
}

// PlanID is the number of a Plan.
type PlanID uint64

// Key returns the plan's id.
func (p *Plan) Key() PlanID { return p.ID }

// Fields encodes or decodes the plan. Decoding compiles its source.
func (p *Plan) Fields(f *store.Codec) {
	store.Num(f, 1, &p.ID)
	DataField(f, 2, &p.Source)
	store.Num(f, 3, &p.Refs)
	store.Num(f, 4, &p.Over)
	store.Signed(f, 5, &p.Turn)
	if f.Holds() {
		if p.Compiled, _ = def.Recompile(p.Source.Raw); p.Compiled == nil {
			f.Fail(command.ErrCorrupt)
		}
	}
}

// TaskType is a registered task type.
type TaskType struct {
	store.Meta
	Name             string
	Created, Updated types.Millis
	Parsed           *def.TaskType
}

// Key returns the task type's name.
func (t *TaskType) Key() string { return t.Name }

// Fields encodes or decodes the task type.
func (t *TaskType) Fields(f *store.Codec) {
	store.Str(f, 1, &t.Name)
	store.Signed(f, 2, &t.Created)
	store.Signed(f, 3, &t.Updated)
	store.Parsed(f, 4, &t.Parsed, func(x *def.TaskType) []byte { return x.Source }, def.ParseTaskType)
}

// TypeOf is the task type that holds for a step now: the inline one, the registered
// one, or the defaults.
func (s *State) TypeOf(n *def.Node) *def.TaskType {
	if n.Embedded != nil {
		return n.Embedded.For(n)
	}
	if t, ok := s.TaskTypes.Get(n.Name); ok {
		return t.Parsed.For(n)
	}
	return DefaultType(n)
}

// DefaultType returns the settings of a step that has no task type.
func DefaultType(n *def.Node) *def.TaskType {
	switch {
	case n.Type == def.StepType:
		return def.DefaultStep
	case n.Type == def.FunctionType:
		return def.DefaultFunction
	case n.Type == "SIMPLE":
		return &adHocWorker
	case n.Kind == def.Call:
		return &adHocCall
	}
	return &AdHocOther
}

// adHoc holds for steps whose task type is not registered.
var (
	adHocWorker = def.TaskType{Listened: true, RetryCount: 3, RetryDelay: 60, BackoffScale: 1, ResponseTimeout: 3600}
	adHocCall   = def.TaskType{Listened: true, RetryDelay: 60, BackoffScale: 1, ResponseTimeout: 3600}
	AdHocOther  = def.TaskType{Listened: true, RetryDelay: 60, BackoffScale: 1}
)

// SameDocument reports whether source equals a registered document, regardless of formatting.
func (s *State) SameDocument(shape def.Shape, registered, source []byte) bool {
	if !s.Since(command.Version2) { // version 1 went by the bytes
		return bytes.Equal(registered, source)
	}
	return bytes.Equal(registered, source) || shape.Same(registered, source)
}
