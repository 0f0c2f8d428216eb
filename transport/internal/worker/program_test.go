package worker

import (
	"testing"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/transport/internal/node"
)

func TestStepClashesNeedSeveralPrograms(t *testing.T) {
	queues := []fsm.Queue{"a"}
	worker := func(shared []fsm.Queue, functions ...fsm.CallerID) node.Worker {
		return node.Worker{Name: "w", Queues: queues, Functions: functions, Shared: shared}
	}
	for name, c := range map[string]struct {
		workers []node.Worker
		want    int
	}{
		"overlapping functions": {[]node.Worker{worker(nil, 1), worker(nil, 3), worker(nil, 1, 3)}, 0},
		"only step workers":     {[]node.Worker{worker(nil), worker(nil)}, 0},
		"shared by all":         {[]node.Worker{worker(queues, 1), worker(queues, 3), worker(nil)}, 0},
		"shared by one":         {[]node.Worker{worker(queues, 1), worker(nil, 3)}, 1},
		"a step worker":         {[]node.Worker{worker(nil, 1), worker(nil)}, 1},
	} {
		if got := stepClashes(fsm.View{}, c.workers); len(got) != c.want {
			t.Errorf("%s: got %v, want %d clashes", name, got, c.want)
		}
	}
}
