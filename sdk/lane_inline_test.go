package pawl

import (
	"context"
	"testing"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/replay"
)

// A rerun gives the inline step a higher id than a guard that the code reaches only after a later result.
func TestClosureIsFoundAfterARerun(t *testing.T) {
	ask := NewInlineStep[int]("ask")
	f := NewFunction("guarded", func(c *Context, _ struct{}) (int, error) {
		answer := ask.Go(c, nil, func(context.Context) (int, error) { return 7, nil })
		Receive[struct{}](c, "go").Must()
		Since(c, "change")
		return answer.Get()
	})
	past := history{known: 1, calls: []*apiv1.RecordedCall{
		{Id: 3, Ref: "go", Name: "go", Kind: apiv1.CallKind_CALL_KIND_SIGNAL, Outcome: apiv1.RecordedCall_COMPLETED, Entry: 1},
		{Id: 4, Ref: "since.change", Name: "since.change", Kind: apiv1.CallKind_CALL_KIND_VALUE, Outcome: apiv1.RecordedCall_COMPLETED, Output: `{"result":true}`},
		{Id: 5, Ref: "ask", Name: "ask", Kind: apiv1.CallKind_CALL_KIND_STEP, Digest: digest("{}")},
	}}
	c := replayToCall("ask", func() *Context { return f.code.load(past, replay.Config{Declared: NewWorker(nil).declares}, nil) })
	defer c.unload()
	body, reason := c.machine.Closure("ask")
	if reason != "" {
		t.Fatal(reason)
	}
	if got, err := body.(taskBody)(t.Context(), nil); got != `{"result":7}` {
		t.Errorf("got %s and %v, want the result 7", got, err)
	}
}
