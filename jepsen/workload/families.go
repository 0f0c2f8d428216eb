package workload

import (
	"context"
	"fmt"

	"github.com/pawlhq/pawl/jepsen/judge"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// families runs executions that start and join child executions. Clients watch them and search for them.
var families = kind{
	name: "families", about: "start executions with two children, watch them, and search for them",
	promise: "A join completes once, after both children; watches and searches are accurate",
	documents: []string{
		`{"name":"chaos_child","version":1,"ownerEmail":"chaos@example.com","schemaVersion":2,"tasks":[
			{"name":"note","taskReferenceName":"note","type":"SET_VARIABLE","inputParameters":{"done":true}}]}`,
		`{"name":"chaos_family","version":1,"ownerEmail":"chaos@example.com","schemaVersion":2,"tasks":[
			{"name":"fork","taskReferenceName":"fork","type":"FORK_JOIN","forkTasks":[
				[{"name":"c","taskReferenceName":"a","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"chaos_child","version":1}}],
				[{"name":"c","taskReferenceName":"b","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"chaos_child","version":1}}]]},
			{"name":"join","taskReferenceName":"join","type":"JOIN","joinOn":["a","b"]},
			{"name":"hold","taskReferenceName":"hold","type":"WAIT","inputParameters":{}}]}`,
	},
	clients: 2,
	turn: func(ctx context.Context, c *client) error {
		mark := fmt.Sprintf("family-%d", c.number())
		e, err := c.start(ctx, "chaos_family", struct{}{}, pawl.WithCorrelation(mark))
		if err != nil {
			return err
		}
		watched := make(chan error, 1)
		go func() {
			watched <- c.op(Op{Do: doWatch, Of: e.ID}, func(o *Op) error {
				for change, err := range e.Watch(ctx) {
					if err != nil {
						return err
					}
					if change.Status != "" {
						o.Value = string(change.Status)
					}
				}
				return nil
			})
		}()
		if err := c.signal(ctx, e, "hold", nil); err != nil {
			return err
		}
		if err := <-watched; err != nil {
			return err
		}
		return c.op(Op{Do: doSearch, Of: e.ID}, func(o *Op) error {
			for found, err := range c.Search(ctx, pawl.Search{Query: "workflowType = chaos_family AND correlationId = '" + mark + "'"}) {
				if err != nil {
					return err
				}
				if found.Id != e.ID || o.Value != "" {
					o.Value = "another execution"
					continue
				}
				o.Value = found.Status.String()
			}
			return nil
		})
	},
	judge: func(h *History) Finding {
		var f Finding
		first := h.first()
		for _, s := range first {
			f.Checked++
			f.join(s)
		}
		for _, o := range h.Ops {
			if s := first[o.Of]; s != nil && o.Outcome == Done && (o.Do == doWatch || o.Do == doSearch) && o.Value != s.Status {
				f.broken("a %s of execution %s said %q, and it is %s", o.Do, o.Of, o.Value, s.Status)
			}
		}
		return f
	},
	lie: func(h *History) bool {
		for i := range h.Ops {
			if o := &h.Ops[i]; o.Do == doSearch {
				o.Value = apiv1.Execution_RUNNING.String()
				return true
			}
		}
		return false
	},
}

const (
	doWatch  = "watch"
	doSearch = "search"
)

// join checks that an execution joined once, after its two children.
func (f *Finding) join(s *judge.Seen) {
	joins, children, last := 0, 0, int64(0)
	for _, t := range s.Tasks {
		switch t.Ref {
		case "join":
			if joins++; t.Ended < last {
				f.broken("execution %s joined before its children had finished", s.Execution)
			}
		case "a", "b":
			children, last = children+1, max(last, t.Ended)
		}
	}
	if joins != 1 || children != 2 {
		f.broken("execution %s has %d joins and %d children, want 1 and 2", s.Execution, joins, children)
	}
}
