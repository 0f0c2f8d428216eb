package transport

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
)

func TestStepOptionsAreNotProposedBeforeTheUpgrade(t *testing.T) {
	const source = `{"name":"w","tasks":[{"name":"w","taskReferenceName":"w","type":"WAIT","pawl":{"keepSignals":true}}]}`
	m := newMachine()
	m.state = fsm.Blank(0)
	s := serveMachine(t, m)
	s.apply(t, s.clients(s.h2))
	before, _ := m.Linearizable(t.Context())
	for procedure, body := range map[string]string{
		apiv1connect.DefinitionServiceApplyProcedure: `{"source":%q}`,
		apiv1connect.ExecutionServiceStartProcedure:  `{"definition":%q}`,
	} {
		if _, _, got := s.post(t, procedure, fmt.Sprintf(body, source)); !strings.Contains(fmt.Sprint(got), `"pawl" of a step is unavailable`) {
			t.Errorf("%s: got %v, want a refusal", procedure, got)
		}
	}
	if after, _ := m.Linearizable(t.Context()); after.Index() != before.Index() {
		t.Errorf("the log has grown from %d to %d entries", before.Index(), after.Index())
	}
}
