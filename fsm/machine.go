package fsm

import "github.com/pawlhq/pawl/fsm/store"

// Machine is the handle through which other packages use a [State], which is its only implementation.
//
// The compiler generates the code of all tables again in every package that can reach the type State, even through a
// private field, a private method or an inlined function. That takes about ten CPU seconds for each package.
// Exported types therefore mention Machine instead of *State, and exported functions that use a State are not inlined.
// TestImportersDoNotCompileTheTables checks this.
type Machine interface {
	Apply(index uint64, e *Entry) *Applied
	IsRepeat(c *Command) bool
	View() View
	Index() uint64
	Now() Millis
	Version() Version
	Digest() Digest
	TracingStatus() TracingStatus
	Verify(l Level) error
	Pack(step store.Step) (more bool)
	Scrub(step store.Step, restart bool) (more bool)
	OnFault(f func(v any))
	AllowFunctionMocks()
	// since is private, so no other package can implement Machine.
	since(v Version) bool
}

// NewMachine returns an empty Machine of the newest version.
//
//go:noinline
func NewMachine(incarnation uint8) Machine { return New(incarnation) }

// Blank returns the Machine that the first entry of every log is applied to.
//
//go:noinline
func Blank(incarnation uint8) Machine { return blankState(incarnation) }
