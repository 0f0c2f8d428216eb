package fsm

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/stream"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/store"
)

// Machine is the handle through which other packages use the state machine. One goroutine calls its methods.
//
// A package that can reach the state, even through a private field or an inlined function, takes longer to compile.
// Exported types therefore hide it behind an interface, and exported functions that use it are not inlined.
// TestImportersDoNotCompileTheTables checks this.
type Machine interface {
	// Apply applies the entry at index and returns its effects. It never fails: a command that cannot be applied is
	// rejected, and changes nothing. It retains the payloads of the commands, but not the entry.
	Apply(index uint64, e *Entry) *Applied
	// IsRepeat reports whether the result of a command's request is still stored.
	IsRepeat(c *Command) bool
	// View returns the default namespace for readers; see View.In. The next change of each record then copies that record.
	View() View
	// Index returns the index of the last applied entry.
	Index() uint64
	// Now returns the cluster time of the last applied entry.
	Now() Millis
	// Version returns the State version.
	Version() Version
	// Digest returns the sum of all rows.
	Digest() Digest
	// TracingStatus returns the tracing settings and the span counters.
	TracingStatus() TracingStatus
	// NamespacesWithSecrets returns the namespaces for which View.HasSecrets is true, in ascending order. The slice never changes.
	NamespacesWithSecrets() []Namespace
	// Verify checks the invariants, and returns the first violation.
	Verify(l Level) error
	// Pack compacts or spills some idle data, and reports whether more is left.
	Pack(step PackStep) (more bool)
	// Scrub rewrites some spilled pages that contain deleted records, and reports whether more are left.
	Scrub(step PackStep, restart bool) (more bool)
	// OnFault makes Apply call f with the value of each panic that it is about to roll back.
	OnFault(f func(v any))
	// AllowFunctionMocks lets UpdateTask finish a function, for a private Machine that tests a definition with mocks.
	AllowFunctionMocks()
	// private prevents other implementations.
	private()
}

// PackStep sets the budget and the options of one call of Machine.Pack.
type PackStep = store.Step

// State implements Machine. Packages that mention only Machine compile faster.
type State struct{ s *state.State }

// New returns an empty State of the newest version.
func New(incarnation uint8) *State { return &State{apply.NewState(incarnation)} }

// NewMachine returns an empty Machine of the newest version.
//
//go:noinline
func NewMachine(incarnation uint8) Machine { return New(incarnation) }

// Blank returns the Machine that the first entry of every log is applied to.
//
//go:noinline
func Blank(incarnation uint8) Machine { return &State{apply.BlankState(incarnation)} }

// Load builds a Machine from the rows of View.Tables. The tables must be in the order of their numbers, and their rows
// in key order. It returns an error if a row cannot be decoded, or if the digest of the result is not want.
//
//go:noinline
func Load(tables iter.Seq2[TableID, iter.Seq[[]byte]], want Digest, with Loading) (Machine, error) {
	s, err := apply.LoadState(tables, want, with)
	if err != nil {
		return nil, err
	}
	return &State{s}, nil
}

// Apply implements Machine.
func (m *State) Apply(index uint64, e *Entry) *Applied { return apply.Entry(m.s, index, e) }

// IsRepeat implements Machine.
func (m *State) IsRepeat(c *Command) bool { return view.IsRepeat(m.s, c) }

// View implements Machine.
func (m *State) View() View { return view.Snapshot(m.s) }

// Index implements Machine.
func (m *State) Index() uint64 { return m.s.Index }

// Now implements Machine.
func (m *State) Now() Millis { return m.s.Now }

// Version implements Machine.
func (m *State) Version() Version { return m.s.Version }

// Digest implements Machine.
func (m *State) Digest() Digest { return m.s.Digest() }

// TracingStatus implements Machine.
func (m *State) TracingStatus() TracingStatus { return stream.TracingStatusOf(m.s) }

// NamespacesWithSecrets implements Machine.
func (m *State) NamespacesWithSecrets() []Namespace { return m.s.WithSecrets }

// Verify implements Machine.
func (m *State) Verify(l Level) error { return verify.State(m.s, l) }

// Pack implements Machine.
func (m *State) Pack(step PackStep) bool {
	return m.s.EachSet(func(set *store.Set) bool { return set.Pack(step) })
}

// Scrub implements Machine.
func (m *State) Scrub(step PackStep, restart bool) bool {
	return m.s.EachSet(func(set *store.Set) bool { return set.Scrub(step, restart) })
}

// OnFault implements Machine.
func (m *State) OnFault(f func(v any)) { m.s.OnFault(f) }

// AllowFunctionMocks implements Machine.
func (m *State) AllowFunctionMocks() { m.s.AllowFunctionMocks() }

func (*State) private() {}

// CatchLost converts a panic with a Lost into an error, and must be deferred. A View with an archived execution reads
// payloads on demand, and panics if no node can provide one. A goroutine that reads such a View must defer CatchLost,
// or recover by itself.
func CatchLost(err *error) { archive.HandlePanic(recover(), err) }
