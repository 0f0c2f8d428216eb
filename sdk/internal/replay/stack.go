package replay

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
)

const (
	// maxStack and maxFrames limit a stack trace, because every failed attempt stores it.
	maxStack  = 8 << 10
	maxFrames = 128
	// maxRefused limits the calls that fail during a panic, so that a deferred retry loop ends.
	maxRefused = 100
	// growthFrame is the frame size in bytes for which the runtime allocates a stack of 8 KiB. A call that
	// decodes JSON needs that stack size anyway.
	growthFrame = 4 << 10

	callInPanic   = "a deferred function made a call during a panic"
	foreignCaller = "the function's Context was used by another goroutine; use Spawn, Each or Race instead of the go statement"
)

// ErrRefused is the error of Enter. The function stalls, whatever the caller does with it.
var ErrRefused = errors.New("the call was not made, because the function has stalled")

// bodyFrame is on the stack of every branch, and panicFrame is on the stack during a panic.
var bodyFrame, panicFrame = findFrames()

// callBody calls the code of a branch from bodyFrame.
//
//go:noinline
func callBody(body func() (any, error)) (any, error) { return body() }

func findFrames() (body, panicking uintptr) {
	caller := func() uintptr {
		var pc [1]uintptr
		runtime.Callers(3, pc[:])
		return pc[0]
	}
	defer func() {
		panicking = caller()
		_ = recover()
	}()
	_, _ = callBody(func() (any, error) {
		body = caller()
		panic("find the frame that runs deferred functions")
	})
	return body, panicking
}

// Enter must precede each use of the machine by the function's code. It ends the branch if the
// branch was canceled or the function is being unloaded. It returns ErrRefused if the caller is not a
// branch, or if it is a deferred function during a panic: a bug must not cause effects.
func (m *Machine) Enter() error {
	inBranch, panicking := inspectStack()
	if !inBranch {
		if !m.stopping.Load() {
			m.stall(foreignCaller)
		}
		return ErrRefused
	}
	if panicking && m.refused < maxRefused && !m.stopping.Load() {
		m.refused++
		return ErrRefused
	}
	if m.refused > 0 {
		m.stall(callInPanic)
	}
	m.checkStop(m.current)
	return nil
}

// InBranch reports whether the calling goroutine runs the code of a function.
func InBranch() bool {
	inBranch, _ := inspectStack()
	return inBranch
}

func inspectStack() (inBranch, panicking bool) {
	var buffer [32]uintptr
	for skip := 3; ; skip += len(buffer) {
		frames := buffer[:runtime.Callers(skip, buffer[:])]
		panicking = panicking || slices.Contains(frames, panicFrame)
		if inBranch = slices.Contains(frames, bodyFrame); inBranch || len(frames) < len(buffer) {
			return inBranch, panicking
		}
	}
}

// GrowStack grows the stack of a new goroutine in one operation, while it has few frames to copy. Otherwise the
// runtime doubles the stack several times inside deep calls, and adjusts every frame each time.
//
//go:noinline
func GrowStack() {
	var frame [growthFrame]byte
	runtime.KeepAlive(&frame)
}

// UserStack returns the calling goroutine's stack in the format of a panic, with the frames from UserFrames.
func UserStack() string {
	var stack strings.Builder
	for frame := range UserFrames {
		text := fmt.Sprintf("%s\n\t%s:%d\n", frame.Function, frame.File, frame.Line)
		if stack.Len()+len(text) > maxStack {
			break
		}
		stack.WriteString(text)
	}
	return strings.TrimSuffix(stack.String(), "\n")
}

// UserFrames yields the calling goroutine's frames, innermost first, without those of the runtime and the SDK.
func UserFrames(yield func(runtime.Frame) bool) {
	var buffer [maxFrames]uintptr
	frames := runtime.CallersFrames(buffer[:runtime.Callers(1, buffer[:])])
	for more := true; more; {
		var f runtime.Frame
		f, more = frames.Next()
		if !isSDKFrame(f) && !strings.HasPrefix(f.Function, "runtime.") && !yield(f) {
			return
		}
	}
}

func isSDKFrame(f runtime.Frame) bool {
	return strings.HasPrefix(f.Function, "github.com/pawlhq/pawl/sdk") && !strings.HasSuffix(f.File, "_test.go")
}
