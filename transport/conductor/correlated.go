package conductor

import (
	"slices"
	"strconv"

	"github.com/pawlhq/pawl/fsm"
)

func correlatedRoutes() []route {
	related := []param{flag("includeClosed", false), flag("includeTasks", false)}
	return []route{
		{method: "GET", path: "/workflow/{name}/correlated/{correlationId}", about: "List workflows by correlation id", query: related,
			does: does((*API).correlated), tells: []Workflow{}},
		{method: "POST", path: "/workflow/{name}/correlated", about: "List workflows by several correlation ids", query: related,
			does: reads((*API).correlatedOfName), tells: map[string][]Workflow{}},
		{method: "POST", path: "/workflow/correlated/batch", about: "List workflows of several definitions by correlation ids", query: related,
			does: reads((*API).correlatedOfNames), tells: map[string][]Workflow{}},
	}
}

func (a *API) correlated(c *call) (any, error) {
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	r := a.newList(c)
	err = r.addCorrelated(v, c.path["name"], c.path["correlationId"])
	return r.end("]"), err
}

// maxCorrelated bounds the workflows of one correlation id in an answer.
const maxCorrelated = 1000

// addCorrelated appends the workflows of a definition that have a correlation id. An empty name or id
// matches nothing; in an fsm.Query it would match everything.
func (r *rows) addCorrelated(v fsm.View, name, correlation string) error {
	if name == "" || correlation == "" {
		return nil
	}
	r.past = r.a.deps.Views.Past(r.c.ctx, v)
	q := fsm.Query{Definition: name, Correlation: correlation, Limit: maxCorrelated, Past: r.past}
	if !r.c.flag("includeClosed") {
		q.Status = fsm.Running
	}
	page, err := v.Search(q)
	if err != nil {
		return err
	}
	if r.c.flag("includeTasks") {
		return r.addWorkflows(&page, asWorkflowWithTasks)
	}
	return r.addWorkflows(&page, asWorkflow)
}

// CorrelationBatch asks for workflows of several definitions.
type CorrelationBatch struct {
	WorkflowNames  []string `json:"workflowNames"`
	CorrelationIDs []Text   `json:"correlationIds"`
}

func (a *API) correlatedOfName(c *call, ids []Text) (any, error) {
	return a.correlatedOfNames(c, CorrelationBatch{WorkflowNames: []string{c.path["name"]}, CorrelationIDs: ids})
}

// maxPairs bounds the searches of one batch.
const maxPairs = 1000

func (a *API) correlatedOfNames(c *call, b CorrelationBatch) (any, error) {
	if len(b.WorkflowNames)*len(b.CorrelationIDs) > maxPairs {
		return nil, badRequest("at most " + strconv.Itoa(maxPairs) + " pairs of a name and a correlation id are allowed")
	}
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	r := &rows{a: a, c: c, out: []byte("{")}
	for _, id := range slices.Compact(slices.Sorted(slices.Values(b.CorrelationIDs))) {
		key, _ := encode(string(id)) // a string always encodes
		r.separate()
		r.out = append(append(r.out, key...), ":["...)
		for _, name := range b.WorkflowNames {
			if err := r.addCorrelated(v, name, string(id)); err != nil {
				return nil, err
			}
		}
		r.out = append(r.out, ']')
	}
	return r.end("}"), nil
}
