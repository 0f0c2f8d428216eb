package sdktest_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// insist repeats what a change of leader may interrupt.
func insist(t *testing.T, what string, f func() error) {
	t.Helper()
	eventually(t, what, func() bool { return f() == nil })
}

// TestMessagesActOnceWhenLeadersAreKilled publishes each message twice, while leaders are
// killed at random. One handler's condition the machine judges by itself, the other's a
// script engine.
func TestMessagesActOnceWhenLeadersAreKilled(t *testing.T) {
	seed.SkipIfShort(t)
	t.Parallel()
	r := rand.New(rand.NewPCG(seed.Of(t), 1))
	c := sdktest.Start(t, 3, document(values{"name": "noted", "tasks": []values{{"name": "n", "taskReferenceName": "n", "type": "NOOP"}}}))
	for name, condition := range map[string]string{"exact": "$.n >= 0", "engine": "new Date($.n).getTime() >= 0"} {
		source := document(values{"name": name, "event": "e", "active": true, "condition": condition, "actions": []values{
			{"action": "start_workflow", "start_workflow": values{"name": "noted", "correlationId": name + " ${n}"}}}})
		if _, err := c.Client.Events().PutHandler(t.Context(), &apiv1.PutHandlerRequest{Source: source}); err != nil {
			t.Fatal(err)
		}
	}
	const messages = 40
	kills := map[int]bool{r.IntN(messages / 2): true, messages/2 + r.IntN(messages/2): true}
	down := -1
	for i := range messages {
		if kills[i] {
			if down >= 0 {
				c.Restart(down)
			}
			down = c.Leader()
			c.Kill(down)
		}
		for range 2 {
			insist(t, "publish", func() error {
				_, err := c.Client.Events().Publish(t.Context(), &apiv1.PublishRequest{Event: "e", MessageId: fmt.Sprint(i), Payload: fmt.Sprintf(`{"n":%d}`, i)})
				return err
			})
		}
	}
	insist(t, "actions on all messages", func() error {
		res, err := c.Client.Events().ListHandled(t.Context(), &apiv1.ListHandledRequest{Limit: 1000})
		if err != nil {
			return err
		}
		for _, h := range res.Handled {
			if h.Status == apiv1.HandledEvent_IN_PROGRESS {
				return fmt.Errorf("%s of %s is being judged", h.Id, h.Name)
			}
		}
		return nil
	})
	started := map[string]int{}
	insist(t, "list", func() error {
		res, err := c.Client.Executions().List(t.Context(), &apiv1.ListExecutionsRequest{Definition: "noted", Limit: 1000})
		if err != nil {
			return err
		}
		clear(started)
		for _, e := range res.Executions {
			started[e.Correlation]++
		}
		return nil
	})
	for _, name := range []string{"exact", "engine"} {
		for i := range messages {
			if n := started[fmt.Sprintf("%s %d", name, i)]; n != 1 {
				t.Errorf("message %d started %d executions by handler %s, want 1", i, n, name)
			}
		}
	}
}
