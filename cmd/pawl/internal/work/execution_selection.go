package work

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
)

const (
	// taskPageSize is the largest page of a task search.
	taskPageSize = 5000
	// maxIDsInQuery is the number of ids that fit into the text of a query.
	maxIDsInQuery = 250
)

// selection reads the executions of a bulk command, one page at a time. The cursor of a search is a start time and an
// id, so changes to earlier pages neither skip nor repeat an execution.
type selection struct {
	// fetch sends one request. A page may be empty although more pages follow.
	fetch func(ctx context.Context) (page []*apiv1.Execution, more bool, err error)
	// count returns the number of matches, or -1. It may need a scan, and is nil if the selection is not a query.
	count func(ctx context.Context) int64
	// none is the message for an empty search. It is empty if the user has named the executions.
	none      string
	exhausted bool
	// total is the number of executions that matched at the start, or at most 0 while that is unknown.
	total atomic.Int64
}

// selectIDs selects executions of which only the ids are known.
func selectIDs(ids []string) *selection {
	s := &selection{}
	s.total.Store(int64(len(ids)))
	s.fetch = func(context.Context) (page []*apiv1.Execution, more bool, _ error) {
		for _, id := range ids[:min(len(ids), MaxIDs)] {
			page = append(page, &apiv1.Execution{Id: id})
		}
		ids = ids[len(page):]
		return page, len(ids) > 0, nil
	}
	return s
}

// selectQuery selects the executions that match a query, newest or oldest first. It never selects an execution that
// started after its first request, because that request finds the newest match.
func selectQuery(c *pawl.Client, query string, oldestFirst bool) *selection {
	s := &selection{none: "no execution matches the query"}
	req := &apiv1.ListExecutionsRequest{Query: query, Limit: MaxIDs}
	var newest *apiv1.Execution // ends a search that runs oldest first
	s.fetch = func(ctx context.Context) ([]*apiv1.Execution, bool, error) {
		res, err := c.Executions().List(ctx, req)
		if err != nil {
			return nil, false, err
		}
		s.total.CompareAndSwap(0, max(res.Total, 0))
		page, more := res.Executions, res.Next != ""
		req.Cursor = res.Next
		switch {
		case !oldestFirst || len(page) == 0:
		case newest != nil:
			if end := slices.IndexFunc(page, func(e *apiv1.Execution) bool { return startedAfter(e, newest) }); end >= 0 {
				page, more = page[:end], false
			}
		case more:
			newest, page, req.Sort, req.Cursor = page[0], nil, "startTime:ASC", ""
		default:
			slices.Reverse(page)
		}
		return page, more, nil
	}
	s.count = func(ctx context.Context) int64 {
		res, err := c.Executions().List(ctx, &apiv1.ListExecutionsRequest{Query: query, Limit: 1, Count: true})
		if err != nil {
			return -1
		}
		return res.Total
	}
	return s
}

// startedAfter compares executions in the order of a search. It uses only the cluster's clock.
func startedAfter(a, b *apiv1.Execution) bool {
	order := a.Created.AsTime().Compare(b.Created.AsTime())
	return order > 0 || order == 0 && a.Id > b.Id
}

// selectWaitingForRetry selects the executions in which a further attempt of a task type has not been dispatched yet.
func selectWaitingForRetry(c *pawl.Client, taskType string) *selection {
	s := &selection{none: "no attempt of this task type waits for a retry"}
	req := &apiv1.ListTasksRequest{Query: "status = SCHEDULED AND taskDefName = " + strconv.Quote(taskType), Limit: taskPageSize}
	previous := "" // The search returns the tasks of an execution consecutively, newest execution first.
	s.fetch = func(ctx context.Context) (page []*apiv1.Execution, more bool, _ error) {
		res, err := c.Tasks().List(ctx, req)
		if err != nil {
			return nil, false, err
		}
		for _, found := range res.Tasks {
			if id := cli.ExecutionOfTask(found.Task.Id); found.Task.Retry > 0 && found.Task.Started == nil && !found.Task.Parked && id != previous {
				previous, page = id, append(page, &apiv1.Execution{Id: id})
			}
		}
		req.Cursor = res.Next
		return page, res.Next != "", nil
	}
	return s
}

// next returns the next page, which is empty only at the end. The timeout applies to each request.
func (s *selection) next(ctx context.Context, g *cli.Globals) (page []*apiv1.Execution, err error) {
	for len(page) == 0 && !s.exhausted && err == nil {
		err = g.WithTimeout(ctx, func(ctx context.Context) (err error) {
			var more bool
			page, more, err = s.fetch(ctx)
			s.exhausted = err == nil && !more
			return err
		})
	}
	return page, err
}

// SelectExecutions returns the ids of all executions that match a query. The timeout applies to each request.
func SelectExecutions(ctx context.Context, g *cli.Globals, c *pawl.Client, query string, oldestFirst bool) (ids []string, _ error) {
	for s := selectQuery(c, query, oldestFirst); !s.exhausted; {
		page, err := s.next(ctx, g)
		if err != nil {
			return nil, err
		}
		ids = append(ids, idsOf(page)...)
	}
	return ids, nil
}

func idsOf(executions []*apiv1.Execution) []string {
	ids := make([]string, len(executions))
	for i, e := range executions {
		ids[i] = e.Id
	}
	return ids
}

// readDetails returns the executions of a page as a search reports them, because a selection by ids has only the ids. It
// omits the executions that do not exist.
func readDetails(ctx context.Context, c *pawl.Client, page []*apiv1.Execution) ([]*apiv1.Execution, error) {
	if len(page) == 0 || page[0].Created != nil {
		return page, nil
	}
	return readByIDs(ctx, c, idsOf(page))
}

// readByIDs returns the executions that exist among some ids. After an error, it returns those that it has read.
func readByIDs(ctx context.Context, c *pawl.Client, ids []string) (found []*apiv1.Execution, _ error) {
	ids = slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return !cli.IsExecutionID(id) })
	for chunk := range slices.Chunk(ids, maxIDsInQuery) {
		res, err := c.Executions().List(ctx, &apiv1.ListExecutionsRequest{Query: queryForIDs(chunk), Limit: maxIDsInQuery})
		if err != nil {
			return found, err
		}
		found = append(found, res.Executions...)
	}
	return found, nil
}

// queryForIDs returns the query that selects up to maxIDsInQuery executions.
func queryForIDs(ids []string) string {
	return "workflowId IN (" + strings.Join(cli.Distinct(ids, cli.QueryLiteral), ",") + ")"
}
