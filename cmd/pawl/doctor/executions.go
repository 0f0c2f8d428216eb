package doctor

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/internal/apistub"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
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
		{"stalled = true", "stalled functions", "pawl execution list --stalled"},
		{"parkedCalls > 0", "parked calls", "pawl task parked list"},
		{failedCompensationsQuery, "failed compensations in the last 7 days", "pawl execution list 'failedCompensations > 0'"},
	} {
		matches, more, err := executionsMatching(ctx, n, check.query)
		switch {
		case len(matches) > 0:
			if !slices.ContainsFunc(matches, func(e *apiv1.Execution) bool { return !e.ForwardOnly }) {
				check.fix = "run `pawl execution list '" + check.query + "'`, and then `pawl execution why ID`: docs/stuck.md"
			}
			r.add(Warning, "", check.problem+": "+describeMatches(matches, more), check.fix)
		case err == nil, connect.CodeOf(err) == connect.CodeInvalidArgument: // an older version lacks the field
		default:
			r.addUnchecked(n, "executions", err, "fix this error, and run `pawl doctor` again")
			return
		}
	}
}

// executionsMatching returns the executions that a query selects, and whether there may be more.
func executionsMatching(ctx context.Context, n *node, query string) (matches []*apiv1.Execution, more bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	client := apistub.NewExecutionServiceClient(n.client, url(n.addr))
	req := &apiv1.ListExecutionsRequest{Query: query, Limit: maxCounted, Read: &apiv1.Read{Consistency: apiv1.Read_STALE}}
	for range maxSearchPages {
		res, err := client.List(ctx, req)
		if err != nil {
			return matches, true, err
		}
		matches = append(matches, res.Executions...)
		if req.Cursor = res.Next; res.Next == "" || len(matches) >= maxCounted {
			break
		}
	}
	return matches, req.Cursor != "", nil
}

func describeMatches(matches []*apiv1.Execution, more bool) string {
	var definitions []string
	for _, e := range matches {
		definitions = append(definitions, e.Definition)
	}
	total := count(len(definitions), "execution")
	if more {
		total = "at least " + total
	}
	names := slices.Compact(slices.Sorted(slices.Values(definitions)))
	if len(names) > maxNamedDefinitions {
		names = append(names[:maxNamedDefinitions], "and others")
	}
	return fmt.Sprintf("%s of %s", total, strings.Join(names, ", "))
}
