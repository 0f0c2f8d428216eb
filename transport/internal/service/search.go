package service

import (
	"context"
	"strings"
	"time"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// List gives a page of the executions that are asked for.
func (x *executions) List(ctx context.Context, req *apiv1.ListExecutionsRequest) (*apiv1.ListExecutionsResponse, error) {
	if req.Status < 0 || int(req.Status) > int(fsm.Terminated) {
		return nil, wire.ReadError(wire.UnknownValue("status", req.Status.Descriptor()))
	}
	q := fsm.Query{
		Definition: req.Definition, Status: fsm.Status(req.Status), Correlation: req.Correlation,
		Where: req.Query, Text: req.Text, Sort: req.Sort, After: req.Cursor, Limit: int(req.Limit), Count: req.Count,
		Search: req.Search, Reserve: wire.Reserver(ctx), Canceled: ctx.Err,
	}
	if err := prepareQuery(x.node, &q, req.TimeZone); err != nil {
		return nil, wire.ReadError(err)
	}
	if _, err := (fsm.View{}).Search(q); err != nil { // before the leader is asked for the state
		return nil, wire.ReadError(err)
	}
	v, err := x.node.View(ctx, req.Read)
	if err != nil {
		return nil, err
	}
	q.Past = x.node.MeteredPast(ctx, v)
	page, mode, err := searchExecutions(v, q, req.PreferKey && !req.Tally)
	if err != nil {
		return nil, wire.ReadError(err)
	}
	resp := &apiv1.ListExecutionsResponse{
		Next: page.Next, Total: int64(page.Total), Partial: page.Partial, Position: wire.Position(v).String(),
		SearchMode: mode,
	}
	for i := range page.Items {
		resp.Executions = append(resp.Executions, execution(x.node, &page.Items[i]))
	}
	if req.Tally {
		if err := addTally(ctx, x.node, v, q, resp); err != nil {
			return nil, wire.ReadError(err)
		}
	}
	return resp, nil
}

// searchExecutions returns a page, and the search_mode of its response.
func searchExecutions(v fsm.View, q fsm.Query, preferKey bool) (fsm.Page, string, error) {
	if preferKey {
		if page, found, err := v.SearchKey(q); found || err != nil {
			return page, "key", err
		}
	}
	page, err := v.Search(q)
	return page, searchMode(&q, false), err
}

// prepareQuery checks the selectors of a query and sets its time zone.
func prepareQuery(n *node.Node, q *fsm.Query, zone string) error {
	if zone != "" && zone != "UTC" {
		if n.Deps.TimeZone != nil {
			q.Zone = n.Deps.TimeZone(zone)
		}
		if q.Zone == nil {
			return wire.BadField("timeZone", "is not a known time zone; use an IANA name such as Europe/Paris, or an offset such as +02:00")
		}
	}
	return refuseBlank(q)
}

// searchMode returns the search_mode of a response.
func searchMode(q *fsm.Query, ofTasks bool) string {
	switch {
	case q.Search == "":
		return ""
	case q.SearchIsConditions(ofTasks):
		return "conditions"
	}
	return "lookup"
}

// refuseBlank refuses a query or text that is only white space. Clients pass the result of a search to
// bulk operations, so a selector that lost its content must not select everything.
func refuseBlank(q *fsm.Query) error {
	for _, f := range [][2]string{{"query", q.Where}, {"text", q.Text}, {"search", q.Search}} {
		if f[1] != "" && strings.TrimSpace(f[1]) == "" {
			return wire.BadField(f[0], "contains only white space; give a condition, or omit the field to select everything")
		}
	}
	return nil
}

// countWithin bounds how long a count reads executions from the disk: pages ask again and again.
const countWithin = time.Second

// addTally adds the counts of the executions that a query selects to a response.
func addTally(ctx context.Context, n *node.Node, v fsm.View, q fsm.Query, resp *apiv1.ListExecutionsResponse) error {
	ctx, cancel := context.WithTimeout(ctx, countWithin)
	defer cancel()
	q.Past = n.MeteredPast(ctx, v)
	t, err := v.Tally(q)
	late := ctx.Err() != nil
	if err != nil && !late {
		return err
	}
	resp.Statuses, resp.StatusesPartial = map[string]int64{}, t.Partial || late
	for status := fsm.Running; status <= fsm.Terminated; status++ {
		resp.Statuses[status.String()] = int64(t.Of[status])
	}
	for i := range t.Stalls {
		resp.Stalls = append(resp.Stalls, &apiv1.StallCount{Count: int64(t.Stalls[i].Count), Oldest: execution(n, &t.Stalls[i].Oldest)})
	}
	return nil
}

// List gives a page of the tasks that are asked for.
func (t *tasks) List(ctx context.Context, req *apiv1.ListTasksRequest) (*apiv1.ListTasksResponse, error) {
	q := fsm.Query{Where: req.Query, Text: req.Text, Sort: req.Sort, After: req.Cursor, Limit: int(req.Limit), Count: req.Count, Reserve: wire.Reserver(ctx)}
	q.Search, q.Canceled = req.Search, ctx.Err
	if err := prepareQuery(t.node, &q, req.TimeZone); err != nil {
		return nil, wire.ReadError(err)
	}
	if _, err := (fsm.View{}).SearchTasks(q); err != nil {
		return nil, wire.ReadError(err)
	}
	v, err := t.node.View(ctx, req.Read)
	if err != nil {
		return nil, err
	}
	q.Past = t.node.MeteredPast(ctx, v)
	page, err := v.SearchTasks(q)
	if err != nil {
		return nil, wire.ReadError(err)
	}
	resp := &apiv1.ListTasksResponse{
		Next: page.Next, Total: int64(page.Total), Partial: page.Partial, Position: wire.Position(v).String(),
		SearchMode: searchMode(&q, true),
	}
	for i := range page.Items {
		h := &page.Items[i]
		resp.Tasks = append(resp.Tasks, &apiv1.FoundTask{
			Task: wire.Task(&h.TaskInfo), Definition: h.Definition, Correlation: h.Correlation, Priority: h.Priority,
		})
	}
	return resp, nil
}
