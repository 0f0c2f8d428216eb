package pawl

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/replay"
)

// playback drives the run of a function against a recording. It implements replay.Offline.
type playback struct {
	options replayOptions
	file    *recording
	masked  map[string]pathSet // see maskedPaths
	records map[string]*playbackRecord
	past    history
	code    *functionCode
	worker  *Worker // holds the declarations, and has no client
	live    map[string]*handler
	context *Context

	calls   []playbackCall
	pending []playbackCall // live steps that have not run

	experiment bool // an option changes the run, so a record fits only a call with the same arguments
	diverged   bool // the code has seen a value that differs from the recording
	stopped    bool // an experiment has made an effect that has no record

	waiting string // describes the error of a live step that a forward-only function would not receive
}

type playbackRecord struct {
	*apiv1.RecordedCall
	input, key string
	supplied   bool // by ReplayResult
	changed    bool // the result differs from the recording
}

type playbackCall struct {
	*apiv1.NewCall
	future   *replay.Future
	afterEnd bool // the run had used all records
}

func newPlayback(path string, o replayOptions) (*playback, error) {
	file, err := readRecording(path, o.child)
	if err != nil {
		return nil, err
	}
	e := &file.Execution
	p := &playback{
		options: o, file: file, masked: file.maskedPaths(), records: map[string]*playbackRecord{},
		past:   history{execution: e.ID, input: string(e.Input), known: file.Entries, rules: rulesByRelease[file.Rules], requestContext: e.Context},
		worker: NewWorker(nil, o.worker...), live: map[string]*handler{}, experiment: len(o.live) > 0,
	}
	for _, prepare := range []func() error{p.findCode, p.loadRecords, p.replaceInput, p.checkReferences} {
		if err := prepare(); err != nil {
			return nil, err
		}
	}
	return p, nil
}

func (p *playback) findCode() error {
	for _, d := range slices.Concat(p.options.declarations, p.options.live) {
		for _, h := range d.handlers() {
			p.worker.handlers[h.name] = h
		}
	}
	for _, d := range p.options.live {
		h := d.handlers()[0]
		if p.live[h.name] = h; h.step == nil {
			return fmt.Errorf("%s is a function, but ReplayLive accepts only steps", h.function.name)
		}
		if err := p.worker.checkReceiver(h); err != nil {
			return fmt.Errorf("%w to ReplayWorkerOptions", err)
		}
	}
	e := &p.file.Execution
	h := p.worker.handlers[functionQueue(e.Name, e.Version)]
	if h == nil || h.function == nil {
		return fmt.Errorf("version %d of the function %s is not declared; import the package that declares it", e.Version, e.Name)
	}
	p.code = h.function
	return nil
}

func (p *playback) loadRecords() error {
	for _, c := range p.file.Calls {
		call, err := c.record()
		if err != nil {
			return err
		}
		if call.Digest != 0 { // Otherwise the input is masked.
			call.Input, call.ChildKey = string(c.Input), c.Key
		}
		r := &playbackRecord{RecordedCall: call, input: string(c.Input), key: c.Key}
		if r.Entry == 0 && !replay.IsInstant(r.Kind) && r.Outcome != apiv1.RecordedCall_DROPPED {
			r.Outcome = apiv1.RecordedCall_OPEN // The execution ended before the function could see a result.
		}
		if result, ok := p.options.results[r.Ref]; ok {
			if err := p.replaceResult(r, result); err != nil {
				return fmt.Errorf("result of %s: %w", r.Ref, err)
			}
		}
		p.records[r.Ref] = r
		p.past.add([]*apiv1.RecordedCall{call})
	}
	if p.code.entity != "" && p.past.entityState == "" {
		return errors.New("the method had not begun, so the recording has no state of its entity")
	}
	return nil
}

func (p *playback) replaceResult(r *playbackRecord, result any) error {
	instant := replay.IsInstant(r.Kind)
	switch {
	case r.Compensation, r.Kind == apiv1.CallKind_CALL_KIND_CANCELLATION, instant && r.Kind != apiv1.CallKind_CALL_KIND_VALUE:
		return errors.New("the function receives no result from this call; select a step, a child, a wait or a value")
	case r.Kind == apiv1.CallKind_CALL_KIND_REQUEST:
		result = map[string]any{"payload": result}
	}
	output, err := encodeValue(result, r.Ref != entityRef)
	if err != nil {
		return err
	}
	r.supplied, r.changed = true, p.differs(r, apiv1.RecordedCall_COMPLETED, output)
	p.experiment, p.diverged = p.experiment || r.changed, p.diverged || r.changed && r.Ref == entityRef
	if r.Outcome, r.Output, r.Reason = apiv1.RecordedCall_COMPLETED, output, ""; r.Entry == 0 && !instant {
		p.past.known++
		r.Entry = p.past.known
	}
	return nil
}

// differs reports whether a result differs from the recorded one, apart from masked values.
func (p *playback) differs(r *playbackRecord, outcome apiv1.RecordedCall_Outcome, output string) bool {
	return r.Outcome != outcome || p.masked[r.Ref].difference("output", output, r.Output) != ""
}

func (p *playback) replaceInput() error {
	if p.options.input == nil {
		return nil
	}
	input, err := encodeValue(*p.options.input, true)
	if err != nil {
		return fmt.Errorf("input: %w", err)
	}
	if members := parseObject(input); p.code.entity != "" && members[entityKeyField] == nil {
		members[entityKeyField] = parseObject(p.past.input)[entityKeyField]
		input = members.String()
	}
	if p.masked[""].difference("input", input, p.past.input) != "" {
		p.experiment, p.diverged = true, true
	}
	p.past.input = input
	return nil
}

func (p *playback) checkReferences() error {
	for _, ref := range slices.Concat(slices.Sorted(maps.Keys(p.options.results)), slices.Sorted(maps.Keys(p.options.breakpoints))) {
		if p.records[ref] == nil {
			return fmt.Errorf("the recording has no call %q; its reference names are [%s]", ref, shorten(strings.Join(slices.Sorted(maps.Keys(p.records)), ", ")))
		}
	}
	return nil
}

func (p *playback) run(ctx context.Context) (*ReplayOutcome, error) {
	config := p.worker.replayConfig()
	config.Offline = p
	p.context = p.code.load(p.past, config, p.options.log)
	defer p.context.unload()
	m := p.context.machine
	for m.Run(); len(p.pending) > 0 && !p.stopped && m.Fault() == "" && m.Ending() == nil; m.Run() {
		call := p.pending[0]
		p.pending = p.pending[1:]
		if p.runLive(ctx, call); ctx.Err() != nil {
			return nil, ctx.Err()
		}
	}
	if err := p.checkMasked(); err != nil {
		return nil, err
	}
	return p.outcome(), nil
}

// runLive runs one attempt of a step, unless the call has been dropped or canceled.
func (p *playback) runLive(ctx context.Context, call playbackCall) {
	m, f, r := p.context.machine, call.future, call.future.Result()
	switch {
	case f.Dropped, r.Outcome == apiv1.RecordedCall_DROPPED, r.Outcome == apiv1.RecordedCall_CANCELED:
		return
	case call.Interrupted:
		m.Resolve(f, apiv1.RecordedCall_CANCELED, "", "the execution was canceled")
		return
	}
	body := p.live[call.Name].run
	if body == nil {
		body, _ = f.Closure.(taskBody)
	}
	ctx = context.WithValue(WithLocalAttempt(ctx, p.options.worker...), requestContextKey{}, p.past.requestContext)
	output, err := p.worker.runStep(ctx, &apiv1.LeasedTask{
		ExecutionId: p.past.execution, Type: call.Name, Ref: r.Ref, Input: call.Input, Step: true, IdempotencyKey: rand.Text(),
	}, body)
	outcome, reason := apiv1.RecordedCall_COMPLETED, ""
	if failure, ok := errors.AsType[*describedError](err); ok {
		outcome, output, reason = apiv1.RecordedCall_FAILED, failure.details.output(), failure.details.summary()
		if p.context.forwardOnly() && !call.RaiseErrors && !isDecision(err) {
			p.stopped, p.waiting = true, "the live step "+r.Ref+" has failed, and its call has no OnError: "+reason
			return
		}
	}
	if recorded := p.records[r.Ref]; recorded != nil {
		recorded.changed = p.differs(recorded, outcome, output)
	} else {
		p.diverged = true
	}
	m.Resolve(f, outcome, output, reason)
}

// checkMasked returns an error if the function could not decode a payload that has masked values.
func (p *playback) checkMasked() error {
	for _, ref := range slices.Sorted(maps.Keys(p.context.decodeErrors)) {
		_, supplied := p.options.results[ref]
		subject, root, option := "the call "+ref, "output", fmt.Sprintf("ReplayResult(%q, …)", ref)
		if ref == "" {
			subject, root, option, supplied = "the execution", "input", "ReplayInput", p.options.input != nil
		}
		if paths := p.masked[ref].below(root); len(paths) > 0 && !supplied {
			return fmt.Errorf("the recording masks %s of %s, and the payload does not fit its type (%w); supply it with %s",
				shorten(strings.Join(paths, ", ")), subject, p.context.decodeErrors[ref], option)
		}
	}
	return nil
}

// noteDecodeError remembers that the result of the call ref does not fit its type. ref is empty for the function's input.
func (c *Context) noteDecodeError(ref string, err error) {
	if c.decodeErrors == nil {
		c.decodeErrors = make(map[string]error)
	}
	c.decodeErrors[ref] = err
}

// Matches implements replay.Offline.
func (p *playback) Matches(call *apiv1.NewCall, r *apiv1.RecordedCall) bool {
	switch {
	case p.isLive(call): // The record only provides the position of the result.
		return true
	case call.Inline && p.diverged && !p.isRecordedTool(call):
		return false
	}
	return p.changedArguments(call, p.records[r.Ref]) == ""
}

// AllowsPlace implements replay.Offline.
func (p *playback) AllowsPlace(r *apiv1.RecordedCall) bool {
	return !p.experiment || !replay.IsEffect(r.Kind) || p.records[r.Ref].supplied
}

// Verifies implements replay.Offline.
func (p *playback) Verifies() bool { return !p.experiment }

// Paused implements replay.Offline.
func (p *playback) Paused() bool { return p.stopped || len(p.pending) > 0 }

// Called implements replay.Offline.
func (p *playback) Called(call *apiv1.NewCall, f *replay.Future) {
	ref := f.Result().Ref
	made := playbackCall{call, f, !p.context.machine.Past()}
	p.calls = append(p.calls, made)
	switch r := p.records[ref]; {
	case p.isLive(call) && (r == nil || !r.supplied):
		p.pending = append(p.pending, made)
	case r == nil && p.experiment && replay.IsEffect(call.Kind):
		p.stopped = true
	}
	if breakpoint := p.options.breakpoints[ref]; breakpoint != nil {
		breakpoint()
	}
}

// Delivered implements replay.Offline.
func (p *playback) Delivered(f *replay.Future) {
	if r := p.records[f.Result().Ref]; r != nil && r.changed {
		p.diverged = true
	}
}

func (p *playback) isLive(call *apiv1.NewCall) bool {
	return call.Kind == apiv1.CallKind_CALL_KIND_STEP && p.live[call.Name] != nil
}

// isRecordedTool reports whether a live model may have requested the call. The input of such a call has all its
// arguments, and an id that the model has generated.
func (p *playback) isRecordedTool(call *apiv1.NewCall) bool {
	return len(p.live) > 0 && call.Kind == apiv1.CallKind_CALL_KIND_STEP && strings.Contains(call.Name+".", ".tool.")
}

// changedArguments describes the first difference between the arguments of a call and a record, or returns "".
func (p *playback) changedArguments(call *apiv1.NewCall, r *playbackRecord) string {
	ignored := p.masked[r.Ref]
	switch {
	case call.Digest == r.Digest && call.Kind != apiv1.CallKind_CALL_KIND_REPLY: // The digest of a reply omits its result.
		return ""
	case call.Kind == apiv1.CallKind_CALL_KIND_SLEEP:
		return "the duration or the deadline has changed"
	case call.Key != r.key && !keyIsSeparate(call.Kind):
		return fmt.Sprintf("the key is %q, but was %q", call.Key, r.key)
	case p.isRecordedTool(call):
		ignored = pathSet{"input.id": true}
		maps.Copy(ignored, p.masked[r.Ref])
	}
	return ignored.difference("input", call.Input, r.input)
}
