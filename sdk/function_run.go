package pawl

import (
	"container/list"
	"context"
	"errors"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/replay"
)

const (
	// A waiting function stays loaded for keepFactor times the duration of its last replay, within
	// minKeep and maxKeep. Replays then take about one percent of the time at most.
	keepFactor = 100
	minKeep    = time.Second
	maxKeep    = time.Minute
	// gapTime is how long a function waits for the push of a missing result before it reads the result.
	gapTime = 20 * time.Millisecond
)

// functionRun drives one leased function. It reads the function's records, runs its code, and sends its
// calls. One goroutine owns it, and it has at most one unanswered request.
type functionRun struct {
	lane *lane
	job  *job
	wake chan struct{}

	// Guarded by the mutex of the lane.
	inbox   runEvents
	waiting *list.Element    // in lane.waiting
	granted map[uint64]grant // the leases of local steps, until their result is acknowledged or has its own report

	context *Context // nil while the records are read
	earlier *Context // the run that the next replay is compared with
	history history  // the pages that have been read
	early   []*apiv1.Journal

	request *report
	done    *stepEnd        // the result that the code has used, but the server has not confirmed
	ended   []stepEnd       // local steps that have not been reported
	steps   map[string]*job // local steps that run, by reference name
	slots   int             // of the lane's concurrency, besides those of steps

	reported  uint32    // the highest entry that the server has mentioned
	stale     bool      // pushes may have been lost
	gapSince  time.Time // when a missing result was noticed
	idleSince time.Time
	loadStart time.Time
	keep      time.Duration
	timer     *time.Timer

	unchecked bool // code has run since the last eager replay
	evicted   bool // the function must give up its lease
	suspended bool // it has tried to suspend since it was evicted
	over      bool
	verdict   *apiv1.Report // sent when the run is over, if it still has the lease
}

// runEvents holds the events that a functionRun has not handled yet.
type runEvents struct {
	answer   *apiv1.ReportResult
	journals []*apiv1.Journal
	steps    []stepEnd
	closures []closureRequest
	stale    bool
	evicted  bool
	lost     bool
}

// stepEnd is a local step whose body has returned. report is nil if there is nothing to report.
type stepEnd struct {
	job    *job
	report *apiv1.Report
}

// drive runs the function until its lease ends or ctx is canceled.
func (r *functionRun) drive(ctx context.Context) {
	replay.GrowStack()
	if hook, t := r.lane.worker.settings.BeginMethod, r.job.task; hook != nil && t.EntityState != "" {
		hook(t.ExecutionId, t.Definition)
	}
	r.loadStart, r.history.entityState = time.Now(), r.job.task.EntityState
	// In a round without records, classic code still selects among the classic rules.
	if rules := r.job.task.Rules; rules == rules06 || r.job.handler.function.forwardOnly() {
		r.history.rules = rules
	}
	if r.job.task.Replay {
		r.read(0, 0)
	} else {
		r.load()
	}
	for {
		var deadline time.Time
		if r.request == nil {
			deadline = r.proceed()
		}
		if r.over {
			break
		}
		if !r.await(ctx, deadline) {
			r.handBack()
			break
		}
		if r.handle(r.lane.takeEvents(r)); r.over {
			break
		}
	}
	if r.context != nil {
		r.context.unload()
	}
	r.lane.closeRun(r)
}

// await waits for an event or the deadline, if there is one. It returns false if ctx has ended.
func (r *functionRun) await(ctx context.Context, deadline time.Time) bool {
	if r.request == nil {
		r.lane.rest(r)
	}
	if deadline.IsZero() {
		<-r.wake
		return ctx.Err() == nil
	}
	if r.timer == nil {
		r.timer = time.NewTimer(time.Until(deadline))
	} else {
		r.timer.Reset(time.Until(deadline))
	}
	defer r.timer.Stop()
	select {
	case <-r.wake:
	case <-r.timer.C:
	}
	return ctx.Err() == nil
}

func (r *functionRun) handle(events runEvents) {
	r.slots += len(events.steps)
	r.ended = append(r.ended, events.steps...)
	r.stale, r.evicted = r.stale || events.stale, r.evicted || events.evicted
	r.early = append(r.early, events.journals...)
	for _, request := range events.closures {
		request.response <- r.lendClosure(request.ref)
	}
	if events.answer != nil {
		r.answered(events.answer)
	}
	if events.lost && r.request == nil { // The answer to a request may still lease steps to this worker.
		r.over = true
	}
	if r.over || r.context == nil {
		return
	}
	for _, j := range r.early {
		r.context.machine.Update(j.Calls)
		r.reported = max(r.reported, j.Entries)
		r.stale = r.stale || len(j.Calls) == 0 && j.Entries > r.context.machine.Known() // A large result is not pushed.
	}
	r.early = nil
	r.reportSteps()
}

// reportSteps reports the local steps that have ended. If no other result can come first, a successful
// step goes to the code at once, and to the server together with the next calls.
func (r *functionRun) reportSteps() {
	m := r.context.machine
	for _, s := range r.ended {
		ref := s.job.task.Ref
		delete(r.steps, ref)
		complete := s.report.GetComplete()
		alone := r.request == nil && r.done == nil && m.Fault() == "" && !m.Pending() && r.reported <= m.Known()
		if complete != nil && alone && m.Complete(ref, complete.Output) {
			r.done = &s
		} else {
			r.lane.reportStep(s)
		}
	}
	clear(r.ended)
	r.ended = r.ended[:0]
}

// proceed runs the code as far as possible, and sends the next request if there is one. It returns the
// time at which it must be called again, or zero.
func (r *functionRun) proceed() time.Time {
	m := r.context.machine
	if r.suspended {
		r.handBack()
		return time.Time{}
	}
	if m.Fault() == "" && !m.Pending() && !(r.unchecked && r.done == nil) && r.run() {
		r.idleSince, r.unchecked = time.Time{}, r.lane.worker.options.eager
	}
	if m.Fault() != "" {
		r.handleFault()
		return time.Time{}
	}
	r.notifySteps()
	r.unchecked = r.unchecked && !m.Holding() // A replay would not stop at the same point.
	switch {
	case m.Pending() || r.done != nil:
		r.advance(false)
	case r.unchecked && !r.evicted:
		r.reload()
	default:
		return r.idle()
	}
	return time.Time{}
}

// handleFault sends the remaining registrations and notes of a run that cannot continue, and then ends its lease.
func (r *functionRun) handleFault() {
	switch m := r.context.machine; {
	case m.Salvage():
		r.sendAdvance(m.Take(r.doneResult()), 0)
	case m.FaultKind() == replay.NeedsInputs:
		r.job.handler.needsInputs.Store(true)
		r.handBack()
	case m.FaultKind() == replay.RejectedSignal:
		r.job.handler.log.warn("function rejected a signal", "execution", r.job.task.ExecutionId, "err", m.Fault())
		r.handBack()
	default:
		r.stall(m.Fault(), m.FaultCause())
		r.verdict.GetFail().CodeMismatch = m.FaultKind() == replay.CodeMismatch || m.FaultKind() == replay.Ambiguous
	}
}

// notifySteps passes a cancellation to the local steps, which would otherwise see it only at their next renewal.
func (r *functionRun) notifySteps() {
	if m := r.context.machine; m.Canceled() {
		for ref, j := range r.steps {
			if m.CancelRequested(ref) {
				j.requestCancel()
			}
		}
	}
}

// run runs the code. The first run after a load is the replay, whose duration sets the keep time.
func (r *functionRun) run() bool {
	ran := r.context.machine.Run()
	if !r.loadStart.IsZero() {
		r.keep = minKeep
		if r.job.task.Replay {
			r.keep = min(max(keepFactor*time.Since(r.loadStart), minKeep), maxKeep)
		}
		if fixed := r.lane.worker.options.keep; fixed != nil {
			r.keep = *fixed
		}
		r.loadStart = time.Time{}
	}
	return ran
}

// idle handles a function that waits and has nothing to send. It returns the same as proceed.
func (r *functionRun) idle() time.Time {
	m := r.context.machine
	gap := r.reported > m.Known()
	if !gap {
		r.gapSince = time.Time{}
		if !r.stale && !r.evicted && len(r.steps) > 0 {
			return time.Time{}
		}
	}
	now := time.Now()
	if gap && r.gapSince.IsZero() {
		r.gapSince = now
	}
	if r.idleSince.IsZero() {
		r.idleSince = now
	}
	switch {
	case r.evicted && (gap || r.unchecked && m.Horizon() < m.Known()):
		r.handBack()
	case r.evicted:
		r.advance(true)
	case r.stale || gap && now.Sub(r.gapSince) >= gapTime:
		r.catchUp()
	case gap:
		return r.gapSince.Add(gapTime)
	case now.Sub(r.idleSince) >= r.keep || r.sleepsLong():
		r.advance(true)
	default:
		return r.idleSince.Add(r.keep)
	}
	return time.Time{}
}

// sleepsLong reports whether the function waits only for timers that are longer than the keep time.
func (r *functionRun) sleepsLong() bool {
	return r.context.machine.WaitsOnlyFor(func(call *apiv1.NewCall) bool {
		if call.Kind != apiv1.CallKind_CALL_KIND_SLEEP {
			return false
		}
		if call.Until != nil {
			return call.Until.AsTime().Sub(r.lane.now()) > r.keep
		}
		return call.Millis > r.keep.Milliseconds()
	})
}

// advance sends the next calls. The report suspends the function if suspend is set, or if the function
// would be suspended immediately afterwards.
func (r *functionRun) advance(suspend bool) {
	m := r.context.machine
	a := m.Take(r.doneResult())
	locals := 0
	for _, call := range a.Calls {
		if call.Local = m.Ending() == nil && r.serves(call) && m.IsOpen(call.Ref); call.Local {
			locals++
		}
	}
	delivered := r.reported <= m.Known() && m.Horizon() == m.Known() // Results may arrive between the parts of a long queue.
	if !suspend && locals == 0 && len(r.steps) == 0 && !m.Pending() && !r.unchecked && delivered && !m.Holding() {
		suspend = m.Waits() && (r.keep == 0 || r.sleepsLong())
	}
	if suspend {
		a.Then, r.suspended = &apiv1.AdvanceReport_Suspend{Suspend: &apiv1.SuspendFunction{}}, r.evicted
	}
	r.sendAdvance(a, locals)
}

// sendAdvance sends a report, or stalls the function if the cluster is too old for one of its calls.
func (r *functionRun) sendAdvance(a *apiv1.AdvanceReport, locals int) {
	switch err := r.lane.worker.client.requireCalls(r.job.ctx, a.Calls); {
	case errors.Is(err, errors.ErrUnsupported):
		r.stall(err.Error(), replay.Cause{})
	case err != nil:
		r.handBack()
	default:
		a.Rules, a.Strict = r.context.reportedRules(), r.context.strict
		a.CodeOrder = r.context.code.messageOrder == codeOrder
		r.lane.sendRequest(r, &apiv1.Report{What: &apiv1.Report_Advance{Advance: a}}, locals)
	}
}

func (r *functionRun) doneResult() *apiv1.StepResult {
	if s := r.done; s != nil {
		return &apiv1.StepResult{TaskId: s.report.TaskId, Lease: s.report.Lease, Output: s.report.GetComplete().Output}
	}
	return nil
}

// serves reports whether the call is a step that can run on this lane.
func (r *functionRun) serves(call *apiv1.NewCall) bool {
	if call.MayRepeat != "" || call.Inline && r.lane.worker.replaysClosures() {
		return false
	}
	h := r.lane.handlers[call.Name]
	return call.Kind == apiv1.CallKind_CALL_KIND_STEP && h != nil && h.function == nil && !r.evicted && !call.Interrupted && call.Domain == ""
}

// answered handles the final response to the request.
func (r *functionRun) answered(res *apiv1.ReportResult) {
	request := r.request
	r.request = nil
	a := request.body.GetAdvance()
	switch {
	case res.Error == nil && a != nil:
		r.advanced(request, res)
	case res.Error == nil:
		r.receivePage(request.body.GetRead(), res.Journal)
	case outcomeOf(res.Error) == Stale && a.GetDone() == nil:
		r.over = true
	case a.GetDone() != nil:
		// The step's lease or its entry may be the problem. Any other problem recurs in the next
		// replay, whose report has no step result.
		r.handBack()
	default:
		r.stall("the cluster rejected the function's calls: "+fromDetail(res.Error, nil).Error(), replay.Cause{})
	}
}

func (r *functionRun) advanced(request *report, res *apiv1.ReportResult) {
	a, result := request.body.GetAdvance(), res.Advance
	if s := r.done; s != nil {
		r.done = nil
		if hook := r.lane.worker.options.hook; hook != nil {
			hook((&report{job: s.job, body: s.report}).completion(Acknowledged, res.Position))
		}
	}
	r.reported = max(r.reported, result.GetEntries())
	r.over = result.GetReleased()
	r.context.machine.Reported(result.GetEntries())
	for i, receipt := range result.GetCalls() {
		r.context.machine.Recorded(a.Calls[i].Ref, receipt.Id)
		if receipt.TaskId != "" && a.Calls[i].Local {
			r.lane.startStep(r, a.Calls[i], receipt, request.firstSent)
		}
	}
	if r.over {
		for _, j := range r.steps {
			r.lane.checkStep(j)
		}
		return
	}
	for _, ref := range a.Drops {
		r.lane.dropStep(r.steps[ref])
	}
}

// catchUp reads the results that were not pushed.
func (r *functionRun) catchUp() {
	m := r.context.machine
	r.read(m.ReadFrom(), m.Known())
}

// read requests the first page of a read.
func (r *functionRun) read(from, aboveEntry uint32) {
	r.stale, r.gapSince, r.reported = false, time.Time{}, 0
	r.history.calls = nil
	r.history.lacksInputs = r.context != nil || !r.job.handler.needsInputs.Load() && !r.lane.worker.options.eager
	r.readPage(from, aboveEntry)
}

func (r *functionRun) readPage(from, aboveEntry uint32) {
	read := &apiv1.ReadReport{From: from, AboveEntry: aboveEntry, Protocol: replay.Protocol, OrderedInbox: true, Inputs: !r.history.lacksInputs}
	r.lane.sendRequest(r, &apiv1.Report{What: &apiv1.Report_Read{Read: read}}, 0)
}

func (r *functionRun) receivePage(read *apiv1.ReadReport, page *apiv1.Journal) {
	if r.history.calls == nil {
		r.history.known, r.history.calls = page.GetEntries(), []*apiv1.RecordedCall{}
	}
	r.reported = max(r.reported, page.GetEntries())
	r.history.rules = max(r.history.rules, page.GetRules())
	r.history.codeOrder = page.GetCodeOrder()
	r.history.add(page.GetCalls())
	switch {
	case page.GetNext() != 0:
		r.readPage(page.Next, read.AboveEntry)
	case r.context != nil:
		r.context.machine.Update(r.history.calls)
		r.context.machine.Confirm(r.history.known)
		r.history.calls = nil
	case r.earlier != nil && (len(r.history.calls) < r.earlier.machine.Size() || r.history.known < r.earlier.machine.Known()):
		r.handBack() // The node lags behind this worker's reports. It has them all when it grants the next lease.
	default:
		r.load()
	}
}

// load prepares the code for a run with the records that have been read.
func (r *functionRun) load() {
	w, t := r.lane.worker, r.job.task
	config := w.replayConfig()
	config.Trace, config.DependsOnRules = w.options.replayCheck != nil, w.rulesWarning(r.job.handler, t.ExecutionId)
	config.DependsOnOrder = w.messageOrderWarning(r.job.handler, t.ExecutionId)
	config.WaitsForSeveralNames = w.codeOrderWarning(r.job.handler, r.history, t.ExecutionId)
	if kit := w.kit; kit != nil {
		config.IgnoredCancel = func(location string) { kit.WarnOfIgnoredCancel(r.job.handler.function.name, location) }
	}
	if r.earlier == nil {
		config.Changed = func(ref string) {
			r.job.handler.log.warn("call has other arguments than its record; using the recorded result", "execution", t.ExecutionId, "call", ref)
		}
	}
	r.history.execution, r.history.input, r.history.requestContext = t.ExecutionId, t.Input, t.Context
	r.history.fieldOrigins = t.FieldOrigins
	r.context = w.mocked(r.job.handler).function.load(r.history, config, w.client.log)
	r.context.trace, r.context.seed, r.context.now = newBodyTrace(traceOf(t)), t.ValueSeed, r.lane.now
	r.history.calls = nil
	if r.earlier != nil {
		r.repeat()
	}
}

// reload starts an eager replay; see WithEagerReplay.
func (r *functionRun) reload() {
	r.context.unload()
	r.earlier, r.context, r.unchecked = r.context, nil, false
	r.read(0, 0)
}

// repeat replays up to the point at which the earlier run was unloaded, and compares the two runs.
func (r *functionRun) repeat() {
	m, earlier := r.context.machine, r.earlier.machine
	r.earlier = nil
	m.Repeat(earlier.Horizon())
	difference, report := m.Fault(), r.lane.worker.options.replayCheck
	if difference == "" && report != nil {
		difference = m.Differs(earlier)
	}
	if difference == "" {
		return
	}
	if report != nil {
		report(r.job.task.ExecutionId, difference)
		difference = "the function is not deterministic: " + difference
	}
	r.stall(difference, m.FaultCause())
}

// handBack returns the function to its queue without using an attempt.
func (r *functionRun) handBack() {
	r.over, r.verdict = true, &apiv1.Report{What: handBack(0)}
}
