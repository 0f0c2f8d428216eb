package fsm_test

import (
	"fmt"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// reopened lets the tasks be finished once more that verbs have opened again.
func (c *chaos) reopened(events []command.Event) {
	c.again = map[types.TaskID]bool{}
	for _, ev := range events {
		if id := (types.TaskID{Exec: ev.Exec, Serial: ev.Serial}); ev.Kind == command.TaskReopened {
			c.again[id] = true
			delete(c.accepted, id)
		}
	}
}

// ended picks an execution that has ended, if it can.
func (c *chaos) ended() types.ExecID {
	return c.pick(func(e *state.Execution) bool { return e.Status.Terminal() })
}

func (c *chaos) pick(wanted func(e *state.Execution) bool) types.ExecID {
	for range 8 {
		id := c.exec()
		if e, ok := c.a.Find(id); ok && wanted(e) {
			return id
		}
	}
	return c.exec()
}

// outdated picks an execution that runs, if it can by another definition than the newest.
func (c *chaos) outdated() types.ExecID {
	return c.pick(func(e *state.Execution) bool {
		d, ok := build.LookupDefinition(c.a, c.a.PlanOf(e).Name, 0)
		return ok && d.Plan != e.Plan && !e.Status.Terminal()
	})
}

// sealed picks an execution that has completed and may not be restarted, if there is one.
func (c *chaos) sealed(otherwise types.ExecID) types.ExecID {
	for _, id := range c.execs {
		if e, ok := c.a.Find(id); ok && e.Status == types.Completed && !c.a.PlanOf(e).Restartable {
			return id
		}
	}
	return otherwise
}

// anyTask picks a record of an execution, ended ones too.
func (c *chaos) anyTask(id types.ExecID) types.TaskID {
	var all []types.TaskID
	for t := range view.Snapshot(c.a).Tasks(id, 0) {
		all = append(all, t.ID)
		if !t.Child.IsZero() && c.r.IntN(3) == 0 {
			return c.anyTask(t.Child)
		}
	}
	if len(all) == 0 || c.r.IntN(20) == 0 {
		return types.TaskID{Exec: id, Serial: uint32(1 + c.r.IntN(9))}
	}
	return all[c.r.IntN(len(all))]
}

// stepOf picks a reference name of an execution's definition.
func (c *chaos) stepOf(id types.ExecID) string {
	e, ok := c.a.Find(id)
	if !ok || c.r.IntN(20) == 0 {
		return "nowhere"
	}
	nodes := c.a.PlanOf(e).Nodes
	return nodes[c.r.IntN(len(nodes))].Ref
}

func (c *chaos) verbs() command.Body {
	id := c.ended()
	switch c.r.IntN(16) {
	case 0, 1:
		if c.r.IntN(4) == 0 {
			id = c.sealed(id)
		}
		return &command.RestartExecution{Exec: id, Latest: c.r.IntN(2) == 0}
	case 2, 3, 4, 5:
		return &command.RetryExecution{Exec: id, ResumeSubworkflows: c.r.IntN(2) == 0}
	case 6, 7, 8, 9:
		b := &command.RerunExecution{Exec: id}
		if c.r.IntN(4) > 0 {
			b.Task = c.anyTask(id)
			if c.r.IntN(3) == 0 {
				b.TaskInput = c.output()
			}
		}
		if c.r.IntN(4) == 0 {
			b.WorkflowInput, b.Correlation = c.output(), "c2"
		}
		return b
	}
	id = c.exec()
	switch c.r.IntN(10) {
	case 8, 9:
		b := &command.UpgradeExecution{Exec: c.outdated()}
		if c.r.IntN(4) == 0 {
			b.Input, b.Output = c.output(), fmt.Appendf(nil, `{%q:{"o":1}}`, c.stepOf(id))
		}
		return b
	case 0, 1:
		return &command.SkipTask{Exec: id, Ref: c.stepOf(id), Input: c.output(), Output: c.output()}
	case 2, 3:
		return &command.JumpTo{Exec: id, Ref: c.stepOf(id), Input: c.output()}
	case 4:
		return &command.SetVariables{Exec: id, Variables: fmt.Appendf(nil, `{"v":[%d],"w":1}`, c.r.IntN(5)), Append: c.r.IntN(2) == 0}
	case 5:
		return &command.ResetCallbacks{Exec: id}
	case 6:
		if c.r.IntN(2) == 0 {
			return &command.Decide{Exec: id}
		}
		return &command.DeleteExecution{Exec: id, Force: c.r.IntN(2) == 0}
	}
	b := &command.Bulk{Verb: command.BulkVerb(1 + c.r.IntN(int(command.BulkEnd)-1)), Reason: "all", Force: c.r.IntN(2) == 0,
		ResumeSubworkflows: c.r.IntN(2) == 0, Ref: c.stepOf(id), Input: []byte(`{"v":[1]}`), Append: c.r.IntN(2) == 0}
	for range 1 + c.r.IntN(4) {
		b.IDs = append(b.IDs, c.exec())
	}
	return b
}
