package transport

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/internal/recording"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// recordingEncoder writes a recording with one line for each call and attempt. It holds one line in memory at a time,
// and stops at the first error.
type recordingEncoder struct {
	w        *bufio.Writer
	canceled func() error
	now      fsm.Millis
	err      error

	separator string   // precedes the next element of the current array
	hasMasked bool     // the current execution has had a masked value
	masks     []string // the masked fields of the current execution

	seen     map[fsm.ExecID]bool // nil unless descendants are included
	children []recordedExecution
	omitted  int
}

// file writes the whole recording. load returns a descendant.
func (e *recordingEncoder) file(root *fsm.Recording, load func(recordedExecution) (*fsm.Recording, error)) (err error) {
	defer fsm.CatchLost(&err)
	e.execution(root)
	e.array("children", func() {
		for i := 0; i < len(e.children) && e.err == nil; i++ { // each execution appends its own children
			child, err := load(e.children[i])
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
func (e *recordingEncoder) execution(r *fsm.Recording) {
	x := &r.Execution
	e.hasMasked, e.masks = false, r.MaskedFields
	e.write(`{"format":"` + recording.Format + `","formatVersion":` + strconv.Itoa(recording.Version))
	e.member("recorded", recordedTime(e.now))
	e.member("execution", recording.Execution{
		ID: x.ID.String(), Name: x.Definition, Version: x.Version, Function: x.Function, Status: x.Status.String(), Reason: x.Reason, Key: x.Key,
		Input: e.payload(r.Input), Context: e.payload(r.Context), Output: e.payload(r.Output), Variables: e.payload(r.Variables),
	})
	e.member("definition", json.RawMessage(text(x.Source)))
	e.member("entries", r.Entries)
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

func (e *recordingEncoder) call(x fsm.RecordingCall) bool {
	c := &x.Call
	m := recording.Call{
		ID: c.ID, Ref: c.Ref, Kind: strings.TrimPrefix(apiv1.CallKind(c.Kind).String(), "CALL_KIND_"), Name: c.Name,
		Outcome: apiv1.RecordedCall_Outcome(c.Outcome).String(), Entry: c.Entry, Reason: c.Reason, Key: x.Key,
		Inline: c.Inline, Compensation: c.Compensation, CompensatedBy: c.CompensatedBy, ChangedArguments: c.ChangedArguments,
		Cleanup: c.Cleanup, Unvalidated: c.Unvalidated, Request: taskIDText(c.Request),
		Input: e.payload(x.Input), Output: e.payload(x.Output),
	}
	// A digest would let a reader test guesses of a masked value. The digest of a reply identifies only its request, and
	// that of a value may identify any earlier payload.
	revealing := x.Input.IsMasked() && c.Kind != def.CallReply || c.Kind == def.CallValue && c.Digest != 0 && e.hasMasked
	if !revealing {
		m.Digest = strconv.FormatUint(c.Digest, 10)
	}
	return e.element(m)
}

func (e *recordingEncoder) attempt(a fsm.RecordingAttempt) bool {
	t := &a.Task
	switch {
	case e.seen == nil || t.Child.IsZero() || e.seen[t.Child]:
	case len(e.children) == recording.MaxChildren:
		e.omitted++
	default:
		e.seen[t.Child], e.children = true, append(e.children, recordedExecution{t.Child, e.masks})
	}
	return e.element(recording.Attempt{
		Serial: t.ID.Serial, Ref: t.Ref, Step: t.Step, Name: t.Name, Type: t.Kind, Status: t.Status.String(), Retry: t.Retry, Iteration: t.Iteration,
		Scheduled: recordedTime(t.Scheduled), Started: recordedTime(t.Started), Ended: recordedTime(t.Ended),
		Worker: t.Worker, Reason: t.Reason, Child: idText(t.Child), Input: e.payload(a.Input), Output: e.payload(a.Output),
	})
}

// masked lists the paths of the masked values. It reads the payloads again, because the list may not fit in memory.
func (e *recordingEncoder) masked(r *fsm.Recording) {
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

func (e *recordingEncoder) payload(p fsm.RecordedPayload) json.RawMessage {
	e.hasMasked = e.hasMasked || p.IsMasked()
	return json.RawMessage(text(p.JSON()))
}

func (e *recordingEncoder) member(name string, value any) {
	e.write(`,"` + name + `":`)
	e.encode(value)
}

func (e *recordingEncoder) array(name string, writeElements func()) {
	e.write(`,"` + name + `":[`)
	e.separator = "\n "
	writeElements()
	e.write("]\n")
}

// element writes one element of the current array, and reports whether the encoder can continue.
func (e *recordingEncoder) element(value any) bool {
	e.write(e.separator)
	e.separator = ","
	e.encode(value)
	return e.err == nil
}

func (e *recordingEncoder) encode(value any) {
	if e.err = cmp.Or(e.err, e.canceled()); e.err == nil {
		encoder := json.NewEncoder(e.w)
		encoder.SetEscapeHTML(false)
		e.err = encoder.Encode(value)
	}
}

func (e *recordingEncoder) write(s string) {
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
