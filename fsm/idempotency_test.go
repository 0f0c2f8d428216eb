package fsm

import (
	"fmt"
	"testing"

	"github.com/pawlhq/pawl/fsm/expr"
)

// holder returns the newest archived execution with a key.
func (o *outside) holder(key StartKey) (newest ExecID) {
	for id, k := range o.kept {
		if HasKey(k, key.Definition, key.Key) && id.Compare(newest) > 0 {
			newest = id
		}
	}
	return newest
}

// withEvidence returns a command as a node proposes it now.
func (o *outside) withEvidence(v View, b Body) *Command {
	c := &Command{Body: b}
	if key, ok := v.KeyToLookUp(b); ok {
		c.Outside = v.KeyEvidence(key, o.holder(key))
	}
	return c
}

// resolution returns the answer of the leader to the pending keys of a View.
func (o *outside) resolution(v View) *ResolveKeys {
	c := &ResolveKeys{At: v.Index()}
	for key := range v.PendingKeys() {
		c.Holders = append(c.Holders, KeyHolder{Key: key.Term(), Exec: o.holder(key)})
	}
	return c
}

func (w *twin) propose(o *outside, b Body) Result { return w.send(o.withEvidence(w.a.View(), b)) }

// serveLookups does the work of the leader and of the workers of RecallQueue until nothing waits.
func (w *twin) serveLookups(o *outside) {
	w.t.Helper()
	for range 4 {
		w.must(o.resolution(w.a.View()))
		l, ok := w.poll(RecallQueue)
		if !ok {
			continue
		}
		input, _ := expr.Get(l.Input, "input")
		q := request{in: input}
		key := StartKey{Definition: q.text("definition"), Key: q.text("key")}
		evidence := w.a.View().KeyEvidence(key, o.holder(key))
		if key.Key == "" {
			evidence.Holder, _ = ParseExecID(q.text("execution"))
		}
		if k := o.kept[evidence.Holder]; k == nil {
			evidence.Holder = ExecID{}
		} else if !q.flag("keyOnly", false) {
			w.recall(k)
		}
		w.must(&FinishJob{Task: l.Task, Lease: l.Lease, Result: LookupResult(evidence)})
	}
}

const keyedStart = `{"name":"ship","idempotencyKey":"k","idempotencyStrategy":"RETURN_EXISTING"}`

// starters are all the ways to start ship with the key k.
var starters = map[string]func(w *twin, o *outside){
	"call": func(w *twin, o *outside) {
		w.propose(o, &StartExecution{Name: "ship", Key: "k", Strategy: ReturnExisting})
	},
	"handler": func(w *twin, _ *outside) {
		w.do(&PutHandler{Source: []byte(`{"name":"h","event":"e","active":true,"actions":[{"action":"start_workflow","start_workflow":` + keyedStart + `}]}`)})
		w.must(&PublishEvent{Event: "e", ID: fmt.Sprint(w.index), Payload: []byte(`{}`)})
	},
	"schedule": func(w *twin, _ *outside) {
		w.must(&PutSchedule{Source: []byte(`{"name":"s","cronExpression":"@hourly","startWorkflowRequest":` + keyedStart + `}`)})
		x, _ := w.a.schedules.Get("s")
		w.must(&PlanSchedule{Name: "s", Revision: x.revision, Times: []Occurrence{{At: w.now + 1}}})
		w.tick(1)
	},
	"schedule by hand": func(w *twin, o *outside) {
		w.must(&PutSchedule{Source: []byte(`{"name":"s","cronExpression":"@hourly","startWorkflowRequest":` + keyedStart + `}`)})
		if rej := w.propose(o, &RunSchedule{Name: "s"}).Rejection; rej != nil {
			w.t.Fatal(rej)
		}
	},
	"START_WORKFLOW": func(w *twin, _ *outside) {
		w.must(&StartExecution{Definition: []byte(`{"name":"by","schemaVersion":2,"tasks":[
		 {"name":"s","taskReferenceName":"s","type":"START_WORKFLOW","inputParameters":{"startWorkflow":` + keyedStart + `}}]}`)})
	},
	"SUB_WORKFLOW": func(w *twin, _ *outside) {
		w.must(&StartExecution{Definition: []byte(`{"name":"by","schemaVersion":2,"tasks":[
		 {"name":"s","taskReferenceName":"s","type":"SUB_WORKFLOW","subWorkflowParam":` + keyedStart + `}]}`)})
	},
}

func TestEveryStartFindsAnArchivedKey(t *testing.T) {
	for name, start := range starters {
		t.Run(name, func(t *testing.T) {
			w, o := leavers(t)
			w.define(shipDefinition)
			id := w.finish(&StartExecution{Name: "ship", Key: "k"})
			w.archiveAll()
			copied := o.kept[id]
			start(w, o)
			w.serveLookups(o)
			v := w.a.View()
			if n := v.Count(0, "ship"); n != 0 || v.Count(Running, "")+v.Count(Failed, "")+w.a.undecided()+w.a.deferredRuns.Len() != 0 {
				t.Fatalf("got %d new executions, or the start failed or still waits", n)
			}
			if w.archiveAll(); o.kept[id] != copied {
				t.Error("the lookup archived the holder again")
			}

			evidence, _ := w.a.View().CopyEvidence(copied)
			w.send(&Command{Body: &DeleteExecution{Exec: id}, Outside: evidence})
			start(w, o)
			w.serveLookups(o)
			if n := w.a.View().Count(Running, "ship"); n != 1 {
				t.Errorf("got %d executions after the holder was deleted, want 1", n)
			}
			if err := w.a.Verify(Full); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestEvidenceFromBeforeTheHolderWasArchivedIsRefused(t *testing.T) {
	w, o := leavers(t)
	w.define(shipDefinition)
	id := w.finish(&StartExecution{Name: "ship", Key: "k"})
	key := StartKey{Definition: "ship", Key: "k"}
	stale := w.a.View().KeyEvidence(key, ExecID{})
	w.archiveAll()
	start := &StartExecution{Name: "ship", Key: "k", Strategy: ReturnExisting}
	if rej := w.send(&Command{Body: start, Outside: stale}).Rejection; !rej.unsearched() {
		t.Errorf("got %v, want the evidence refused", rej)
	}
	starters["handler"](w, o)
	w.must(&ResolveKeys{At: stale.At, Holders: []KeyHolder{{Key: key.Term()}}})
	if w.a.undecided() != 1 {
		t.Error("the handler acted on outdated evidence")
	}
	if got := w.propose(o, start).Exec; got != id {
		t.Errorf("got %s, want %s", got, id)
	}
}

func TestHandlerWaitsForAllItsKeysAndActsOnce(t *testing.T) {
	w, o := leavers(t)
	w.define(shipDefinition)
	w.finish(&StartExecution{Name: "ship", Key: "a"})
	w.finish(&StartExecution{Name: "ship", Key: "b"})
	w.archiveAll()
	action := `{"action":"start_workflow","start_workflow":{"name":"ship","idempotencyKey":%q,"idempotencyStrategy":"RETURN_EXISTING"}}`
	w.must(&PutHandler{Source: fmt.Appendf(nil, `{"name":"h","event":"e","active":true,"actions":[`+action+","+action+","+action+`]}`, "", "a", "b")})
	w.must(&PublishEvent{Event: "e", ID: "1", Payload: []byte(`{}`)})
	w.serveLookups(o)
	if n, records := w.a.View().Count(0, "ship"), w.a.handled.Len(); n != 1 || records != 3 || w.a.undecided() != 0 {
		t.Errorf("got %d executions and %d records, want 1 and 3", n, records)
	}
}

func TestRetryCannotShareAKeyWithARunningExecution(t *testing.T) {
	for _, archived := range []bool{false, true} {
		w, o := leavers(t)
		w.define(shipDefinition)
		start := &StartExecution{Name: "ship", Key: "k", Strategy: FailOnRunning}
		first := w.must(start).Exec
		w.must(&TerminateExecution{Exec: first})
		second := w.must(start).Exec
		if archived {
			w.archiveAll()
			w.recall(o.kept[first])
		}
		for _, again := range []Body{&RetryExecution{Exec: first}, &RestartExecution{Exec: first}, &RerunExecution{Exec: first}} {
			if rej := w.do(again).Rejection; rej == nil || rej.Code != AlreadyExists || rej.Exec != second {
				t.Errorf("archived %v, %T: got %v, want it refused for %s", archived, again, rej, second)
			}
		}
		w.must(&TerminateExecution{Exec: second})
		w.must(&RetryExecution{Exec: first})
		if rej := w.do(start).Rejection; rej == nil || rej.Exec != first {
			t.Errorf("archived %v: got %v, want a start refused while the retry runs", archived, rej)
		}
	}
}

func TestHolderOfASharedKeyDoesNotDependOnArchiving(t *testing.T) {
	w, o := leavers(t)
	w.define(shipDefinition)
	start := &StartExecution{Name: "ship", Key: "k", Strategy: FailOnRunning}
	older, newer := w.finish(start), w.finish(start)
	want := func(when string, id ExecID) {
		t.Helper()
		if got := w.propose(o, &StartExecution{Name: "ship", Key: "k", Strategy: ReturnExisting}); got.Exec != id {
			t.Errorf("%s: got %+v, want %s", when, got, id)
		}
	}
	want("both in State", newer)
	w.archiveAll()
	w.recall(o.kept[older])
	want("the older one loaded", newer)
	w.must(&AppendLogs{Task: TaskID{Exec: older, Serial: 1}, Lines: []LogLine{{Text: "late"}}})
	want("the older one unarchived", newer)
	w.recall(o.kept[newer])
	w.must(&DeleteExecution{Exec: newer})
	want("the newer one deleted", older)
}

func TestUpdateTaskStepFindsAnArchivedExecution(t *testing.T) {
	w, o := leavers(t)
	w.define(shipDefinition)
	id := w.finish(&StartExecution{Name: "ship"})
	w.archiveAll()
	by := w.must(&StartExecution{Definition: fmt.Appendf(nil, `{"name":"by","schemaVersion":2,"tasks":[{"name":"u","taskReferenceName":"u",
	 "type":"UPDATE_TASK","inputParameters":{"taskStatus":"COMPLETED","taskId":%q}}]}`, TaskID{Exec: id, Serial: 1})}).Exec
	w.serveLookups(o)
	if e := w.execution(by); e.Status != Completed {
		t.Errorf("got %s (%s), want it completed, as for a finished task in State", e.Status, e.Reason)
	}
}
