package transport

import (
	"testing"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/worker"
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
		if got := worker.ServedFunctions(t.Context(), s.server.node, h); len(got) != want {
			t.Errorf("%v: got %d functions, want %d", h, len(got), want)
		}
	}
}
