package transport

import (
	"context"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/service"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// The types of the dependencies that only the gate uses. Package gate documents them.
type (
	Views      = gate.Views
	Parking    = gate.Parking
	RateLimits = gate.RateLimits
)

// The types of the dependencies that all services share. Package node documents them.
type (
	Cluster       = node.Cluster
	ClusterStatus = node.ClusterStatus
	ClusterKey    = node.ClusterKey
	Member        = node.Member
	ResizeRequest = node.ResizeRequest
	ResizeResult  = node.ResizeResult
	Overview      = node.Overview
	Sample        = node.Sample
	Worker        = node.Worker
	Events        = node.Events
	Scripts       = node.Scripts
	Secrets       = node.Secrets
	Schemas       = node.Schemas
	Integrations  = node.Integrations
	Wakers        = node.Wakers
	WakerStatus   = node.WakerStatus
	History       = node.History
	HistoryStatus = node.HistoryStatus
	HistoryUsage  = node.HistoryUsage
	LogRange      = node.LogRange
	RefillRequest = node.RefillRequest
	RefillResult  = node.RefillResult
	Eraser        = node.Eraser
	NodeErasure   = node.NodeErasure
)

// The codes of errors that do not come from the state machine. docs/codes.md describes them.
const (
	CodeUnknownOutcome   = wire.CodeUnknownOutcome
	CodeNoLeader         = wire.CodeNoLeader
	CodeNotLeader        = wire.CodeNotLeader
	CodeOverloaded       = wire.CodeOverloaded
	CodeDeadline         = wire.CodeDeadline
	CodeCanceled         = wire.CodeCanceled
	CodeDraining         = wire.CodeDraining
	CodeUnavailable      = wire.CodeUnavailable
	CodeForeign          = wire.CodeForeign
	CodeNoNamespace      = wire.CodeNoNamespace
	CodeWrongCluster     = wire.CodeWrongCluster
	CodeTLSRequired      = wire.CodeTLSRequired
	CodeLateBody         = wire.CodeLateBody
	CodeInternal         = wire.CodeInternal
	CodeUnauthenticated  = wire.CodeUnauthenticated
	CodePermissionDenied = wire.CodePermissionDenied
)

const (
	// MaxRequestBytes limits the body of a request that is neither a start nor a report.
	MaxRequestBytes = wire.MaxRequestBytes
	// MaxMessageBytes limits the body of a start or a report, and each message of a stream.
	MaxMessageBytes = wire.MaxMessageBytes
	// MaxApplied limits the documents in one call of DefinitionService.Apply.
	MaxApplied = service.MaxApplied
	// TraceIDPlaceholder is replaced with the trace id in Deps.TraceURL.
	TraceIDPlaceholder = service.TraceIDPlaceholder
)

// Fault is an error in the form that every API returns.
type Fault = wire.Fault

// Describe converts err to a Fault. An unknown error gets CodeInternal, and its text is omitted.
func Describe(err error) Fault { return wire.Describe(err) }

// RequestID converts a client's request id to the form that State stores. The empty text means no id. The error
// for a text that is too long names the field.
func RequestID(text string) (fsm.RequestID, error) { return wire.RequestID(text) }

// AuditJSON encodes an audit record in the JSON form of the API. The View supplies the name of its namespace.
func AuditJSON(v fsm.View, r *access.Record) ([]byte, error) { return service.AuditJSON(v, r) }

// NamespaceOf returns the namespace of the call that passes its context to a dependency.
func NamespaceOf(ctx context.Context) fsm.Namespace { return gate.NamespaceOf(ctx) }
