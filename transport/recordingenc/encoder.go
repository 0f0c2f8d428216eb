// Package recordingenc streams the recording of an execution as JSON, in the format of package recording. Its caller,
// package transport, checks permissions and loads the executions.
package recordingenc

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/internal/recording"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/rawjson"
)

// bufferBytes combines many short lines into one write.
const bufferBytes = 64 << 10

// Loader returns the recording of a descendant, or a rejection with the code fsm.NotFound. It must also apply masks,
// the masked fields of the ancestors. Otherwise a child's input could reveal a value that the same file masks.
type Loader func(id fsm.ExecID, masks []string) (*fsm.Recording, error)

// Write writes the recording of root, with now as its timestamp. It includes the descendants unless load is nil.
// After an error, the output is incomplete.
func Write(ctx context.Context, w io.Writer, root *fsm.Recording, now fsm.Millis, load Loader) error {
	e := &encoder{w: bufio.NewWriterSize(w, bufferBytes), canceled: ctx.Err, now: now}
	if load != nil {
		e.seen = map[fsm.ExecID]bool{root.Execution.ID: true}
	}
	return e.file(root, load)
}

// descendant holds the arguments for a Loader.
type descendant struct {
	id    fsm.ExecID
	masks []string
}

// encoder writes a recording with one line for each call and attempt. It holds one line in memory at a time,
// and stops at the first error.
type encoder struct {
	w        *bufio.Writer
	canceled func() error
	now      fsm.Millis
	err      error

	separator string   // precedes the next element of the current array
	hasMasked bool     // the current execution has had a masked value
	masks     []string // the masked fields of the current execution

	seen     map[fsm.ExecID]bool // nil unless descendants are included
	children []descendant
	omitted  int
}

// file writes the whole recording.
func (e *encoder) file(root *fsm.Recording, load Loader) (err error) {
	defer fsm.CatchLost(&err)
	e.execution(root)
	e.array("children", func() {
		for i := 0; i < len(e.children) && e.err == nil; i++ { // each execution appends its own children
			child, err := load(e.children[i].id, e.children[i].masks)
			if rej, ok := errors.AsType[*fsm.Rejection](err); ok && rej.Code == fsm.NotFound {
				e.omitted++
			} else if e.err = err; err == nil {
				e.write(e.separator)
				e.execution(child)
				e.write("}\n")
				e.separator = ","
			}
		}
	})
	if e.omitted > 0 {
		e.member("omittedChildren", e.omitted)
	}
	e.write("}\n")
	if e.err != nil {
		return e.err
	}
	return e.w.Flush()
}

// execution writes the object of one execution, without its closing brace.
func (e *encoder) execution(r *fsm.Recording) {
	x := &r.Execution
	e.hasMasked, e.masks = false, r.MaskedFields
	version := recording.BaseVersion
	if r.Reordered {
		version = recording.Version
	}
	e.write(`{"format":"` + recording.Format + `","formatVersion":` + strconv.Itoa(version))
	e.member("recorded", recordedTime(e.now))
	e.member("execution", recording.Execution{
		ID: x.ID.String(), Name: x.Definition, Version: x.Version, Function: x.Function, Status: x.Status.String(), Reason: x.Reason, Key: x.Key,
		Input: e.payload(r.Input), Context: e.payload(r.Context), Output: e.payload(r.Output), Variables: e.payload(r.Variables),
	})
	e.member("definition", json.RawMessage(rawjson.ValidUTF8(x.Source)))
	e.member("entries", r.Entries)
	switch r.Rules {
	case fsm.Rules03:
		e.member("rules", "0.3")
	case fsm.Rules04:
		e.member("rules", "0.4")
	case fsm.Rules06:
		e.member("rules", "0.6")
		e.member("beganMillis", int64(r.Began))
	}
	e.array("calls", func() { r.Calls()(e.call) })
	e.array("attempts", func() { r.Attempts()(e.attempt) })
	e.array("unread", func() {
		r.Unread()(func(name string, body fsm.RecordedPayload) bool {
			return e.element(recording.Message{Name: name, Body: e.payload(body)})
		})
	})
	e.array("interventions", func() {
		for _, i := range r.Interventions {
			e.element(recording.Intervention{Verb: i.Verb, Time: recordedTime(i.At), Ref: i.Ref, Reason: i.Reason, Assignee: i.Assignee, By: i.By})
		}
	})
	e.array("masked", func() { e.masked(r) })
}

func (e *encoder) call(x fsm.RecordingCall) bool {
	c := &x.Call
	m := recording.Call{
		ID: c.ID, Ref: c.Ref, Kind: strings.TrimPrefix(apiv1.CallKind(c.Kind).String(), "CALL_KIND_"), Name: c.Name,
		Outcome: apiv1.RecordedCall_Outcome(c.Outcome).String(), Entry: c.Entry, Reason: c.Reason, Key: x.Key,
		Inline: c.Inline, Compensation: c.Compensation, CompensatedBy: c.CompensatedBy, ChangedArguments: c.ChangedArguments,
		Cleanup: c.Cleanup, Unvalidated: c.Unvalidated, Request: idText(c.Request),
		Strict: c.Strict, UnknownOutcome: c.UnknownOutcome, Refused: c.Refused, Retried: c.Retried, AfterFailure: c.AfterFailure, Handler: c.Handler,
		Orphaned: c.Orphaned,
		Held:     c.Held, Undecided: c.Undecided, SameAs: c.SameAs, Arrival: c.Arrival, DeliverAt: c.DeliverAt, Overtaken: c.Overtaken,
		EndedMillis: int64(c.Ended), ClockMillis: int64(c.Clock),
		ResultHistory: c.ResultHistory, KeepsSignal: c.KeepsSignal, NotHappened: c.NotHappened, EarlierError: c.EarlierError,
		AfterNewField: c.AfterNewField,
		Input:         e.payload(x.Input), Output: e.payload(x.Output),
	}
	for _, level := range c.Branch {
		m.Branch = append(m.Branch, recording.BranchLevel(level))
	}
	// A digest would let a reader test guesses of a masked value. The digest of a reply identifies only its request, and
	// that of a value may identify any earlier payload.
	revealing := x.Input.IsMasked() && c.Kind != def.CallReply || c.Kind == def.CallValue && c.Digest != 0 && e.hasMasked
	if !revealing {
		m.Digest = strconv.FormatUint(c.Digest, 10)
	}
	return e.element(m)
}

func (e *encoder) attempt(a fsm.RecordingAttempt) bool {
	t := &a.Task
	switch {
	case e.seen == nil || t.Child.IsZero() || e.seen[t.Child]:
	case len(e.children) == recording.MaxChildren:
		e.omitted++
	default:
		e.seen[t.Child], e.children = true, append(e.children, descendant{t.Child, e.masks})
	}
	return e.element(recording.Attempt{
		Serial: t.ID.Serial, Ref: t.Ref, Step: t.Step, Name: t.Name, Type: t.Kind, Status: t.Status.String(), Retry: t.Retry, Iteration: t.Iteration,
		Scheduled: recordedTime(t.Scheduled), Started: recordedTime(t.Started), Ended: recordedTime(t.Ended),
		Worker: t.Worker, Reason: t.Reason, Child: idText(t.Child), Input: e.payload(a.Input), Output: e.payload(a.Output),
	})
}

// masked lists the paths of the masked values. It reads the payloads again, because the list may not fit in memory.
func (e *encoder) masked(r *fsm.Recording) {
	if !e.hasMasked {
		return
	}
	list := func(ref string, serial uint32, root string, p fsm.RecordedPayload) bool {
		p.MaskedPaths(root)(func(path string) bool { return e.element(recording.Masked{Ref: ref, Serial: serial, Path: path}) })
		return e.err == nil
	}
	list("", 0, "input", r.Input)
	list("", 0, "output", r.Output)
	list("", 0, "variables", r.Variables)
	list("", 0, "context", r.Context)
	r.Calls()(func(c fsm.RecordingCall) bool {
		return list(c.Call.Ref, 0, "input", c.Input) && list(c.Call.Ref, 0, "output", c.Output)
	})
	r.Attempts()(func(a fsm.RecordingAttempt) bool {
		return list(a.Task.Ref, a.Task.ID.Serial, "input", a.Input) && list(a.Task.Ref, a.Task.ID.Serial, "output", a.Output)
	})
	index := 0
	for _, body := range r.Unread() {
		list("", 0, "unread."+strconv.Itoa(index)+".body", body)
		index++
	}
}

func (e *encoder) payload(p fsm.RecordedPayload) json.RawMessage {
	e.hasMasked = e.hasMasked || p.IsMasked()
	return rawjson.ValidUTF8(p.JSON())
}

func (e *encoder) member(name string, value any) {
	e.write(`,"` + name + `":`)
	e.encode(value)
}

func (e *encoder) array(name string, writeElements func()) {
	e.write(`,"` + name + `":[`)
	e.separator = "\n "
	writeElements()
	e.write("]\n")
}

// element writes one element of the current array, and reports whether the encoder can continue.
func (e *encoder) element(value any) bool {
	e.write(e.separator)
	e.separator = ","
	e.encode(value)
	return e.err == nil
}

func (e *encoder) encode(value any) {
	if e.err = cmp.Or(e.err, e.canceled()); e.err == nil {
		out := json.NewEncoder(e.w)
		out.SetEscapeHTML(false)
		e.err = out.Encode(value)
	}
}

func (e *encoder) write(s string) {
	if e.err == nil {
		_, e.err = e.w.WriteString(s)
	}
}

func recordedTime(m fsm.Millis) time.Time {
	if m == 0 {
		return time.Time{}
	}
	return time.UnixMilli(int64(m)).UTC()
}

// identifier is the id of an execution or a task.
type identifier interface {
	IsZero() bool
	String() string
}

func idText(id identifier) string {
	if id.IsZero() {
		return ""
	}
	return id.String()
}
