package fsm

import "testing"

const approvalStep = `{"name":"ok","taskReferenceName":"ok","type":"WAIT","pawl":{"keepSignals":true}}`

func TestKeptSignalReachesTheChildThatReplacesAFailedOne(t *testing.T) {
	for _, child := range []string{"approval", "middle"} {
		g := startSaga(t, workflow("approval", plainStep("a"), approvalStep), workflow("middle", childStep("m", "approval")),
			workflow("s", `{"name":"c","taskReferenceName":"c","type":"SUB_WORKFLOW","retryCount":1,"subWorkflowParam":{"name":"`+child+`"}}`))
		g.must(&Signal{Exec: g.id, Ref: "ok", Output: []byte(`{"by":"ann"}`)})
		g.failNext("a")
		g.tick(60_000)
		g.failNext("a")
		g.must(&RetryExecution{Exec: g.id})
		g.succeed("a")
		g.wantStatus(Completed, `"by":"ann"`)

		g.must(&RestartExecution{Exec: g.id}) // the signal is used once
		g.succeed("a")
		g.wantStatus(Running, "")
	}
}

func TestRerunWithOtherInputDiscardsKeptSignals(t *testing.T) {
	for _, steps := range []string{plainStep("a") + "," + approvalStep, childStep("c", "approval")} {
		g := startSaga(t, workflow("approval", plainStep("a"), approvalStep), workflow("s", steps))
		g.must(&Signal{Exec: g.id, Ref: "ok", Output: []byte(`{"amount":5}`)})
		g.failNext("a")
		g.must(&RerunExecution{Exec: g.id, WorkflowInput: []byte(`{"amount":5000}`)})
		g.wantTraced("1 kept signal was sent for the earlier input")
		g.must(&Signal{Exec: g.id, Ref: "ok", Output: []byte(`{"amount":5000}`)})
		g.succeed("a")
		g.wantStatus(Completed, `"amount":5000`)
	}
}
