package command

import (
	"errors"

	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Errors of the way to the machine and back. A Rejection is not among them: it is an
// answer.
var (
	// ErrUnknown says that the command may or may not be applied; the caller asks
	// again with the same request id.
	ErrUnknown = errors.New("outcome unknown")
	// ErrNoLeader says that no node leads; the command was not taken.
	ErrNoLeader = errors.New("no leader")
	// ErrAdrift is ErrNoLeader at a node that has lost the others, or lacks much of what they
	// have: waiting here does not help, and asking another node may.
	ErrAdrift error = adrift{}
	// ErrLapped says that a reader fell behind the journal and must start from a View.
	ErrLapped = errors.New("journal reader was overtaken")
	// ErrBadID says that a text is not an id of the kind asked for.
	ErrBadID = types.ErrBadID
	// ErrVersion says that bytes were written by a newer version of the program.
	ErrVersion = store.ErrVersion
	// ErrCorrupt says that bytes are not what any version writes.
	ErrCorrupt = store.ErrCorrupt
)

type adrift struct{}

func (adrift) Error() string {
	return "no leader: this node has lost contact with the cluster or is catching up; try another node"
}

func (adrift) Unwrap() error { return ErrNoLeader }

// NotLeaderError says that the node asked does not lead; the command was not taken.
type NotLeaderError struct {
	Leader types.NodeID // zero when unknown
	Addr   string       // client address of Leader, empty when unknown
}

func (e *NotLeaderError) Error() string {
	if e.Leader.IsZero() {
		return "not the leader"
	}
	return "not the leader: the leader is " + e.Leader.String()
}

// OverloadedError says that a bounded queue is full; the command was not taken.
type OverloadedError struct {
	Reason     string
	RetryAfter types.Millis
}

func (e *OverloadedError) Error() string { return "overloaded: " + e.Reason }

// IncompleteHistoryError says that a call depends on archived executions that no reachable node has.
// The call has changed nothing.
type IncompleteHistoryError struct{ Reason string }

func (e *IncompleteHistoryError) Error() string { return "history is incomplete: " + e.Reason }

// Definite reports whether err proves that the command has not been applied and will
// never be. It says false for errors it does not know, context errors among them.
func Definite(err error) bool {
	if err == nil || errors.Is(err, ErrUnknown) {
		return false
	}
	var rejected *Rejection
	var notLeader *NotLeaderError
	var overloaded *OverloadedError
	return errors.As(err, &rejected) || errors.As(err, &notLeader) || errors.As(err, &overloaded) ||
		errors.Is(err, ErrNoLeader) || errors.As(err, new(*IncompleteHistoryError))
}
