package fsm

import "github.com/pawlhq/pawl/fsm/store"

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
	// View returns the current state for readers. The next change of each record then copies that record.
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
	// Verify checks the invariants, and returns the first violation.
	Verify(l Level) error
	// Pack compacts or spills some idle data, and reports whether more is left.
	Pack(step store.Step) (more bool)
	// Scrub rewrites some spilled pages that contain deleted records, and reports whether more are left.
	Scrub(step store.Step, restart bool) (more bool)
	// OnFault makes Apply call f with the value of each panic that it is about to roll back.
	OnFault(f func(v any))
	// AllowFunctionMocks lets an ordinary result complete a function, for trial runs.
	AllowFunctionMocks()
	// private prevents other implementations.
	private()
}

// machine implements Machine.
type machine struct{ s *State }

// NewMachine returns an empty Machine of the newest version.
//
//go:noinline
func NewMachine(incarnation uint8) Machine { return &machine{New(incarnation)} }

// Blank returns the Machine that the first entry of every log is applied to.
//
//go:noinline
func Blank(incarnation uint8) Machine { return &machine{blankState(incarnation)} }

func (m *machine) Apply(index uint64, e *Entry) *Applied    { return m.s.Apply(index, e) }
func (m *machine) IsRepeat(c *Command) bool                 { return m.s.IsRepeat(c) }
func (m *machine) View() View                               { return m.s.View() }
func (m *machine) Index() uint64                            { return m.s.index }
func (m *machine) Now() Millis                              { return m.s.now }
func (m *machine) Version() Version                         { return m.s.version }
func (m *machine) Digest() Digest                           { return m.s.Digest() }
func (m *machine) TracingStatus() TracingStatus             { return m.s.TracingStatus() }
func (m *machine) Verify(l Level) error                     { return m.s.Verify(l) }
func (m *machine) Pack(step store.Step) bool                { return m.s.Pack(step) }
func (m *machine) Scrub(step store.Step, restart bool) bool { return m.s.Scrub(step, restart) }
func (m *machine) OnFault(f func(v any))                    { m.s.OnFault(f) }
func (m *machine) AllowFunctionMocks()                      { m.s.AllowFunctionMocks() }
func (*machine) private()                                   {}
