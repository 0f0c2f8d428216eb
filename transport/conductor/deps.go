package conductor

import (
	"context"
	"log/slog"
	"net/http"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/meter"
	"github.com/pawlhq/pawl/transport/trial"
)

// Changes takes commands to the machine.
type Changes interface {
	// Change gives the machine's answer. A refusal is an error, and Describe knows every
	// error. While the machine is busy, nobody leads or the outcome is not known, it asks
	// again by itself: the id is set, or body does no harm when it is done twice.
	Change(ctx context.Context, id fsm.RequestID, body fsm.Body) (fsm.Outcome, error)
	// DeleteTree deletes an execution with all of its descendants. With force it first terminates
	// those that are running.
	DeleteTree(ctx context.Context, requestID fsm.RequestID, root fsm.ExecID, force bool) error
	// AwaitMembers waits briefly until the other nodes have applied a log index, and returns the names of
	// those that have not.
	AwaitMembers(ctx context.Context, index uint64) []string
	// Parsed refuses a workflow definition with scripts that no engine can parse.
	Parsed(ctx context.Context, source []byte, mayBeEmpty bool) error
	// Warnings lists the probable mistakes in a command that is about to be proposed.
	Warnings(ctx context.Context, body fsm.Body) ([]string, error)
	// Faults finds the programs that no engine can parse. An error says that it is not
	// known.
	Faults(ctx context.Context, programs []def.Program) ([]def.Problem, error)
}

// Views gives states to read from.
type Views interface {
	// Linearizable gives a view that includes everything acknowledged before the call. It
	// asks again by itself while nobody leads.
	Linearizable(ctx context.Context) (fsm.View, error)
	// At gives a view that has the entry at an index.
	At(ctx context.Context, index uint64) (fsm.View, error)
	// Past is where executions are that have left State, as of a view; nil for nowhere.
	Past(ctx context.Context, v fsm.View) fsm.Past
	// Reserve ensures that the call has memory for payloads of this size until its answer is written.
	// The largest request of a call counts. It fails when the node is overloaded.
	Reserve(ctx context.Context, payloadBytes int) error
}

// Waits wakes those who wait for something to happen in executions.
type Waits interface {
	// Until calls look with views of an execution, the first with the entry at from and
	// one after each change, until it says that it has seen enough or ctx ends, and gives
	// the last view. look names further executions whose changes matter.
	Until(ctx context.Context, id fsm.ExecID, from uint64, look func(v fsm.View) (more []fsm.ExecID, enough bool)) (fsm.View, error)
}

// Polls leases tasks to workers that ask for them.
type Polls interface {
	// Poll gives up to s.Credit tasks, none when there are none for so long.
	Poll(ctx context.Context, s fsm.SlotSpec, wait time.Duration) ([]fsm.Leased, error)
	// HandBack gives back tasks that did not reach their worker.
	HandBack(tasks []fsm.Leased)
}

// Trials runs executions that leave no trace.
type Trials interface {
	// Try runs t; its Known is given.
	Try(ctx context.Context, t *trial.Trial) (trial.Outcome, error)
}

// Gate makes the access decisions that depend on the content of a call. The route's own permission has been
// checked before its handler runs, and Changes, Views and Polls authorise their calls themselves. All methods
// take the context of the call, and Describe knows their errors.
type Gate interface {
	// HasKey reports whether the node has a cluster key.
	HasKey() bool
	// Namespace returns the number and the name of the call's namespace.
	Namespace(ctx context.Context) (fsm.Namespace, string)
	// Caller returns the caller, which is anonymous without a credential and on a public route.
	Caller(ctx context.Context) *access.Caller
	// Authenticate verifies a token from the body of a request.
	Authenticate(ctx context.Context, token string) (*access.Caller, error)
	// Rules returns access rules that include every change that was acknowledged before the call.
	Rules(ctx context.Context) (*access.Rules, error)
	// LocalRules returns the node's access rules, which include every change that this node has acknowledged.
	LocalRules(ctx context.Context) *access.Rules
	// Allows reports whether the caller has a permission in the current mode. An empty name means any name.
	Allows(ctx context.Context, p access.Permission, name string) bool
	// Require refuses a caller for which Allows is false, and records the refusal.
	Require(ctx context.Context, p access.Permission, name string) error
	// RequireResult refuses a caller that may not see the status and output of a definition's executions.
	RequireResult(ctx context.Context, definition string) error
	// RequireTask refuses a caller that may not read a task.
	RequireTask(ctx context.Context, v fsm.View, id fsm.TaskID) error
	// Authorize refuses a command that the caller may not propose.
	Authorize(ctx context.Context, body fsm.Body) error
}

// Fault is an error as every API of the server shows it.
type Fault struct {
	Code       string
	Name       string // for ErrorBody.Error
	Status     int    // of HTTP
	Message    string
	RetryAfter fsm.Millis     // 0 when waiting does not help
	Rejection  *fsm.Rejection // set when the machine refused
}

// Deps is what an API is built from. All are required.
type Deps struct {
	Changes  Changes
	Views    Views
	Waits    Waits
	Polls    Polls
	Trials   Trials
	Gate     Gate
	Describe func(error) Fault
	// Own refuses a request that a web page of another site makes.
	Own func(r *http.Request) error
	// Ready tells why the node should not be sent clients, nil when it should.
	Ready func(ctx context.Context) error
	// Upcoming gives the next times of a schedule after one, at most n, ascending.
	Upcoming func(v fsm.View, s *def.Schedule, after fsm.Millis, n int) ([]fsm.Occurrence, error)
	Node     func() string // name of the node, for errors
	// ServedQueues returns the queues that have a worker on any node. It may be nil.
	ServedQueues func(ctx context.Context, n fsm.Namespace) map[fsm.Queue]bool
	// Namespace returns the namespace of a call. It may be nil if there is only the default one.
	Namespace func(ctx context.Context) fsm.Namespace
	// PeerPolls returns the result of API.Polls on the other nodes, and the client addresses of the nodes that
	// did not answer. It may be nil.
	PeerPolls func(ctx context.Context) (found []NodePoll, unanswered []string)
	ClusterID func() string
	Version   string // of the program
	Log       *slog.Logger
	// Figures gives what the node counts, and Local the state that it has: both are told while
	// nobody leads, too.
	Figures func() []meter.Sample
	// Calls counts the calls, and Refusals why some were refused.
	Calls    *meter.Calls
	Refusals *meter.Reasons
	Local    func() fsm.View
}
