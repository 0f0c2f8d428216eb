package main

import (
	"os/exec"
	"testing"

	"github.com/conductor-sdk/conductor-go/sdk/client"
	"github.com/conductor-sdk/conductor-go/sdk/model"
	"github.com/conductor-sdk/conductor-go/sdk/workflow/executor"
)

func TestOrderIsChargedShippedAndClosed(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(exec.Command("pawl", "definition", "apply", "checkout.json").Run())
	api := client.NewAPIClientFromEnv()
	runner, err := work(api)
	must(err)
	defer runner.Shutdown("charge")

	workflows := executor.NewWorkflowExecutor(api)
	order := map[string]any{"order": "A1", "returnWithin": "14 days"}
	run, err := workflows.ExecuteWorkflow(&model.StartWorkflowRequest{Name: "checkout", Version: 1, Input: order}, "charge")
	must(err)
	must(workflows.UpdateTaskByRefName("shipped", run.WorkflowId, model.CompletedTask, map[string]any{"parcel": "P7"}))
	must(workflows.UpdateTaskByRefName("returns", run.WorkflowId, model.CompletedTask, map[string]any{})) // ends the timer early

	done, err := workflows.GetWorkflow(run.WorkflowId, false)
	must(err)
	if done.Status != model.CompletedWorkflow || done.Output["payment"] != "paid-A1" || done.Output["parcel"] != "P7" {
		t.Errorf("got %s with %v, want it paid and shipped", done.Status, done.Output)
	}
}
