package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// treeDefinitions are three levels of forks with children, loops, waits, optional and
// permissive steps. Everything in them can come to an end.
func treeDefinitions() []string {
	return []string{
		`{"name":"leaf","version":1,"schemaVersion":2,"tasks":[
 {"name":"a","taskReferenceName":"x","type":"SIMPLE"},{"name":"s","taskReferenceName":"v","type":"SET_VARIABLE","inputParameters":{"n":"${x.output.n}"}},
 {"name":"a","taskReferenceName":"y","type":"SIMPLE"}]}`,
		`{"name":"mid","version":1,"schemaVersion":2,"tasks":[
 {"name":"f","taskReferenceName":"f","type":"FORK_JOIN","forkTasks":[
  [{"name":"c","taskReferenceName":"c","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"leaf"}},{"name":"a","taskReferenceName":"t","type":"SIMPLE"}],
  [{"name":"l","taskReferenceName":"l","type":"DO_WHILE","loopCondition":"$.l['iteration'] < 2","loopOver":[
    {"name":"s","taskReferenceName":"s","type":"SWITCH","evaluatorType":"value-param","expression":"v","inputParameters":{"v":"${l.output.iteration}"},
     "decisionCases":{"1":[{"name":"c","taskReferenceName":"d","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"leaf"}}]}},
    {"name":"a","taskReferenceName":"u","type":"SIMPLE"}]}],
  [{"name":"w","taskReferenceName":"w","type":"WAIT","inputParameters":{"duration":"3s"}}]]},
 {"name":"j","taskReferenceName":"j","type":"JOIN","joinOn":["t","l","w"]},
 {"name":"a","taskReferenceName":"z","type":"SIMPLE"}]}`,
		`{"name":"root","version":1,"schemaVersion":2,"tasks":[
 {"name":"a","taskReferenceName":"b","type":"SIMPLE"},
 {"name":"f","taskReferenceName":"f","type":"FORK_JOIN","forkTasks":[
  [{"name":"c","taskReferenceName":"c1","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"mid"}}],
  [{"name":"c","taskReferenceName":"c2","type":"SUB_WORKFLOW","optional":true,"subWorkflowParam":{"name":"leaf"}}],
  [{"name":"c","taskReferenceName":"c3","type":"SUB_WORKFLOW","permissive":true,"subWorkflowParam":{"name":"leaf"}}]]},
 {"name":"j","taskReferenceName":"j","type":"JOIN","joinOn":["c1","c2","c3"]},
 {"name":"a","taskReferenceName":"e","type":"SIMPLE"}]}`,
	}
}

// TestTreesUnderEveryVerb lets verbs loose on trees of executions at every point of the
// sweeps of others, and wants every agenda to drain and every execution to end once its
// tasks are done.
func TestTreesUnderEveryVerb(t *testing.T) {
	first, runs := seed.Of(t), seed.Runs(t, 40)
	for i := range runs {
		growTree(t, first+i)
		if t.Failed() {
			return
		}
	}
}

func growTree(t *testing.T, seed uint64) {
	c := newChaos(t, seed, &coverage{done: map[string]int{}, refused: map[command.Code]int{}})
	defer func() {
		if v := recover(); v != nil || t.Failed() {
			t.Logf("PAWL_SEED=%d PAWL_RUNS=1, index %d", seed, c.index)
			if v != nil {
				panic(v)
			}
		}
	}()
	c.define(treeDefinitions()...)
	c.taskType(`{"name":"a","retryCount":0}`)
	c.names = []string{"root", "mid", "leaf"}
	for range 60 + c.r.IntN(60) {
		e := &command.Entry{Work: [...]uint32{0, 1, 3, 20, command.MaxWork}[c.r.IntN(5)]}
		c.now += types.Millis(c.r.IntN(1500))
		for range 1 + c.r.IntN(4) {
			e.Commands = append(e.Commands, &command.Command{Body: c.treeCommand()})
		}
		c.note(e, c.apply(e))
	}
	c.harvest()
}

func (c *chaos) treeCommand() command.Body {
	switch x := c.r.IntN(20); {
	case x < 2 && len(c.execs) < 60 || len(c.execs) == 0:
		return &command.StartExecution{Name: c.names[c.r.IntN(2)]}
	case x < 12:
		status := types.TaskStatusCompleted
		if c.r.IntN(4) == 0 {
			status = types.TaskStatusFailed
		}
		return &command.UpdateTask{Task: c.task(), Status: status, Output: []byte(`{"n":1}`)}
	case x < 13:
		return &command.TerminateExecution{Exec: c.exec(), TriggerFailureWorkflow: true}
	case x < 14:
		return &command.PauseExecution{Exec: c.exec()}
	case x < 15:
		return &command.ResumeExecution{Exec: c.exec()}
	}
	return c.verbs()
}

// harvest finishes all tasks until nothing runs any more.
func (c *chaos) harvest() {
	for range 60 {
		c.tick(10_000)
		if n := c.a.Agenda.Len(); n > 0 {
			c.t.Fatalf("%d items are left in the agenda", n)
		}
		e := &command.Entry{Work: command.MaxWork}
		for _, x := range c.a.Executions.All() {
			if x.Status == types.Paused {
				e.Commands = append(e.Commands, &command.Command{Body: &command.ResumeExecution{Exec: x.ID}})
			}
		}
		for k := range c.a.OpenTasks.All() { // a WAIT may have been run again with an input that has no end
			if (k.TaskType == "a" || k.TaskType == "WAIT") && len(e.Commands) < command.MaxCommands {
				e.Commands = append(e.Commands, &command.Command{Body: &command.UpdateTask{Task: k.Task, Status: types.TaskStatusCompleted}})
			}
		}
		if len(e.Commands) == 0 {
			break
		}
		c.apply(e)
	}
	c.tick(0)
	for _, e := range c.a.Executions.All() {
		if !e.Status.Terminal() || e.Sweep != state.SweepNone || e.Gone {
			c.t.Fatalf("execution %s of %s is %s, sweep %d, parent %s: %q", e.ID, c.a.PlanOf(e).Name, e.Status, e.Sweep, e.Parent, c.table(e.ID))
		}
	}
	if err := verify.State(c.a, verify.Full); err != nil {
		c.t.Fatal(err)
	}
	if n := c.a.Held.Len() + c.a.Waits.Len() + c.a.Due.Len(); n > 0 {
		c.t.Fatalf("%d rows are left of executions that have all ended", n)
	}
}
