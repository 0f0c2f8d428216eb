package wire

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/internal/adviceproto"
	"github.com/pawlhq/pawl/internal/keyring"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// Codes of errors that do not come from the machine. Those of the machine are fsm.Code.
const (
	CodeUnknownOutcome fsm.Code = "unknown_outcome"
	CodeNoLeader       fsm.Code = "no_leader"
	CodeNotLeader      fsm.Code = "not_leader"
	CodeOverloaded     fsm.Code = "overloaded"
	CodeDeadline       fsm.Code = "deadline"
	CodeCanceled       fsm.Code = "canceled"
	CodeDraining       fsm.Code = "draining"
	CodeUnavailable    fsm.Code = "unavailable"
	CodeForeign        fsm.Code = "foreign"
	CodeWrongCluster   fsm.Code = "wrong_cluster"
	CodeNoNamespace    fsm.Code = "no_namespace"
	CodeTLSRequired    fsm.Code = "tls_required"
	CodeLateBody       fsm.Code = "late_body"
	CodeInternal       fsm.Code = "internal"

	CodeUnauthenticated  fsm.Code = "unauthenticated"
	CodePermissionDenied fsm.Code = "permission_denied"
)

// RetrySoon is what clients are told to wait when the cause passes by itself: an
// election takes about a second, a sweep less.
const RetrySoon fsm.Millis = 200

// retryHistory is the wait after a call that needs history which is being copied, or is on a node that is down.
const retryHistory fsm.Millis = 2_000

// retryProvider is the wait after a JWT could not be verified. A node contacts an issuer at most every ten seconds.
const retryProvider fsm.Millis = 1_000

// codeMapping is how one code is shown.
type codeMapping struct {
	Connect connect.Code
	http    int
	retry   fsm.Millis // default of Retry-After; 0 when waiting does not help
}

// table says for every code how it is shown. An unknown outcome is Unknown, never
// Unavailable, which clients and proxies take as leave to try again with another
// request id.
var table = map[fsm.Code]codeMapping{
	fsm.NotFound:          {connect.CodeNotFound, http.StatusNotFound, 0},
	fsm.AlreadyExists:     {connect.CodeAlreadyExists, http.StatusConflict, 0},
	fsm.Conflict:          {connect.CodeFailedPrecondition, http.StatusConflict, 0},
	fsm.StaleLease:        {connect.CodeFailedPrecondition, http.StatusConflict, 0},
	fsm.Busy:              {connect.CodeUnavailable, http.StatusServiceUnavailable, RetrySoon},
	fsm.Malformed:         {connect.CodeInvalidArgument, http.StatusBadRequest, 0},
	fsm.InvalidDefinition: {connect.CodeInvalidArgument, http.StatusBadRequest, 0},
	fsm.NoDefinition:      {connect.CodeNotFound, http.StatusNotFound, 0},
	fsm.TooLarge:          {connect.CodeInvalidArgument, http.StatusRequestEntityTooLarge, 0},
	fsm.Duplicate:         {connect.CodeFailedPrecondition, http.StatusConflict, 0},
	fsm.NothingWaits:      {connect.CodeFailedPrecondition, http.StatusNotFound, 0},
	fsm.Faulted:           {connect.CodeInternal, http.StatusInternalServerError, 0},
	fsm.Exhausted:         {connect.CodeResourceExhausted, http.StatusTooManyRequests, 0},
	fsm.NotRestartable:    {connect.CodeFailedPrecondition, http.StatusNotFound, 0},
	fsm.NothingToRetry:    {connect.CodeFailedPrecondition, http.StatusConflict, 0},
	fsm.NotMigratable:     {connect.CodeFailedPrecondition, http.StatusConflict, 0},
	fsm.Unproven:          {connect.CodeUnavailable, http.StatusServiceUnavailable, RetrySoon},
	fsm.Unsearched:        {connect.CodeUnavailable, http.StatusServiceUnavailable, RetrySoon},
	CodeUnknownOutcome:    {connect.CodeUnknown, http.StatusGatewayTimeout, 0},
	CodeNoLeader:          {connect.CodeUnavailable, http.StatusServiceUnavailable, RetrySoon},
	CodeNotLeader:         {connect.CodeUnavailable, http.StatusServiceUnavailable, RetrySoon},
	CodeOverloaded:        {connect.CodeResourceExhausted, http.StatusTooManyRequests, RetrySoon},
	CodeDeadline:          {connect.CodeDeadlineExceeded, http.StatusGatewayTimeout, 0},
	CodeCanceled:          {connect.CodeCanceled, 499, 0},
	CodeDraining:          {connect.CodeUnavailable, http.StatusServiceUnavailable, RetrySoon},
	CodeUnavailable:       {connect.CodeUnavailable, http.StatusServiceUnavailable, retryProvider},
	CodeTLSRequired:       {connect.CodeFailedPrecondition, http.StatusBadRequest, 0},
	CodeLateBody:          {connect.CodeDeadlineExceeded, http.StatusRequestTimeout, 0},
	CodeForeign:           {connect.CodePermissionDenied, http.StatusForbidden, 0},
	CodeNoNamespace:       {connect.CodeFailedPrecondition, http.StatusConflict, 0},
	CodeWrongCluster:      {connect.CodeFailedPrecondition, http.StatusConflict, 0},
	CodeInternal:          {connect.CodeInternal, http.StatusInternalServerError, 0},
	CodeUnauthenticated:   {connect.CodeUnauthenticated, http.StatusUnauthorized, 0},
	CodePermissionDenied:  {connect.CodePermissionDenied, http.StatusForbidden, 0},
	// The gate handles these two, so they do not reach clients.
	fsm.Reconsider: {connect.CodeUnavailable, http.StatusServiceUnavailable, RetrySoon},
	fsm.Forbidden:  {connect.CodePermissionDenied, http.StatusForbidden, 0},
}

// LookupCode returns the row of the table for a code, and reports whether there is one.
func LookupCode(code fsm.Code) (codeMapping, bool) {
	row, ok := table[code]
	return row, ok
}

// ErrDraining refuses what is new on a node that is about to stop.
var ErrDraining = errors.New("the node is shutting down")

// PanicError is a panic of a handler.
type PanicError struct{ Value any }

func (*PanicError) Error() string { return "internal error, see the node's log" }

// Fault is an error as every API shows it.
type Fault struct {
	Code       fsm.Code
	Connect    connect.Code
	HTTP       int // status of plain HTTP
	Message    string
	RetryAfter fsm.Millis // 0 when waiting does not help
	LeaderAddr string     // client address to ask instead, when known
	// Definite says that the change has not happened and will not.
	Definite  bool
	Rejection *fsm.Rejection // set when the machine refused
	// ConductorName is the name by which Conductor's SDKs recognise a 401 or a 403, and otherwise empty.
	ConductorName string
}

// Describe says how err is shown. A context error is taken as that of a change whose
// command may be under way: its outcome is not definite. Describe knows every error of
// package fsm; any other is internal, and its text is not shown.
func Describe(err error) Fault {
	f := Fault{Message: err.Error(), Definite: fsm.Definite(err)}
	var notLeader *fsm.NotLeaderError
	var overloaded *fsm.OverloadedError
	var panicked *PanicError
	var unauthenticated *UnauthenticatedError
	retry := fsm.Millis(0)
	switch {
	case errors.As(err, &unauthenticated):
		f.Code, f.Definite, f.ConductorName = CodeUnauthenticated, true, "INVALID_TOKEN"
		if unauthenticated.Expired() {
			f.ConductorName = "EXPIRED_TOKEN"
		}
	case errors.As(err, new(*access.DeniedError)):
		f.Code, f.Definite, f.ConductorName = CodePermissionDenied, true, "ACCESS_DENIED"
	case errors.As(err, &f.Rejection):
		f.Code, f.Message, retry = f.Rejection.Code, f.Rejection.Error(), f.Rejection.RetryAfter
		if errors.As(err, &overloaded) {
			retry = overloaded.RetryAfter
		}
	case errors.As(err, &notLeader):
		f.Code, f.LeaderAddr = CodeNotLeader, notLeader.Addr
	case errors.As(err, &overloaded):
		f.Code, retry = CodeOverloaded, overloaded.RetryAfter
	case errors.As(err, new(*fsm.IncompleteHistoryError)):
		f.Code, retry = fsm.Unsearched, retryHistory
	case errors.Is(err, fsm.ErrUnknown):
		f.Code = CodeUnknownOutcome
	case errors.Is(err, fsm.ErrNoLeader):
		f.Code = CodeNoLeader
	case errors.Is(err, context.DeadlineExceeded):
		f.Code = CodeDeadline
	case errors.Is(err, context.Canceled):
		f.Code = CodeCanceled
	case errors.Is(err, ErrDraining):
		f.Code, f.Definite = CodeDraining, true
	case errors.As(err, &panicked):
		f.Code = CodeInternal
	default:
		f.Code, f.Message = CodeInternal, "internal error, see the node's log"
	}
	row, ok := LookupCode(f.Code)
	if !ok {
		row = table[CodeInternal]
	}
	f.Connect, f.HTTP, f.RetryAfter = row.Connect, row.http, row.retry
	if retry > 0 {
		f.RetryAfter = retry
	}
	return f
}

// Detail gives the fault as it travels with errors and in the messages of streams.
func (f *Fault) Detail() *apiv1.ErrorDetail {
	d := &apiv1.ErrorDetail{
		Code:             string(f.Code),
		Message:          ValidText(f.Message),
		RetryAfterMillis: int64(f.RetryAfter),
		LeaderAddress:    f.LeaderAddr,
		Definite:         f.Definite,
	}
	r := f.Rejection
	if r == nil {
		return d
	}
	d.Field, d.Plan = ValidText(r.Field), RepairPlan(r.Plan)
	d.Advice = adviceproto.Encode(r.Advice)
	d.GotLease, d.WantLease = uint64(r.Got), uint64(r.Want)
	if !r.Exec.IsZero() {
		d.ExecutionId = r.Exec.String()
	}
	if !r.Task.IsZero() {
		d.TaskId = r.Task.String()
	}
	for _, p := range r.Problems {
		d.Problems = append(d.Problems, &apiv1.Problem{Path: ValidText(p.Path), Message: ValidText(p.Message)})
	}
	return d
}

// RetrySeconds is RetryAfter as the header of HTTP wants it, empty when waiting does
// not help.
func (f *Fault) RetrySeconds() string {
	if f.RetryAfter <= 0 {
		return ""
	}
	return strconv.FormatInt(int64(f.RetryAfter+999)/1000, 10)
}

// ConnectError gives the fault to the protocols.
func (f *Fault) ConnectError() *connect.Error {
	e := connect.NewError(f.Connect, errors.New(ValidText(f.Message)))
	if d, err := connect.NewErrorDetail(f.Detail()); err == nil {
		e.AddDetail(d)
	}
	if s := f.RetrySeconds(); s != "" {
		e.Meta().Set("Retry-After", s)
	}
	return e
}

// ChangeError is the answer to a change that was not done, or not surely.
func ChangeError(err error) error {
	f := Describe(err)
	return f.ConnectError()
}

// ReadError is the answer to a read: it has no outcome that could be unknown.
func ReadError(err error) error {
	f := Describe(err)
	f.Definite = true
	return f.ConnectError()
}

// BadField refuses a request for one of its fields, named as in the JSON form.
func BadField(field, message string) *fsm.Rejection {
	return &fsm.Rejection{Code: fsm.Malformed, Field: field, Message: field + ": " + message}
}

// UnknownValue refuses a number of an enumeration that has no name, or none that a
// request may give, and tells those that it may.
func UnknownValue(field string, of protoreflect.EnumDescriptor) *fsm.Rejection {
	var names []string
	for i := range of.Values().Len() {
		if name := string(of.Values().Get(i).Name()); !strings.HasSuffix(name, "_UNSPECIFIED") {
			names = append(names, name)
		}
	}
	what := field[strings.LastIndexByte(field, '.')+1:]
	return BadField(field, "not a known "+what+"; allowed are "+strings.Join(names, ", "))
}

// NotFound returns the rejection for a missing object of a kind, such as "schedule".
func NotFound(what, name string) *fsm.Rejection {
	return &fsm.Rejection{Code: fsm.NotFound, Message: what + " " + name + " not found"}
}

// UnauthenticatedError refuses a call without a valid credential. It never contains a secret.
type UnauthenticatedError struct {
	Cause error
	Token access.TokenID // 0 if the credential has no id
}

func (e *UnauthenticatedError) Error() string {
	if e.Token != 0 {
		return "token " + e.Token.String() + ": " + e.Cause.Error()
	}
	return e.Cause.Error()
}

func (e *UnauthenticatedError) Unwrap() error { return e.Cause }

// Expired reports whether the credential was refused because it has expired.
func (e *UnauthenticatedError) Expired() bool {
	return errors.Is(e.Cause, access.ErrExpiredToken) || errors.Is(e.Cause, keyring.ErrRootTokenExpired)
}

// RejectionAsError converts a rejection, or the refusal of a repeat, to an error.
func RejectionAsError(out fsm.Outcome, err error) (fsm.Outcome, error) {
	if err == nil && out.Result.Rejection != nil {
		err = out.Result.Rejection
	} else if rej := out.Result.Refusal(); err == nil && rej != nil {
		err = rej
	}
	return out, err
}

// fieldNames gives for fields of commands the fields of requests that they come from.
var fieldNames = map[string]string{
	"task":             "taskId",
	"items":            "taskId",
	"ids":              "executionIds",
	"task_input":       "taskInput",
	"workflow_input":   "workflowInput",
	"execution":        "executionId",
	"delay_millis":     "delayMillis",
	"created_by":       "createdBy",
	"domains":          "taskToDomain",
	"callback_seconds": "callbackSeconds",
	"queue":            "name",
	"message":          "body",
	"policy":           "name",
	"duration":         "holdMillis",
	"if_revision":      "ifRevision",
}

// ClientFields names the field at fault as the client knows it.
func ClientFields(err error) error {
	var r *fsm.Rejection
	if !errors.As(err, &r) {
		return err
	}
	name, ok := fieldNames[r.Field]
	if !ok {
		return err
	}
	named := *r // the machine's own is shared
	if text, ours := strings.CutPrefix(r.Message, r.Field+": "); ours {
		named.Message = name + ": " + text
	}
	named.Field = name
	return &named
}

// IsUnauthenticated reports whether err refuses a call without a valid credential.
func IsUnauthenticated(err error) bool {
	_, ok := errors.AsType[*UnauthenticatedError](err)
	return ok
}

// IsDenied reports whether err refuses a call for a missing permission.
func IsDenied(err error) bool {
	_, ok := errors.AsType[*access.DeniedError](err)
	return ok
}

// IgnoreEOF turns the regular end of a client's side into nil. Errors of the
// connection go back as they are: nobody is there to read them.
func IgnoreEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
