package fsm

import (
	"bytes"
	"iter"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
)

// maxMaskedPath is the length above which a path is not extended. It then stands for all masked values inside it.
const maxMaskedPath = 1024

const secretPlaceholder = "***"

// Recording reads the data that is needed to replay one execution without a server. Its methods load one task at a time.
type Recording struct {
	// Execution has no payloads.
	Execution                         ExecutionInfo
	Input, Output, Variables, Context RecordedPayload
	Entries                           uint32 // the highest journal number
	Rules                             FunctionRules
	Reordered                         bool // a replay must follow RecordedCall.DeliverAt
	Interventions                     []Intervention
	MaskedFields                      []string // including the inherited ones

	v View
	e *execution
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
	Call          RecordedCall // without its output
	Input, Output RecordedPayload
	Key           string // as in Call
}

// RecordingAttempt is a task. It omits the payloads that its call or its execution has.
type RecordingAttempt struct {
	Task          TaskInfo // without payloads
	Input, Output RecordedPayload
}

// Recording returns the recording of an execution. It masks the fields in inherited as well as those of the definition.
func (v View) Recording(id ExecID, inherited ...string) (*Recording, *Rejection) {
	e, ok := stateOf(v).find(id)
	switch {
	case !ok:
		return nil, noExecution(id)
	case e.sweep == sweepReviving && !e.revivalQueued(): // as in Calls
		return nil, busy(e)
	}
	r := &Recording{Execution: stateOf(v).summary(e), Interventions: e.trace.list(), v: v, e: e}
	r.MaskedFields = slices.Compact(slices.Sorted(slices.Values(slices.Concat(inherited, stateOf(v).maskedFields(e)))))
	r.Input, r.Context = r.payload(e.input.bytes()), r.payload(raw([]byte(e.requestContext())).bytes())
	r.Output, r.Variables = r.redacted(stateOf(v).render(e, e.output)), r.redacted(e.variables.bytes())
	if e.function != nil {
		r.Entries, r.Rules, r.Reordered = e.function.entries, stateOf(v).knownRules(e), e.function.reorderedResults
	}
	return r, nil
}

// LargestTask returns the highest View.TaskSize of the execution.
func (r *Recording) LargestTask() (size int) {
	for t := range stateOf(r.v).recordsOf(r.e, 1) {
		size = max(size, r.v.TaskSize(t.id))
	}
	return size
}

// Calls yields the calls of a function by id, and nothing for a JSON workflow.
//
//go:noinline
func (r *Recording) Calls() iter.Seq[RecordingCall] {
	return func(yield func(RecordingCall) bool) {
		for id, f := range stateOf(r.v).fragments.From(TaskID{Exec: r.e.id}) {
			if id.Exec != r.e.id || r.e.function == nil {
				return
			}
			if !stateOf(r.v).hides(r.e, id.Serial) && !yield(r.call(f)) {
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
		s, e := stateOf(r.v), r.e
		for t := range stateOf(r.v).recordsOf(e, 1) {
			a := RecordingAttempt{Task: stateOf(r.v).brief(e, t)}
			switch {
			case e.function == nil:
				a.Input, a.Output = r.payload(s.shownJSON(e, t)), r.payload(s.render(e, t.output))
			case t.retried:
				a.Output = r.payload(t.output.given())
			case e.isFunctionTask(t) && t.status == TaskStatusCompleted && !bytes.Equal(t.output.bytes(), r.Output.raw): // as with outputParameters
				a.Output = r.redacted(t.output.bytes())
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
		if stateOf(r.v).unread(r.e) == 0 {
			return
		}
		for _, m := range stateOf(r.v).messagesOf(r.e) {
			if !yield(m.name, r.payload(m.body.bytes())) {
				return
			}
		}
	}
}

func (r *Recording) call(f *fragment) RecordingCall {
	s, e := stateOf(r.v), r.e
	t := s.newestAttempt(e, f)
	c := RecordingCall{Call: s.recordedCall(e, f, t), Key: f.call.options().key}
	c.Output, c.Call.Output = r.payload(c.Call.Output), nil
	switch input := s.fullInput(e.id, t.input).bytes(); f.call.kind {
	case def.CallStep, def.CallTask, def.CallChild, def.CallCompensation, def.CallSend:
		c.Input = r.payload(input)
	case def.CallState, def.CallReply:
		c.Input = r.redacted(input)
	case def.CallStart: // see setCallInput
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
	p.redacted = r.e.function != nil && len(r.e.function.secrets) > 0
	return p
}

// JSON returns the masked payload, which is read only. It is empty for an absent payload.
func (p RecordedPayload) JSON() MaskedJSON { return maskedBy(p.raw, p.names) }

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
			if !p.walk(join(path, ".", itoa(index)), element, yield) {
				return false
			}
			index++
		}
		return true
	}
	for key, member := range expr.Members(value) {
		if slices.Contains(p.names, key) {
			more = yield(join(path, ".", key))
		} else {
			more = p.walk(join(path, ".", key), member, yield)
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
