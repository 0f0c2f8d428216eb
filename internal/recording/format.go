// Package recording defines the file format of a recorded execution, which docs/internals/protocol.md specifies.
// The server writes these files, and the CLI reads them.
package recording

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

// Format and Version identify a recording. A new member needs a new version only if readers must not ignore it.
const (
	Format  = "pawl.recording"
	Version = 2
	// BaseVersion is written unless a call has deliverAt, so that older readers accept all other recordings.
	BaseVersion = 1
)

// MaxChildren bounds the descendants in one recording, because the server keeps their ids in memory.
const MaxChildren = 10_000

// File is the recording of an execution.
type File struct {
	Format        string          `json:"format"`
	FormatVersion int             `json:"formatVersion"`
	Execution     Execution       `json:"execution"`
	Definition    json.RawMessage `json:"definition"`
	Entries       uint32          `json:"entries"`
	Rules         string          `json:"rules,omitempty"` // "0.3", "0.4" or "0.6", once a function has reported
	BeganMillis   int64           `json:"beganMillis,omitempty"`
	Calls         []Call          `json:"calls"`
	Attempts      []Attempt       `json:"attempts"`
	Unread        []Message       `json:"unread"`
	Interventions []Intervention  `json:"interventions"`
	Masked        []Masked        `json:"masked"`
	// Children lists the descendants of all levels. OmittedChildren counts those that no longer exist or exceed the limit.
	Children        []File `json:"children"`
	OmittedChildren int    `json:"omittedChildren"`
}

// Parse decodes a recording. It refuses other JSON documents and newer format versions.
func Parse(text []byte) (*File, error) {
	var f File
	switch err := json.Unmarshal(text, &f); {
	case f.Format == Format && f.FormatVersion > Version: // its members may have other types
		return nil, fmt.Errorf("formatVersion is %d, but this version of Pawl reads only up to %d; upgrade Pawl", f.FormatVersion, Version)
	case err != nil:
		return nil, fmt.Errorf("not a valid recording: %w", err)
	case f.Format != Format || f.FormatVersion < 1:
		return nil, errors.New("not a recording; create one with `pawl execution record ID`")
	}
	return &f, nil
}

// Execution holds the input and the outcome.
type Execution struct {
	ID        string          `json:"id"`
	Name      string          `json:"name"`
	Version   int32           `json:"version"`
	Function  bool            `json:"function"`
	Status    string          `json:"status"`
	Reason    string          `json:"reason,omitempty"`
	Key       string          `json:"key,omitempty"`
	Input     json.RawMessage `json:"input"`
	Output    json.RawMessage `json:"output"`
	Variables json.RawMessage `json:"variables"`
	Context   json.RawMessage `json:"context"`
}

// Call is a function's call, with the outcome of its newest attempt.
type Call struct {
	ID               uint32          `json:"id"`
	Ref              string          `json:"ref"`
	Kind             string          `json:"kind"`
	Name             string          `json:"name"`
	Digest           string          `json:"digest,omitempty"` // decimal; empty if it depends on a masked value
	Outcome          string          `json:"outcome"`
	Entry            uint32          `json:"entry,omitempty"`
	Reason           string          `json:"reason,omitempty"`
	Key              string          `json:"key,omitempty"`
	Inline           bool            `json:"inline,omitempty"`
	Compensation     bool            `json:"compensation,omitempty"`
	CompensatedBy    string          `json:"compensatedBy,omitempty"`
	ChangedArguments bool            `json:"changedArguments,omitempty"`
	Cleanup          bool            `json:"cleanup,omitempty"`
	Unvalidated      bool            `json:"unvalidated,omitempty"`
	Branch           []BranchLevel   `json:"branch,omitempty"`
	Strict           bool            `json:"strict,omitempty"`
	UnknownOutcome   bool            `json:"unknownOutcome,omitempty"`
	Refused          bool            `json:"refused,omitempty"`
	Retried          bool            `json:"retried,omitempty"`
	AfterFailure     bool            `json:"afterFailure,omitempty"`
	Handler          bool            `json:"handler,omitempty"`
	Orphaned         bool            `json:"orphaned,omitempty"`
	Held             bool            `json:"held,omitempty"`
	Undecided        bool            `json:"undecided,omitempty"`
	SameAs           string          `json:"sameAs,omitempty"`
	Arrival          uint32          `json:"arrival,omitempty"`
	DeliverAt        uint32          `json:"deliverAt,omitempty"`
	Overtaken        bool            `json:"overtaken,omitempty"`
	EndedMillis      int64           `json:"endedMillis,omitempty"`
	ClockMillis      int64           `json:"clockMillis,omitempty"`
	ResultHistory    string          `json:"resultHistory,omitempty"`
	KeepsSignal      bool            `json:"keepsSignal,omitempty"`
	NotHappened      bool            `json:"notHappened,omitempty"`
	EarlierError     string          `json:"earlierError,omitempty"`
	AfterNewField    bool            `json:"afterNewField,omitempty"`
	Request          string          `json:"request,omitempty"`
	Input            json.RawMessage `json:"input,omitempty"`
	Output           json.RawMessage `json:"output,omitempty"`
}

// BranchLevel is one level of the path to the branch that made a call.
type BranchLevel struct {
	ID           uint32 `json:"id"`
	OpenedAfter  uint32 `json:"openedAfter"`
	Item         uint32 `json:"item"`
	Items        uint32 `json:"items"`
	StartedAfter uint32 `json:"startedAfter"`
}

// Attempt is a task. It omits the payloads that a Call or the Execution has.
type Attempt struct {
	Serial    uint32          `json:"serial"`
	Ref       string          `json:"ref"`
	Step      string          `json:"step"` // Ref without the suffix of a loop's iteration
	Name      string          `json:"name"`
	Type      string          `json:"type"`
	Status    string          `json:"status"`
	Retry     uint32          `json:"retry"`
	Iteration uint32          `json:"iteration"`
	Scheduled time.Time       `json:"scheduled,omitzero"`
	Started   time.Time       `json:"started,omitzero"`
	Ended     time.Time       `json:"ended,omitzero"`
	Worker    string          `json:"worker,omitempty"`
	Reason    string          `json:"reason,omitempty"`
	Child     string          `json:"child,omitempty"`
	Input     json.RawMessage `json:"input,omitempty"`
	Output    json.RawMessage `json:"output,omitempty"`
}

// Message is an unread signal or request.
type Message struct {
	Name string          `json:"name"`
	Body json.RawMessage `json:"body"`
}

// Intervention is an operation that a client has performed on the execution.
type Intervention struct {
	Verb     string    `json:"verb"`
	Time     time.Time `json:"time"`
	Ref      string    `json:"ref,omitempty"`
	Reason   string    `json:"reason,omitempty"`
	Assignee string    `json:"assignee,omitempty"`
	By       string    `json:"by,omitempty"`
}

// Masked locates a masked value.
type Masked struct {
	Ref    string `json:"ref"`              // empty for the execution
	Serial uint32 `json:"serial,omitempty"` // set for a payload of an Attempt
	Path   string `json:"path"`
}
