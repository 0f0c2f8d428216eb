package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/trigger"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// holder returns the newest archived execution that a key finds.
func (o *outside) holder(v view.View, key state.StartKey) (newest types.ExecID) {
	for id, k := range o.kept {
		if archive.HasKey(k, key.Definition, key.Key) && id.Compare(newest) > 0 {
			newest = id
		}
	}
	if newest.IsZero() && strings.HasSuffix(key.Key, `"`) {
		newest, _ = v.ArchivedHolder(o, key)
	}
	return newest
}

// withEvidence returns a command as a node proposes it now.
func (o *outside) withEvidence(v view.View, b command.Body) *command.Command {
	c := &command.Command{Body: b}
	if key, ok := v.KeyToLookUp(b); ok {
		c.Outside = v.KeyEvidence(key, o.holder(v, key))
	}
	return c
}

// resolution returns the answer of the leader to the pending keys of a View.
func (o *outside) resolution(v view.View) *command.ResolveKeys {
	c := &command.ResolveKeys{At: v.Index()}
	for key := range v.PendingKeys() {
		c.Holders = append(c.Holders, command.KeyHolder{Key: key.Term(), Exec: o.holder(v, key)})
	}
	return c
}

func (w *twin) propose(o *outside, b command.Body) command.Result {
	return w.send(o.withEvidence(view.Snapshot(w.a), b))
}

// serveLookups does the work of the leader and of the workers of RecallQueue until nothing waits.
func (w *twin) serveLookups(o *outside) {
	w.t.Helper()
	for range 4 {
		w.must(o.resolution(view.Snapshot(w.a)))
		l, ok := w.poll(command.RecallQueue)
		if !ok {
			continue
		}
		input, _ := expr.Get(l.Input, "input")
		q := command.ObjectReader{In: input}
		key := state.StartKey{Definition: q.Text("definition"), Key: q.Text("key")}
		evidence := view.Snapshot(w.a).KeyEvidence(key, o.holder(view.Snapshot(w.a), key))
		if key.Key == "" {
			evidence.Holder, _ = types.ParseExecID(q.Text("execution"))
		}
		if k := o.kept[evidence.Holder]; k == nil {
			evidence.Holder = types.ExecID{}
		} else if !q.Flag("keyOnly", false) {
			w.recall(k)
		}
		w.must(&command.FinishJob{Task: l.Task, Lease: l.Lease, Result: view.LookupResult(evidence)})
	}
}

const keyedStart = `{"name":"ship","idempotencyKey":"k","idempotencyStrategy":"RETURN_EXISTING"}`

// starters are all the ways to start ship with the key k.
var starters = map[string]func(w *twin, o *outside){
	"call": func(w *twin, o *outside) {
		w.propose(o, &command.StartExecution{Name: "ship", Key: "k", Strategy: command.ReturnExisting})
	},
	"handler": func(w *twin, _ *outside) {
		w.do(&command.PutHandler{Source: []byte(`{"name":"h","event":"e","active":true,"actions":[{"action":"start_workflow","start_workflow":` + keyedStart + `}]}`)})
		w.must(&command.PublishEvent{Event: "e", ID: fmt.Sprint(w.index), Payload: []byte(`{}`)})
	},
	"schedule": func(w *twin, _ *outside) {
		w.must(&command.PutSchedule{Source: []byte(`{"name":"s","cronExpression":"@hourly","startWorkflowRequest":` + keyedStart + `}`)})
		x, _ := w.a.Schedules.Get("s")
		w.must(&command.PlanSchedule{Name: "s", Revision: x.Revision, Times: []command.Occurrence{{At: w.now + 1}}})
		w.tick(1)
	},
	"schedule by hand": func(w *twin, o *outside) {
		w.must(&command.PutSchedule{Source: []byte(`{"name":"s","cronExpression":"@hourly","startWorkflowRequest":` + keyedStart + `}`)})
		if rej := w.propose(o, &command.RunSchedule{Name: "s"}).Rejection; rej != nil {
			w.t.Fatal(rej)
		}
	},
	"START_WORKFLOW": func(w *twin, _ *outside) {
		w.must(&command.StartExecution{Definition: []byte(`{"name":"by","schemaVersion":2,"tasks":[
		 {"name":"s","taskReferenceName":"s","type":"START_WORKFLOW","inputParameters":{"startWorkflow":` + keyedStart + `}}]}`)})
	},
	"SUB_WORKFLOW": func(w *twin, _ *outside) {
		w.must(&command.StartExecution{Definition: []byte(`{"name":"by","schemaVersion":2,"tasks":[
		 {"name":"s","taskReferenceName":"s","type":"SUB_WORKFLOW","subWorkflowParam":` + keyedStart + `}]}`)})
	},
}

func TestEveryStartFindsAnArchivedKey(t *testing.T) {
	for name, start := range starters {
		t.Run(name, func(t *testing.T) {
			w, o := leavers(t)
			w.define(shipDefinition)
			id := w.finish(&command.StartExecution{Name: "ship", Key: "k"})
			w.archiveAll()
			copied := o.kept[id]
			start(w, o)
			w.serveLookups(o)
			v := view.Snapshot(w.a)
			if n := v.Count(0, "ship"); n != 0 || v.Count(types.Running, "")+v.Count(types.Failed, "")+trigger.Undecided(w.a)+w.a.DeferredRuns.Len() != 0 {
				t.Fatalf("got %d new executions, or the start failed or still waits", n)
			}
			if w.archiveAll(); o.kept[id] != copied {
				t.Error("the lookup archived the holder again")
			}

			evidence, _ := view.Snapshot(w.a).CopyEvidence(copied)
			w.send(&command.Command{Body: &command.DeleteExecution{Exec: id}, Outside: evidence})
			start(w, o)
			w.serveLookups(o)
			if n := view.Snapshot(w.a).Count(types.Running, "ship"); n != 1 {
				t.Errorf("got %d executions after the holder was deleted, want 1", n)
			}
			if err := verify.State(w.a, verify.Full); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestEvidenceFromBeforeTheHolderWasArchivedIsRefused(t *testing.T) {
	w, o := leavers(t)
	w.define(shipDefinition)
	id := w.finish(&command.StartExecution{Name: "ship", Key: "k"})
	key := state.StartKey{Definition: "ship", Key: "k"}
	stale := view.Snapshot(w.a).KeyEvidence(key, types.ExecID{})
	w.archiveAll()
	start := &command.StartExecution{Name: "ship", Key: "k", Strategy: command.ReturnExisting}
	if rej := w.send(&command.Command{Body: start, Outside: stale}).Rejection; !rej.Unsearched() {
		t.Errorf("got %v, want the evidence refused", rej)
	}
	starters["handler"](w, o)
	w.must(&command.ResolveKeys{At: stale.At, Holders: []command.KeyHolder{{Key: key.Term()}}})
	if trigger.Undecided(w.a) != 1 {
		t.Error("the handler acted on outdated evidence")
	}
	if got := w.propose(o, start).Exec; got != id {
		t.Errorf("got %s, want %s", got, id)
	}
}

func TestHandlerWaitsForAllItsKeysAndActsOnce(t *testing.T) {
	w, o := leavers(t)
	w.define(shipDefinition)
	w.finish(&command.StartExecution{Name: "ship", Key: "a"})
	w.finish(&command.StartExecution{Name: "ship", Key: "b"})
	w.archiveAll()
	action := `{"action":"start_workflow","start_workflow":{"name":"ship","idempotencyKey":%q,"idempotencyStrategy":"RETURN_EXISTING"}}`
	w.must(&command.PutHandler{Source: fmt.Appendf(nil, `{"name":"h","event":"e","active":true,"actions":[`+action+","+action+","+action+`]}`, "", "a", "b")})
	w.must(&command.PublishEvent{Event: "e", ID: "1", Payload: []byte(`{}`)})
	w.serveLookups(o)
	if n, records := view.Snapshot(w.a).Count(0, "ship"), w.a.Handled.Len(); n != 1 || records != 3 || trigger.Undecided(w.a) != 0 {
		t.Errorf("got %d executions and %d records, want 1 and 3", n, records)
	}
}

func TestRetryCannotShareAKeyWithARunningExecution(t *testing.T) {
	for _, archived := range []bool{false, true} {
		w, o := leavers(t)
		w.define(shipDefinition)
		start := &command.StartExecution{Name: "ship", Key: "k", Strategy: command.FailOnRunning}
		first := w.must(start).Exec
		w.must(&command.TerminateExecution{Exec: first})
		second := w.must(start).Exec
		if archived {
			w.archiveAll()
			w.recall(o.kept[first])
		}
		for _, again := range []command.Body{&command.RetryExecution{Exec: first}, &command.RestartExecution{Exec: first}, &command.RerunExecution{Exec: first}} {
			if rej := w.do(again).Rejection; rej == nil || rej.Code != command.AlreadyExists || rej.Exec != second {
				t.Errorf("archived %v, %T: got %v, want it refused for %s", archived, again, rej, second)
			}
		}
		w.must(&command.TerminateExecution{Exec: second})
		w.must(&command.RetryExecution{Exec: first})
		if rej := w.do(start).Rejection; rej == nil || rej.Exec != first {
			t.Errorf("archived %v: got %v, want a start refused while the retry runs", archived, rej)
		}
	}
}

func TestHolderOfASharedKeyDoesNotDependOnArchiving(t *testing.T) {
	w, o := leavers(t)
	w.define(shipDefinition)
	start := &command.StartExecution{Name: "ship", Key: "k", Strategy: command.FailOnRunning}
	older, newer := w.finish(start), w.finish(start)
	want := func(when string, id types.ExecID) {
		t.Helper()
		if got := w.propose(o, &command.StartExecution{Name: "ship", Key: "k", Strategy: command.ReturnExisting}); got.Exec != id {
			t.Errorf("%s: got %+v, want %s", when, got, id)
		}
	}
	want("both in State", newer)
	w.archiveAll()
	w.recall(o.kept[older])
	want("the older one loaded", newer)
	w.must(&command.AppendLogs{Task: types.TaskID{Exec: older, Serial: 1}, Lines: []command.LogLine{{Text: "late"}}})
	want("the older one unarchived", newer)
	w.recall(o.kept[newer])
	w.must(&command.DeleteExecution{Exec: newer})
	want("the newer one deleted", older)
}

func TestUpdateTaskStepFindsAnArchivedExecution(t *testing.T) {
	w, o := leavers(t)
	w.define(shipDefinition)
	id := w.finish(&command.StartExecution{Name: "ship"})
	w.archiveAll()
	by := w.must(&command.StartExecution{Definition: fmt.Appendf(nil, `{"name":"by","schemaVersion":2,"tasks":[{"name":"u","taskReferenceName":"u",
	 "type":"UPDATE_TASK","inputParameters":{"taskStatus":"COMPLETED","taskId":%q}}]}`, types.TaskID{Exec: id, Serial: 1})}).Exec
	w.serveLookups(o)
	if e := w.execution(by); e.Status != types.Completed {
		t.Errorf("got %s (%s), want it completed, as for a finished task in State", e.Status, e.Reason)
	}
}
