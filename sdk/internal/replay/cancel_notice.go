package replay

import (
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
)

// CancelNotice tracks whether code has tested for a cancellation that it has received. Notices exist only if
// Config.IgnoredCancel is set. The methods accept a nil receiver, and are safe for concurrent use.
type CancelNotice struct {
	location string // of the call that has returned the error
	named    atomic.Bool
}

// NoticeCancel records that the current branch receives a cancellation from f. It must precede Acknowledge, and may return nil.
func (m *Machine) NoticeCancel(f *Future) *CancelNotice {
	b := m.current
	switch {
	case m.config.IgnoredCancel == nil || !m.forwardOnly() || m.cancellations == 0:
		return nil
	case f.endedAfter <= b.awareOf: // The branch has received this cancellation before.
	case f.branch != nil:
		b.cancelNotice = f.branch.cancelNotice
	default:
		b.cancelNotice = new(CancelNotice)
		for frame := range UserFrames {
			b.cancelNotice.location = frame.File + ":" + strconv.Itoa(frame.Line)
			break
		}
	}
	return b.cancelNotice
}

// NameCancel records that the current branch has tested for the cancellation.
func (m *Machine) NameCancel() {
	if n := m.current.cancelNotice; n != nil {
		n.named.Store(true)
	}
}

// CheckCancelNotice calls Config.IgnoredCancel if a branch has received a cancellation, and has not tested for it.
func (m *Machine) CheckCancelNotice(branch *Future) {
	if n := branch.branch.cancelNotice; n != nil && !n.named.Swap(true) {
		m.config.IgnoredCancel(n.location)
	}
}

// NoteComparison records a test for the cancellation, unless the SDK has made it. Only the method Is of an error may call it.
func (n *CancelNotice) NoteComparison() {
	if n == nil {
		return
	}
	var buffer [maxFrames]uintptr
	frames := runtime.CallersFrames(buffer[:runtime.Callers(3, buffer[:])])
	for more := true; more; {
		var f runtime.Frame
		if f, more = frames.Next(); !strings.HasPrefix(f.Function, "errors.") {
			n.named.CompareAndSwap(false, !isSDKFrame(f))
			return
		}
	}
}
