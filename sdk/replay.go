package pawl

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
)

// ReplayStatus is the state in which a replay has left its function.
type ReplayStatus string

// The values of ReplayStatus.
const (
	ReplayCompleted ReplayStatus = "completed"
	ReplayFailed    ReplayStatus = "failed"
	ReplayCanceled  ReplayStatus = "canceled"
	ReplayContinued ReplayStatus = "continued" // the function has returned the result of ContinueWith
	ReplayWaiting   ReplayStatus = "waiting"   // the function needs a result that the recording lacks
	ReplayStalled   ReplayStatus = "stalled"
)

// ReplayOutcome is the result of Replay.
type ReplayOutcome struct {
	Status ReplayStatus
	// Result is the JSON of the function's result. It is nil unless the function has completed.
	Result json.RawMessage
	// Reason describes a failure or a stall. For a panic, it includes the stack.
	Reason string
	// NewCalls lists the calls that have no record, except for generated values and state changes.
	NewCalls []ReplayCall
	// Differences describes how the replay differs from the recording, starting with the earliest call.
	Differences []string
}

// ReplayCall is a call that a replay has made.
type ReplayCall struct {
	Ref, Name string
	Input     json.RawMessage // as the cluster would store it; nil for a wait
}

// AssertSame returns an error with the first difference, or nil if there is none. A difference is a stall, a new or
// unused call, changed arguments, or another outcome. Masked values are ignored. If the recorded function had not ended,
// the code may continue after the last record.
func (o *ReplayOutcome) AssertSame() error {
	if len(o.Differences) == 0 {
		return nil
	}
	return fmt.Errorf("the replay differs from the recording: %s", o.Differences[0])
}

// Replay runs the declared function against a recording from Execution.Record or `pawl execution record`. It needs no
// cluster, and runs no step unless ReplayLive names it. The function's logs are shown, and its code may block for any
// time, so a debugger can stop in it.
//
// Replay returns an error if the file or an option is invalid, if the recorded version of the function is not declared,
// or if a masked value does not fit its type. A stall or a difference is part of the outcome.
func Replay(file string, opts ...ReplayOption) (*ReplayOutcome, error) {
	return ReplayContext(context.Background(), file, opts...)
}

// ReplayContext is like Replay, but passes ctx to the steps of ReplayLive. It returns the error of ctx if ctx ends during one.
func ReplayContext(ctx context.Context, file string, opts ...ReplayOption) (outcome *ReplayOutcome, err error) {
	o := replayOptions{declarations: Declared(), log: slog.Default(), results: map[string]any{}, breakpoints: map[string]func(){}}
	for _, opt := range opts {
		opt(&o)
	}
	p, err := newPlayback(file, o)
	if err == nil {
		outcome, err = p.run(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("replay %s: %w", file, err)
	}
	return outcome, nil
}

// ReplayOption configures Replay.
type ReplayOption func(*replayOptions)

type replayOptions struct {
	declarations, live []Declaration
	results            map[string]any
	input              *any
	breakpoints        map[string]func()
	child              string
	worker             []WorkerOption
	log                *slog.Logger
}

// ReplayResult completes the recorded call with the reference name ref, such as "score" or "score__2", with another
// result. For a signal or a request, that is the payload. "$entity" selects the state at the start of a method.
//
// The replay then stops at the first effect whose arguments have no record. It also stops at the next inline step, whose
// real arguments are unknown. Neither rule applies if the result differs from the recording only in masked values.
func ReplayResult(ref string, result any) ReplayOption {
	return func(o *replayOptions) { o.results[ref] = result }
}

// ReplayInput is like ReplayResult, but replaces the function's input.
func ReplayInput(in any) ReplayOption { return func(o *replayOptions) { o.input = &in } }

// ReplayLive runs steps or their mocks in this process, instead of using their recorded results. Their effects are real.
// Each call gets one attempt, as in WithLocalAttempt, and the calls run one at a time.
//
// A different result has the consequences of ReplayResult. Inline steps named AGENT.tool or AGENT.tool.NAME are the
// exception: they use the record with the same input, apart from its field "id". This tests a model against recorded tools.
func ReplayLive(steps ...Declaration) ReplayOption {
	return func(o *replayOptions) { o.live = append(o.live, steps...) }
}

// BreakAt calls f inside the function when it makes the recorded call ref. In a debugger, pass runtime.Breakpoint.
func BreakAt(ref string, f func()) ReplayOption {
	return func(o *replayOptions) { o.breakpoints[ref] = f }
}

// ReplayChild replays the descendant with this execution id. The recording must have been made with its children.
func ReplayChild(id string) ReplayOption { return func(o *replayOptions) { o.child = id } }

// ReplayOnly uses the given functions and steps instead of all that are declared. If a name occurs twice, the later
// declaration counts.
func ReplayOnly(ds ...Declaration) ReplayOption {
	return func(o *replayOptions) { o.declarations = slices.Clone(ds) }
}

// ReplayWorkerOptions applies WithResource and WithMiddleware to the steps of ReplayLive.
func ReplayWorkerOptions(opts ...WorkerOption) ReplayOption {
	return func(o *replayOptions) { o.worker = append(o.worker, opts...) }
}

// ReplayLogger sets the destination of Context.Logger. The default is slog.Default.
func ReplayLogger(log *slog.Logger) ReplayOption { return func(o *replayOptions) { o.log = log } }
