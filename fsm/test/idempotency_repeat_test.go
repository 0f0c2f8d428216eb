package fsm_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

func repeatableStart(name, key, input string) *command.StartExecution {
	return &command.StartExecution{Name: name, Key: key, Input: []byte(input), Strategy: command.ReturnExisting}
}

func (w *twin) loadIfArchived(o *outside, id types.ExecID) {
	if _, ok := w.a.Find(id); !ok {
		w.recall(o.kept[id])
	}
}

// startLikeANode adds the evidence to a start, and loads the holder of its key only if State asks for it.
func (w *twin) startLikeANode(o *outside, start *command.StartExecution) command.Result {
	c := o.withEvidence(view.Snapshot(w.a), start)
	if k := o.kept[c.Outside.Holder]; k != nil {
		c.Outside.Differs, _ = view.Snapshot(w.a).DiffersFromHolder(start, k)
	}
	if res := w.send(c); !res.Rejection.Unsearched() {
		return res
	}
	w.loadIfArchived(o, c.Outside.Holder)
	return w.send(c)
}

func (w *twin) wantBodyMismatch(b command.Body, want command.BodyMismatch) {
	w.t.Helper()
	if got := w.must(b); got.Mismatch != want || !got.Repeated && !got.Ignored {
		w.t.Errorf("got %+v, want a repeat with the mismatch %d", got, want)
	}
}

func (w *twin) wantListedKinds(id types.ExecID, want ...state.Uncertainty) {
	w.t.Helper()
	if got := w.execution(id).Uncertain.Newest; !slices.EqualFunc(got, want, func(c state.UncertainCall, k state.Uncertainty) bool { return c.Kind == k }) {
		w.t.Errorf("got %+v, want the kinds %v", got, want)
	}
}

func TestRepeatedStartIsComparedWithTheInputThatWasSent(t *testing.T) {
	w := newTwin(t)
	w.define(`{"name":"w","inputTemplate":{"d":1},"maskedFields":["pin"],"tasks":[{"name":"h","taskReferenceName":"h","type":"WAIT"}]}`)
	large := `"text":"` + strings.Repeat("x", 2*state.LargePayload) + `"`
	original := repeatableStart("w", "k", `{"pin":5,`+large+`}`)
	id := w.must(original).Exec
	for _, same := range []string{` "pin" : 5.0`, `"d":1,"pin":5`, `"\u0070in":5,"pawl.types":{"/pin":"x"}`} {
		w.wantBodyMismatch(repeatableStart("w", "k", `{`+large+`,`+same+`}`), 0)
	}
	w.wantListedKinds(id)
	other := &command.Command{RequestID: command.RequestID{1}, Body: repeatableStart("w", "k", `{"pin":"***",`+large+`}`)}
	for range 2 {
		if got := w.send(other); got.Mismatch != command.MismatchIgnored || view.StartWarning(other.Body, got) == "" {
			t.Errorf("got %+v, want an ignored input with a warning", got)
		}
	}
	w.must(&command.TerminateExecution{Exec: id})
	w.must(&command.RerunExecution{Exec: id, WorkflowInput: []byte(`{"pin":6}`)})
	w.wantBodyMismatch(original, 0)
	w.wantBodyMismatch(repeatableStart("w", "k", `{"pin":6}`), 0)
	w.wantBodyMismatch(repeatableStart("w", "k", `{"pin":7}`), command.MismatchIgnored)
	w.wantListedKinds(id, state.IgnoredRepeat)
}

func TestStrictFunctionRefusesAnotherInputBeforeAndAfterItsFirstRound(t *testing.T) {
	w := newTwin(t)
	w.must(&command.RegisterFunction{Name: "cart", Version: 1, Protocol: 2, Strict: true})
	original, other := repeatableStart("cart", "k", `{"n":1}`), repeatableStart("cart", "k", `{"n":2}`)
	id := w.must(original).Exec
	w.wantBodyMismatch(other, command.MismatchRefused)
	leaseCart(w).report(command.AdvanceFunction{Then: command.ThenContinue, Payload: other.Input})
	w.wantBodyMismatch(original, 0)
	w.wantBodyMismatch(other, command.MismatchRefused)
	w.must(registerCart())
	w.wantBodyMismatch(other, command.MismatchIgnored)
	w.wantListedKinds(id, state.RefusedRepeat, state.IgnoredRepeat)
}

func TestBodiesThatAnEarlierVersionDiscardedAreNotCompared(t *testing.T) {
	w := newTwin(t)
	w.a.Version, w.b.Version = command.Version17, command.Version17
	c := startCart(w)
	signal := &command.Signal{Exec: c.id, Ref: "s", Key: "k", Output: []byte(`{"n":1}`)}
	c.must(signal)
	c.report(command.AdvanceFunction{Then: command.ThenContinue, Payload: []byte(`{"n":2}`)})
	w.a.Version, w.b.Version = command.Version18, command.Version18
	w.wantBodyMismatch(signal, 0)
	w.wantBodyMismatch(repeatableStart("cart", "k", `{}`), 0)
}

func TestKeyedSignalWithAnotherPayloadIsListedOrRefused(t *testing.T) {
	f := newCallerRun(t)
	id := f.start("cart", `{}`)
	signal := func(payload string) *command.Signal {
		return &command.Signal{Exec: id, Ref: "s", Key: "k", Output: []byte(payload)}
	}
	send := func(ref string) {
		f.record(command.Call{Kind: def.CallSend, Ref: ref, Name: "s", Key: "k", Input: []byte(`{"id":"` + id.String() + `","payload":{}}`)})
	}
	f.must(signal(`{"a":1,"b":2}`))
	f.wantBodyMismatch(signal(`{"b":2, "a":1}`), 0)
	f.wantBodyMismatch(signal(`{}`), command.MismatchIgnored)
	send("ignored")
	f.must(&command.RegisterFunction{Name: "cart", Version: 1, Protocol: 2, Strict: true})
	f.wantBodyMismatch(signal(`{}`), command.MismatchRefused)
	send("refused")
	f.wantResult("refused", state.CallFailed, "another input")
	f.wantListedKinds(f.id, state.DifferentInput)
	f.wantListedKinds(id, state.IgnoredRepeat, state.RefusedRepeat)
}

func TestUnreadCallbackIsListedUntilARetryReopensIt(t *testing.T) {
	c := startCallback(newTwin(t))
	c.must(c.post)
	c.failStep(c.step, true)
	c.report(command.AdvanceFunction{Drops: []string{"callback"}, Then: command.ThenFail, Cause: "submit"})
	c.wantListedKinds(c.id, state.UnreadCallback)
	c.must(&command.RetryExecution{Exec: c.id})
	c.wantListedKinds(c.id)
}

func TestRepeatOfATriggeredStartNeedsNoMetadata(t *testing.T) {
	c := startCart(newTwin(t))
	c.must(&command.PutHandler{Source: []byte(`{"name":"h","event":"e","active":true,"actions":[{"action":"start_workflow",
		"start_workflow":{"name":"cart.add","idempotencyKey":"1","input":{"key":"k"}}}]}`)})
	c.must(&command.PublishEvent{Event: "e", ID: "1", Payload: []byte(`{}`)})
	c.wantBodyMismatch(repeatableStart("cart.add", "1", `{"key":"k"}`), 0)
}

func TestRefusedRepeatDoesNotBeginAStagedExecution(t *testing.T) {
	w := newEntityRig(newTwin(t))
	w.must(&command.RegisterFunction{Name: "f", Version: 1, Protocol: 2, Strict: true})
	w.hold("a").report(command.AdvanceFunction{Strict: true, Calls: []command.Call{{Kind: def.CallStart, Ref: "f", Name: "f", Key: "k"}}})
	w.wantBodyMismatch(repeatableStart("f", "k", `{"n":1}`), command.MismatchRefused)
	w.wantEmptyQueue("f.v1")
}
