package main

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/operate"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/sdk"
)

func TestRollbackOfAFunctionIsReportedAndCanBeCompleted(t *testing.T) {
	d := newDesk(t)
	w := pawl.NewWorker(d.cluster.Client)
	w.Add(pawl.NewFunction("pay", func(_ *pawl.Context, in map[string]any) (map[string]any, error) { return in, nil }))
	d.cluster.Work(w)
	d.until("worker list", "pay.v1")
	second := string(def.FunctionDefinition("pay", 2))
	d.want(0, "definition apply "+write(t, "masked.json", `{"maskedFields":["card"],`+second[1:]))
	d.want(0, "definition apply "+write(t, "bare.json", second), "the function keeps its current value")

	d.want(operate.ExitWarnings, "doctor", "starts by name wait for version 2, but workers serve version 1")
	testwait.Until(t, "a start prints a warning", func() bool {
		r := d.want(0, "execution start pay")
		d.vars["id"] = strings.TrimSpace(r.out)
		return strings.Contains(r.errs, "only a lower version has workers")
	})
	d.until("execution why $id", "rolling-back")

	d.want(0, "definition delete pay --version 2")
	d.want(0, "execution upgrade --version 1 --query 'workflowType = pay AND version = 2 AND status = RUNNING'")
	d.untilStatus("$id", "COMPLETED")
	d.lacks(`execution start pay --wait --input '{"card":"visa"}'`, "visa")
}

func TestDoctorListsGrantsThatAllowEveryJob(t *testing.T) {
	d := newSecureDesk(t)
	for _, account := range []string{"all --role starter", "dev --role developer", "few --role starter --only 'job:mail*'", "jobs --role starter --only 'job:*'"} {
		d.want(0, "account create "+account)
	}
	d.want(operate.ExitWarnings, "doctor -o json", `workflow: account:all (starter), account:jobs (starter)"`)
}

func TestCancelOfATerminatedSagaReportsThatNothingRuns(t *testing.T) {
	d := newDesk(t)
	d.want(0, "definition apply "+write(t, "saga.json", `{"name":"saga","tasks":[
		{"name":"a","taskReferenceName":"a","pawl":{"compensation":{"name":"undo"}}},{"name":"b","taskReferenceName":"b"}]}`))
	d.vars["id"] = strings.TrimSpace(d.want(0, "execution start saga").out)
	d.want(0, "task update --execution $id --ref a --status COMPLETED")
	d.want(0, "execution terminate $id")
	for _, args := range []string{"$id", "$id --dry-run", "--query 'workflowType = saga'", "--force --query 'workflowType = saga'"} {
		if r := d.want(0, "execution cancel "+args, "pawl execution compensate"); !strings.Contains(r.out, "already terminated") {
			t.Errorf("cancel %s: got %q, want already terminated", args, r.out)
		}
	}
}
