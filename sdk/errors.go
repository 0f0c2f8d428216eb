package pawl

import (
	"context"
	"errors"
	"strings"
	"time"

	"connectrpc.com/connect"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// Errors that calls return. Test for them with errors.Is.
var (
	// ErrNotFound: the execution, task, definition or queue does not exist.
	ErrNotFound = errors.New("not found")
	// ErrAlreadyExists: the execution key is in use, or a different definition has the same name and
	// version.
	ErrAlreadyExists = errors.New("already exists")
	// ErrConflict: the current state does not allow the operation.
	ErrConflict = errors.New("conflict")
	// ErrOverloaded: the cluster rejected the call because it is at capacity. Nothing was changed.
	ErrOverloaded = errors.New("overloaded")
	// ErrUnavailable: no node could be reached, or there was no leader.
	ErrUnavailable = errors.New("unavailable")
	// ErrUnknownOutcome: the write may have been applied, or may still be applied.
	ErrUnknownOutcome = errors.New("outcome unknown")
	// ErrLeaseLost: the task has been dispatched again, or has ended in another way. It is also the
	// cause of a handler's context when the handler loses its lease.
	ErrLeaseLost = errors.New("lease lost")
	// ErrWrongCluster: the client's addresses now lead to another cluster, for example after a restore
	// from a backup. Call Dial again to use the new one. A client follows only a restart of "pawl dev" by itself.
	ErrWrongCluster = errors.New("wrong cluster")
	// ErrUnauthenticated: the call has no credential, or its token is invalid, expired or revoked.
	ErrUnauthenticated = errors.New("unauthenticated")
	// ErrPermissionDenied: the caller lacks a permission, which the message names.
	ErrPermissionDenied = errors.New("permission denied")
	// ErrTLS: the TLS settings of the client and the nodes do not match. The message names the setting
	// to change. Once a node has responded, a failed handshake is retried and counts as ErrUnavailable.
	ErrTLS = errors.New("TLS configuration error")
	// ErrNoNamespace: the selected namespace does not exist, or has been deleted.
	ErrNoNamespace = errors.New("no such namespace")
	// ErrQuotaExceeded: a start was refused because the namespace has reached its quota of open executions.
	// Nothing was started, and the client does not retry. The error also matches ErrOverloaded.
	ErrQuotaExceeded = errors.New("quota exceeded")
)

// Error codes that this package produces itself. All others come from the cluster.
const (
	codeUnreachable   = "unreachable"   // no answer from the node
	codeMalformed     = "malformed"     // does not fit into a message
	codeWrongCluster  = "wrong_cluster" // nodes use it too
	codeTLS           = "tls"           // the handshake failed
	codeUnimplemented = "unimplemented" // the node is too old for the call
	codeNoStreams     = "no_streams"    // functions cannot run over the polling fallback

	codeNamespacesUnsupported = "namespaces_unsupported" // the cluster would ignore the namespace
)

// Error codes of the cluster that change how the client retries.
const (
	codeUnauthenticated  = "unauthenticated"
	codePermissionDenied = "permission_denied"
	codeTLSRequired      = "tls_required"
	codeNoNamespace      = "no_namespace"
	codeForeign          = "foreign"
)

// Error is the error type of all calls in this package, including those of the raw clients.
type Error struct {
	// Code is a stable error code, such as not_found or stale_lease.
	Code string
	// Message is a human-readable description.
	Message string
	// Field is the JSON name of the invalid request field, if any.
	Field string
	// Problems lists all problems of an invalid document.
	Problems []Problem
	// ExecutionID and TaskID identify the execution or task that the error concerns, if any.
	ExecutionID, TaskID string
	// RetryAfter is the minimum delay before a retry; 0 if waiting does not help.
	RetryAfter time.Duration
	// Definite reports that the write was not applied and never will be. It is always true for reads and dry runs.
	Definite bool
	// Plan is set if a repair was rejected only because this plan was not confirmed; see WithConfirmation.
	Plan *RepairPlan
	// Advice has the CLI commands that Message recommends for a forward-only function or a build.
	Advice []*apiv1.Advice

	cause error
}

// Problem is one error in a document.
type Problem struct {
	Path    string // as in tasks[0].inputParameters.total
	Message string
}

// Error returns the message, followed by each problem and its path.
func (e *Error) Error() string {
	var b strings.Builder
	b.WriteString(e.Message)
	for _, p := range e.Problems {
		text := p.Message
		if p.Path != "" {
			text = p.Path + ": " + text
		}
		if !strings.Contains(e.Message, text) {
			b.WriteString("; ")
			b.WriteString(text)
		}
	}
	return b.String()
}

// Unwrap returns the underlying connection or context error.
func (e *Error) Unwrap() error { return e.cause }

// Is reports whether e matches one of this package's Err variables.
func (e *Error) Is(target error) bool {
	switch target {
	case ErrUnknownOutcome:
		return !e.Definite
	case ErrOverloaded: // It guarantees that no attempt was applied.
		return kinds[e.Code] == target && e.Definite
	case ErrQuotaExceeded:
		return e.Code == "exhausted" && e.Field == quotaField
	case ErrNotFound, ErrAlreadyExists, ErrConflict, ErrUnavailable, ErrLeaseLost, ErrWrongCluster,
		ErrUnauthenticated, ErrPermissionDenied, ErrTLS, ErrNoNamespace:
		return kinds[e.Code] == target
	}
	return false
}

var kinds = map[string]error{
	"not_found":         ErrNotFound,
	"no_definition":     ErrNotFound,
	"already_exists":    ErrAlreadyExists,
	"conflict":          ErrConflict,
	"duplicate_request": ErrConflict,
	"not_migratable":    ErrConflict,
	"nothing_waits":     ErrConflict,
	"stale_lease":       ErrLeaseLost,
	"overloaded":        ErrOverloaded,
	"busy":              ErrOverloaded,
	"exhausted":         ErrOverloaded,
	"no_leader":         ErrUnavailable,
	"not_leader":        ErrUnavailable,
	"draining":          ErrUnavailable,
	"unavailable":       ErrUnavailable,
	codeUnreachable:     ErrUnavailable,
	codeWrongCluster:    ErrWrongCluster,

	codeUnauthenticated:  ErrUnauthenticated,
	codePermissionDenied: ErrPermissionDenied,
	codeTLS:              ErrTLS,
	codeTLSRequired:      ErrTLS,
	codeNoNamespace:      ErrNoNamespace,
}

// passes reports whether e is retryable. It covers every code that docs/codes.md marks with "Retry".
func (e *Error) passes() bool {
	switch e.Code {
	case "no_leader", "not_leader", "overloaded", "draining", "unavailable", "unsearched", "busy", "unproven", codeUnreachable,
		"unknown_outcome", "deadline", "canceled", "deadline_exceeded":
		return true
	}
	return false
}

// retryReason selects the error that a call reports when its time runs out. That is the last error, except
// that a timeout or an unreachable node does not hide a recent explanation from a working cluster.
type retryReason struct {
	err       *Error
	keepUntil time.Time
}

func (r *retryReason) observe(e *Error) {
	noResponse := e.Code == codeUnreachable || e.Code == "deadline" || e.Code == "deadline_exceeded"
	if noResponse && time.Now().Before(r.keepUntil) {
		return
	}
	*r = retryReason{err: e}
	if e.RetryAfter > 0 && (e.Code == "unavailable" || !errors.Is(e, ErrUnavailable)) {
		r.keepUntil = time.Now().Add(e.RetryAfter + tryTime)
	}
}

// dialError marks that a connection was never made: nothing was sent.
type dialError struct{ err error }

func (e *dialError) Error() string { return e.err.Error() }
func (e *dialError) Unwrap() error { return e.err }

// detailOf gives the API's own description of err, nil when it has none.
func detailOf(ce *connect.Error) *apiv1.ErrorDetail {
	for _, d := range ce.Details() {
		if v, err := d.Value(); err == nil {
			if ed, ok := v.(*apiv1.ErrorDetail); ok {
				return ed
			}
		}
	}
	return nil
}

// fromDetail gives the error that d describes.
func fromDetail(d *apiv1.ErrorDetail, cause error) *Error {
	e := &Error{
		Code: d.Code, Message: d.Message, Field: d.Field,
		ExecutionID: d.ExecutionId, TaskID: d.TaskId,
		RetryAfter: time.Duration(d.RetryAfterMillis) * time.Millisecond,
		Definite:   d.Definite, Plan: d.Plan, Advice: d.Advice, cause: cause,
	}
	for _, p := range d.Problems {
		e.Problems = append(e.Problems, Problem{Path: p.Path, Message: p.Message})
	}
	return e
}

// fault classifies an error of the protocol or of the connection.
func fault(err error) *Error {
	var done *Error
	if errors.As(err, &done) {
		return done
	}
	var ce *connect.Error
	if !errors.As(err, &ce) {
		return &Error{Code: codeUnreachable, Message: err.Error(), cause: err}
	}
	if d := detailOf(ce); d != nil {
		return fromDetail(d, err)
	}
	if connect.IsWireError(err) {
		// Not from Pawl: a proxy, or another program at that address.
		return &Error{Code: ce.Code().String(), Message: ce.Message(), Definite: surelyRefused(ce.Code()), cause: err}
	}
	if strings.HasPrefix(ce.Message(), "marshal message") {
		return &Error{Code: codeMalformed, Message: ce.Message(), Definite: true, cause: err}
	}
	if ce.Code() == connect.CodeUnimplemented { // HTTP 404: nothing was done, and another node may have the call
		return &Error{Code: codeUnreachable, Message: ce.Message() + notImplemented, Definite: true, cause: err}
	}
	if ce.Code() == connect.CodeUnauthenticated { // HTTP 401 from a proxy
		return &Error{Code: codeUnauthenticated, Message: ce.Message(), Definite: true, cause: err}
	}
	var dial *dialError
	return &Error{Code: codeUnreachable, Message: ce.Message(), Definite: errors.As(err, &dial), cause: err}
}

const notImplemented = ": the server does not have this call. Either it runs an older version and must be upgraded, or it is not a Pawl node"

func surelyRefused(c connect.Code) bool {
	switch c {
	case connect.CodeInvalidArgument, connect.CodeNotFound, connect.CodePermissionDenied,
		connect.CodeUnauthenticated, connect.CodeUnimplemented, connect.CodeResourceExhausted:
		return true
	}
	return false
}

// gaveUp is the error of a call whose time ended before an answer. unknown says that
// one of its tries may have been taken.
func gaveUp(ctx context.Context, last *Error, unknown bool) *Error {
	e := *last
	e.Definite = !unknown
	if cause := context.Cause(ctx).Error(); !strings.HasSuffix(e.Message, cause) {
		e.Message += ": " + cause
	}
	e.cause = errors.Join(context.Cause(ctx), last.cause)
	return &e
}
