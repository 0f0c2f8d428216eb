package view

import (
	"bytes"
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// Recording reads the data that is needed to replay one execution without a server. Its methods load one task at a time.
type Recording struct {
	// Execution has no payloads.
	Execution                         render.ExecutionInfo
	Input, Output, Variables, Context RecordedPayload
	Entries                           uint32 // the highest journal number
	Rules                             command.FunctionRules
	Began                             types.Millis // see function.BeganAt
	Reordered                         bool         // a replay must follow RecordedCall.DeliverAt
	Interventions                     []state.Intervention
	MaskedFields                      []string // including the inherited ones

	v View
	e *state.Execution
}

// RecordedPayload is a payload that can be read only in its masked form. The zero value is an absent payload.
type RecordedPayload struct {
	raw   []byte
	names []string // of the masked fields
	// redacted means that a node may have replaced secrets with asterisks before it stored the payload.
	redacted bool
}

// RecordingCall is a call with its arguments.
type RecordingCall struct {
	Call          state.RecordedCall // without its output
	Input, Output RecordedPayload
	Key           string // as in Call
}

// RecordingAttempt is a task. It omits the payloads that its call or its execution has.
type RecordingAttempt struct {
	Task          render.TaskInfo // without payloads
	Input, Output RecordedPayload
}

// Recording returns the recording of an execution. It masks the fields in inherited as well as those of the definition.
func (v View) Recording(id types.ExecID, inherited ...string) (*Recording, *command.Rejection) {
	e, ok := StateOf(v).Find(id)
	switch {
	case !ok:
		return nil, state.NoExecution(id)
	case e.Sweep == state.SweepReviving && !e.RevivalQueued(): // as in Calls
		return nil, flow.BusyRejection(e)
	}
	r := &Recording{Execution: render.ExecutionSummary(StateOf(v), e), Interventions: e.Trace.List(), v: v, e: e}
	r.MaskedFields = slices.Compact(slices.Sorted(slices.Values(slices.Concat(inherited, StateOf(v).MaskedFields(e)))))
	r.Input, r.Context = r.payload(e.Input.Bytes()), r.payload(state.RawData([]byte(e.RequestContext())).Bytes())
	r.Output, r.Variables = r.redacted(render.Payload(StateOf(v), e, e.Output)), r.redacted(e.Variables.Bytes())
	if e.Function != nil {
		r.Entries, r.Rules, r.Reordered = e.Function.Entries, function.KnownRules(StateOf(v), e), e.Function.ReorderedResults
		r.Began = cmp.Or(function.BeganAt(StateOf(v), e), function.RoundOf(e).Began) // A round may end without a call.
	}
	return r, nil
}

// LargestTask returns the highest View.TaskSize of the execution.
func (r *Recording) LargestTask() (size int) {
	for t := range StateOf(r.v).RecordsOf(r.e, 1) {
		size = max(size, r.v.TaskSize(t.ID))
	}
	return size
}

// Calls yields the calls of a function by id, and nothing for a JSON workflow.
//
//go:noinline
func (r *Recording) Calls() iter.Seq[RecordingCall] {
	return func(yield func(RecordingCall) bool) {
		for id, f := range StateOf(r.v).Fragments.From(types.TaskID{Exec: r.e.ID}) {
			if id.Exec != r.e.ID || r.e.Function == nil {
				return
			}
			if !StateOf(r.v).Hides(r.e, id.Serial) && !yield(r.call(f)) {
				return
			}
		}
	}
}

// Attempts yields all tasks by serial.
//
//go:noinline
func (r *Recording) Attempts() iter.Seq[RecordingAttempt] {
	return func(yield func(RecordingAttempt) bool) {
		s, e := StateOf(r.v), r.e
		for t := range StateOf(r.v).RecordsOf(e, 1) {
			a := RecordingAttempt{Task: render.TaskSummary(StateOf(r.v), e, t)}
			switch {
			case e.Function == nil:
				a.Input, a.Output = r.payload(render.TaskInput(s, e, t)), r.payload(render.Payload(s, e, t.Output))
			case t.Retried:
				a.Output = r.payload(s.FullOutput(t).Given())
			case e.IsFunctionTask(t) && t.Status == types.TaskStatusCompleted && !bytes.Equal(t.Output.Bytes(), r.Output.raw): // as with outputParameters
				a.Output = r.redacted(t.Output.Bytes())
			}
			if !yield(a) {
				return
			}
		}
	}
}

// Unread yields the name and the body of each message in the inbox.
//
//go:noinline
func (r *Recording) Unread() iter.Seq2[string, RecordedPayload] {
	return func(yield func(string, RecordedPayload) bool) {
		if StateOf(r.v).Unread(r.e) == 0 {
			return
		}
		for _, m := range function.MessagesOf(StateOf(r.v), r.e) {
			if !yield(m.Name, r.payload(m.Body.Bytes())) {
				return
			}
		}
	}
}

func (r *Recording) call(f *state.Fragment) RecordingCall {
	s, e := StateOf(r.v), r.e
	t := s.NewestAttempt(e, f)
	c := RecordingCall{Call: function.RecordedCall(s, e, f, t), Key: f.Call.Options().Key}
	c.Output, c.Call.Output = r.payload(c.Call.Output), nil
	switch input := s.FullInput(e.ID, t.Input).Bytes(); f.Call.Kind {
	case def.CallStep, def.CallTask, def.CallChild, def.CallCompensation, def.CallSend:
		c.Input = r.payload(input)
	case def.CallState, def.CallReply:
		c.Input = r.redacted(input)
	case def.CallStart: // see function.setCallInput
		start, _ := expr.Get(input, "startWorkflow")
		input, _ = expr.Get(start, "input")
		c.Input = r.payload(input)
	}
	return c
}

func (r *Recording) payload(raw []byte) RecordedPayload {
	return RecordedPayload{raw: raw, names: r.MaskedFields}
}

func (r *Recording) redacted(raw []byte) RecordedPayload {
	p := r.payload(raw)
	p.redacted = r.e.Function != nil && len(r.e.Function.Secrets) > 0
	return p
}

// JSON returns the masked payload, which is read only. It is empty for an absent payload.
func (p RecordedPayload) JSON() state.MaskedJSON { return state.MaskedBy(p.raw, p.names) }

// IsMasked reports whether the payload has a masked value.
func (p RecordedPayload) IsMasked() bool { return p.hasMaskedValue(p.raw) }

// MaskedPaths yields the paths of the masked fields, and of the strings that contain a secret. A path consists of root,
// keys and array indexes, separated by dots.
func (p RecordedPayload) MaskedPaths(root string) iter.Seq[string] {
	return func(yield func(string) bool) { p.walk(root, p.raw, yield) }
}

func (p RecordedPayload) walk(path string, value []byte, yield func(string) bool) (more bool) {
	if !p.hasMaskedValue(value) {
		return true
	}
	switch kind := expr.KindOf(value); {
	case len(path) > maxMaskedPath, kind != expr.Map && kind != expr.Array, kind == expr.Map && hasEncryptedKey(value):
		return yield(path)
	case kind == expr.Array:
		index := int64(0)
		for element := range expr.Elements(value) {
			if !p.walk(command.Join(path, ".", command.Itoa(index)), element, yield) {
				return false
			}
			index++
		}
		return true
	}
	for key, member := range expr.Members(value) {
		if slices.Contains(p.names, key) {
			more = yield(command.Join(path, ".", key))
		} else {
			more = p.walk(command.Join(path, ".", key), member, yield)
		}
		if !more {
			return false
		}
	}
	return true
}

func (p RecordedPayload) hasMaskedValue(value []byte) bool {
	return expr.HasReference(value) || p.redacted && bytes.Contains(value, []byte(secretPlaceholder)) ||
		len(p.names) > 0 && !bytes.Equal(expr.Mask(value, p.names), value)
}

// hasEncryptedKey reports whether a key of an object contains a secret, whose ciphertext must not appear in a path.
func hasEncryptedKey(object []byte) bool {
	if !expr.HasEncrypted(object) {
		return false
	}
	for key := range expr.Members(expr.HideEncrypted(object)) {
		if strings.Contains(key, secretPlaceholder) {
			return true
		}
	}
	return false
}

// maxMaskedPath is the length above which a path is not extended. It then stands for all masked values inside it.
const maxMaskedPath = 1024

const secretPlaceholder = "***"
