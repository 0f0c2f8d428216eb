package fsm

import (
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/def"
)

func repeatableStart(name, key, input string) *StartExecution {
	return &StartExecution{Name: name, Key: key, Input: []byte(input), Strategy: ReturnExisting}
}

func (w *twin) loadIfArchived(o *outside, id ExecID) {
	if _, ok := w.a.find(id); !ok {
		w.recall(o.kept[id])
	}
}

// startLikeANode adds the evidence to a start, and loads the holder of its key only if State asks for it.
func (w *twin) startLikeANode(o *outside, start *StartExecution) Result {
	c := o.withEvidence(w.a.View(), start)
	if k := o.kept[c.Outside.Holder]; k != nil {
		c.Outside.Differs, _ = w.a.View().DiffersFromHolder(start, k)
	}
	if res := w.send(c); !res.Rejection.unsearched() {
		return res
	}
	w.loadIfArchived(o, c.Outside.Holder)
	return w.send(c)
}

func (w *twin) wantBodyMismatch(b Body, want BodyMismatch) {
	w.t.Helper()
	if got := w.must(b); got.Mismatch != want || !got.Repeated && !got.Ignored {
		w.t.Errorf("got %+v, want a repeat with the mismatch %d", got, want)
	}
}

func (w *twin) wantListedKinds(id ExecID, want ...Uncertainty) {
	w.t.Helper()
	if got := w.execution(id).Uncertain.Newest; !slices.EqualFunc(got, want, func(c UncertainCall, k Uncertainty) bool { return c.Kind == k }) {
		w.t.Errorf("got %+v, want the kinds %v", got, want)
	}
}

func TestRepeatedStartIsComparedWithTheInputThatWasSent(t *testing.T) {
	w := newTwin(t)
	w.define(`{"name":"w","inputTemplate":{"d":1},"maskedFields":["pin"],"tasks":[{"name":"h","taskReferenceName":"h","type":"WAIT"}]}`)
	large := `"text":"` + strings.Repeat("x", 2*largePayload) + `"`
	original := repeatableStart("w", "k", `{"pin":5,`+large+`}`)
	id := w.must(original).Exec
	for _, same := range []string{` "pin" : 5.0`, `"d":1,"pin":5`, `"\u0070in":5,"pawl.types":{"/pin":"x"}`} {
		w.wantBodyMismatch(repeatableStart("w", "k", `{`+large+`,`+same+`}`), 0)
	}
	w.wantListedKinds(id)
	other := &Command{RequestID: RequestID{1}, Body: repeatableStart("w", "k", `{"pin":"***",`+large+`}`)}
	for range 2 {
		if got := w.send(other); got.Mismatch != MismatchIgnored || StartWarning(other.Body, got) == "" {
			t.Errorf("got %+v, want an ignored input with a warning", got)
		}
	}
	w.must(&TerminateExecution{Exec: id})
	w.must(&RerunExecution{Exec: id, WorkflowInput: []byte(`{"pin":6}`)})
	w.wantBodyMismatch(original, 0)
	w.wantBodyMismatch(repeatableStart("w", "k", `{"pin":6}`), 0)
	w.wantBodyMismatch(repeatableStart("w", "k", `{"pin":7}`), MismatchIgnored)
	w.wantListedKinds(id, IgnoredRepeat)
}

func TestStrictFunctionRefusesAnotherInputBeforeAndAfterItsFirstRound(t *testing.T) {
	w := newTwin(t)
	w.must(&RegisterFunction{Name: "cart", Version: 1, Protocol: 2, Strict: true})
	original, other := repeatableStart("cart", "k", `{"n":1}`), repeatableStart("cart", "k", `{"n":2}`)
	id := w.must(original).Exec
	w.wantBodyMismatch(other, MismatchRefused)
	leaseCart(w).report(AdvanceFunction{Then: ThenContinue, Payload: other.Input})
	w.wantBodyMismatch(original, 0)
	w.wantBodyMismatch(other, MismatchRefused)
	w.must(registerCart())
	w.wantBodyMismatch(other, MismatchIgnored)
	w.wantListedKinds(id, RefusedRepeat, IgnoredRepeat)
}

func TestBodiesThatAnEarlierVersionDiscardedAreNotCompared(t *testing.T) {
	w := newTwin(t)
	w.a.version, w.b.version = Version17, Version17
	c := startCart(w)
	signal := &Signal{Exec: c.id, Ref: "s", Key: "k", Output: []byte(`{"n":1}`)}
	c.must(signal)
	c.report(AdvanceFunction{Then: ThenContinue, Payload: []byte(`{"n":2}`)})
	w.a.version, w.b.version = Version18, Version18
	w.wantBodyMismatch(signal, 0)
	w.wantBodyMismatch(repeatableStart("cart", "k", `{}`), 0)
}

func TestKeyedSignalWithAnotherPayloadIsListedOrRefused(t *testing.T) {
	f := newCallerRun(t)
	id := f.start("cart", `{}`)
	signal := func(payload string) *Signal { return &Signal{Exec: id, Ref: "s", Key: "k", Output: []byte(payload)} }
	send := func(ref string) {
		f.record(Call{Kind: def.CallSend, Ref: ref, Name: "s", Key: "k", Input: []byte(`{"id":"` + id.String() + `","payload":{}}`)})
	}
	f.must(signal(`{"a":1,"b":2}`))
	f.wantBodyMismatch(signal(`{"b":2, "a":1}`), 0)
	f.wantBodyMismatch(signal(`{}`), MismatchIgnored)
	send("ignored")
	f.must(&RegisterFunction{Name: "cart", Version: 1, Protocol: 2, Strict: true})
	f.wantBodyMismatch(signal(`{}`), MismatchRefused)
	send("refused")
	f.wantResult("refused", CallFailed, "another input")
	f.wantListedKinds(f.id, DifferentInput)
	f.wantListedKinds(id, IgnoredRepeat, RefusedRepeat)
}

func TestUnreadCallbackIsListedUntilARetryReopensIt(t *testing.T) {
	c := startCallback(newTwin(t))
	c.must(c.post)
	c.failStep(c.step, true)
	c.report(AdvanceFunction{Drops: []string{"callback"}, Then: ThenFail, Cause: "submit"})
	c.wantListedKinds(c.id, UnreadCallback)
	c.must(&RetryExecution{Exec: c.id})
	c.wantListedKinds(c.id)
}

func TestRepeatOfATriggeredStartNeedsNoMetadata(t *testing.T) {
	c := startCart(newTwin(t))
	c.must(&PutHandler{Source: []byte(`{"name":"h","event":"e","active":true,"actions":[{"action":"start_workflow",
		"start_workflow":{"name":"cart.add","idempotencyKey":"1","input":{"key":"k"}}}]}`)})
	c.must(&PublishEvent{Event: "e", ID: "1", Payload: []byte(`{}`)})
	c.wantBodyMismatch(repeatableStart("cart.add", "1", `{"key":"k"}`), 0)
}

func TestRefusedRepeatDoesNotBeginAStagedExecution(t *testing.T) {
	w := newEntityRig(newTwin(t))
	w.must(&RegisterFunction{Name: "f", Version: 1, Protocol: 2, Strict: true})
	w.hold("a").report(AdvanceFunction{Strict: true, Calls: []Call{{Kind: def.CallStart, Ref: "f", Name: "f", Key: "k"}}})
	w.wantBodyMismatch(repeatableStart("f", "k", `{"n":1}`), MismatchRefused)
	w.wantEmptyQueue("f.v1")
}
