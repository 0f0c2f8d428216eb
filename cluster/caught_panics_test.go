package cluster

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm"
)

func TestCaughtPanicsAreCountedAndLoggedWithOneStack(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var log strings.Builder
		s := fsm.NewMachine(0)
		r := newReplica(s, 0, nil, nil, slog.New(slog.NewTextHandler(&log, nil)), nil)
		broken := &fsm.Command{Body: (*fsm.PutTaskType)(nil)}
		s.Apply(7, &fsm.Entry{Commands: []*fsm.Command{broken, broken}})
		if got := r.panics.count.Load(); got != 2 {
			t.Errorf("got %d panics, want 2", got)
		}
		for _, want := range []string{"index=7", "nil pointer", "fsm.(*State).Apply"} {
			if strings.Count(log.String(), want) != 1 {
				t.Errorf("got %s, want %q once", &log, want)
			}
		}
	})
}
