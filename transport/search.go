package transport

import (
	"context"
	"strings"
	"time"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// List gives a page of the executions that are asked for.
func (x *executions) List(ctx context.Context, req *apiv1.ListExecutionsRequest) (*apiv1.ListExecutionsResponse, error) {
	if req.Status < 0 || int(req.Status) > int(fsm.Terminated) {
		return nil, readError(unknownValue("status", req.Status.Descriptor()))
	}
	q := fsm.Query{
		Definition: req.Definition, Status: fsm.Status(req.Status), Correlation: req.Correlation,
		Where: req.Query, Text: req.Text, Sort: req.Sort, After: req.Cursor, Limit: int(req.Limit), Count: req.Count,
		Search: req.Search, Reserve: reserver(ctx),
	}
	if err := x.s.prepareQuery(&q, req.TimeZone); err != nil {
		return nil, readError(err)
	}
	if _, err := (fsm.View{}).Search(q); err != nil { // before the leader is asked for the state
		return nil, readError(err)
	}
	v, err := x.s.view(ctx, req.Read)
	if err != nil {
		return nil, err
	}
	q.Past = x.s.meteredPast(ctx, v)
	page, err := v.Search(q)
	if err != nil {
		return nil, readError(err)
	}
	resp := &apiv1.ListExecutionsResponse{
		Next: page.Next, Total: int64(page.Total), Partial: page.Partial, Position: position(v).String(),
		SearchMode: searchMode(&q, false),
	}
	for i := range page.Items {
		resp.Executions = append(resp.Executions, x.s.execution(&page.Items[i]))
	}
	if req.Tally {
		if resp.Statuses, resp.StatusesPartial, err = x.s.tally(ctx, v, q); err != nil {
			return nil, readError(err)
		}
	}
	return resp, nil
}

// prepareQuery checks the selectors of a query and sets its time zone.
func (n *Node) prepareQuery(q *fsm.Query, zone string) error {
	if zone != "" && zone != "UTC" {
		if n.deps.TimeZone != nil {
			q.Zone = n.deps.TimeZone(zone)
		}
		if q.Zone == nil {
			return badField("timeZone", "is not a known time zone; use an IANA name such as Europe/Paris, or an offset such as +02:00")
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
			return badField(f[0], "contains only white space; give a condition, or omit the field to select everything")
		}
	}
	return nil
}

// countWithin bounds how long a count reads executions from the disk: pages ask again and again.
const countWithin = time.Second

// tally counts what a query selects, by the names of statuses.
func (n *Node) tally(ctx context.Context, v fsm.View, q fsm.Query) (statuses map[string]int64, partial bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, countWithin)
	defer cancel()
	q.Past = n.meteredPast(ctx, v)
	t, err := v.Tally(q)
	late := ctx.Err() != nil
	if err != nil && !late {
		return nil, false, err
	}
	statuses = map[string]int64{}
	for status := fsm.Running; status <= fsm.Terminated; status++ {
		statuses[status.String()] = int64(t.Of[status])
	}
	return statuses, t.Partial || late, nil
}

// List gives a page of the tasks that are asked for.
func (t *tasks) List(ctx context.Context, req *apiv1.ListTasksRequest) (*apiv1.ListTasksResponse, error) {
	q := fsm.Query{Where: req.Query, Text: req.Text, Sort: req.Sort, After: req.Cursor, Limit: int(req.Limit), Count: req.Count, Reserve: reserver(ctx)}
	q.Search = req.Search
	if err := t.s.prepareQuery(&q, req.TimeZone); err != nil {
		return nil, readError(err)
	}
	if _, err := (fsm.View{}).SearchTasks(q); err != nil {
		return nil, readError(err)
	}
	v, err := t.s.view(ctx, req.Read)
	if err != nil {
		return nil, err
	}
	q.Past = t.s.meteredPast(ctx, v)
	page, err := v.SearchTasks(q)
	if err != nil {
		return nil, readError(err)
	}
	resp := &apiv1.ListTasksResponse{
		Next: page.Next, Total: int64(page.Total), Partial: page.Partial, Position: position(v).String(),
		SearchMode: searchMode(&q, true),
	}
	for i := range page.Items {
		h := &page.Items[i]
		resp.Tasks = append(resp.Tasks, &apiv1.FoundTask{
			Task: task(&h.TaskInfo), Definition: h.Definition, Correlation: h.Correlation, Priority: h.Priority,
		})
	}
	return resp, nil
}
