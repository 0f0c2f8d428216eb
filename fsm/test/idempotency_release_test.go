package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

func (w *twin) wantKeyKept(start *command.StartExecution, want bool) {
	w.t.Helper()
	if got := w.must(start); got.Repeated != want {
		w.t.Errorf("got %+v, want Repeated to be %t", got, want)
	}
}

func TestRequestThatMayHaveHadAnEffectKeepsItsKey(t *testing.T) {
	for _, returned := range []bool{false, true} {
		c := startCart(newTwin(t))
		request := repeatableStart("cart.add", "read", `{"key":"k"}`)
		c.must(request)
		if c.receive("add"); returned {
			c.report(command.AdvanceFunction{Notes: noteOn("add", command.NoteAccepted)})
			c.report(command.AdvanceFunction{Drops: []string{"add"}})
		}
		c.must(&command.TerminateExecution{Exec: c.id})
		c.wantKeyKept(request, true)

		starter := repeatableStart("cart.add", "starter", `{"key":"k","start":{}}`)
		c.must(starter)
		leaseCart(c.twin).report(command.AdvanceFunction{Then: command.ThenFail})
		c.wantKeyKept(starter, true)
	}
}

func TestInvalidRequestSaysThatItsKeyStaysUsed(t *testing.T) {
	c := startCart(newTwin(t))
	starter := c.must(repeatableStart("cart.add", "starter", `{"key":"other","start":{}}`)).Exec
	started := leaseCart(c.twin)
	started.receive("add")
	started.report(command.AdvanceFunction{Notes: noteOn("add", command.NoteRejectedSignal)})
	c.wantOutcome(starter, types.Failed, "with a new key")
}

func TestDeadlockedMethodReleasesItsKey(t *testing.T) {
	w := newEntityRig(newTwin(t))
	call := entityChild("a")
	call.Key = "k"
	w.hold("a").report(command.AdvanceFunction{Calls: []command.Call{call}})
	w.wantKeyKept(repeatableStart("E.m", "k", string(call.Input)), false)
}

func TestRejectedInputReleasesItsKeyOnlyBeforeAnyWork(t *testing.T) {
	rejected := command.AdvanceFunction{Then: command.ThenFail, InputRejected: true}
	for _, name := range []string{"f", "E.m"} {
		w := newEntityRig(newTwin(t))
		start, queue := repeatableStart(name, "k", `{"entityKey":"a"}`), command.Queue(name+".v1")
		refused := w.must(start).Exec
		w.leaseFrom(queue).report(rejected)
		w.wantKeyKept(start, false)
		f := w.leaseFrom(queue)
		f.report(command.AdvanceFunction{Then: command.ThenFail, Reason: "BadRequest: from the code"})
		w.wantKeyKept(start, true)
		wantRejected(t, w.do(&command.RestartExecution{Exec: refused}), command.AlreadyExists, "now has its execution key")
		w.must(&command.RestartExecution{Exec: f.id})
		w.leaseFrom(queue).report(rejected)
		w.wantKeyKept(start, true)
	}
}

func TestRetryOfASenderJoinsTheRequestThatHasTakenItsKey(t *testing.T) {
	f := newCallerRun(t)
	request := repeatableStart("cart.add", "click", `{"key":"k"}`)
	f.record(command.Call{Kind: def.CallChild, Ref: "add", Name: request.Name, Key: request.Key, Input: request.Input})
	f.wantResult("add", state.CallFailed, "NotRunning")
	f.report(command.AdvanceFunction{Then: command.ThenFail, Cause: "add"})
	c := startCart(f.twin)
	id := f.must(request).Exec
	c.receive("add")
	c.report(command.AdvanceFunction{Calls: replyTo(id, `{"result":7}`)})
	f.must(&command.RetryExecution{Exec: f.id})
	f.wantResult("add", state.CallCompleted, "7")
}
