package transport

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/internal/keyring"
	"github.com/pawlhq/pawl/internal/pipeline"
	"github.com/pawlhq/pawl/meter"
	"github.com/pawlhq/pawl/transport/conductor"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
	"github.com/pawlhq/pawl/transport/oidc"
)

// Proposer appends commands to the log.
type Proposer = pipeline.Log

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
	// Observe runs the handler of each request, and keeps the node's Views and Events up to date meanwhile. It is optional.
	Observe func(ctx context.Context, handler func())
	// MayHaveSecrets returns false if no View would show a secret in a namespace. It is optional, and must be cheap.
	MayHaveSecrets func(fsm.Namespace) bool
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
	PeerPolls func(ctx context.Context) (found []conductor.NodePoll, unanswered []string)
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
func buildNode(d *Deps) *node.Node {
	issuers := oidc.NewIssuers(time.Now, d.Log)
	config := gate.Config{
		Proposer: d.Proposer, ProposalSteps: d.ProposalSteps, Views: d.Views, Parking: d.Parking,
		ClusterKeys: d.ClusterKeys, Access: d.Access, KeyRequired: d.KeyRequired, VerifyJWT: d.VerifyJWT, RateLimits: d.RateLimits,
		TraceCaller: d.TraceCaller, Now: d.Now, Log: d.Log,
	}
	if config.VerifyJWT == nil {
		config.VerifyJWT = jwtVerifier{issuers}.verify
	}
	return node.New(node.Deps{
		Cluster: d.Cluster, Overview: d.Overview, Wakers: d.Wakers, Scripts: d.Scripts,
		Secrets: d.Secrets, Schemas: d.Schemas, Eraser: d.Eraser, Integrations: d.Integrations,
		Events: d.Events, Upcoming: d.Upcoming, TimeZone: d.TimeZone, Past: d.Past,
		History: d.History, Backup: d.Backup, Log: d.Log, PublicURL: d.PublicURL,
		PeerPolls: d.PeerPolls, PeerFindings: d.PeerFindings, Version: d.Version, Evaluate: d.Evaluate,
		Now: d.Now, Skipped: d.Skipped, TraceURL: d.TraceURL, After: d.After, MayHaveSecrets: d.MayHaveSecrets,
	}, gate.New(config), issuers)
}

// jwtVerifier is the default of Deps.VerifyJWT.
type jwtVerifier struct{ issuers *oidc.Issuers }

// verify verifies the JWT of a workload. An unreachable issuer is a retryable error, not an invalid credential.
// The code is not fsm.Busy, because the SDKs of 0.3.0 do not retry it.
func (v jwtVerifier) verify(ctx context.Context, rs *access.Rules, token string) (*access.Caller, error) {
	caller, err := v.issuers.VerifyJWT(ctx, rs, token)
	if errors.Is(err, oidc.ErrUnavailable) {
		return nil, &fsm.Rejection{Code: wire.CodeUnavailable, Message: err.Error()}
	}
	return caller, err
}
