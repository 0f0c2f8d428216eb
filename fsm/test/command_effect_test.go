package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
)

// hasEffect reports whether DoCommand lists a command. An empty command may be rejected, or cause another panic.
func hasEffect(b command.Body) bool {
	s, listed := apply.NewState(0), true
	s.OnFault(func(v any) { listed = v != apply.NoEffect })
	apply.Begin(s, 1, &command.Entry{})
	s.Guarded(func() *command.Rejection {
		_, rej := apply.DoCommand(s, b)
		return rej
	})
	return listed
}

func TestEveryCommandHasAnEffect(t *testing.T) {
	for k := range command.Table {
		if b := command.NewBody(uint64(k)); b != nil && !hasEffect(b) {
			t.Errorf("%T has no case in doCommand", b)
		}
	}
	if hasEffect(nil) {
		t.Error("got an effect for nil, want none")
	}
}
