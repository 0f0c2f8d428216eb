package pawl

import (
	"errors"
	"strings"
	"testing"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

func TestOlderClusterReceivesNoOptionThatItWouldIgnore(t *testing.T) {
	bubble(t, func(t *testing.T) {
		n := newNetwork()
		node := n.node(t, "127.0.0.1:1", func(*fakeNode) {})
		ctx, c, f := t.Context(), dialNodes(t, n, "127.0.0.1:1"), NewFunction("asked", func(*Context, int) (int, error) { return 0, nil })
		NewRequest[int, int]("asked", "ask")
		_, delayed := f.Start(ctx, c, 1, WithDelay(time.Hour))
		_, keyed := f.Execution(c, "id").SignalWithKey(ctx, "go", "key", 1)
		_, found := f.Find(ctx, c, "key")
		_, planned := f.Execution(c, "id").PlanRetry(ctx)
		_, resumed := c.ResumeParked(ctx, ParkedCalls{Step: "pay"})
		_, bulk := c.Bulk(ctx, RetryVerb, []string{"id"}, WithSteps("pay"))
		guarded := f.Execution(c, "id").Restart(ctx, WithRequiredConfirmation())
		for i, err := range []error{delayed, keyed, found, Register(ctx, c, f), planned, resumed, bulk, guarded} {
			if !errors.Is(err, errors.ErrUnsupported) || len(node.started()) > 0 {
				t.Errorf("call %d: got %v and %d starts, want ErrUnsupported and none", i, err, len(node.started()))
			}
		}
		w := NewWorker(c)
		w.Add(f)
		r := &functionRun{lane: newLane(w, 1), job: &job{ctx: ctx, task: new(apiv1.LeasedTask), handler: w.handlers[f.Queue()]}}
		r.sendAdvance(&apiv1.AdvanceReport{Calls: []*apiv1.NewCall{{Kind: apiv1.CallKind_CALL_KIND_CHILD, Millis: 1}}}, 0)
		if got := r.verdict.GetFail().GetReason(); r.request != nil || !strings.Contains(got, "upgrade the servers") {
			t.Errorf("got the stall %q and the report %v, want only a stall that asks for an upgrade", got, r.request)
		}
	})
}
