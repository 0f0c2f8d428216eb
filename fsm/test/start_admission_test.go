package fsm_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

const (
	inputX       = `{"k":"x"}`
	stepS        = `{"name":"s","taskReferenceName":"s","retryCount":0}`
	startsS      = `"type":"START_WORKFLOW","inputParameters":{"startWorkflow":{"name":"s","input":{"k":"x"}}}`
	callsS       = `"type":"SUB_WORKFLOW","subWorkflowParam":{"name":"s"},"inputParameters":{"k":"x"}`
	stepB        = `{"name":"b","taskReferenceName":"b"}`
	admissionKey = `"workflows":["a","s","ancestor"],"key":"${workflow.input.k}",`
)

// workflow registers or replaces a definition. Workflow s has the input schema "in", once that is registered.
func (w policyRig) workflow(name, members string, steps ...string) {
	w.t.Helper()
	if name == "s" {
		members += `"inputSchema":{"name":"in"},`
	}
	w.must(&command.PutDefinition{Overwrite: true, Source: fmt.Appendf(nil, `{"name":%q,"version":1,"schemaVersion":2,%s"tasks":[%s]}`, name, members, strings.Join(steps, ","))})
}

func stepWith(ref, members string) string {
	return fmt.Sprintf(`{"name":%q,"taskReferenceName":%q,%s}`, ref, ref, members)
}

func terminalFailure(l command.Leased) command.Body {
	return &command.FailTask{Task: l.Task, Lease: l.Lease, Terminal: true}
}

// failedRun starts a workflow, and fails the next task of a queue.
func (w policyRig) failedRun(name, key string, q command.Queue) (types.ExecID, types.TaskID) {
	id, l := w.startKey(name, key), w.mustPoll(q)
	w.must(terminalFailure(l))
	return id, l.Task
}

// afterStepB starts a workflow, and returns the command that lets it reach a step.
func (w policyRig) afterStepB(name, step string) command.Body {
	w.workflow(name, "", stepB, step)
	w.startKey(name, "x")
	l := w.mustPoll("b")
	return &command.CompleteTask{Task: l.Task, Lease: l.Lease}
}

// beforeCompensation starts a workflow, and returns the command that starts its compensation.
func (w policyRig) beforeCompensation(name, compensation string) (types.ExecID, command.Body) {
	w.workflow(name, "", stepWith("b", `"pawl":{"compensation":{`+compensation+`}}`))
	return w.startKey(name, "x"), terminalFailure(w.mustPoll("b"))
}

// functionReport starts a function, and returns a report for its lease.
func (w policyRig) functionReport(name, key string, c command.AdvanceFunction) command.Body {
	w.workflow(name, "", fmt.Sprintf(`{"name":"%s.v1","taskReferenceName":%q,"type":%q}`, name, def.FunctionRef, def.FunctionType))
	w.startKey(name, key)
	l := w.mustPoll(command.Queue(name + ".v1"))
	c.Task, c.Lease = l.Task, l.Lease
	return &c
}

// prepareWay returns the command that lets workflow s run with the key x in one of the manual's ways.
func (w policyRig) prepareWay(way string) command.Body {
	w.workflow("s", "", stepS)
	key := map[bool]string{true: "y", false: "x"}[strings.HasSuffix(way, "new key")]
	switch way {
	case "Start":
		return &command.StartExecution{Name: "s", Input: []byte(inputX)}
	case "Job":
		return &command.StartExecution{Definition: def.JobDefinition("s"), Input: []byte(inputX)}
	case "Schedule":
		w.must(&command.PutSchedule{Source: []byte(`{"name":"s","cronExpression":"@daily","startWorkflowRequest":{"name":"s","input":{"k":"x"}}}`)})
		return &command.RunSchedule{Name: "s"}
	case "Event handler":
		w.must(&command.PutHandler{Source: []byte(`{"name":"h","event":"shop:e","active":true,"actions":[{"action":"start_workflow","start_workflow":{"name":"s","input":{"k":"x"}}}]}`)})
		return &command.PublishEvent{Event: "shop:e", ID: "1"}
	case "START_WORKFLOW":
		return w.afterStepB("outer", stepWith("c", startsS))
	case "Sub-workflow":
		return w.afterStepB("outer", stepWith("c", callsS))
	case "Child with its ancestor's key":
		return w.afterStepB("ancestor", stepWith("c", callsS))
	case "Detached start":
		return w.functionReport("outer", key, command.AdvanceFunction{Calls: []command.Call{{Kind: def.CallStart, Ref: "s", Name: "s", Input: []byte(inputX)}}})
	case "Child of a function":
		return w.functionReport("outer", key, command.AdvanceFunction{Calls: []command.Call{{Kind: def.CallChild, Ref: "s", Name: "s", Input: []byte(inputX)}}})
	case "Failure workflow":
		w.workflow("outer", `"failureWorkflow":"s",`, stepB)
		w.startKey("outer", key)
		return terminalFailure(w.mustPoll("b"))
	case "continue_with, same key", "continue_with, new key":
		return w.functionReport("s", key, command.AdvanceFunction{Then: command.ThenContinue, Payload: []byte(inputX)})
	case "Upgrade with new input, same key", "Upgrade with new input, new key":
		return &command.UpgradeExecution{Exec: w.startKey("s", key), Input: []byte(inputX)}
	case "Sub-workflow of a compensation":
		_, failure := w.beforeCompensation("outer", `"name":"c",`+callsS)
		return failure
	case "START_WORKFLOW of a compensation":
		w.workflow("undo", "", stepWith("c", startsS))
		_, failure := w.beforeCompensation("outer", `"name":"c","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"undo"}`)
		return failure
	}
	return w.prepareResumption(way)
}

func (w policyRig) prepareResumption(way string) command.Body {
	switch way {
	case "Retry", "Restart", "Rerun from a task":
		id, task := w.failedRun("s", "x", "s")
		return map[string]command.Body{"Retry": &command.RetryExecution{Exec: id}, "Restart": &command.RestartExecution{Exec: id}, "Rerun from a task": &command.RerunExecution{Exec: id, Task: task}}[way]
	case "Rerun with new input":
		id, _ := w.failedRun("s", "y", "s")
		return &command.RerunExecution{Exec: id, WorkflowInput: []byte(inputX)}
	case "Parent of a retried child":
		w.workflow("inner", "", stepS)
		w.workflow("s", "", stepWith("c", `"type":"SUB_WORKFLOW","subWorkflowParam":{"name":"inner"}`))
		_, task := w.failedRun("s", "x", "s")
		return &command.RetryExecution{Exec: task.Exec}
	case "Child of a retried parent":
		w.workflow("outer", "", stepWith("c", callsS))
		id, _ := w.failedRun("outer", "x", "s")
		return &command.RetryExecution{Exec: id, ResumeSubworkflows: true}
	case "Resume of a queued execution":
		w.policy(admissionKey + `"concurrency":0`)
		return &command.ResumeExecution{Exec: w.must(&command.PauseExecution{Exec: w.startKey("s", "x")}).Exec}
	case "Resume of a running execution":
		done := w.afterStepB("s", stepS).(*command.CompleteTask)
		w.must(&command.PauseExecution{Exec: done.Task.Exec})
		w.must(done)
		return &command.ResumeExecution{Exec: done.Task.Exec}
	case "pawl execution compensate":
		id, failure := w.beforeCompensation("s", `"name":"s"`)
		w.must(failure)
		w.must(terminalFailure(w.mustPoll("s")))
		return &command.CompensateExecution{Exec: id}
	}
	w.t.Fatalf("the manual lists the unknown way %q", way)
	return nil
}

// exhaust applies a rule, and uses up the key x with executions of workflow a.
func (w policyRig) exhaust(rule string) (others []types.ExecID) {
	switch rule {
	case "Input schema":
		w.policy(admissionKey + `"concurrency":9`)
		w.must(&command.PutSchema{Source: []byte(`{"name":"in","version":1,"type":"JSON","data":{"required":["n"]}}`)})
	case "Hold":
		w.policy(admissionKey + `"concurrency":9`)
		w.must(&command.HoldKey{Policy: "p", Key: "x", Millis: 5000})
	case "rate":
		w.policy(admissionKey + `"rate":{"limit":1,"seconds":5}`)
		others = append(others, w.startKey("a", "x"))
	case "debounce":
		w.policy(admissionKey + `"debounce":{"seconds":5}`)
		others = append(others, w.startKey("a", "x"))
	default:
		w.policy(admissionKey + fmt.Sprintf(`"concurrency":1,"onLimit":%q`, strings.Replace(rule, "concurrency", "QUEUE", 1)))
		if w.key("x").Running == 0 {
			others = append(others, w.startKey("a", "x"))
		}
		if rule == "KEEP_NEWEST" {
			others = append(others, w.startKey("a", "x"))
		}
	}
	return others
}

// requireN stands in for the schema engine, which runs outside the state machine.
func requireN(_ *def.Schema, payload []byte) ([]command.Problem, error) {
	if strings.Contains(string(payload), `"n":`) {
		return nil, nil
	}
	return []command.Problem{{Path: "n", Message: "is required"}}, nil
}

// doProven applies a command with its schema proof, as a node does.
func (w policyRig) doProven(b command.Body) command.Result {
	c, err := view.Snapshot(w.a).Prove(&command.Command{Body: b}, requireN)
	if err != nil {
		return command.Result{Rejection: err.(*command.Rejection)}
	}
	return w.apply(&command.Entry{Work: command.MaxWork, Commands: []*command.Command{c}}).Results[0]
}

// admissionResult applies a command, and returns the manual's word for its effect.
func (w policyRig) admissionResult(b command.Body, others []types.ExecID) string {
	if rej := w.doProven(b).Rejection; rej != nil {
		if rej.Code != command.Exhausted && rej.Field != "input" {
			return rej.Error()
		}
		return "rejected"
	}
	for check := range view.Snapshot(w.a).SchemaChecks() {
		answer, _ := check.Answer(requireN)
		w.wantStatus(w.must(answer).Exec, types.Failed)
		return "fails"
	}
	runs := func() bool { return len(w.leaseAll("s", 1))+len(w.leaseAll("s.v1", 1)) > 0 }
	result := "waits"
	for _, id := range others {
		if e := w.execution(id); !e.SupersededBy.IsZero() {
			result = "supersedes"
		} else if e.Status == types.Terminated {
			result = "cancels"
		}
	}
	if result == "waits" && runs() {
		return "runs"
	}
	if result == "waits" && w.key("x").Waiting == 0 {
		return "rejected"
	}
	for _, id := range others {
		w.must(&command.TerminateExecution{Exec: id})
	}
	if w.tick(5000); !runs() {
		return "never runs"
	}
	return result
}

func TestEveryWayToStartFollowsTheManual(t *testing.T) {
	page, err := os.ReadFile("../../docs/internals/policies.md")
	_, table, found := strings.Cut(strings.ReplaceAll(string(page), "`", ""), "\n| Way ")
	if !found {
		t.Fatalf("found no table in the manual: %v", err)
	}
	table, _, _ = strings.Cut(table, "\n\n")
	lines := strings.Split(table, "\n")
	cells := func(line string) []string { return strings.Split(strings.Trim(line, "| "), " | ") }
	for _, line := range lines[2:] {
		row := cells(line)
		for i, rule := range cells(lines[0]) {
			t.Run(row[0]+"/"+rule, func(t *testing.T) {
				w := newPolicyRig(t)
				if got := w.admissionResult(w.prepareWay(row[0]), w.exhaust(rule)); got != row[i+1] {
					t.Errorf("got %q, want %q", got, row[i+1])
				}
				if err := verify.State(w.a, verify.Full); err != nil {
					t.Error(err)
				}
			})
		}
	}
}
