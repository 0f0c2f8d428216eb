package conductor

import (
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
	return a.correlatedBy(v, c, c.path["name"], c.path["correlationId"])
}

// maxCorrelated bounds the workflows of one correlation id in an answer.
const maxCorrelated = 1000

func (a *API) correlatedBy(v fsm.View, c *call, name, correlation string) ([]Workflow, error) {
	q := fsm.Query{Definition: name, Correlation: correlation, Payloads: true, Limit: maxCorrelated, Past: a.deps.Views.Past(c.ctx, v)}
	if !c.flag("includeClosed") {
		q.Status = fsm.Running
	}
	page, err := v.Search(q)
	found := []Workflow{}
	for i := range page.Items {
		if c.flag("includeTasks") {
			if v, err = page.View.With(page.Items[i].ID, q.Past); err != nil {
				return nil, err
			}
		}
		found = append(found, showWorkflow(v, &page.Items[i], c.flag("includeTasks")))
	}
	return found, err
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
	found := map[string][]Workflow{}
	for _, id := range b.CorrelationIDs {
		found[string(id)] = []Workflow{}
		for _, name := range b.WorkflowNames {
			of, err := a.correlatedBy(v, c, name, string(id))
			if err != nil {
				return nil, err
			}
			found[string(id)] = append(found[string(id)], of...)
		}
	}
	return found, nil
}
