package doctor

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/internal/apistub"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	stalledQuery = "stalled = true"
	// The check covers a week, because the server cannot know that somebody has undone a step manually.
	failedCompensationsQuery = "failedCompensations > 0 AND updateTime > -7d"
	// maxCounted and maxSearchPages limit one search. A page of a large cluster may be empty.
	maxCounted, maxSearchPages = 1000, 20
	// maxNamedDefinitions keeps a finding on one line.
	maxNamedDefinitions = 5
)

// executions adds findings for stalled functions, parked calls and failed compensations. It omits their reasons, because findings
// are part of a support bundle.
func (r *Report) executions(ctx context.Context, n *node) {
	for _, check := range []struct{ query, problem, fix string }{
		{stalledQuery, "stalled functions", "pawl execution list --stalled"},
		{"parkedCalls > 0", "parked calls", "pawl task parked list"},
		{failedCompensationsQuery, "failed compensations in the last 7 days", "pawl execution list 'failedCompensations > 0'"},
	} {
		found, err := executionsMatching(ctx, n, check.query)
		switch {
		case len(found.Executions) > 0:
			if !slices.ContainsFunc(found.Executions, func(e *apiv1.Execution) bool { return !e.ForwardOnly }) {
				check.fix = "run `pawl execution list '" + check.query + "'`, and then `pawl execution why ID`: docs/stuck.md"
			}
			r.add(Warning, "", check.problem+": "+describeMatches(found), check.fix)
			if check.query == stalledQuery {
				r.rollbackAdvice(found.Executions)
			}
		case err == nil, connect.CodeOf(err) == connect.CodeInvalidArgument: // an older version lacks the field
		default:
			r.addUnchecked(n, "executions", err, "fix this error, and run `pawl doctor` again")
			return
		}
	}
}

// rollbackAdvice adds advice for the executions that are stalled in code which a deployment can replace. The advice is
// conditional, because the cluster cannot distinguish a rollback from a bug or another incompatible change.
func (r *Report) rollbackAdvice(stalled []*apiv1.Execution) {
	var definitions []string
	for _, e := range stalled {
		if e.StalledAt == def.FunctionRef && (e.Build == "" || strings.HasSuffix(e.Build, "/none")) {
			definitions = append(definitions, e.Definition)
		}
	}
	if len(definitions) == 0 {
		return
	}
	names, _ := distinctNames(definitions)
	r.Advice = append(r.Advice, Finding{Level: Advice,
		What: "unpinned executions of " + names + " are stalled in the function's own code; after a rollback, those that ran under the newer code need that code again",
		Fix: "if you have rolled back, deploy the newer code again, or a fix that keeps its calls, and test it first with the SDK's check; " +
			"do not replace the executions with new ones, which would repeat their completed steps: docs/changing-code.md#rolling-back"})
}

// executionsMatching returns the first executions that a query selects, as one page. Counters may provide the number of all.
func executionsMatching(ctx context.Context, n *node, query string) (*apiv1.ListExecutionsResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	client := apistub.NewExecutionServiceClient(n.client, url(n.addr))
	req := &apiv1.ListExecutionsRequest{Query: query, Limit: maxCounted, Read: &apiv1.Read{Consistency: apiv1.Read_STALE}}
	found := &apiv1.ListExecutionsResponse{}
	for range maxSearchPages {
		res, err := client.List(ctx, req)
		if err != nil {
			return found, err
		}
		found.Executions, found.Next, found.Total = append(found.Executions, res.Executions...), res.Next, res.Total
		if req.Cursor = res.Next; res.Next == "" || len(found.Executions) >= maxCounted {
			break
		}
	}
	return found, nil
}

func describeMatches(found *apiv1.ListExecutionsResponse) string {
	var definitions []string
	for _, e := range found.Executions {
		definitions = append(definitions, e.Definition)
	}
	total := count(max(len(definitions), int(found.Total)), "execution")
	if found.Next != "" && found.Total < 0 {
		total = "at least " + total
	}
	names, complete := distinctNames(definitions)
	if complete && int(found.Total) > len(definitions) {
		return fmt.Sprintf("%s, the newest of %s", total, names)
	}
	return fmt.Sprintf("%s of %s", total, names)
}

// distinctNames lists the first few definitions in sorted order, and reports whether the list has all of them.
func distinctNames(definitions []string) (text string, complete bool) {
	names := slices.Compact(slices.Sorted(slices.Values(definitions)))
	if len(names) > maxNamedDefinitions {
		return strings.Join(names[:maxNamedDefinitions], ", ") + ", and others", false
	}
	return strings.Join(names, ", "), true
}
