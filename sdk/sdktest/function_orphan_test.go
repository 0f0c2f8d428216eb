package sdktest_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// The child is paused, so that its cancellation outlasts a failover.
func TestFailedFunctionWaitsForItsChildAndItsRetryStartsANewOne(t *testing.T) {
	var payments atomic.Int32
	booked, refunded := make(chan string, 10), make(chan string, 10)
	book := pawl.NewStep("book", func(ctx context.Context, _ struct{}) (string, error) {
		a, _ := pawl.AttemptOf(ctx)
		booked <- a.Execution
		return a.Execution, nil
	})
	refund := pawl.NewStep("refund", func(_ context.Context, booking string) (bool, error) { refunded <- booking; return true, nil })
	pay := pawl.NewStep("pay", func(context.Context, struct{}) (bool, error) {
		if payments.Add(1) == 1 {
			return false, pawl.Terminal(errors.New("declined"))
		}
		return true, nil
	})
	hotel := pawl.NewFunction("hotel", func(c *pawl.Context, _ struct{}) (string, error) {
		booking := book.Must(c, struct{}{})
		pawl.Compensate(c, refund, booking)
		return booking, pawl.Sleep(c, day)
	})
	trip := pawl.NewFunction("trip", func(c *pawl.Context, _ struct{}) (string, error) {
		stay := hotel.Go(c, struct{}{})
		if _, err := pawl.WaitFor[bool](c, "approved"); err != nil {
			return "", err
		}
		pay.Must(c, struct{}{})
		return stay.Get()
	})
	ctx, c := t.Context(), sdktest.Serve(t, sdktest.Only(trip, hotel, book, refund, pay))
	parent := sdktest.Begin(c, trip, struct{}{})
	child := hotel.Execution(c.Client, <-booked)
	if _, err := child.WaitFor(ctx, "book"); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(child.Pause(ctx), parent.Signal(ctx, "approved", true)); err != nil {
		t.Fatal(err)
	}
	c.Skip(time.Hour)
	if info, err := parent.Info(ctx); err != nil || info.Ended != nil || len(refunded) > 0 {
		t.Fatalf("got %v, %v and %d refunds; want a parent that waits for its child", info, err, len(refunded))
	}
	c.KillLeader()
	if err := child.Resume(ctx); err != nil {
		t.Fatal(err)
	}
	if _, err := sdktest.Wait(c, parent); err == nil || !strings.Contains(err.Error(), "declined") || len(refunded) != 1 {
		t.Fatalf("the parent returned %v after %d refunds, want the declined payment after one", err, len(refunded))
	}
	if _, err := sdktest.Wait(c, child); err == nil || !strings.Contains(err.Error(), "TERMINATED") {
		t.Errorf("the abandoned child returned %v, want TERMINATED", err)
	}
	if c.Skip(time.Hour); archivedCount(t, c) != 2 {
		t.Fatalf("%d executions are archived, want the parent and the child", archivedCount(t, c))
	}

	if err := parent.Retry(ctx); err != nil {
		t.Fatal(err)
	}
	if booking, err := sdktest.Wait(c, parent); err != nil || booking == child.ID {
		t.Fatalf("got booking %s and error %v, want a new booking", booking, err)
	}
	if len(refunded) != 1 || <-refunded != child.ID {
		t.Error("want exactly one refund, for the booking of the abandoned child")
	}
}
