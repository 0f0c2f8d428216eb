package work

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

const (
	// maxPlannedCalls limits the calls of a plan, because they stay in memory until it is confirmed.
	maxPlannedCalls = maxReadAhead
	// maxExplainedReasons and maxExplainedEffects are the server's limits for one explanation.
	maxExplainedReasons, maxExplainedEffects = 1000, 8
)

// callStates describes a call by the kind of the reason that has its remedy.
var callStates = map[string]string{
	fsm.WhyStalled:        "stalled",
	fsm.WhyLeased:         "running",
	fsm.WhyUnknownOutcome: "outcome unknown",
	cli.WhySuppliedResult: "has a supplied result",
	cli.WhyBlockingStep:   "completed",
}

// resolvePlan lists the calls that "pawl execution resolve --query" resolves.
type resolvePlan struct {
	// calls is sorted by execution and call, so that the digest does not depend on the order of the responses.
	calls []plannedCall
	// selected counts the executions that match the query.
	selected int
	// truncated lists the executions whose explanation may omit calls.
	truncated firstFew[string]
}

// plannedCall is one call of a resolvePlan, as the JSON output of a dry run lists it.
type plannedCall struct {
	ExecutionID    string `json:"executionId"`
	Definition     string `json:"definition"`
	CallID         string `json:"callId"`
	Ref            string `json:"ref"`
	Kind           string `json:"kind"` // of the wait reason
	IdempotencyKey string `json:"idempotencyKey"`
}

func (c plannedCall) hasCompleted() bool { return c.Kind == cli.WhyBlockingStep }

func (c plannedCall) state() string { return cmp.Or(callStates[c.Kind], c.Kind) }

// isEmptyResult reports whether a wrapped result is null or {}.
func isEmptyResult(result string) bool {
	var compact bytes.Buffer
	return json.Compact(&compact, []byte(result)) == nil && (compact.String() == "{}" || compact.String() == `{"result":null}`)
}

// resolveMany reads the whole plan before the first change, because the confirmation must cover every call.
func (r *resolveCommand) resolveMany(ctx context.Context) error {
	plan, err := r.readPlan(ctx)
	if err != nil {
		return err
	}
	byExecution := map[string][]plannedCall{}
	for _, c := range plan.calls {
		byExecution[c.ExecutionID] = append(byExecution[c.ExecutionID], c)
	}
	if plan.truncated.items != nil {
		fmt.Fprintf(r.cmd.ErrOrStderr(), "warning: the plan may omit calls in %s, such as %s, because the server limits the calls that it explains; run the command again afterwards\n",
			cli.Count(len(plan.truncated.items)+plan.truncated.more, "execution"), plan.truncated.items[0])
	}
	if r.req.DryRun && !r.g.JSON() && len(plan.calls) > 0 {
		if err := r.printCalls(plan.calls); err != nil {
			return err
		}
	}
	digest := r.digestOf(plan.identities)
	none := fmt.Sprintf("the query selects %s, and no call of %q in them accepts --%s", cli.Count(plan.selected, "execution"), r.step, r.flag)
	switch {
	case len(plan.calls) > 0:
		err = r.confirm(digest, r.describe(ctx, plan, len(byExecution)), fmt.Sprintf("resolve %s?", cli.Count(len(plan.calls), "call")))
	case r.digest != "" && r.digest != digest:
		err = cli.Refusalf(string(fsm.Conflict), "the plan differs from the one that was confirmed: %s", none)
	case r.req.DryRun:
		cli.PrintNote(r.g, r.cmd, none)
	}
	switch {
	case err != nil:
		return err
	case r.req.DryRun:
		return cli.PrintJSONIf(r.g.JSON(), r.cmd, map[string]any{"dryRun": true, "digest": digest, "calls": plan.calls, "incomplete": plan.truncated.items != nil})
	}
	return r.apply(ctx, byExecution, none)
}

// identities yields the part of each call that the digest covers. A confirmation for an open call must not apply to a
// call that has completed since then.
func (p *resolvePlan) identities(yield func(string) bool) {
	for _, c := range p.calls {
		if !yield(fmt.Sprint(c.CallID, " ", c.hasCompleted())) {
			return
		}
	}
}

func (r *resolveCommand) readPlan(ctx context.Context) (*resolvePlan, error) {
	plan, from := &resolvePlan{calls: []plannedCall{}}, selectQuery(r.client, r.query, false)
	bar := newProgressBar(r.g, r.cmd, from)
	defer bar.start(ctx)()
	for !from.exhausted {
		page, err := from.next(ctx, r.g)
		if err != nil {
			return nil, err
		}
		for batch := range slices.Chunk(page, maxConcurrentRequests) {
			bar.draw("checking ", plan.selected)
			if err := r.extendPlan(ctx, plan, batch); err != nil {
				return nil, err
			}
			if len(plan.calls) > maxPlannedCalls {
				return nil, cli.Refusalf(string(fsm.TooLarge), "query: selects more than %d calls, so nothing was changed; narrow it, for example by startTime", maxPlannedCalls)
			}
		}
	}
	slices.SortFunc(plan.calls, func(a, b plannedCall) int {
		return cmp.Or(cmp.Compare(a.ExecutionID, b.ExecutionID), cmp.Compare(a.CallID, b.CallID))
	})
	return plan, nil
}

// extendPlan explains the forward-only executions of a batch concurrently, and adds their calls.
func (r *resolveCommand) extendPlan(ctx context.Context, plan *resolvePlan, batch []*apiv1.Execution) error {
	responses, errs := make([]*apiv1.ExplainExecutionResponse, len(batch)), make([]error, len(batch))
	var wg sync.WaitGroup
	for i, e := range batch {
		if !e.ForwardOnly {
			continue
		}
		wg.Go(func() {
			errs[i] = r.g.WithTimeout(ctx, func(ctx context.Context) (err error) {
				responses[i], err = r.client.Executions().Explain(ctx, &apiv1.ExplainExecutionRequest{Id: e.Id})
				return err
			})
		})
	}
	wg.Wait()
	for i, e := range batch {
		if errs[i] != nil && !errors.Is(errs[i], pawl.ErrNotFound) { // It may have expired since the query selected it.
			return errs[i]
		}
		if plan.selected++; responses[i] == nil {
			continue
		}
		if plan.calls = append(plan.calls, r.callsOf(e, responses[i].Reasons)...); r.mayOmitCalls(e, responses[i]) {
			plan.truncated.add(e.Id)
		}
	}
	return nil
}

// callsOf returns the execution's own calls of the step that accept the action. It skips a remedy without a call id,
// which an older node sends, because a reference name can select the call of a later round.
func (r *resolveCommand) callsOf(e *apiv1.Execution, reasons []*apiv1.WaitReason) []plannedCall {
	byID := map[string]plannedCall{}
	for _, reason := range reasons {
		m := reason.Remedy
		if m.GetExecutionId() != e.Id || m.Name != r.step || m.CallId == "" || !slices.Contains(m.Actions, r.action) || byID[m.CallId].hasCompleted() {
			continue
		}
		ref := m.Call
		if len(reason.Names) > 0 { // Call is an id unless the call is open.
			ref = reason.Names[0]
		}
		byID[m.CallId] = plannedCall{e.Id, e.Definition, m.CallId, ref, reason.Kind, m.IdempotencyKey}
	}
	return slices.Collect(maps.Values(byID))
}

// mayOmitCalls reports whether an explanation has reached a limit that can hide calls which accept the action.
func (r *resolveCommand) mayOmitCalls(e *apiv1.Execution, res *apiv1.ExplainExecutionResponse) bool {
	unlisted, hidesSteps := e.UnknownOutcomes, false
	for _, reason := range res.Reasons {
		switch reason.Kind {
		case fsm.WhyUnknownOutcome:
			unlisted--
		case cli.WhyRemainingEffects:
			hidesSteps = e.Key != "" && reason.Count >= maxExplainedEffects
		}
	}
	switch {
	case res.More, len(res.Reasons) >= maxExplainedReasons:
		return true
	case r.action == apiv1.ResolveCallRequest_NOT_HAPPENED:
		return unlisted > 0 || hidesSteps
	}
	return unlisted > 0 && r.action == apiv1.ResolveCallRequest_HAPPENED
}

// printCalls lists the calls with their idempotency keys, so that the user can look them up at the provider.
func (r *resolveCommand) printCalls(calls []plannedCall) error {
	t := cli.NewTable(r.cmd.OutOrStdout(), "EXECUTION", "CALL", "REF", "STATE", "IDEMPOTENCY KEY")
	for _, c := range calls {
		t.WideRow(c.ExecutionID, c.CallID, c.Ref, c.state(), c.IdempotencyKey)
	}
	return t.Flush()
}

// describe summarizes a plan that has at least one call.
func (r *resolveCommand) describe(ctx context.Context, plan *resolvePlan, executions int) string {
	var text strings.Builder
	fmt.Fprintf(&text, "Plan for %s: %s.\n", cli.Count(executions, "execution"), fmt.Sprintf(r.effect, "each call"))
	for _, group := range GroupBy(plan.calls, func(c plannedCall) [2]string { return [2]string{c.Definition, c.Kind} }) {
		fmt.Fprintf(&text, "  %6d × %s\n", len(group), cli.InLine(r.step+" in "+group[0].Definition+": "+group[0].state()))
	}
	if n := plan.selected - executions; n > 0 {
		fmt.Fprintf(&text, "  The query also selects %s without such a call.\n", cli.Count(n, "execution"))
	}
	if slices.ContainsFunc(plan.calls, plannedCall.hasCompleted) {
		text.WriteString(r.warning("The plan includes a step that has completed. " + completedStepRisk))
	}
	if r.action != apiv1.ResolveCallRequest_RESULT {
		return text.String()
	}
	// All calls get the same result, so one dry run shows whether it fits the step's type.
	if res, err := r.check(ctx, r.requestFor(plan.calls[0])); err != nil {
		text.WriteString(r.warning("The check of the first call has failed: " + cli.DescribeError(err).Error + "."))
	} else if res.ResultProblem != "" {
		text.WriteString(r.warning("Check the result: " + res.ResultProblem + "."))
	}
	return text.String()
}

func (r *resolveCommand) requestFor(c plannedCall) *apiv1.ResolveCallRequest {
	req := proto.CloneOf(r.req)
	req.ExecutionId, req.Call, req.Confirmed, req.RequestId = c.ExecutionID, c.CallID, c.hasCompleted(), requestIDFor(req.RequestId, c.CallID)
	return req
}

// apply resolves the calls of a confirmed plan, and reports one result for each execution. none is the message for an
// empty plan.
func (r *resolveCommand) apply(ctx context.Context, byExecution map[string][]plannedCall, none string) error {
	from := selectIDs(slices.Sorted(maps.Keys(byExecution)))
	from.none = none
	report := &bulkReport{g: r.g, cmd: r.cmd, operation: verb{done: "resolved"}, rejection: "have calls that were not resolved"}
	b := &bulkRun{g: r.g, cmd: r.cmd, selection: from, report: report}
	b.batchSize = func(pending []*apiv1.Execution) int { return min(len(pending), maxConcurrentRequests) }
	b.send = func(ctx context.Context, batch []*apiv1.Execution) bulkReply {
		report.results = map[string]string{}
		for _, e := range batch {
			report.results[e.Id] = "resolved " + cli.Count(len(byExecution[e.Id]), "call")
		}
		return sendConcurrently(ctx, r.g, batch, func(ctx context.Context, id string) (string, error) {
			return "", r.resolveCalls(ctx, byExecution[id])
		})
	}
	return b.finish(ctx, b.run(ctx))
}

// resolveCalls resolves the calls of one execution in order. It continues after a rejection, and returns the first one.
func (r *resolveCommand) resolveCalls(ctx context.Context, calls []plannedCall) error {
	var first *pawl.Error
	resolved := 0
	for _, c := range calls {
		_, err := r.send(ctx, r.requestFor(c))
		switch rejection, ok := errors.AsType[*pawl.Error](err); {
		case err == nil:
			resolved++
		case ok && rejection.Definite && ctx.Err() == nil:
			first = cmp.Or(first, rejection)
		case resolved > 0: // The execution must not count as unchanged.
			return fmt.Errorf("%w after %s: %w", pawl.ErrUnknownOutcome, cli.Count(resolved, "resolved call"), err)
		default:
			return err
		}
	}
	switch {
	case first == nil:
		return nil
	case len(calls) == 1:
		return first
	}
	return cli.Refusalf(first.Code, "resolved %d of %d calls; %s", resolved, len(calls), first.Message)
}
