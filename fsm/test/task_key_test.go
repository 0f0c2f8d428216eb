package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
)

// keyLog checks each key against the keys that a test has seen before.
type keyLog struct {
	t    *testing.T
	seen map[string]string
}

func newKeyLog(t *testing.T) keyLog { return keyLog{t, map[string]string{}} }

// want checks that a lease has the key of a named step, and that no other step has this key.
func (k keyLog) want(step string, l command.Leased) command.Leased {
	k.t.Helper()
	key := l.Key.String()
	for other, theirs := range k.seen {
		if key == "" || (other == step) != (theirs == key) {
			k.t.Fatalf("%s has the key %q, and %s had %q", step, key, other, theirs)
		}
	}
	k.seen[step] = key
	return l
}

func (w *twin) failTask(l command.Leased) {
	w.t.Helper()
	w.must(&command.FailTask{Task: l.Task, Lease: l.Lease})
	w.tick(0)
}

func TestAttemptsShareAKeyUntilARerunOrRestart(t *testing.T) {
	w, keys := newTwin(t), newKeyLog(t)
	id := startPayment(w, `,"retryCount":1,"retryDelaySeconds":0`)
	first := keys.want("first run", w.mustPoll("pay"))
	const want = "55a8bb75-c555-8f77-b796-ca1115940589" // the derivation must never change
	if stored, _ := w.a.Tasks.Get(first.Task); first.Key.String() != want || stored.Rare != nil {
		t.Errorf("got the key %s and the stored state %v, want %s and nothing stored", first.Key, stored.Rare, want)
	}
	w.failTask(first)
	w.failTask(keys.want("first run", w.mustPoll("pay")))
	w.must(&command.RetryExecution{Exec: id})
	last := keys.want("first run", w.mustPoll("pay"))
	w.failTask(last)

	w.must(&command.RerunExecution{Exec: id, Task: last.Task})
	w.failTask(keys.want("rerun of the last attempt", w.mustPoll("pay")))
	for _, step := range []string{"rerun", "second rerun"} {
		w.must(&command.RerunExecution{Exec: id, Task: first.Task})
		w.failTask(keys.want(step, w.mustPoll("pay")))
		w.failTask(keys.want(step, w.mustPoll("pay")))
	}
	w.must(&command.RestartExecution{Exec: id})
	keys.want("restart", w.mustPoll("pay"))
}

func TestIterationsAndForkMembersHaveTheirOwnKeys(t *testing.T) {
	w, keys := newTwin(t), newKeyLog(t)
	w.define(`{"name":"each","tasks":[
		{"name":"loop","taskReferenceName":"loop","type":"DO_WHILE","evaluatorType":"value-param","loopCondition":"more","inputParameters":{"_items":[1,2],"more":true},"loopOver":[
			{"name":"fork","taskReferenceName":"fork","type":"FORK_JOIN_DYNAMIC","inputParameters":{"forkTaskName":"pay","forkTaskInputs":[{},{}]}},
			{"name":"join","taskReferenceName":"join","type":"JOIN"}]}]}`)
	w.start("each", `{}`)
	for _, step := range []string{"1a", "1b", "2a", "2b"} {
		w.complete(keys.want(step, w.mustPoll("pay")), `{}`)
	}
}

func TestRerunKeepsTheKeyOfAnInterruptedBranch(t *testing.T) {
	w, keys := newTwin(t), newKeyLog(t)
	w.define(`{"name":"both","tasks":[
		{"name":"fork","taskReferenceName":"fork","type":"FORK_JOIN","forkTasks":[[{"name":"pay","taskReferenceName":"pay"}],[{"name":"ship","taskReferenceName":"ship"}]]},
		{"name":"join","taskReferenceName":"join","type":"JOIN","joinOn":["pay","ship"]}]}`)
	id := w.start("both", `{}`)
	keys.want("pay", w.mustPoll("pay"))
	ship := keys.want("ship", w.mustPoll("ship"))
	w.must(&command.TerminateExecution{Exec: id})
	w.must(&command.RerunExecution{Exec: id, Task: ship.Task})
	keys.want("pay", w.mustPoll("pay"))
	keys.want("ship again", w.mustPoll("ship"))
}

func TestRestoresOfVersion12KeepOldKeysAndIssueDifferentNewOnes(t *testing.T) {
	original, keys := newTwin(t), newKeyLog(t)
	original.a.Version, original.b.Version = command.Version12, command.Version12
	original.must(&command.BeginTerm{Node: testNode, Seed: 1})
	original.taskType(`{"name":"pay","retryDelaySeconds":0}`)
	original.define(`{"name":"twice","tasks":[{"name":"pay","taskReferenceName":"a"},{"name":"pay","taskReferenceName":"b"}]}`)
	original.start("twice", `{}`)
	running := keys.want("a", original.mustPoll("pay"))

	for i, w := range original.withRestores() {
		name := "cluster " + command.Itoa(int64(i))
		w.failTask(running)
		w.complete(keys.want("a", w.mustPoll("pay")), `{}`)
		w.failTask(keys.want("b in "+name, w.mustPoll("pay")))
		keys.want("b in "+name, w.mustPoll("pay"))
	}
}

func TestKeysAndShortLeasesBeginWithTheUpgrade(t *testing.T) {
	w := newTwin(t)
	w.a.Version, w.b.Version = command.Version9, command.Version9
	startPayment(w, `,"retryDelaySeconds":0`)
	first := w.pollShort("pay", defaultLease)
	if first.Key.String() != "" || first.ResponseMillis != 3_600_000 {
		t.Errorf("got the key %q and %d ms before the upgrade, want no key and the response timeout", first.Key, first.ResponseMillis)
	}
	w.failTask(first)
	w.must(&command.RaiseVersion{To: command.Version10})
	for range 2 {
		l := w.mustPoll("pay")
		if l.Key.String() != first.Task.String() {
			t.Errorf("attempt %d: got the key %s, want %s", l.Retry+1, l.Key, first.Task)
		}
		w.failTask(l)
	}
}
