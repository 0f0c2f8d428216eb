package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/types"
)

const approvalStep = `{"name":"ok","taskReferenceName":"ok","type":"WAIT","pawl":{"keepSignals":true}}`

func TestKeptSignalReachesTheChildThatReplacesAFailedOne(t *testing.T) {
	for _, child := range []string{"approval", "middle"} {
		g := startSaga(t, workflow("approval", plainStep("a"), approvalStep), workflow("middle", childStep("m", "approval")),
			workflow("s", `{"name":"c","taskReferenceName":"c","type":"SUB_WORKFLOW","retryCount":1,"subWorkflowParam":{"name":"`+child+`"}}`))
		g.must(&command.Signal{Exec: g.id, Ref: "ok", Output: []byte(`{"by":"ann"}`)})
		g.failNext("a")
		g.tick(60_000)
		g.failNext("a")
		g.must(&command.RetryExecution{Exec: g.id})
		g.succeed("a")
		g.wantStatus(types.Completed, `"by":"ann"`)

		g.must(&command.RestartExecution{Exec: g.id}) // the signal is used once
		g.succeed("a")
		g.wantStatus(types.Running, "")
	}
}

func TestRerunWithOtherInputDiscardsKeptSignals(t *testing.T) {
	for _, steps := range []string{plainStep("a") + "," + approvalStep, childStep("c", "approval")} {
		g := startSaga(t, workflow("approval", plainStep("a"), approvalStep), workflow("s", steps))
		g.must(&command.Signal{Exec: g.id, Ref: "ok", Output: []byte(`{"amount":5}`)})
		g.failNext("a")
		g.must(&command.RerunExecution{Exec: g.id, WorkflowInput: []byte(`{"amount":5000}`)})
		g.wantTraced("1 kept signal was sent for the earlier input")
		g.must(&command.Signal{Exec: g.id, Ref: "ok", Output: []byte(`{"amount":5000}`)})
		g.succeed("a")
		g.wantStatus(types.Completed, `"amount":5000`)
	}
}
