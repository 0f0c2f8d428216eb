package fsm

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/expr"
)

// An idempotency key, a signal key or a callback URL identifies one message. comparableInput decides whether a repeat
// has the same body. A repeat with another body is never delivered, and the execution lists it. That is a change of
// State, so the command succeeds even if the receiver is strict, and the API boundary returns Result.Refusal.

// repeatsCompareBodies is the State version from which this applies.
const repeatsCompareBodies = Version18

// BodyMismatch is the outcome of a repeat with another body, or 0 for any other message. The numbers are stored.
type BodyMismatch uint8

// The values of BodyMismatch.
const (
	MismatchIgnored BodyMismatch = 1 + iota // the sender gets the outcome of the first message
	MismatchRefused                         // the sender gets an error
)

// Refusal returns the error for the sender of a refused repeat, or nil.
func (r *Result) Refusal() *Rejection {
	if r.Mismatch != MismatchRefused {
		return nil
	}
	rej := reject(AlreadyExists, "this key was already used with another input, by execution ", r.Exec.String(),
		"; repeat the original input to get its outcome, or use a new key for new work")
	rej.Exec = r.Exec
	return rej
}

// registerStrictness stores the option strict, so that it applies before a worker has run an execution.
func (s *State) registerStrictness(c *RegisterFunction) {
	if d, ok := s.lookup(c.Name, c.Version); ok && d.strict != c.Strict {
		s.definitions.Mut(d).strict = c.Strict
	}
}

// hasStrictReceiver reports whether e is a strict function or method, or a request to a strict function.
func (s *State) hasStrictReceiver(e *execution) bool {
	p := s.planOf(e)
	name, version := p.Name, p.Version
	if p.RequestTo != "" {
		name, version = p.RequestTo, 0
	} else if !p.Function {
		return false
	}
	d, ok := s.lookup(name, version)
	return ok && s.declaresStrict(e, d) || e.isStrictFunction()
}

// noteMismatch lists a repeat with another body. It lists each key once, so that a sender's retries displace no other entry.
func (s *State) noteMismatch(e *execution, c UncertainCall, refuses bool) BodyMismatch {
	outcome := MismatchIgnored
	if c.Kind = IgnoredRepeat; refuses {
		c.Kind, outcome = RefusedRepeat, MismatchRefused
	}
	if !slices.Contains(e.uncertainCalls().Newest, c) {
		s.listUncertain(s.executions.Mut(s.changing(e)), c)
	}
	return outcome
}

// compareRepeatedStart compares a client's start with the holder of its key. An MCP call is always strict.
func (s *State) compareRepeatedStart(c *StartExecution, holder ExecID) (BodyMismatch, *Rejection) {
	if !s.since(repeatsCompareBodies) {
		return 0, nil
	}
	e, found := s.find(holder)
	switch {
	case !found && s.scratch.outside.Differs:
		return 0, reject(Unsearched, "the execution with this idempotency key must be loaded from the archive")
	case !found:
		return 0, nil
	}
	if s.spend((len(c.Input) + e.input.size()) / payloadUnit); !s.differsFromSent(e, c.Input) {
		return 0, nil
	}
	return s.noteMismatch(e, UncertainCall{Name: s.planOf(e).Name, Key: c.Key}, c.Tool != nil || s.hasStrictReceiver(e)), nil
}

// noteSentInput runs before the input of an execution may change. The caller may change e.
func (s *State) noteSentInput(e *execution) {
	if e.idempotencyKey != "" && s.since(repeatsCompareBodies) && e.linked().sentInput == 0 && e.lineage().round == 0 {
		s.link(e, func(l *links) { l.sentInput = comparableInput(e.input) })
	}
}

// sentWith is hasFirstInput, but also accepts the original input after a repair has replaced it. The input may omit
// the metadata that a trigger has added.
func (s *State) sentWith(e *execution, input []byte) bool {
	if e.event != "" || e.linked().schedule != "" {
		metadata := []byte(emptyObject)
		for name, value := range expr.Members(e.input.bytes()) {
			if isTriggerMetadata(name) {
				metadata = expr.SetKey(metadata, name, value)
			}
		}
		input = expr.Merge(metadata, raw(input).bytes())
	}
	sent := e.linked().sentInput
	return sent != 0 && sent == comparableInput(raw(input)) || s.hasFirstInput(e, input)
}

// differsFromSent is the opposite of sentWith, but is false if an earlier State version may have discarded the original input.
func (s *State) differsFromSent(e *execution, input []byte) bool {
	return (e.lineage().round == 0 || e.linked().sentInput != 0) && !s.sentWith(e, input)
}

// SentWith reports whether an execution is known to have been started with this input. It can panic as CatchLost describes.
func (v View) SentWith(id ExecID, input []byte) bool {
	e, ok := stateOf(v).find(id)
	return ok && stateOf(v).sentWith(e, kept(input))
}

// DiffersFromHolder reports whether a command repeats the key of an archived execution with another input. The proposer
// must then load that execution, and set Outside.Differs.
func (v View) DiffersFromHolder(b Body, holder *Kept) (_ bool, err error) {
	c, ok := b.(*StartExecution)
	if !ok || c.Strategy != ReturnExisting || !stateOf(v).since(repeatsCompareBodies) || validateBody(c) != nil {
		return false, nil
	}
	defer CatchLost(&err)
	if _, loaded := stateOf(v).find(holder.Exec); !loaded {
		shelf := v.Shelf()
		if err := shelf.Lay(holder); err != nil {
			return false, err
		}
		v = shelf.View()
	}
	e, ok := stateOf(v).find(holder.Exec)
	return ok && stateOf(v).differsFromSent(e, kept(c.Input)), nil
}
