package node

import (
	"context"
	"io"
	"log/slog"
	"slices"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/transport/conductor"
)

// Deps holds the fields of transport.Deps that handlers may use. See transport.Deps for their meaning. The proposer,
// the Views and the worker slots are omitted, because only the gate may use them.
type Deps struct {
	Cluster      Cluster
	Overview     Overview
	Wakers       Wakers
	Scripts      Scripts
	Secrets      Secrets
	Schemas      Schemas
	Eraser       Eraser
	Integrations Integrations
	Events       func() (Events, error)
	Upcoming     func(v fsm.View, s *def.Schedule, after fsm.Millis, n int) ([]fsm.Occurrence, error)
	TimeZone     func(name string) func(wall int64) int64
	Past         func(ctx context.Context, v fsm.View) fsm.Past
	History      History
	Backup       func(w io.Writer, v fsm.View) error
	Log          *slog.Logger
	PublicURL    string
	PeerPolls    func(ctx context.Context) (found []conductor.NodePoll, unanswered []string)
	PeerFindings func(ctx context.Context) (findings map[string][]byte, unreached []string)
	Version      string
	Evaluate     func(ctx context.Context, l fsm.Leased) (fsm.Body, error)
	Now          func() fsm.Millis
	Skipped      func() time.Duration
	TraceURL     string
	After        func(time.Duration) <-chan time.Time

	MayHaveSecrets func(fsm.Namespace) bool
}

// Overview knows what goes on at all nodes and is no part of State. It is called by many goroutines
// at once.
type Overview interface {
	// Activity gives what the cluster did lately, oldest first, without asking others.
	Activity() []Sample
	// Workers asks every node for its own in all namespaces, and names those that did not answer soon.
	Workers(ctx context.Context) (all []Worker, unreached []string)
}

// Sample is what the cluster did in the seconds before End. Rates are by the second.
type Sample struct {
	End                                      fsm.Millis
	Started, Completed, Failed, Tasks        float64
	CommitP50, CommitP99, QueueP50, QueueP99 time.Duration
}

// Worker is all streams and polls of one name at one node.
type Worker struct {
	Namespace  fsm.Namespace
	Name, Node string
	Queues     []fsm.Queue
	Polls      bool          // it has no stream
	Free       int           // slots
	Rate       float64       // tasks a second that it was handed lately
	Silent     time.Duration // since its last poll ended, or its suspended stream last sent data; otherwise 0
	// Blocked is how long the worker has been unable to start the tasks of BlockedQueues; 0 if it can start all tasks.
	Blocked       time.Duration
	BlockedQueues []fsm.Queue
	// Overdue is the number of tasks that the worker still holds although their leases have ended.
	Overdue int
	// Functions and Shared are as in fsm.SlotSpec.
	Functions []fsm.CallerID
	Shared    []fsm.Queue
	// NamespaceUnaware is as in fsm.SlotSpec.
	NamespaceUnaware *access.Caller
}

// MayRun reports whether the worker may run the tasks of a caller. Any worker may run the tasks of the caller 0.
func (w *Worker) MayRun(caller fsm.CallerID) bool {
	return caller == 0 || slices.Contains(w.Functions, caller) || !w.IsNamed() && caller.IsOpenToUnnamed(len(w.Functions) > 0)
}

// IsNamed reports whether the worker names its application, and is not pinned.
func (w *Worker) IsNamed() bool { return fsm.ApplicationAmong(w.Functions) != 0 }

// Events is a cursor over the entries that this node applies.
type Events interface {
	// Next gives the next entry; fsm.ErrLapped when the cursor was overtaken.
	Next(ctx context.Context) (fsm.Batch, error)
}

// Scripts knows the engines that evaluate what definitions carry as source. It is called
// by many goroutines at once.
type Scripts interface {
	// Check finds the programs that cannot be parsed. An error says that it is not known.
	Check(ctx context.Context, programs []def.Program) ([]def.Problem, error)
}

// Secrets seals the values of secrets before they come near the log, and opens them for
// those who work on tasks. It is called by many goroutines at once.
type Secrets interface {
	// Seal gives the same for the same name and value, on every node with the same keys.
	Seal(name, value string) (sealed string, err error)
	Open(name, sealed string) (value string, err error)
	// ReferenceKey returns the key for new encrypted references, and a function that returns the name of the reference for a text.
	ReferenceKey(n fsm.Namespace) (key fsm.ReferenceKey, encrypt func(text string) string, err error)
}

// Schemas holds payloads to schemas. It is called by many goroutines at once.
type Schemas interface {
	// Check lists what does not match. An error says that it is not known.
	Check(ctx context.Context, x *def.Schema, payload []byte) ([]fsm.Problem, error)
}

// Integrations tries connections. It is called by many goroutines at once.
type Integrations interface {
	// Check connects to an integration now. Its error says what is in the way, and holds no
	// secret.
	Check(ctx context.Context, name string) error
}

// Wakers gives the API access to the waker of serverless builds. It must be safe for concurrent use.
type Wakers interface {
	// Probe calls an endpoint once, so that it registers its build. If the endpoint runs another build, the error
	// has the method RunningBuild() string.
	Probe(ctx context.Context, build, sink string) error
	// Reset ends the leader's backoff for a build.
	Reset(ctx context.Context, build string) error
	// Statuses returns the leader's status by build.
	Statuses(ctx context.Context) (map[string]WakerStatus, error)
}

// WakerStatus describes the invocations of one build; see apiv1.Waker.
type WakerStatus struct {
	Invocations int
	Problem     string
	RetryAt     time.Time
}
