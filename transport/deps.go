package transport

import (
	"context"
	"io"
	"iter"
	"log/slog"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/internal/pipeline"
	"github.com/pawlhq/pawl/meter"
	"github.com/pawlhq/pawl/transport/conductor"
	"github.com/pawlhq/pawl/transport/oidc"
)

// Proposer appends commands to the log.
type Proposer = pipeline.Log

// Views gives states to read from. It is called by many goroutines at once.
type Views interface {
	// Linearizable gives a view that includes everything acknowledged before the call.
	Linearizable(ctx context.Context) (fsm.View, error)
	// AtLeast gives a view at or after p.
	AtLeast(ctx context.Context, p fsm.Position) (fsm.View, error)
	// Stale gives what the node has, and how old it may be.
	Stale() (fsm.View, time.Duration)
}

// Parking keeps the room of connected workers until tasks are leased to it.
type Parking interface {
	// Park opens s.Credit slots. Leases come on the channel, which is closed when
	// there will be no more: after ctx has ended or, with s.Once, when the group is
	// used up. Until then the caller keeps receiving.
	Park(ctx context.Context, s fsm.SlotSpec) (fsm.StreamID, <-chan fsm.Leased, error)
	// Credit opens n more slots of a stream. A stream that is gone is ignored.
	Credit(stream fsm.StreamID, n int)
	// Suspend withdraws the slots of a stream whose worker was last heard at seen, and Resume reopens them.
	Suspend(stream fsm.StreamID, seen time.Time)
	Resume(stream fsm.StreamID)
	// Undelivered returns the leases of a stream that have not been received from its channel.
	Undelivered(stream fsm.StreamID) []fsm.Leased
	// Held tells which leases workers had when these streams of theirs began. Others that
	// earlier streams of their names had, on any node, are given back. v is linearizable and
	// younger than the streams.
	Held(streams map[fsm.StreamID][]fsm.Lease, v fsm.View)
}

// Cluster shows the members and moves leadership.
type Cluster interface {
	// Status is what this node knows, without asking others.
	Status() ClusterStatus
	// Transfer hands leadership to a member, the most up-to-date voter when to is
	// zero, and answers with the node that leads then.
	Transfer(ctx context.Context, to fsm.NodeID) (fsm.NodeID, error)
	// Find gives the node that a person means: by id, the beginning of one, or an address. The
	// error names the field that it was given in.
	Find(field, name string) (fsm.NodeID, error)
	// Token makes what lets one new node join within a time.
	Token(ctx context.Context, life time.Duration) (string, error)
	// Change has the cluster make a member what is asked, and tells the steps to it, and why
	// not all of them can be taken yet. A dry one only tells.
	Change(ctx context.Context, c *fsm.ChangeMember, dry bool) (steps []string, waits string, err error)
	// Resize stores the number of voters and starts to remove the voters beyond it.
	Resize(ctx context.Context, r ResizeRequest) (ResizeResult, error)
	// LeaderAddr is the client address of the leading node, empty when unknown. It is
	// called for every answer and must be cheap.
	LeaderAddr() string
	// Adrift is closed once the node can do nothing for its clients while another one may,
	// having lost the others or most of what they know. When it is back, another channel
	// holds. It is cheap; nil is never closed.
	Adrift() <-chan struct{}
}

// ResizeRequest holds the fields of apiv1.ResizeClusterRequest.
type ResizeRequest struct {
	Size          int
	DryRun        bool
	RequireVoters bool
}

// ResizeResult holds the fields of apiv1.ResizeClusterResponse.
type ResizeResult struct {
	Previous int
	Removed  []fsm.NodeID
	Steps    []string
	Waits    []string
}

// ClusterStatus is a cluster as one node sees it.
type ClusterStatus struct {
	ClusterID string
	Leader    fsm.NodeID // zero when unknown
	Term      uint64
	Committed uint64
	Members   []Member
	// KeyRequired means that every peer must prove the cluster key.
	KeyRequired bool
	Keys        []ClusterKey // empty on a node without a cluster key
}

// ClusterKey is a key that a member has, or that encrypts a stored secret.
type ClusterKey struct {
	ID string
	// InUse lists the reasons not to retire the key. It is empty if the running cluster no longer needs the key.
	InUse []string
}

// Member is one node of the cluster.
type Member struct {
	ID         fsm.NodeID
	Name       string
	ClientAddr string // empty when unknown
	PeerAddr   string
	Version    string // of its program
	Voter      bool
	Leader     bool
	Self       bool
	Alive      bool   // heard of lately
	Applied    uint64 // 0 when unknown
	// DiskFree and DiskTotal are bytes of the disk with its data, 0 when unknown.
	DiskFree, DiskTotal uint64
	// Warnings say what a person should do about its disk and its memory.
	Warnings []string
	Role     fsm.Role // what it is to be
	Waits    string   // why it is not yet that, as the rest of a sentence
	// SnapshotIndex and SnapshotTime are of its newest snapshot, 0 when unknown.
	SnapshotIndex uint64
	SnapshotTime  fsm.Millis
	// NewestVersion is the highest State version that it supports, 0 while it is not connected.
	NewestVersion fsm.Version
	History       HistoryStatus // the archived executions that it lacks
	KeyIDs        []string      // of its cluster keys, starting with the primary key
}

// Overview knows what goes on at all nodes and is no part of State. It is called by many goroutines
// at once.
type Overview interface {
	// Activity gives what the cluster did lately, oldest first, without asking others.
	Activity() []Sample
	// Workers asks every node for its own, and names those that did not answer soon.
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
	Name, Node string
	Queues     []fsm.Queue
	Polls      bool          // it has no stream
	Free       int           // slots
	Rate       float64       // tasks a second that it was handed lately
	Silent     time.Duration // since its last poll ended, or its suspended stream last sent data; otherwise 0
	// Functions and Shared are as in fsm.SlotSpec.
	Functions []fsm.CallerID
	Shared    []fsm.Queue
}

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
	ReferenceKey() (key fsm.ReferenceKey, encrypt func(text string) string, err error)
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

// History is what a node has of the executions that have left State. It is called by many goroutines
// at once.
type History interface {
	// Leavings gives those that left behind an index, up to a view, in that order. An error ends it.
	Leavings(ctx context.Context, v fsm.View, behind uint64) iter.Seq2[*fsm.Kept, error]
	// Frees says what a change of the rules lets go of at once, and gives what besides it lets go of
	// what the new rule has no room for; nil when there is room. With a *fsm.IncompleteHistoryError
	// it still counts the executions that the node has.
	Frees(v fsm.View, c *fsm.SetRetention) (HistoryUsage, *fsm.CutRetention, error)
	// Usage is what all of them take.
	Usage() HistoryUsage
	// AcceptLoss gives up the executions that no reachable member has, and describes them.
	AcceptLoss(ctx context.Context, force, dryRun bool) (HistoryStatus, error)
	// Refill imports missing executions from a backup of this cluster, and describes those that are still missing.
	Refill(r RefillRequest) (RefillResult, error)
}

// HistoryStatus describes archived executions that are missing. See apiv1.HistoryStatus for the fields.
type HistoryStatus struct {
	State               string
	Entries, Executions uint64
	Exact               bool
	Extent              string
}

// HistoryUsage is what some executions take on the disk of a node.
type HistoryUsage struct {
	Executions, Bytes uint64
	Oldest            fsm.Millis // when the first of them left
	Missing           uint64     // entries of which the node lacks them
	Damages           uint64     // files and blocks that could not be read
}

// Check is one named condition of readiness.
type Check struct {
	Name string
	// Run gives nil when the condition holds. It returns soon, and is called by any
	// goroutine.
	Run func(ctx context.Context) error
	// Warns says that the node serves nevertheless, and that a person should look at it.
	Warns bool
}

// UnreadyError fails the readiness probe even if its Check has Warns set.
type UnreadyError struct{ Reason string }

func (e *UnreadyError) Error() string { return e.Reason }

// Deps holds the dependencies of a Server. Checks, Figures, After, Now, TimeZone,
// Evaluate, Past, History, Hosts, Version and the fields for access control are optional. All other fields are required.
type Deps struct {
	// ProposalSteps prepare each command between its authorisation and Proposer. The list may be empty.
	ProposalSteps []pipeline.Step

	Proposer Proposer
	Views    Views
	Parking  Parking
	Cluster  Cluster
	Overview Overview
	Wakers   Wakers
	Scripts  Scripts
	Secrets  Secrets
	Schemas  Schemas
	Eraser   Eraser
	// Integrations connects to what the cluster has names for.
	Integrations Integrations
	// Events opens a cursor at the node's present: it gives every entry that is
	// applied after the call.
	Events func() (Events, error)
	// Upcoming gives the next times of a schedule after one, at most n, ascending: fewer
	// when no more come.
	Upcoming func(v fsm.View, s *def.Schedule, after fsm.Millis, n int) ([]fsm.Occurrence, error)
	// TimeZone returns the fsm.Query.Zone for the name of a zone, or nil if the zone is unknown. Without
	// it, searches accept only UTC.
	TimeZone func(name string) func(wall int64) int64
	// Past is where executions are that have left State, as of a View; nil for nowhere.
	Past func(ctx context.Context, v fsm.View) fsm.Past
	// History has them; a server without it cannot be asked for what is about them all.
	History History
	// Backup writes all that a view shows, as one file.
	Backup func(w io.Writer, v fsm.View) error
	Checks []Check
	// Figures gives what the parts of the node count; may be nil.
	Figures func() []meter.Sample
	Log     *slog.Logger
	// Hosts are the names that clients know the server by.
	Hosts Hosts
	// PublicURL is the base of callback URLs. If it is empty, the node issues none.
	PublicURL string
	// TLS is optional.
	TLS TLS
	// PeerPolls returns the result of Server.Polls on the other nodes, and the client addresses of the nodes
	// that did not answer. It is optional.
	PeerPolls func(ctx context.Context) (found []conductor.PollData, unanswered []string)
	// Version is that of the program.
	Version string
	// Evaluate does a job of the server's own, such as a script, for test calls. Without it
	// they do not go beyond a step that needs one.
	Evaluate func(ctx context.Context, l fsm.Leased) (fsm.Body, error)
	// Now is cluster time. It may be nil: time then stands still between entries.
	Now func() fsm.Millis
	// Skipped returns the total time that a test cluster has skipped. It is nil in any other cluster.
	Skipped func() time.Duration
	// Development marks a node of "pawl dev".
	Development bool
	// TraceCaller converts W3C headers to fsm.Command.Caller. If it is nil, the headers are ignored.
	TraceCaller func(traceparent, tracestate string) *fsm.SpanContext
	// TraceURL is the link to a trace, with TraceIDPlaceholder for its id. It may be empty.
	TraceURL string
	// After is time.After, or what a test has in its place: changes that the machine is
	// busy for wait by it.
	After func(time.Duration) <-chan time.Time

	// ClusterKeys is nil for a node without a cluster key. Such a node admits every caller.
	ClusterKeys *keyring.Source
	// Access returns the node's access rules and State version, and a channel that is closed when either changes. It must
	// be cheap, and must include every entry that a View or an outcome has shown. ClusterKeys requires it.
	Access func() (*access.Rules, fsm.Version, <-chan struct{})
	// KeyRequired reports whether the node requires the cluster key, which it knows before State does.
	KeyRequired func() bool
	// VerifyJWT returns the caller of a JWT. An error for which fsm.Definite is true means that the issuer is unreachable.
	// If it is nil, the server verifies JWTs with package oidc.
	VerifyJWT func(ctx context.Context, rs *access.Rules, token string) (*access.Caller, error)
	// PeerFindings returns Server.AccessFindings of every other node by node name, and the names of those that did not respond.
	PeerFindings func(ctx context.Context) (findings map[string][]byte, unreached []string)
	// RateLimits limits the callers of this node.
	RateLimits RateLimits
}

// buildNode divides the dependencies between the gate and the node. Only the gate receives the proposer, the Views and
// the worker slots.
func buildNode(d *Deps) *Node {
	issuers := oidc.NewIssuers(time.Now, d.Log)
	config := gateConfig{
		Proposer: d.Proposer, ProposalSteps: d.ProposalSteps, Views: d.Views, Parking: d.Parking,
		ClusterKeys: d.ClusterKeys, Access: d.Access, KeyRequired: d.KeyRequired, VerifyJWT: d.VerifyJWT, RateLimits: d.RateLimits,
		TraceCaller: d.TraceCaller, Now: d.Now, Log: d.Log,
	}
	if config.VerifyJWT == nil {
		config.VerifyJWT = jwtVerifier{issuers}.verify
	}
	return newNode(nodeDeps{
		Cluster: d.Cluster, Overview: d.Overview, Wakers: d.Wakers, Scripts: d.Scripts,
		Secrets: d.Secrets, Schemas: d.Schemas, Eraser: d.Eraser, Integrations: d.Integrations,
		Events: d.Events, Upcoming: d.Upcoming, TimeZone: d.TimeZone, Past: d.Past,
		History: d.History, Backup: d.Backup, Log: d.Log, PublicURL: d.PublicURL,
		PeerPolls: d.PeerPolls, PeerFindings: d.PeerFindings, Version: d.Version, Evaluate: d.Evaluate,
		Now: d.Now, Skipped: d.Skipped, TraceURL: d.TraceURL, After: d.After,
	}, newGate(config), issuers)
}
