package fsm_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

func TestStepOfADynamicForkMemberIsMasked(t *testing.T) {
	w := newTwin(t)
	w.define(workflowWith("fork", `"maskedFields":["pin","name"],`,
		`{"name":"f","taskReferenceName":"f","type":"FORK_JOIN_DYNAMIC","inputParameters":{"forkTaskName":"a","forkTaskInputs":"${workflow.input.cards}"}}`,
		`{"name":"j","taskReferenceName":"j","type":"JOIN"}`))
	w.start("fork", `{"cards":[{"pin":"hidden"}]}`)
	l := w.mustPoll("a")
	if !strings.Contains(string(l.Input), "hidden") {
		t.Errorf("the worker got %s, want the real pin", l.Input)
	}
	step, _ := view.Snapshot(w.a).Step(l.Task)
	if got := string(step.Source); strings.Contains(got, "hidden") || !strings.Contains(got, `"pin":"***"`) || !strings.Contains(got, `"name":"a"`) {
		t.Errorf("got the step %s, want its name and a masked pin", got)
	}
}

func TestArchiveDoesNotIndexSharedArgumentsThatAnEntityMasks(t *testing.T) {
	base, _ := leavers(t)
	w := newEntityRig(base)
	w.must(editedMethod("n", "maskedFields", `["pin"]`))
	f := w.hold("a")
	f.converse(4)
	f.advance(command.AdvanceFunction{Protocol: command.FunctionProtocol, Known: 4, Then: command.ThenReturn})
	l := w.tick(2 * command.MinStay).Left[0]
	whole := new(view.Keeper).Keep(l)
	l.ChunkAbove = 0
	want := termsIn(laidOut(t, whole), f.id)
	for _, k := range []*types.Kept{whole, new(view.Keeper).Keep(l)} {
		if got := setOf(k.Terms); !slices.Equal(got, want) {
			t.Errorf("%d chunks: got %d search terms, want the %d of the masked payloads", k.Chunks, len(got), len(want))
		}
	}
}

func TestAnotherVersionRevealsNoMaskedField(t *testing.T) {
	for _, restart := range []bool{false, true} {
		w := newTwin(t)
		w.restoreEvery = 1
		w.define(workflowWith("w", `"version":1,"maskedFields":["pin"],`, plainStep("a")))
		id := w.start("w", `{"pin":1,"card":2,"n":3}`)
		for _, members := range []string{`"version":2,"maskedFields":["card"],`, `"version":3,`} {
			if w.define(workflowWith("w", members, plainStep("a"))); restart {
				w.must(&command.TerminateExecution{Exec: id})
				w.must(&command.RestartExecution{Exec: id, Latest: true})
			} else {
				w.must(&command.UpgradeExecution{Exec: id})
			}
			if got, want := string(w.execution(id).Input), `{"pin":"***","card":"***","n":3}`; got != want {
				t.Errorf("restart %t: got %s, want %s", restart, got, want)
			}
		}
	}
}
