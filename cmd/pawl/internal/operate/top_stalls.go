package operate

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/cmd/pawl/internal/work"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

const (
	// stallsEvery is the delay between two searches for stalled executions. A search costs more than the other polls.
	stallsEvery = 5 * time.Second
	// stallsWithin is the timeout of one search, which must not delay the next frame for long.
	stallsWithin = 2 * time.Second
	// stallsLimit is the number of stalled executions that top reads, and counts itself if the node provides no counts.
	stallsLimit = 500
)

// topStalls is the result of the latest search for stalled executions.
type topStalls struct {
	page  *apiv1.ListExecutionsResponse
	err   error
	taken time.Time
}

// refreshed searches again if the result is old enough. It does not repeat a search that was denied, because
// each denial is recorded in the audit log.
func (s topStalls) refreshed(ctx context.Context, c *pawl.Client) topStalls {
	if time.Since(s.taken) < stallsEvery || s.isUnavailable() {
		return s
	}
	ctx, cancel := context.WithTimeout(ctx, stallsWithin)
	defer cancel()
	page, err := c.Executions().List(ctx, &apiv1.ListExecutionsRequest{
		Query: "stalled = true", Limit: stallsLimit, Tally: true, Read: &apiv1.Read{Consistency: apiv1.Read_STALE},
	})
	return topStalls{page: page, err: err, taken: time.Now()}
}

// isUnavailable reports whether the caller may not search, or the node is too old to know the search field.
func (s topStalls) isUnavailable() bool {
	code := connect.CodeOf(s.err)
	return code == connect.CodePermissionDenied || code == connect.CodeInvalidArgument
}

// rows returns a table with one row for each function and step, the most affected first, or nil if nothing is stalled.
func (s topStalls) rows() []string {
	if s.err != nil && !s.isUnavailable() {
		return []string{"could not search for stalled executions: " + cli.InLine(s.err.Error())}
	}
	counts, more := s.page.GetStalls(), ""
	if len(counts) == 0 {
		for _, e := range s.page.GetExecutions() {
			counts = append(counts, &apiv1.StallCount{Count: 1, Oldest: e})
		}
		if s.page.GetNext() != "" {
			more = "+"
		}
	}
	if len(counts) == 0 {
		return nil
	}
	type place struct{ function, step string }
	byPlace := map[place]*apiv1.StallCount{}
	for _, c := range counts {
		at := place{c.Oldest.Definition, c.Oldest.StalledAt}
		byPlace[at] = &apiv1.StallCount{Count: byPlace[at].GetCount() + c.Count, Oldest: cmp.Or(byPlace[at].GetOldest(), c.Oldest)}
	}
	places := slices.SortedFunc(maps.Keys(byPlace), func(a, b place) int {
		return cmp.Or(cmp.Compare(byPlace[b].Count, byPlace[a].Count), cmp.Compare(a.function, b.function), cmp.Compare(a.step, b.step))
	})
	return cli.TableLines(func(t *cli.Table) {
		for _, at := range places {
			reason, _, _ := strings.Cut(byPlace[at].Oldest.StallReason, "\n")
			t.WideRow(at.function, at.step, fmt.Sprint(byPlace[at].Count, more), work.RootCause(reason))
		}
	}, "STALLED", "AT", "EXECUTIONS", "REASON")
}
