package fsm_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// signalCell runs one cell of the table in docs/internals/messages.md. The receiver is the workflow r, and its wait is named ok.
type signalCell struct {
	*functionRun
	function, child bool
	parent          types.ExecID
}

const cellPayload = `{"approved":1}`

// signalWays send a signal, and report whether the sender saw a success.
var signalWays = map[string]func(*signalCell) bool{
	"Named":         func(c *signalCell) bool { return c.signal(c.id, "ok") },
	"Unnamed":       func(c *signalCell) bool { return c.signal(c.id, "") },
	"Via parent":    func(c *signalCell) bool { return c.signal(c.parent, "ok") },
	"To a function": func(c *signalCell) bool { return c.signal(c.id, "ok") },
	"Task update": func(c *signalCell) bool {
		return c.do(&command.UpdateTask{Exec: c.id, Ref: "ok", Status: types.TaskStatusCompleted, Output: []byte(cellPayload)}).Rejection == nil
	},
	"Event handler": func(c *signalCell) bool {
		c.must(&command.PutHandler{Source: fmt.Appendf(nil, `{"name":"h","event":"conductor:e","active":true,"actions":[{"action":"complete_task",
			"complete_task":{"workflowId":%q,"taskRefName":"ok","output":%s}}]}`, c.id, cellPayload)})
		c.must(&command.PublishEvent{Event: "conductor:e", ID: "1", Payload: []byte(`{}`)})
		c.settle()
		action := slices.Collect(view.Snapshot(c.a).Handled())[0]
		return action.Status == state.HandledCompleted && !strings.Contains(string(action.Output), `"error"`)
	},
	"UPDATE_TASK": func(c *signalCell) bool {
		c.define(workflow("sender", fmt.Sprintf(`{"name":"u","taskReferenceName":"u","type":"UPDATE_TASK",
			"inputParameters":{"workflowId":%q,"taskRefName":"ok","taskStatus":"COMPLETED","taskOutput":%s}}`, c.id, cellPayload)))
		sender := c.start("sender", `{}`)
		c.settle()
		return c.execution(sender).Status == types.Completed
	},
}

// signalStates bring a receiver into a state.
var signalStates = map[string]func(*signalCell){
	"Its input is being validated": func(c *signalCell) {
		c.child = true // the input of a client is validated before the start
		c.launch(`"inputSchema":{"name":"i","type":"JSON","data":{"type":"object"}},`, keepingWait(""))
	},
	"Queued by a policy":                     func(c *signalCell) { c.queued(func() { c.ordinary() }) },
	"Queued, and the wait is its first step": func(c *signalCell) { c.queued(func() { c.launch("", keepingWait("")) }) },
	"Queued after a retry":                   func(c *signalCell) { c.ordinary().terminate(); c.requeue(&command.RetryExecution{Exec: c.id}) },
	"Queued after a retry of the wait": func(c *signalCell) {
		c.ordinary().proceed().terminate()
		c.requeue(&command.RetryExecution{Exec: c.id})
	},
	"Queued after a rerun": func(c *signalCell) {
		c.ordinary().proceed().terminate()
		c.requeue(&command.RerunExecution{Exec: c.id})
	},
	"Queued after a rerun from the wait": func(c *signalCell) {
		c.ordinary().proceed()
		wait := c.must(&command.Signal{Exec: c.id, Ref: "ok"}).Task
		c.terminate().requeue(&command.RerunExecution{Exec: c.id, Task: wait})
	},
	"Queued after a restart": func(c *signalCell) {
		c.ordinary().proceed().terminate()
		c.requeue(&command.RestartExecution{Exec: c.id})
	},
	"Running an earlier step": func(c *signalCell) { c.ordinary() },
	"Paused before the wait":  func(c *signalCell) { c.ordinary(); c.must(&command.PauseExecution{Exec: c.id}) },
	"Resolving the time zone of the wait": func(c *signalCell) {
		c.launch("", keepingWait(`"inputParameters":{"until":"2099-01-31 18:30 Europe/Oslo"},`))
	},
	"Waiting":                       func(c *signalCell) { c.ordinary().proceed() },
	"Paused while waiting":          func(c *signalCell) { c.ordinary().proceed(); c.must(&command.PauseExecution{Exec: c.id}) },
	"Past the wait":                 func(c *signalCell) { c.ordinary().proceed(); c.must(&command.Signal{Exec: c.id, Ref: "ok"}) },
	"In another branch of a SWITCH": func(c *signalCell) { c.launch("", switchStep("no", keepingWait(""))) },
	"Compensating a JSON step":      func(c *signalCell) { c.launch("", undoable("a"), keepingWait("")).failNext("a") },
	"Finished":                      func(c *signalCell) { c.ordinary().terminate() },
}

// switchStep returns a SWITCH that runs the steps if the choice is yes.
func switchStep(choice string, steps ...string) string {
	return fmt.Sprintf(`{"name":"sw","taskReferenceName":"sw","type":"SWITCH","evaluatorType":"value-param","expression":"x",
		"inputParameters":{"x":%q},"decisionCases":{"yes":[%s],"no":[%s]}}`, choice, strings.Join(steps, ","), plainStep("other"))
}

func (c *signalCell) signal(id types.ExecID, ref string) bool {
	return c.do(&command.Signal{Exec: id, Ref: ref, Output: []byte(cellPayload)}).Rejection == nil
}

func (c *signalCell) launch(members string, steps ...string) *signalCell {
	source := workflowWith("r", members, append(steps, plainStep("last"))...)
	if c.function {
		source = functionWith("r", 1, members)
	}
	if c.child {
		g := c.startSaga(source, workflow("parent", childStep("c", "r")))
		c.parent, c.id = g.id, g.child("c").id
	} else {
		c.id = c.startSaga(source).id
	}
	return c
}

func (c *signalCell) ordinary() *signalCell { return c.launch("", plainStep("a"), keepingWait("")) }

func (c *signalCell) terminate() *signalCell {
	c.must(&command.TerminateExecution{Exec: c.id})
	c.settle()
	return c
}

func (c *signalCell) requeue(b command.Body) { c.queued(func() { c.must(b) }) }

func (c *signalCell) queued(begin func()) {
	policyRig{c.twin}.policy(`"workflows":["r"],"concurrency":0`)
	begin()
	if c.settle(); !c.execution(c.id).Parked {
		c.t.Fatal("the execution is not queued")
	}
}

// proceed removes every obstacle, and runs the receiver up to its wait.
func (c *signalCell) proceed() *signalCell {
	for check := range view.Snapshot(c.a).SchemaChecks() {
		c.must(&command.AnswerSchemaCheck{Exec: c.id, Serial: check.Serial, Proof: command.Proof{Sum: check.Sum}})
	}
	if x := c.execution(c.id); x.Parked {
		policyRig{c.twin}.policy(`"workflows":["r"],"concurrency":1`)
	} else if x.Status == types.Paused {
		c.must(&command.ResumeExecution{Exec: c.id})
	}
	c.settle()
	if l, ok := c.poll(def.TimeQueue); ok {
		c.must(&command.FinishJob{Task: l.Task, Lease: l.Lease, Result: []byte("4073563800000")})
	}
	if l, ok := c.poll("a"); ok {
		c.complete(l, `{}`)
	}
	if l, ok := c.poll("r.v1"); ok {
		c.lease = l
	}
	if c.function {
		ref := "ok"
		if _, called := view.Snapshot(c.a).NewestTask(c.id, ref); called {
			ref = "ok__2"
		}
		c.call(command.Call{Kind: def.CallSignal, Name: "ok", Ref: ref})
	}
	return c
}

// result returns the word of the table for the current location of the signal.
func (c *signalCell) result() string {
	v := view.Snapshot(c.a)
	for _, ref := range []string{"ok", "ok__2"} {
		id, _ := v.NewestTask(c.id, ref)
		if x, _ := v.Task(id); x.Status == types.TaskStatusCompleted && strings.Contains(string(x.Output), `"approved":1`) {
			return "delivered"
		}
	}
	if c.execution(c.id).Messages > 0 {
		return "kept"
	}
	return "rejected"
}

func TestEveryCellOfTheSignalTable(t *testing.T) {
	page, err := os.ReadFile("../../docs/internals/messages.md")
	if err != nil {
		t.Fatal(err)
	}
	_, results, _ := strings.Cut(string(page), "## Results")
	var rows [][]string
	for line := range strings.Lines(results) {
		if strings.HasPrefix(line, "| ") {
			rows = append(rows, strings.Split(strings.Trim(line, "| \r\n"), " | "))
		}
	}
	if len(rows) != len(signalStates)+1 || slices.ContainsFunc(rows, func(row []string) bool { return len(row) != len(signalWays)+1 }) {
		t.Fatalf("got the table %q, want %d states and %d ways", rows, len(signalStates), len(signalWays))
	}
	for _, row := range rows[1:] {
		for i, way := range rows[0][1:] {
			if want := row[i+1]; want != "n/a" || way != "To a function" {
				t.Run(row[0]+"/"+way, func(t *testing.T) { runSignalCell(t, row[0], way, want) })
			}
		}
	}
}

func runSignalCell(t *testing.T, state, way, want string) {
	if signalStates[state] == nil || signalWays[way] == nil {
		t.Fatal("the test does not know this state or this way")
	}
	c := &signalCell{functionRun: &functionRun{twin: newTwin(t)}, function: way == "To a function", child: way == "Via parent"}
	signalStates[state](c)
	if accepted := signalWays[way](c); c.result() != want || accepted != (want != "rejected") {
		t.Fatalf("got %s, and the sender's success is %v; want %s", c.result(), accepted, want)
	}
	if want == "kept" && c.proceed().result() != "delivered" {
		t.Errorf("the wait has not received the kept signal: %q", c.table(c.id))
	}
}

func TestSignalIsKeptForABranchThatCanStillRun(t *testing.T) {
	later := plainStep("a") + "," + plainStep("b") + "," + keepingWait("")
	for _, steps := range []string{
		switchStep("yes", later),
		switchStep("yes", plainStep("x"), parallel(later)),
		plainStep("x") + "," + switchStep("no", later),
		`{"name":"l","taskReferenceName":"l","type":"DO_WHILE","loopCondition":"true","loopOver":[` + switchStep("no", later) + `]}`,
	} {
		g := startSaga(t, workflow("s", steps))
		g.wantKept(approval(g.id, 1))
	}
	g := startSaga(t, workflow("s", switchStep("no", parallel(later))))
	wantRejected(t, g.do(approval(g.id, 1)), command.NothingWaits, "its branch was not taken")
	g = startSaga(t, workflow("s", switchStep("no", later)))
	g.must(&command.JumpTo{Exec: g.id, Ref: "b"})
	g.wantKept(approval(g.id, 1))
}
