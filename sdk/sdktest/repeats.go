package sdktest

import (
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/syncx"
)

// repeatGrace is the minimum real time that a test has to resolve a possible repeat.
const repeatGrace = 5 * time.Second

// watchRepeats treats a possible repeat as a stall if the test ignores it. No worker reports such a call, so a wait that
// does not skip time would otherwise never return. It runs until the end of the test.
func (s *serving) watchRepeats() {
	seen := map[fsm.TaskID]bool{}
	for running := true; running; {
		running = syncx.Sleep(s.ctx, repeatGrace)
		v := s.cluster.inner.View()
		if v.Index() == 0 { // The test has stopped all nodes.
			continue
		}
		page, err := v.SearchTasks(fsm.Query{Where: "parked = true", Limit: fsm.MaxSearch})
		if err != nil {
			s.cluster.t.Errorf("sdktest: search for possible repeats: %v", err)
			return
		}
		for _, t := range page.Items {
			if _, expected := s.cluster.kit.awaited.Load(t.ID.String()); expected || t.MayRepeat == "" {
				continue
			}
			if running && seen[t.ID] || !running && !s.cluster.t.Failed() {
				s.stall(t.ID.Exec.String(), "the function stalled: "+t.Reason,
					"\nIn a test, use WaitParked, and then Client.ResumeAsNewWork or Client.CompleteAsSameWork.")
			}
			seen[t.ID] = true
		}
	}
}
