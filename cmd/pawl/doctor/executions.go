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
		definitions, more, err := definitionsMatching(ctx, n, check.query)
		switch {
		case len(definitions) > 0:
			r.add(Warning, "", check.problem+": "+describeMatches(definitions, more), check.fix)
		case err == nil, connect.CodeOf(err) == connect.CodeInvalidArgument: // an older version lacks the field
		default:
			r.addUnchecked(n, "executions", err, "fix this error, and run `pawl doctor` again")
			return
		}
	}
}

// definitionsMatching returns the definition of each execution that a query selects, and whether there may be more.
func definitionsMatching(ctx context.Context, n *node, query string) (definitions []string, more bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	client := apistub.NewExecutionServiceClient(n.client, url(n.addr))
	req := &apiv1.ListExecutionsRequest{Query: query, Limit: maxCounted, Read: &apiv1.Read{Consistency: apiv1.Read_STALE}}
	for range maxSearchPages {
		res, err := client.List(ctx, req)
		if err != nil {
			return definitions, true, err
		}
		for _, e := range res.Executions {
			definitions = append(definitions, e.Definition)
		}
		if req.Cursor = res.Next; res.Next == "" || len(definitions) >= maxCounted {
			break
		}
	}
	return definitions, req.Cursor != "", nil
}

func describeMatches(definitions []string, more bool) string {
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
