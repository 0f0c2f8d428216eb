package pawl

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/clockscan"
	"github.com/pawlhq/pawl/sdk/internal/replay"
)

// Finding is an open execution that the checked code would not continue unchanged, or a problem of stored entity
// states. For stored states, Execution is empty, Function is the entity type, and Reason names a key.
type Finding struct {
	Execution, Function string
	// Stalls reports that the execution would stall. Otherwise it would make a call at a point that it
	// has already passed, use a record that has other arguments, reject a signal, or fail.
	// It is also false if a stored field seems to be renamed, or if only the rules differ.
	Stalls bool
	Reason string
}

// String returns the finding as one line.
func (f Finding) String() string {
	effect := "changes"
	if f.Stalls {
		effect = "stalls"
	}
	return fmt.Sprintf("%s %s: %s", strings.TrimSpace(f.Function+" "+f.Execution), effect, f.Reason)
}

// Check replays open executions against the functions among ds, or against all declared functions if
// ds is empty. It runs no step and changes nothing, so CI can call it before a deployment. query has
// the form of Search.Query, and may be empty. As in Worker.Add, ds must include the steps.
//
// An open execution of a version that ds lacks is a finding. So is a classic execution of forward-only code, and the
// reverse, because an execution keeps its rules. Masked fields are hidden from the replay.
// A removed call is a finding if the replay stalls, and a warning if only a later call would stall.
//
// If ds is empty, Check also reports the open executions of the forward-only functions that the program has deleted.
// It only logs a warning unless the function belongs to a named application, because another program may take it over.
//
// The client's logger gets a warning for each function whose behaviour depends on Rules or MessageOrder, but that
// does not set the option.
// If the source of the functions is available, it also gets a warning for each line that reads the system clock.
//
// For each entity type, Check reads up to 10,000 stored states, and the open calls of methods that are not declared.
// A problem that a working deployment can have is a warning, unless the entity is strict or has a state version.
func Check(ctx context.Context, c *Client, query string, ds ...Declaration) ([]Finding, error) {
	whole := len(ds) == 0
	if whole {
		ds = Declared()
	}
	w := NewWorker(c)
	if err := w.addAll(ds); err != nil {
		return nil, fmt.Errorf("check: %w", err)
	}
	names := make(map[string]bool)
	for _, h := range w.handlers {
		if h.function != nil {
			names[h.function.name] = true
		}
	}
	if len(names) == 0 {
		return nil, errors.New("check: no function is declared")
	}
	for _, read := range clockscan.Scan(w.functionBodies()) {
		c.log.Warn("function reads the system clock", "function", read.Function, "location", read.Location, "advice", clockscan.Advice)
	}
	if whole {
		if err := w.addRemovedFunctions(ctx, names, query); err != nil {
			return nil, fmt.Errorf("check: %w", err)
		}
	}
	var findings []Finding
	for _, name := range slices.Sorted(maps.Keys(names)) {
		warned := make(map[string]bool)
		for e, err := range c.Search(ctx, openExecutions(name, query)) {
			if err != nil {
				return findings, fmt.Errorf("check: %w", err)
			}
			finding, err := w.check(ctx, e, warned)
			if err != nil && !errors.Is(err, ErrNotFound) { // It may have been deleted since the search.
				return findings, fmt.Errorf("check execution %s: %w", e.Id, err)
			}
			if finding.Reason != "" {
				finding.Reason = c.withNamespaceFlag(finding.Reason)
				findings = append(findings, finding)
			}
		}
	}
	stored, err := w.checkEntities(ctx, query)
	if err != nil {
		err = fmt.Errorf("check: %w", err)
	}
	return append(findings, stored...), err
}

// addRemovedFunctions adds the forward-only functions that only the deployed version of the program serves to its names.
// It logs a warning for each removed function that has open executions, but that another program may serve.
func (w *Worker) addRemovedFunctions(ctx context.Context, names map[string]bool, query string) error {
	req := &apiv1.ListRemovedFunctionsRequest{Functions: slices.Collect(maps.Keys(names))}
	for name, h := range w.handlers {
		if h.function == nil {
			req.Steps = append(req.Steps, name)
		}
	}
	resp, err := w.client.functions.Removed(ctx, req)
	if err != nil && (fault(err).Code == codeUnimplemented || fault(err).Code == codeMalformed || errors.Is(err, ErrPermissionDenied)) {
		w.client.log.Warn("check cannot look for deleted functions", "err", err)
		return nil
	}
	for _, name := range resp.GetFunctions() {
		names[name] = true
	}
	for _, name := range resp.GetUncertain() {
		for e, err := range w.client.Search(ctx, openExecutions(name, query)) {
			if err != nil {
				return err
			}
			w.client.log.Warn("function is not declared, so its open executions continue only if another program serves them", "function", name, "execution", e.Id)
			break
		}
	}
	return err
}

// functionBodies returns the worker's functions and methods in the order of their queues.
func (w *Worker) functionBodies() []clockscan.Function {
	var functions []clockscan.Function
	for _, queue := range slices.Sorted(maps.Keys(w.handlers)) {
		if f := w.handlers[queue].function; f != nil {
			functions = append(functions, clockscan.Function{Name: f.name, Entry: f.entry, Location: f.location})
		}
	}
	return functions
}

func openExecutions(name, query string) Search {
	if query != "" {
		query = " AND " + query
	}
	return Search{Query: "workflowType = " + strconv.Quote(name) + " AND status IN (RUNNING, PAUSED)" + query}
}

// check replays one execution. The finding has no reason if the replay matches. warned has the warnings about removed
// calls that have been logged for the function.
func (w *Worker) check(ctx context.Context, e *apiv1.Execution, warned map[string]bool) (Finding, error) {
	finding := Finding{Execution: e.Id, Function: e.Definition, Stalls: true}
	if e.Compensating { // The outcome no longer depends on the function's code.
		return finding, nil
	}
	h := w.handlers[functionQueue(e.Definition, int(e.Version))]
	if h == nil || h.function == nil {
		finding.Reason = fmt.Sprintf("version %d of the function is not declared", e.Version)
		return finding, nil
	}
	past, err := w.client.history(ctx, e.Id)
	if err != nil {
		return finding, err
	}
	if finding = w.checkReplay(h, past, warned); finding.Reason == "" {
		finding.Stalls, finding.Reason = false, rulesDifference(past.rules, h.function)
	}
	return finding, nil
}

// rulesDifference returns "" unless exactly one of an execution and its code is forward-only.
func rulesDifference(rules apiv1.FunctionRules, f *functionCode) string {
	switch {
	case rules == rules06 && !f.forwardOnly():
		return "the execution stays forward-only, although the code declares a classic function"
	case (rules == rules03 || rules == rules04) && f.forwardOnly():
		return "the execution keeps the classic rules, so a failing step can still end it and run its compensations"
	}
	return ""
}

// checkReplay runs the function of h against the records of an execution.
func (w *Worker) checkReplay(h *handler, past history, warned map[string]bool) Finding {
	finding := Finding{Execution: past.execution, Function: h.function.name}
	config := w.replayConfig()
	config.DependsOnRules = w.rulesWarning(h, past.execution)
	config.DependsOnOrder = w.messageOrderWarning(h, past.execution)
	config.WaitsForSeveralNames = w.codeOrderWarning(h, past, past.execution)
	c := h.function.load(past, config, slog.New(slog.DiscardHandler))
	defer c.unload()
	m := c.machine
	m.Run()
	if h.function.entity != "" && past.entityState == "" && !c.inputMismatch {
		// The call is delayed or queued and has no state, so the run has only decoded its input.
		fail := m.Ending().GetFail()
		if fail != nil && strings.Contains(past.input, `"***"`) {
			w.client.log.Warn("check cannot read a masked input, which may cause this error", "execution", past.execution, "reason", fail.Reason)
		} else if fail != nil {
			finding.Stalls, finding.Reason = false, "the function fails: "+fail.Reason
		}
		return finding
	}
	if finding.Reason = m.Fault(); finding.Reason != "" {
		finding.Stalls = m.FaultKind() != replay.RejectedSignal
		if cause := m.FaultCause(); cause.Panic != nil {
			finding.Reason += "\n" + cause.Stack
		}
		return finding
	}
	m.NoteUnawaitedChildren()
	finding.Reason = w.storedArgumentProblem(past.calls)
	if finding.Stalls = finding.Reason != ""; finding.Stalls {
		return finding
	}
	// The replay stops at the current wait, so it cannot see whether a new call follows.
	if skipped := m.SkippedEffect(); skipped != "" && !warned[skipped] && m.Change() == "" && m.Ending() == nil {
		warned[skipped] = true
		w.client.log.Warn("execution may stall", "function", h.function.name, "execution", past.execution, "reason", skipped)
	}
	finding.Reason = m.Change()
	if fail := m.Ending().GetFail(); finding.Reason == "" && fail != nil && (m.Past() || len(past.calls) == 0) {
		finding.Reason = "the function fails: " + fail.Reason
	}
	return finding
}

// history reads the input and the recorded calls of an execution.
func (c *Client) history(ctx context.Context, id string) (history, error) {
	resp, err := c.executions.Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: id})
	if err != nil {
		return history{}, err
	}
	h := history{execution: id, input: resp.Execution.GetInput(), requestContext: resp.Execution.GetContext()}
	for from := uint32(0); ; {
		page, err := c.functions.Calls(ctx, &apiv1.ListCallsRequest{ExecutionId: id, From: from, Inputs: true})
		if err != nil {
			return history{}, err
		}
		if from == 0 {
			h.known, h.rules = page.Journal.GetEntries(), page.Journal.GetRules()
			h.codeOrder, h.fieldOrigins = page.Journal.GetCodeOrder(), page.Journal.GetFieldOrigins()
		}
		h.add(page.Journal.GetCalls())
		if from = page.Journal.GetNext(); from == 0 {
			return h, nil
		}
	}
}
