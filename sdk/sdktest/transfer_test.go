package sdktest_test

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

func TestTransferThroughAFollowerIsRefundedAfterAFailover(t *testing.T) {
	seed.SkipIfShort(t)
	type amount struct{ Cents int }
	purse := pawl.NewEntity[amount]("Purse")
	change := func(sign int) func(*pawl.Context, *amount, amount) (int, error) {
		return func(_ *pawl.Context, state *amount, in amount) (int, error) {
			state.Cents += sign * in.Cents
			return state.Cents, nil
		}
	}
	put, take := pawl.NewMethod(purse, "put", change(1)), pawl.NewMethod(purse, "take", change(-1))
	balance := pawl.NewRequest[amount, int]("move", "balance")
	move := pawl.NewFunction("move", func(c *pawl.Context, in amount) (int, error) {
		left, err := take.On("a").CompensatedBy(put).Call(c, in)
		if err != nil {
			return 0, err
		}
		question, err := balance.Wait(c)
		if err != nil {
			return 0, err
		}
		question.Reply(c, left)
		return put.On("b").WithDelay(time.Hour).Call(c, in)
	})
	c := sdktest.Start(t, 3)
	c.Serve(sdktest.Only(put, take, move))
	follower := (c.Leader() + 1) % 3
	call := func(path, key, input string, status int, want string) (id string) {
		t.Helper()
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, c.URL(follower)+"/call/"+path, strings.NewReader(input))
		req.Header.Set("Idempotency-Key", key)
		req.Close = true
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		if body, _ := io.ReadAll(res.Body); res.StatusCode != status || !strings.Contains(string(body), want) {
			t.Fatalf("%s: got %d %s, want %d with %s", path, res.StatusCode, body, status, want)
		}
		return res.Header.Get("Pawl-Execution")
	}
	first := call("Purse.put", "k", `{"entityKey":"a","Cents":100}`, 200, "100")
	id := call("move?wait=0", "m", `{"Cents":30}`, 202, "RUNNING")
	call("move.balance", "q", `{"key":"m","payload":{}}`, 200, "70")
	c.KillLeader()
	call("move?wait=0", "m", `{}`, 202, id)
	if _, err := c.Client.Executions().Cancel(t.Context(), &apiv1.CancelExecutionRequest{ExecutionId: id}); err != nil {
		t.Fatal(err)
	}
	call("move", "m", `{}`, 422, "Canceled")
	c.Advance(2 * time.Hour)
	testwait.Until(t, "archiving", func() bool { return c.InState() == 0 })
	call("Purse.put", "k", `{"entityKey":"a","Cents":5}`, 200, "100")
	call("Purse.put", "k", `{"entityKey":"b","Cents":11}`, 200, "11")
	call("Purse.put", "other", `{"entityKey":"a","Cents":1}`, 200, "101")
	if found, err := put.On("a").Find(t.Context(), c.Client, "k"); err != nil || found.ID != first {
		t.Errorf("got %v (%v), want %s", found, err, first)
	}
}
