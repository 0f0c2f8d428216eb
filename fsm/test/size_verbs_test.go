package fsm_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// sized is a machine with one large execution: a dynamic fork of tasks, or of children
// with a task each. PAWL_TASKS and PAWL_CHILDREN say how wide; the log has what each verb
// costs.
type sized struct {
	*twin
	id   types.ExecID
	wide int
	tree bool
	cost cost
}

// cost is what the entries of one verb cost.
type cost struct {
	entries, records, most int // records changed by all of them, and by one at most
	took, longest          time.Duration
}

const (
	// sizedWork is the background work of an entry.
	sizedWork = state.Quantum
	// perUnit is how many records a unit of work changes at most: a task that is made, and
	// the one that it replaces, or a child and its task.
	perUnit = 2
	// perEntry is how many records an entry changes besides: those all else hangs on.
	perEntry = 16
	// smallSize is up to which width a second machine runs beside, and each entry is
	// looked at in full.
	smallSize = 5000
)

func newSized(t *testing.T, tree bool) *sized {
	z := &sized{twin: newTwin(t), tree: tree, wide: envInt(t, "PAWL_TASKS", 1500)}
	flow, member := "forked", `"forkTaskName":"a"`
	if tree {
		flow, member = "tree", `"forkTaskWorkflow":"kid"`
		z.wide = envInt(t, "PAWL_CHILDREN", 600)
	}
	z.define(`{"name":"kid","version":1,"schemaVersion":2,"tasks":[{"name":"a","taskReferenceName":"t","type":"SIMPLE"}]}`,
		`{"name":"`+flow+`","version":1,"schemaVersion":2,"tasks":[
 {"name":"f","taskReferenceName":"f","type":"FORK_JOIN_DYNAMIC","inputParameters":{`+member+`,"forkTaskInputs":"${workflow.input.i}"}},
 {"name":"j","taskReferenceName":"j","type":"JOIN"}]}`)
	z.taskType(`{"name":"a","retryCount":0}`)
	before := heapMiB()
	out := z.enter(&command.Entry{Work: sizedWork, Commands: []*command.Command{{Body: &command.StartExecution{Name: flow,
		Input: []byte(`{"i":[` + strings.TrimSuffix(strings.Repeat("{},", z.wide), ",") + `]}`)}}}})
	z.id = out.Results[0].Exec
	z.drain(nil)
	z.report("start")
	z.t.Logf("%.0f MiB, %.2f KiB for each of %d", heapMiB()-before, (heapMiB()-before)*1024/float64(z.wide), z.wide)
	z.wantOpen(z.wide)
	return z
}

// enter applies an entry to the machine, and to its twin if it is small, and holds it to
// the bound on what one entry changes.
func (z *sized) enter(e *command.Entry) *state.Applied {
	z.t.Helper()
	z.index++
	e.Time = z.now
	began := time.Now()
	apply.Begin(z.a, z.index, e)
	apply.Run(z.a, e)
	n := len(z.a.Tasks.Dirty()) + len(z.a.Tasks.Gone()) + len(z.a.Executions.Dirty()) + len(z.a.Executions.Gone())
	out := apply.Finish(z.a)
	took := time.Since(began)
	c := &z.cost
	c.entries, c.records, c.took = c.entries+1, c.records+n, c.took+took
	c.longest, c.most = max(c.longest, took), max(c.most, n)
	most := perEntry + perUnit*(int(e.Work)+min(state.MaxEntrySteps, state.MaxSteps*len(e.Commands))) + min(dispatch.MaxSkips, dispatch.MaxSkips*len(e.Offers)) + len(e.Offers)
	if n > most {
		z.t.Errorf("index %d: an entry changed %d records, at most %d are allowed", z.index, n, most)
	}
	if z.wide <= smallSize {
		apply.Entry(z.b, z.index, z.decode(e.AppendTo(nil)))
		if z.a.Digest() != z.b.Digest() {
			z.t.Fatalf("index %d: digests differ", z.index)
		}
		if err := verify.State(z.a, verify.Touched); err != nil {
			z.t.Fatalf("index %d: %v", z.index, err)
		}
	}
	return out
}

// drain applies entries until nothing is left to do. What readers see is looked at on the
// way, in a large machine now and then.
func (z *sized) drain(see func()) {
	z.t.Helper()
	every := 1 + z.wide/smallSize*16
	for n := 0; ; n++ {
		if see != nil && n%every == 0 {
			see()
		}
		if !z.enter(&command.Entry{Work: sizedWork}).More {
			return
		}
		if n > 10_000 {
			z.t.Fatal("the agenda never drains")
		}
	}
}

func (z *sized) report(what string) {
	c := z.cost
	z.t.Logf("%s: %d entries in %v, %.2f µs a record; the longest %v, with at most %d records", what, c.entries,
		c.took.Round(time.Millisecond), float64(c.took.Microseconds())/float64(max(1, c.records)), c.longest.Round(10*time.Microsecond), c.most)
	z.cost = cost{}
}

// verb gives a command alone, without any background work, and wants readers to see what
// it does from that entry on. Nothing may be left of it in the end.
func (z *sized) verb(body command.Body, see func()) {
	z.t.Helper()
	out := z.enter(&command.Entry{Commands: []*command.Command{{Body: body}}})
	if out.Results[0].Rejection != nil {
		z.t.Fatalf("%T: %v", body, out.Results[0].Rejection)
	}
	z.drain(see)
	z.report(fmt.Sprintf("%T", body))
	if see != nil {
		see()
	}
	if n := z.a.Agenda.Len() + z.a.Held.Len(); n > 0 {
		z.t.Fatalf("%T left %d rows of work", body, n)
	}
	if err := verify.State(z.a, verify.Full); err != nil {
		z.t.Fatalf("%T: %v", body, err)
	}
}

// shows wants the execution to have a status for every reader, and, if it is not to run,
// no task of it to be open.
func (z *sized) shows(status types.Status) func() {
	return func() {
		z.t.Helper()
		v := view.Snapshot(z.a)
		if e, ok := v.Execution(z.id); !ok || e.Status != status {
			z.t.Fatalf("index %d: shows as %s, want %s", z.index, e.Status, status)
		}
		if n := v.Count(status, ""); n < 1 {
			z.t.Fatalf("index %d: %d executions are found as %s", z.index, n, status)
		}
		if !status.Terminal() {
			return
		}
		for t := range v.Tasks(z.id, 0) {
			if !t.Status.Terminal() {
				z.t.Fatalf("index %d: task %s shows as %s", z.index, t.ID, t.Status)
			}
		}
		found, err := v.SearchTasks(view.Query{Where: "workflowId = '" + z.id.String() + "' AND status IN (SCHEDULED, IN_PROGRESS)", Count: true})
		if err != nil || len(found.Items) > 0 {
			z.t.Fatalf("index %d: a search finds %d open tasks, %v", z.index, len(found.Items), err)
		}
		if !z.tree {
			if out := z.enter(&command.Entry{Offers: z.offers(4)}); len(out.Grants) > 0 {
				z.t.Fatalf("index %d: a task of an execution that has ended was leased", z.index)
			}
		}
	}
}

func (z *sized) offers(n int) (out []command.Offer) {
	for range n {
		z.slot++
		out = append(out, command.Offer{Slot: command.Slot{Node: testNode, N: z.slot}, Queue: "a", Worker: "w"})
	}
	return out
}

// wantOpen wants so many tasks in the workers' queue, and for a tree as many children
// to run.
func (z *sized) wantOpen(n int) {
	z.t.Helper()
	v := view.Snapshot(z.a)
	if q, _ := v.Queue("a"); int(q.Ready) != n {
		z.t.Fatalf("%d tasks are ready, want %d", q.Ready, n)
	}
	if got := v.Count(types.Running, "kid"); z.tree && got != n {
		z.t.Fatalf("%d children run, want %d", got, n)
	}
}

// answer lets workers answer until nobody has anything to do.
func (z *sized) answer() {
	z.t.Helper()
	e := &command.Entry{Work: sizedWork, Offers: z.offers(64)}
	for {
		out := z.enter(e)
		if len(out.Grants) == 0 && !out.More {
			z.report("all tasks completed")
			return
		}
		e = &command.Entry{Work: sizedWork, Offers: z.offers(64)}
		for _, g := range out.Grants {
			e.Commands = append(e.Commands, &command.Command{Body: &command.CompleteTask{Task: g.Task, Lease: g.Lease, Output: []byte(`{"ok":true}`)}})
		}
	}
}

// finish lets workers answer, and wants every execution to have ended well then, apart
// from so many that a verb left behind.
func (z *sized) finish(left int) {
	z.t.Helper()
	z.answer()
	z.shows(types.Completed)()
	for _, x := range z.a.Executions.All() {
		if x.Status == types.Completed {
			continue
		}
		if left--; left < 0 || !x.Status.Terminal() {
			z.t.Fatalf("execution %s is %s", x.ID, x.Status)
		}
	}
	if n := z.a.OpenTasks.Len() + z.a.Ready.Len() + z.a.Leases.Len() + z.a.Waits.Len() + z.a.Agenda.Len() + z.a.Held.Len(); n > 0 {
		z.t.Fatalf("%d rows are left", n)
	}
	if err := verify.State(z.a, verify.Full); err != nil {
		z.t.Fatal(err)
	}
}

// child is the execution of a member.
func (z *sized) child(member int) types.ExecID {
	t, _ := view.Snapshot(z.a).Task(types.TaskID{Exec: z.id, Serial: uint32(member + 1)})
	return t.Child
}

// sizedVerbs are the verbs at size. Each begins with all tasks open.
var sizedVerbs = map[string]func(z *sized){
	"pause and resume": func(z *sized) {
		z.verb(&command.PauseExecution{Exec: z.id}, z.shows(types.Paused))
		z.wantOpen(z.wide)
		z.verb(&command.ResumeExecution{Exec: z.id}, z.shows(types.Running))
		z.finish(0)
	},
	"pause, answer and resume": func(z *sized) {
		z.verb(&command.PauseExecution{Exec: z.id}, z.shows(types.Paused))
		z.answer()
		z.shows(types.Paused)()
		z.verb(&command.ResumeExecution{Exec: z.id}, nil)
		z.finish(0)
	},
	"terminate and retry": func(z *sized) {
		z.verb(&command.TerminateExecution{Exec: z.id}, z.shows(types.Terminated))
		z.wantOpen(0)
		z.verb(&command.RetryExecution{Exec: z.id}, z.shows(types.Running))
		z.wantOpen(z.wide)
		if z.tree {
			z.finish(z.wide)
		} else {
			z.finish(0)
		}
	},
	"terminate and retry with children": func(z *sized) {
		z.verb(&command.TerminateExecution{Exec: z.id}, z.shows(types.Terminated))
		z.verb(&command.RetryExecution{Exec: z.id, ResumeSubworkflows: true}, z.shows(types.Running))
		z.wantOpen(z.wide)
		z.finish(0)
	},
	"fail and retry": func(z *sized) {
		at := &command.UpdateTask{Task: types.TaskID{Exec: z.id, Serial: uint32(z.wide / 2)}, Status: types.TaskStatusFailed}
		if z.tree {
			at.Task = types.TaskID{Exec: z.child(z.wide / 2), Serial: 1}
		}
		z.verb(at, z.shows(types.Failed))
		z.wantOpen(0)
		z.verb(&command.RetryExecution{Exec: at.Task.Exec}, z.shows(types.Running))
		z.wantOpen(z.wide)
		z.finish(0)
	},
	"terminate and rerun from a task": func(z *sized) {
		at := types.TaskID{Exec: z.id, Serial: uint32(z.wide / 2)}
		if z.tree {
			at = types.TaskID{Exec: z.child(z.wide / 2), Serial: 1}
		}
		z.verb(&command.TerminateExecution{Exec: z.id}, z.shows(types.Terminated))
		z.verb(&command.RerunExecution{Exec: z.id, Task: at}, z.shows(types.Running))
		z.wantOpen(z.wide)
		z.finish(0)
	},
	"terminate and rerun": func(z *sized) {
		z.verb(&command.TerminateExecution{Exec: z.id}, z.shows(types.Terminated))
		z.verb(&command.RerunExecution{Exec: z.id}, z.shows(types.Running))
		z.wantOpen(z.wide)
		if z.tree {
			z.finish(z.wide)
		} else {
			z.finish(0)
		}
	},
	"complete and restart": func(z *sized) {
		z.finish(0)
		z.verb(&command.RestartExecution{Exec: z.id}, z.shows(types.Running))
		z.wantOpen(z.wide)
		z.finish(0)
	},
	"delete": func(z *sized) {
		z.verb(&command.DeleteExecution{Exec: z.id, Force: true}, func() {
			v := view.Snapshot(z.a)
			if _, ok := v.Execution(z.id); ok || v.Count(0, "forked")+v.Count(0, "tree") > 0 {
				z.t.Fatal("an execution that was deleted is found")
			}
		})
		z.wantOpen(0)
		if n := z.a.Tasks.Len() + z.a.Executions.Len(); n > 0 && !z.tree {
			z.t.Fatalf("%d records are left", n)
		}
	},
}

func TestVerbsOnVeryManyOpenTasks(t *testing.T) {
	seed.SkipIfShort(t)
	for name, verbs := range sizedVerbs {
		t.Run(name, func(t *testing.T) { verbs(newSized(t, false)) })
	}
}

func TestVerbsOnVeryManyChildren(t *testing.T) {
	seed.SkipIfShort(t)
	for name, verbs := range sizedVerbs {
		t.Run(name, func(t *testing.T) { verbs(newSized(t, true)) })
	}
}
