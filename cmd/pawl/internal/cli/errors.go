package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/pawlhq/pawl/sdk"
)

// The exit codes of the commands that talk to a cluster.
const (
	ExitFailed      = 1
	ExitUsage       = 2
	ExitNotFound    = 3
	ExitRefused     = 4
	ExitUnreachable = 5
	ExitUnknown     = 6
	ExitExecution   = 7

	ExitUnauthenticated  = 12
	ExitPermissionDenied = 13
)

// ErrInterrupted ends a command that the user has interrupted. No message is printed.
var ErrInterrupted = &CodedError{ExitFailed, errors.New("interrupted")}

// UsageError is a mistake on the command line.
type UsageError struct{ Err error }

func (e *UsageError) Error() string { return e.Err.Error() }
func (e *UsageError) Unwrap() error { return e.Err }

// Usagef returns a UsageError with a formatted message.
func Usagef(format string, args ...any) error { return &UsageError{fmt.Errorf(format, args...)} }

// CodedError is an error with a specific exit code.
type CodedError struct {
	Code int
	Err  error
}

func (e *CodedError) Error() string { return e.Err.Error() }
func (e *CodedError) Unwrap() error { return e.Err }

// ExitCode returns the exit code for an error, or 0 for nil.
func ExitCode(err error) int {
	var usage *UsageError
	var coded *CodedError
	var coder exitCoder
	var remote *pawl.Error
	switch {
	case err == nil:
		return 0
	case errors.As(err, &coded):
		return coded.Code
	case errors.As(err, &usage):
		return ExitUsage
	case errors.As(err, &coder):
		return coder.ExitCode()
	case errors.As(err, &remote):
		return remoteExit(remote)
	case errors.Is(err, context.DeadlineExceeded):
		return ExitUnknown
	}
	return ExitFailed
}

// exitCoder is an error of a node that knows how the process is to end.
type exitCoder interface{ ExitCode() int }

// remoteExit gives the code for an answer of a cluster, or for none.
func remoteExit(e *pawl.Error) int {
	switch {
	case errors.Is(e, pawl.ErrUnknownOutcome):
		return ExitUnknown
	case errors.Is(e, pawl.ErrNotFound):
		return ExitNotFound
	case errors.Is(e, pawl.ErrUnauthenticated):
		return ExitUnauthenticated
	case errors.Is(e, pawl.ErrPermissionDenied):
		return ExitPermissionDenied
	case errors.Is(e, pawl.ErrUnavailable), errors.Is(e, pawl.ErrTLS):
		return ExitUnreachable
	}
	switch e.Code {
	case "internal", "faulted":
		return ExitFailed
	case "deadline", "deadline_exceeded", "canceled", "unknown_outcome":
		return ExitUnknown
	}
	return ExitRefused
}

// Problem is an error as it is printed with -o json: one object on standard error.
type Problem struct {
	Error       string    `json:"error"`
	Code        string    `json:"code,omitempty"`
	Exit        int       `json:"exit"`
	Field       string    `json:"field,omitempty"`
	ExecutionID string    `json:"execution_id,omitempty"`
	TaskID      string    `json:"task_id,omitempty"`
	Problems    []Finding `json:"problems,omitempty"`
	Next        []string  `json:"nextCommands,omitempty"`
	// Advice has the commands that Error recommends, in the JSON form of the API.
	Advice []json.RawMessage `json:"advice,omitempty"`
	// Plan is the repair plan that needs confirmation.
	Plan json.RawMessage `json:"plan,omitempty"`
}

// Finding is one problem in a document.
type Finding struct {
	File    string `json:"file,omitempty"`
	Path    string `json:"path"`
	Message string `json:"message"`
}

// Text returns the path of the problem, if it has one, and its message.
func (f Finding) Text() string {
	at := f.Path
	if f.File != "" {
		at = strings.TrimSuffix(f.File+": "+f.Path, ": ")
	}
	if at == "" {
		return f.Message
	}
	return at + ": " + f.Message
}

// FindingsError reports the problems for which documents were rejected.
type FindingsError struct {
	Summary  string
	Code     int
	Findings []Finding
}

func (e *FindingsError) Error() string { return e.Summary }

// ExitCode returns the exit code of the command.
func (e *FindingsError) ExitCode() int { return e.Code }

// DescribeError converts an error to the form in which it is printed.
func DescribeError(err error) Problem {
	p := Problem{Error: err.Error(), Exit: ExitCode(err)}
	if errors.Is(err, syscall.EADDRINUSE) {
		p.Error += "; stop the process that uses the port, or choose another address with --listen (--peer-listen for the peer port)"
	}
	var remote *pawl.Error
	if errors.As(err, &remote) {
		p.Error = strings.Replace(p.Error, remote.Error(), remote.Message, 1) // the problems follow
		p.Code, p.Field, p.ExecutionID, p.TaskID = remote.Code, remote.Field, remote.ExecutionID, remote.TaskID
		for _, a := range remote.Advice {
			encoded, _ := protojson.Marshal(a) // A decoded message is valid.
			p.Advice = append(p.Advice, encoded)
		}
		for _, x := range remote.Problems {
			p.Problems = append(p.Problems, Finding{Path: x.Path, Message: x.Message})
		}
	}
	var found *FindingsError
	if errors.As(err, &found) {
		p.Code, p.Problems = "invalid_definition", found.Findings
	}
	return p
}

// AsksForJSON also looks at the arguments themselves: flags behind a wrong one were
// not read.
func AsksForJSON(cmd *cobra.Command, args []string) bool {
	if f := cmd.PersistentFlags().Lookup("output"); f != nil && f.Value.String() == "json" {
		return true
	}
	for i, a := range args {
		switch a {
		case "--":
			return false
		case "-ojson", "-o=json", "--output=json":
			return true
		case "-o", "--output":
			if i+1 < len(args) && args[i+1] == "json" {
				return true
			}
		}
	}
	return false
}

// NothingRegistered returns the error for documents that were rejected before any was registered.
func NothingRegistered(found []Finding) error {
	return &FindingsError{Summary: "nothing was registered", Code: ExitRefused, Findings: found}
}
