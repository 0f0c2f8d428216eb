package transport

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
)

func TestNewerCommandsAreNotProposedBeforeTheUpgrade(t *testing.T) {
	m := newMachine()
	m.state = fsm.Blank(0)
	s := serveMachine(t, m)
	c := s.clients(s.h2)
	s.apply(t, c)
	task := `{"taskId":"` + s.start(t, c, "hold")[:35] + `1"`
	before, _ := m.Linearizable(t.Context())
	for procedure, body := range map[string]string{
		apiv1connect.HumanServiceAssignProcedure:        task + `,"assignee":"a","reason":"r"}`,
		apiv1connect.HumanServiceEscalateProcedure:      task + `}`,
		apiv1connect.TaskServiceAppendChunksProcedure:   task + `,"lease":1,"chunks":["1"]}`,
		apiv1connect.RetentionServiceSetMemoryProcedure: `{"seconds":5}`,
		apiv1connect.RetentionServiceRemoveProcedure:    `{"dryRun":true}`,
	} {
		if _, _, got := s.post(t, procedure, body); !strings.Contains(fmt.Sprint(got), "until all nodes") {
			t.Errorf("%s: got %v, want a refusal", procedure, got)
		}
	}
	if after, _ := m.Linearizable(t.Context()); after.Index() != before.Index() {
		t.Errorf("the log has grown from %d to %d entries", before.Index(), after.Index())
	}
}
