package main

import (
	"os"
	"strings"
	"testing"
)

// newSagaDesk has a failed execution of a workflow with a failure workflow and an unread message.
func newSagaDesk(t *testing.T, failureWorkflow string, warnings ...string) *desk {
	d := newDesk(t)
	source := "---\n{name: saga, failureWorkflow: " + failureWorkflow + ", tasks: [{name: charge, taskReferenceName: pay}]}"
	if err := os.WriteFile("saga.yaml", []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	d.want(0, "definition apply saga.yaml", warnings...)
	d.document("execution start saga")
	d.want(0, "execution message $executionId --body {}")
	d.want(0, failPay)
	return d
}

const failPay = "task update --execution $executionId --ref pay --status FAILED"

func TestScriptsAreWarnedOfTheFailureWorkflowWithoutAQuestion(t *testing.T) {
	d := newSagaDesk(t, "waits")
	const warning = `warning: failure workflow "waits"`
	d.want(0, "execution get $executionId --messages", "started failure workflow", "1 unread", "message     ")
	d.want(0, "execution why $executionId", "1 unread message", `Failure workflow "waits"`)
	d.want(0, "execution retry $executionId --dry-run", warning)
	d.want(0, "execution restart --query def=saga --dry-run", warning)
	d.want(0, "execution retry $executionId", warning, "retried")
}

func TestMisspelledFailureWorkflowIsReported(t *testing.T) {
	const missing = `workflow "wiats" is not registered`
	d := newSagaDesk(t, "wiats", "warning: saga: failureWorkflow: "+missing)
	d.want(0, "execution get $executionId", "the failure workflow did not start: "+missing)
	if r := inProcess(t.Context(), "doctor"); !strings.Contains(r.out, "definition saga: failureWorkflow: "+missing) {
		t.Errorf("doctor: got %s%s, want a finding", r.out, r.errs)
	}
}
