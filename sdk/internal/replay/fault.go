package replay

import (
	"runtime"
	"slices"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// FaultKind is the reason why a run cannot continue.
type FaultKind int

// The kinds of faults.
const (
	Bug            FaultKind = iota + 1 // the code must be fixed
	CodeMismatch                        // the code does not fit the records, but another worker's code may
	RejectedSignal                      // the function must be replayed without a signal
	Ambiguous                           // like CodeMismatch, but the calls before the fault are valid
	NeedsInputs                         // the function must be replayed with Config.HasInputs
)

type fault struct {
	kind   FaultKind
	reason string
	cause  Cause
}

// Cause holds the details of a fault. Each field may be empty.
type Cause struct {
	Err   error  // that the body has returned
	Panic any    // the recovered value
	Stack string // from UserStack
}

// Fault returns the reason why the run cannot continue, or "".
func (m *Machine) Fault() string {
	if f := m.fault.Load(); f != nil {
		return f.reason
	}
	return ""
}

// FaultKind returns the kind of the fault, or 0.
func (m *Machine) FaultKind() FaultKind {
	if f := m.fault.Load(); f != nil {
		return f.kind
	}
	return 0
}

// FaultCause returns the details of the fault, or the zero value.
func (m *Machine) FaultCause() Cause {
	if f := m.fault.Load(); f != nil {
		return f.cause
	}
	return Cause{}
}

// Stall stops all branches because of a bug. It does not return.
func (m *Machine) Stall(reason string) { m.abort(Bug, reason) }

// Mismatch stops all branches because the code does not fit the records. It does not return.
func (m *Machine) Mismatch(reason string) { m.abort(CodeMismatch, reason) }

// StallAfterError is like Stall for an error that the body has returned. The body's last effect may have been a
// deferred call or an error handler, so its record gets the note CLEANUP.
func (m *Machine) StallAfterError(body *Future, reason string) {
	if f := body.branch.lastResult; f != nil && !f.record.Cleanup && f.record.Outcome == apiv1.RecordedCall_COMPLETED && m.reachedEnd() {
		m.notes = append(m.notes, &apiv1.CallNote{Ref: f.record.Ref, Kind: apiv1.CallNote_CLEANUP})
	}
	m.setFault(Bug, reason, Cause{Err: body.Err})
	runtime.Goexit()
}

// Salvage prepares the last reports of a run that has a fault, and reports whether Take has something to send. It
// keeps the notes and the instant calls up to the last registration, so that the server can compensate without the code.
// It discards replies, because the fixed code may answer differently.
func (m *Machine) Salvage() bool {
	if m.blocked || m.FaultKind() == CodeMismatch || m.FaultKind() == NeedsInputs {
		return false
	}
	if !m.salvaged {
		m.salvaged, m.end = true, nil
		if m.verify(false) != "" {
			m.outbox, m.notes = nil, nil
		}
		m.notes = slices.DeleteFunc(m.notes, isRelease)
		m.outbox = slices.DeleteFunc(m.outbox, func(op operation) bool {
			return op.future == nil || !isInstant(op.future.call.Kind) || op.future.call.Kind == kindReply
		})
		for len(m.outbox) > 0 && m.outbox[len(m.outbox)-1].future.call.Kind != kindRegistration {
			m.outbox = m.outbox[:len(m.outbox)-1]
		}
	}
	return len(m.outbox)+len(m.notes) > 0
}

func (m *Machine) abort(kind FaultKind, reason string) {
	m.setFault(kind, reason, Cause{})
	runtime.Goexit()
}

func (m *Machine) stall(reason string)    { m.setFault(Bug, reason, Cause{}) }
func (m *Machine) mismatch(reason string) { m.setFault(CodeMismatch, reason, Cause{}) }

// setFault records the first fault and makes all branches end. Any goroutine may call it.
func (m *Machine) setFault(kind FaultKind, reason string, cause Cause) {
	cause.Stack = UserStack()
	m.fault.CompareAndSwap(nil, &fault{kind, reason, cause})
	m.stopping.Store(true)
}
