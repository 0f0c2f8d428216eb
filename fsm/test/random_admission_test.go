package fsm_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// TestRandomAdmissionsAlwaysFinish applies random operations to trees of executions that compete for two keys.
// Afterwards, every execution must finish while the policy stays in force.
func TestRandomAdmissionsAlwaysFinish(t *testing.T) {
	first := seed.Of(t)
	seeds := []uint64{
		14387858584491228198, 14387858584491228777, // a deadlock through the barrier of a compensating execution
		13201080811639981362, // a deadlock after a borrower has inherited its permit
		14387858584491228623, // an interrupted compensation runs again during a repair
	}
	for i := range seed.Runs(t, 10) {
		seeds = append(seeds, first+i)
	}
	for _, n := range seeds {
		t.Run(fmt.Sprint("PAWL_SEED=", n), func(t *testing.T) {
			w, r := newPolicyRig(t), rand.New(rand.NewPCG(n, 0))
			w.restoreEvery = 50
			const call = `"type":"SUB_WORKFLOW","subWorkflowParam":{"name":%q},"inputParameters":{"n":"${workflow.input.m}","m":"${workflow.input.n}"}`
			w.must(&command.RegisterFunction{Name: "f", Version: 1})
			w.workflow("s", "", append([]string{stepB}, forkOf(2, fmt.Sprintf(call, "b"))...)...)
			w.workflow("top", "", forkOf(2, fmt.Sprintf(call, "s"))...)
			w.workflow("saga", "", stepWith("b", `"pawl":{"compensation":{"name":"c",`+fmt.Sprintf(call, "b")+`}}`), stepWith("c", fmt.Sprintf(call, "f")))
			w.policy(`"workflows":["b","f","s","saga","top"],"key":"${workflow.input.n}","concurrency":1`)
			for range 200 {
				b := w.randomAdmissionCommand(r)
				w.now += types.Millis(r.IntN(400))
				w.apply(&command.Entry{Work: []uint32{0, 3, command.MaxWork, command.MaxWork}[r.IntN(4)], Commands: []*command.Command{{Body: b}}})
				if err := cmp.Or(verify.Parked(w.a), verify.Policies(w.a)); err != nil {
					t.Fatalf("index %d, %T: %v", w.index, b, err)
				}
			}
			w.finishAll()
		})
	}
}

func (w policyRig) randomAdmissionCommand(r *rand.Rand) command.Body {
	names, input := []string{"b", "f", "s", "saga", "top"}, fmt.Appendf(nil, `{"n":%d,"m":%d}`, r.IntN(2), r.IntN(2))
	var ids []types.ExecID
	for id := range w.a.Executions.All() {
		ids = append(ids, id)
	}
	switch n := r.IntN(40); {
	case n < 3 || ids == nil:
		return &command.StartExecution{Name: names[r.IntN(len(names))], Input: input}
	case n == 3:
		return &command.PutPolicy{Source: randomStartPolicy(r, "p", names)}
	case n < 14:
		if l, ok := w.poll("b"); ok {
			return []command.Body{terminalFailure(l), &command.CompleteTask{Task: l.Task, Lease: l.Lease}}[min(1, r.IntN(3))]
		}
	case n < 18:
		if l, ok := w.poll("f.v1"); ok {
			c := []command.AdvanceFunction{{Then: command.ThenReturn}, {Then: command.ThenContinue, Payload: input},
				{Then: command.ThenSuspend, Calls: []command.Call{{Kind: def.CallChild, Ref: "s", Name: "s", Input: input}}}}[r.IntN(3)]
			c.Task, c.Lease = l.Task, l.Lease
			return &c
		}
	}
	id := ids[r.IntN(len(ids))]
	operations := []command.Body{&command.PauseExecution{Exec: id}, &command.ResumeExecution{Exec: id}, &command.ResumeExecution{Exec: id}, &command.TerminateExecution{Exec: id},
		&command.CancelExecution{Exec: id, Force: r.IntN(2) == 0}, &command.UpgradeExecution{Exec: id, Input: input}}
	if e, _ := w.a.Executions.Get(id); e.Status.Terminal() {
		operations = []command.Body{&command.RetryExecution{Exec: id}, &command.RetryExecution{Exec: id, ResumeSubworkflows: true}, &command.RestartExecution{Exec: id}, &command.CompensateExecution{Exec: id},
			&command.RerunExecution{Exec: id, Task: types.TaskID{Exec: id, Serial: 1 + r.Uint32N(e.NextSerial)}, WorkflowInput: input}}
	}
	return operations[r.IntN(len(operations))]
}

// finishAll resumes all executions and completes their tasks, until none is open.
func (w policyRig) finishAll() {
	var open []types.ExecID
	for range 300 {
		open = nil
		for id, e := range w.a.Executions.All() {
			if !e.Status.Terminal() {
				open = append(open, id)
			}
		}
		if open == nil {
			return
		}
		w.must(&command.Bulk{Verb: command.BulkResume, IDs: open})
		w.completeAll("b")
		for _, l := range w.leaseAll("f.v1", 10) {
			w.do(&command.AdvanceFunction{Task: l.Task, Lease: l.Lease, Then: command.ThenReturn})
		}
		w.tick(10_000)
	}
	for _, id := range open {
		x, _ := view.Snapshot(w.a).ExplainExecution(id)
		w.t.Errorf("execution %s has not finished: %+v", id, x.Reasons)
	}
}
