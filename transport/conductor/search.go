package conductor

import (
	"strings"

	"github.com/pawlhq/pawl/fsm"
)

// SearchResult is a page of what was found.
type SearchResult[T any] struct {
	TotalHits int `json:"totalHits"` // of all pages
	Results   []T `json:"results"`
}

func searchRoutes() []route {
	size := number("size", 100, 0, fsm.MaxSearch)
	size.message = "Cannot return more than 5000 workflows. Please use pagination."
	query := []param{number("start", 0, 0, fsm.MaxStart), size, text("sort"), text("freeText"), text("query")}
	workflows := append([]param{list("classifier"), flag("topLevelOnly", false)}, query...)
	return []route{
		{method: "GET", path: "/workflow/search", about: "Search for workflows", query: workflows,
			does: does((*API).searchWorkflows), tells: SearchResult[WorkflowSummary]{}},
		{method: "GET", path: "/workflow/search-v2", about: "Search for workflows and get them whole, without tasks", query: workflows,
			does: does((*API).searchWhole), tells: SearchResult[Workflow]{}},
		{method: "GET", path: "/workflow/search-by-tasks", about: "Search for workflows by their tasks", query: query,
			does: does((*API).searchByTasks), tells: SearchResult[WorkflowSummary]{}},
		{method: "GET", path: "/workflow/search-by-tasks-v2", about: "Search for workflows by their tasks and get them whole", query: query,
			does: does((*API).searchWholeByTasks), tells: SearchResult[Workflow]{}},
		{method: "GET", path: "/tasks/search", about: "Search for tasks", query: query, does: does((*API).searchTasks), tells: SearchResult[TaskSummary]{}},
		{method: "GET", path: "/tasks/search-v2", about: "Search for tasks and get them whole", query: query,
			does: does((*API).searchWholeTasks), tells: SearchResult[Task]{}},
	}
}

// search says what the parameters ask for. The query is the machine's own language.
func (c *call) search() fsm.Query {
	q := fsm.Query{Where: c.text("query"), Text: c.text("freeText"), Sort: c.text("sort"), Start: int(c.number("start")),
		Limit: int(c.number("size")), Count: true, Payloads: true}
	if classifiers := c.list("classifier"); len(classifiers) > 0 {
		q.Where = both(q.Where, "classifier IN "+quotedList(classifiers))
	}
	if c.flags["topLevelOnly"] {
		q.Where = both(q.Where, "parentWorkflowId IS null")
	}
	return q
}

// shown gives what a page of size 0 leaves of what was found: the number alone is asked for.
func shown[T any](c *call, found []T) []T {
	if c.number("size") == 0 {
		return nil
	}
	return found
}

// both joins conditions; a query of blanks is none.
func both(a, b string) string {
	if strings.TrimSpace(a) == "" {
		return b
	}
	return "(" + a + ") AND " + b
}

// quotedList writes values as the list of an IN.
func quotedList(values []string) string {
	quoted := make([]string, len(values))
	for i, v := range values {
		quoted[i] = "'" + strings.NewReplacer(`\`, `\\`, `'`, `\'`, `*`, `\*`).Replace(v) + "'"
	}
	return "(" + strings.Join(quoted, ", ") + ")"
}

// total is how many a search has found in all; what it could not count is what it shows.
func total(counted, shown int) int { return max(counted, shown) }

// found gives a page in the shape of an endpoint.
func found[T any](a *API, c *call, search func(fsm.View, fsm.Query) (fsm.Page, error), show func(fsm.View, *fsm.ExecutionInfo) T) (any, error) {
	q := c.search()
	if _, err := search(fsm.View{}, q); err != nil { // before the leader is asked for the state
		return nil, err
	}
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	q.Past = a.deps.Views.Past(c.ctx, v)
	page, err := search(v, q)
	if err != nil {
		return nil, err
	}
	r := SearchResult[T]{TotalHits: total(page.Total, len(page.Items)), Results: []T{}}
	for i := range shown(c, page.Items) {
		r.Results = append(r.Results, show(page.View, &page.Items[i]))
	}
	return r, nil
}

func summary(_ fsm.View, e *fsm.ExecutionInfo) WorkflowSummary { return Summarize(e) }
func whole(v fsm.View, e *fsm.ExecutionInfo) Workflow          { return showWorkflow(v, e, false) }

func (a *API) searchWorkflows(c *call) (any, error) { return found(a, c, fsm.View.Search, summary) }
func (a *API) searchWhole(c *call) (any, error)     { return found(a, c, fsm.View.Search, whole) }
func (a *API) searchByTasks(c *call) (any, error) {
	return found(a, c, fsm.View.SearchByTasks, summary)
}
func (a *API) searchWholeByTasks(c *call) (any, error) {
	return found(a, c, fsm.View.SearchByTasks, whole)
}

func (a *API) searchTasks(c *call) (any, error) {
	return foundTasks(a, c, func(_ fsm.View, e *fsm.ExecutionInfo, t *fsm.TaskInfo) TaskSummary { return SummarizeTask(e, t) })
}

func (a *API) searchWholeTasks(c *call) (any, error) { return foundTasks(a, c, showTask) }

// foundTasks is found for tasks.
func foundTasks[T any](a *API, c *call, show taskShape[T]) (any, error) {
	q := c.search()
	if _, err := (fsm.View{}).SearchTasks(q); err != nil {
		return nil, err
	}
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	q.Past = a.deps.Views.Past(c.ctx, v)
	page, err := v.SearchTasks(q)
	if err != nil {
		return nil, err
	}
	page.Total, page.Items = total(page.Total, len(page.Items)), shown(c, page.Items)
	return shapeTasks(&page, q.Past, show)
}

type taskShape[T any] = func(fsm.View, *fsm.ExecutionInfo, *fsm.TaskInfo) T

func shapeTasks[T any](page *fsm.TaskPage, past fsm.Past, show taskShape[T]) (r SearchResult[T], err error) {
	r = SearchResult[T]{TotalHits: total(page.Total, len(page.Items)), Results: []T{}}
	var v fsm.View
	var e fsm.ExecutionInfo
	for i := range page.Items {
		hit := &page.Items[i]
		if e.ID != hit.ID.Exec { // tasks of one come together
			if v, err = page.View.With(hit.ID.Exec, past); err != nil {
				return r, err
			}
			e, _ = v.Execution(hit.ID.Exec)
		}
		r.Results = append(r.Results, show(v, &e, &hit.TaskInfo))
	}
	return r, nil
}
