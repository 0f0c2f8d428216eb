package builtin

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/pipeline"
)

// The checker has neither a pool nor a source of Views, so using one would panic.
func TestOrdinaryCommandsNeedNoNewViewAndNoChildProcess(t *testing.T) {
	state := fsm.NewMachine(1)
	apply := func(c *fsm.Command) *fsm.Rejection {
		return state.Apply(state.Index()+1, &fsm.Entry{Time: 1, Commands: []*fsm.Command{c}}).Results[0].Rejection
	}
	register := func(schema string) {
		c := &fsm.RegisterFunction{Name: "order", Version: 1, Protocol: fsm.FunctionProtocol, Strict: true, ForwardOnly: true, Settings: &fsm.FunctionSettings{InputSchema: schema}}
		if rej := apply(&fsm.Command{Body: c}); rej != nil {
			t.Fatal(rej)
		}
	}
	register(orderSchema)
	last := state.View()
	step := NewSchemaChecker(nil, nil, func() fsm.View { return last }, slog.New(slog.DiscardHandler)).Step()
	start := func(input string) (*fsm.Command, error) {
		return step.Prepare(t.Context(), &fsm.Command{Body: &fsm.StartExecution{Name: "order", Input: []byte(input)}}, false)
	}
	if _, err := step.Prepare(t.Context(), &fsm.Command{Body: &fsm.AdvanceFunction{}}, false); err != nil {
		t.Errorf("a report: got %v, want no error", err)
	}
	if c, err := start(`{"id":"o-1"}`); err != nil || apply(c) != nil {
		t.Errorf("a valid input: got %v, want an accepted start", err)
	}
	if _, err := start(`{"id":1}`); !errors.Is(err, pipeline.ErrWouldBlock) {
		t.Errorf("an invalid input: got %v, want it to be left to a child process", err)
	}
	register(`{"required":["other"]}`)
	c, _ := start(`{"id":"o-1"}`)
	if rej := apply(c); rej == nil || !step.Handles(rej) {
		t.Errorf("a proof from an outdated View: got %v, want a rejection that causes a new check", rej)
	}
}
