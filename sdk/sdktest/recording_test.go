package sdktest_test

import (
	"context"
	"errors"
	"io"
	"testing"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

func TestEveryOutcomeReplaysFromItsRecording(t *testing.T) {
	t.Parallel()
	decline := pawl.NewStep("decline", func(context.Context, string) (int, error) { return 0, errRefused })
	f := pawl.NewFunction("ends", func(c *pawl.Context, how string) (int, error) {
		switch pawl.SetState(c, map[string]string{"id": pawl.UUID(c)}); how {
		case "fails":
			return decline.Call(c, "<card>")
		case "times out":
			return pawl.WaitFor[int](c, "go", pawl.Timeout(time.Minute))
		case "completes":
			return pawl.Select(c, pawl.Receive[int](c, "go"), pawl.After(c, day), pawl.After(c, time.Minute)), nil
		}
		return pawl.WaitFor[int](c, "go")
	})
	changed := pawl.NewFunction("ends", func(c *pawl.Context, _ string) (int, error) { return 0, pawl.Sleep(c, time.Second) })
	ctx, c := t.Context(), serve(t, f, decline)
	runs := map[string]*pawl.Execution[int]{}
	for _, how := range []string{"fails", "times out", "completes", "waits", "canceled", "forced", "terminated"} {
		runs[how] = sdktest.Begin(c, f, how)
	}
	c.Skip(time.Hour)
	if err := errors.Join(runs["canceled"].Cancel(ctx, "x"), runs["forced"].ForceCancel(ctx, "x"), runs["terminated"].Terminate(ctx, "x")); err != nil {
		t.Fatal(err)
	}
	c.Skip(time.Hour)
	for how, run := range runs {
		file := sdktest.Record(c, run)
		t.Run(how, func(t *testing.T) {
			sdktest.AssertSame(t, file, pawl.ReplayOnly(f, decline))
			wantFailure(t, func(t testing.TB) { sdktest.AssertSame(t, file, pawl.ReplayOnly(changed)) }, "differs from the recording", "call sleep")
		})
	}
	for how, ref := range map[string]string{"fails": "decline", "waits": "go", "times out": "go"} {
		o, err := pawl.Replay(sdktest.Record(c, runs[how]), pawl.ReplayOnly(f), pawl.ReplayResult(ref, 7))
		if err != nil || string(o.Result) != "7" || how != "waits" && o.AssertSame() == nil {
			t.Errorf("%s: got %+v and %v, want the result 7 as a new outcome", how, o, err)
		}
	}
	failed := runs["fails"]
	task, err := failed.WaitFor(ctx, "decline")
	if err != nil {
		t.Fatal(err)
	}
	same(t, outcome("rerun", failed.Rerun(ctx, pawl.FromTask(task.ID), pawl.WithResult(7))), "rerun")
	same(t, outcome(sdktest.Wait(c, failed)), "7")
	sdktest.AssertSame(t, sdktest.Record(c, failed), pawl.ReplayOnly(f))
	if err := errors.Join(failed.Delete(ctx), failed.Record(ctx, io.Discard)); !errors.Is(err, pawl.ErrNotFound) {
		t.Errorf("got %v for a deleted execution, want ErrNotFound", err)
	}
}

func TestMaskedChildReplaysAfterAFailoverWithSuppliedValues(t *testing.T) {
	t.Parallel()
	type card struct{ Pin, Cents int }
	check := pawl.NewInlineStep[card]("check_card")
	child := pawl.NewFunction("masked", func(c *pawl.Context, in card) (card, error) {
		return check.Call(c, in, func(context.Context) (card, error) { return in, nil })
	})
	parent := pawl.NewFunction("masked_parent", child.WithKey("k").Call)
	c := sdktest.Start(t, 3)
	source := `{"name":"masked","version":1,"maskedFields":["Pin"],"tasks":[{"name":"masked.v1","taskReferenceName":"$function","type":"$function"}]}`
	same(t, outcome("applied", c.Client.Apply(t.Context(), []byte(source))), "applied")
	c.Serve(sdktest.Only(parent, child, check))
	run := sdktest.Begin(c, parent, card{1234, 5})
	same(t, outcome(sdktest.Wait(c, run)), "{1234 5}")
	inner, err := child.Find(t.Context(), c.Client, "k")
	if err != nil {
		t.Fatal(err)
	}
	c.KillLeader()
	file, opts := sdktest.Record(c, run, pawl.WithChildren()), []pawl.ReplayOption{pawl.ReplayOnly(parent, child, check)}
	sdktest.AssertSame(t, file, opts...)

	opts = append(opts, pawl.ReplayChild(inner.ID))
	_, err = pawl.Replay(file, opts...)
	wantError(t, err, "masks input.Pin of the execution")
	opts = append(opts, pawl.ReplayInput(card{1, 5}))
	_, err = pawl.Replay(file, opts...)
	wantError(t, err, "masks output.Pin of the call check_card")
	sdktest.AssertSame(t, file, append(opts, pawl.ReplayResult("check_card", card{2, 5}))...)
}
