package transport

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

func TestGrowingArgumentsAreProposedAsDeltas(t *testing.T) {
	s := serve(t)
	c := s.clients(s.h2)
	s.post(t, apiv1connect.FunctionServiceRegisterProcedure, `{"name":"f","version":1}`)
	id := s.start(t, c, "f")
	w := leaseFunction(t, c, "f.v1")
	var proposed []string
	s.mu.Lock()
	s.fail = func(c *fsm.Command) error {
		if _, ok := c.Body.(*fsm.AdvanceFunction); ok {
			proposed = append(proposed, map[bool]string{true: "delta", false: "full"}[c.Size() < 1500])
		}
		return nil
	}
	s.mu.Unlock()
	call := func(turn int) {
		t.Helper()
		x := &apiv1.NewCall{Ref: fmt.Sprint("llm__", turn), Kind: apiv1.CallKind_CALL_KIND_STEP, Name: "llm", Local: true,
			Input: `{"text":"` + strings.Repeat("word ", 2000+200*turn) + `"}`}
		r := w.report(&apiv1.Report{What: &apiv1.Report_Advance{Advance: &apiv1.AdvanceReport{Calls: []*apiv1.NewCall{x}}}})
		if r.Error != nil {
			t.Fatalf("turn %d: %v", turn, r.Error)
		}
		task, _ := wire.ParseTaskID("taskId", r.GetAdvance().Calls[0].TaskId)
		v, _ := s.Stale()
		if got, _ := v.Task(task); string(got.Input) != x.Input {
			t.Errorf("turn %d: got an input of %d bytes that differs from the %d bytes sent", turn, len(got.Input), len(x.Input))
		}
	}
	call(1)
	call(2)
	call(2) // a repeated report

	// The restart deletes the call that the node has cached.
	exec, _ := fsm.ParseExecID(id)
	for _, b := range []fsm.Body{&fsm.TerminateExecution{Exec: exec}, &fsm.RestartExecution{Exec: exec}} {
		if out, err := s.Propose(t.Context(), &fsm.Command{Body: b}); err != nil || out.Result.Rejection != nil {
			t.Fatal(err, out.Result.Rejection)
		}
	}
	w = leaseFunction(t, c, "f.v1")
	call(3)
	call(4)
	s.mu.Lock()
	defer s.mu.Unlock()
	if want := []string{"full", "delta", "delta", "delta", "full", "delta"}; !slices.Equal(proposed, want) {
		t.Errorf("got the proposals %v, want %v", proposed, want)
	}
}
