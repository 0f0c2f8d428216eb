package sdktest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/syncx"
	"github.com/pawlhq/pawl/internal/testcluster"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// stallReadTime limits the search for stalled calls, because the test may have stopped a majority of the nodes.
const stallReadTime = 5 * time.Second

// stalledCallAdvice ends the message about a stalled call of a forward-only function.
const stalledCallAdvice = `In production, this call would wait for a fix or an operator. If the function should receive the error,
add OnError(pawl.Raise) to the call, or return pawl.Terminal from the step. To test the wait, use WaitStalled.`

// WaitStalled skips time, as Wait does, until a call of a forward-only execution or of one of its children is stalled
// and the workers are idle. It returns the stalled calls, and fails the test if there are none.
//
// The Remedy of each call has its last error. Continue with Execution.Retry or Execution.Resolve, or use Skip to reach
// the next automatic attempt. Wait still fails the test while a call is stalled.
func WaitStalled[Out any](c *Cluster, run *pawl.Execution[Out]) (stalled []*apiv1.WaitReason) {
	c.t.Helper()
	c.skip("wait for a stalled call of execution "+run.ID, func(ctx context.Context, s testcluster.Skipper) (err error) {
		_, stall := s.Finish(ctx, run.ID)
		if !errors.Is(stall, testcluster.ErrStalled) {
			return cmp.Or(stall, errors.New("the execution has ended"))
		}
		if err = s.Skip(ctx, 0); err == nil {
			stalled, err = c.stalledCalls(ctx, run.ID)
		}
		if err == nil && len(stalled) == 0 {
			return stall
		}
		return err
	})
	for _, r := range stalled {
		c.kit.awaited.Store(stalledCallID(r), true)
	}
	return stalled
}

func stalledCallID(r *apiv1.WaitReason) callID { return callID{r.Remedy.ExecutionId, r.Ref} }

// stalledCalls returns the stalled forward-only calls that an execution waits for.
func (c *Cluster) stalledCalls(ctx context.Context, id string) ([]*apiv1.WaitReason, error) {
	resp, err := c.Client.Executions().Explain(ctx, &apiv1.ExplainExecutionRequest{Id: id})
	return slices.DeleteFunc(resp.GetReasons(), func(r *apiv1.WaitReason) bool { return r.Kind != "stalled" || r.Remedy.GetCall() == "" }), err
}

// unexpectedStalls returns the stalled calls of forward-only executions that the test has not waited for.
func (c *Cluster) unexpectedStalls() (stalled []*apiv1.WaitReason) {
	v := c.inner.View()
	if v.Index() == 0 { // The test has stopped all nodes.
		return nil
	}
	page, err := v.Search(fsm.Query{Where: "stalled = true", Limit: fsm.MaxSearch})
	if err != nil {
		c.t.Errorf("sdktest: search for stalled calls: %v", err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), stallReadTime)
	defer cancel()
	for _, e := range page.Items {
		if e.ForwardOnly {
			calls, _ := c.stalledCalls(ctx, e.ID.String()) // After an error, the next search finds the execution again.
			stalled = append(stalled, calls...)
		}
	}
	return slices.DeleteFunc(stalled, func(r *apiv1.WaitReason) bool {
		_, expected := c.kit.awaited.Load(stalledCallID(r))
		return expected
	})
}

// checkStalledCalls returns an error that describes the first unexpected stalled call, or nil.
func (c *Cluster) checkStalledCalls() error {
	if stalled := c.unexpectedStalls(); len(stalled) > 0 {
		r := stalled[0]
		reason, details := describeStall(r)
		return fmt.Errorf("%s %s: %s%s", r.Remedy.Definition, r.Remedy.ExecutionId, reason, details)
	}
	return nil
}

// describeStall returns the error of a stalled call, and the lines that follow it: the stack of a panic, and the advice.
// If the call has no error details, the reason is the cluster's explanation.
func describeStall(r *apiv1.WaitReason) (reason, details string) {
	var last struct{ Message, Stack string }
	if reason = r.Text; json.Unmarshal([]byte(r.Remedy.Error), &last) == nil && last.Message != "" {
		reason = "the call " + r.Ref + " is stalled: " + last.Message
	}
	return reason, "\n" + strings.TrimSpace(last.Stack+"\n"+stalledCallAdvice)
}

// watchStalledCalls fails a test that ignores a stalled call, because a wait that does not skip time would never
// return. It runs until the end of the test.
func (s *serving) watchStalledCalls() {
	var previous map[callID]bool
	for syncx.Sleep(s.ctx, repeatGrace) {
		current := map[callID]bool{}
		for _, r := range s.cluster.unexpectedStalls() {
			if current[stalledCallID(r)] = true; previous[stalledCallID(r)] && s.cluster.kit.injector.Load() == nil {
				reason, details := describeStall(r)
				s.stall(r.Remedy.ExecutionId, reason, details)
			}
		}
		previous = current
	}
}
