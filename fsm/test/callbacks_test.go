package fsm_test

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/types"
)

func TestRetryNowEndsOnlyRetryDelays(t *testing.T) {
	w := newTwin(t)
	w.taskType(`{"name":"child","retryDelaySeconds":300}`)
	w.define(`{"name":"inner","tasks":[{"name":"inner","taskReferenceName":"i"}]}`,
		`{"name":"all","tasks":[{"name":"f","taskReferenceName":"f","type":"FORK_JOIN","forkTasks":[
		[{"name":"pay","taskReferenceName":"pay"}],[{"name":"mail","taskReferenceName":"mail"}],
		[{"name":"remind","taskReferenceName":"remind","startDelay":900}],[{"name":"poll","taskReferenceName":"poll"}],
		[{"name":"child","taskReferenceName":"c","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"inner"}}]]},
		{"name":"j","taskReferenceName":"j","type":"JOIN","joinOn":["pay","mail","remind","poll","c"]}]}`)
	id := w.start("all", `{}`)
	w.failTask(w.mustPoll("pay"))
	w.failTask(w.mustPoll("mail"))
	l := w.mustPoll("poll")
	w.must(&command.ProgressTask{Task: l.Task, Lease: l.Lease, CallbackSeconds: 900})
	l = w.mustPoll("inner")
	w.must(&command.FailTask{Task: l.Task, Lease: l.Lease, Terminal: true})
	wantReady := func(want string) {
		t.Helper()
		w.tick(0)
		var got []string
		for _, q := range []command.Queue{"pay", "mail", "remind", "poll", "inner"} {
			if _, ok := w.poll(q); ok {
				got = append(got, string(q))
			}
		}
		if strings.Join(got, " ") != want {
			t.Fatalf("got the ready tasks %q, want %q", got, want)
		}
	}
	wantReady("")
	wantRejected(t, w.do(&command.RetryExecution{Exec: id}), command.Conflict, "retry-now")
	w.must(&command.Bulk{Verb: command.BulkResetCallbacks, IDs: []types.ExecID{id}, RetriesOnly: true, TaskType: "mail"})
	wantReady("mail")
	w.must(&command.ResetCallbacks{Exec: id, RetriesOnly: true})
	wantReady("pay inner")
	w.must(&command.ResetCallbacks{Exec: id})
	wantReady("remind poll")
}

func TestRetryNowReachesStepsAndStalledFunctions(t *testing.T) {
	f := newFunctionRun(t)
	f.failStep(f.call(localStep("pay"))[0], false)
	f.failTask(f.lease)
	for _, q := range []command.Queue{"pay", f.lease.Queue} {
		if _, ok := f.poll(q); ok {
			t.Fatalf("queue %s has a task before its retry delay is over", q)
		}
	}
	f.must(&command.ResetCallbacks{Exec: f.id, RetriesOnly: true})
	f.mustPoll("pay")
	f.resume()
}

func TestRetryNowNeedsAnUpgradedCluster(t *testing.T) {
	id := types.ExecID{Hi: 1}
	for _, b := range []command.Body{&command.ResetCallbacks{Exec: id, RetriesOnly: true}, &command.Bulk{Verb: command.BulkResetCallbacks, IDs: []types.ExecID{id}, RetriesOnly: true}} {
		if got := command.RequiredFeature(b).Since; got != command.RetryNow {
			t.Errorf("%T: got the version %d, want %d", b, got, command.RetryNow)
		}
		wantRejected(t, apply.Entry(apply.BlankState(1), 1, &command.Entry{Commands: []*command.Command{{Body: b}}}).Results[0], command.Conflict, "until all nodes are upgraded")
	}
}
