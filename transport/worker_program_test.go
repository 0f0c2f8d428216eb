package transport

import (
	"testing"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

func TestStepWithAVersionSuffixIsNotAFunction(t *testing.T) {
	s := serve(t)
	if _, err := s.machine.Propose(t.Context(), &fsm.Command{Body: &fsm.RegisterFunction{Name: "f", Version: 1}}); err != nil {
		t.Fatal(err)
	}
	for h, want := range map[*apiv1.Hello]int{
		{Queues: []string{"charge.v2"}}:                                0,
		{Queues: []string{"charge", "eu:f.v1", "eu:f.v2"}}:             1,
		{Queues: []string{"charge"}, OtherFunctions: []string{"f.v1"}}: 1,
	} {
		if got := s.server.node.servedFunctions(t.Context(), h); len(got) != want {
			t.Errorf("%v: got %d functions, want %d", h, len(got), want)
		}
	}
}

func TestStepClashesNeedSeveralPrograms(t *testing.T) {
	queues := []fsm.Queue{"a"}
	worker := func(shared []fsm.Queue, functions ...fsm.CallerID) Worker {
		return Worker{Name: "w", Queues: queues, Functions: functions, Shared: shared}
	}
	for name, c := range map[string]struct {
		workers []Worker
		want    int
	}{
		"overlapping functions": {[]Worker{worker(nil, 1), worker(nil, 3), worker(nil, 1, 3)}, 0},
		"only step workers":     {[]Worker{worker(nil), worker(nil)}, 0},
		"shared by all":         {[]Worker{worker(queues, 1), worker(queues, 3), worker(nil)}, 0},
		"shared by one":         {[]Worker{worker(queues, 1), worker(nil, 3)}, 1},
		"a step worker":         {[]Worker{worker(nil, 1), worker(nil)}, 1},
	} {
		if got := stepClashes(fsm.View{}, c.workers); len(got) != c.want {
			t.Errorf("%s: got %v, want %d clashes", name, got, c.want)
		}
	}
}
