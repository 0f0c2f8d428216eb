package main

import (
	"context"
	"testing"

	"github.com/pawlhq/pawl/sdk/sdktest"
)

var order = Order{ID: "A1", Phone: "+15550100", Cents: 1000}

func TestOrderSurvivesCrashes(t *testing.T) {
	cluster := sdktest.Serve(t)
	cluster.CrashAfter(chargeInvoice)
	run := sdktest.Begin(cluster, ProcessOrder, order)
	cluster.KillLeader()
	if err := run.Signal(t.Context(), "fulfilled", Parcel{Number: "P7"}); err != nil {
		t.Fatal(err)
	}
	got, err := sdktest.Wait(cluster, run)
	if want := (Invoice{"INV-A1", 1200}); err != nil || got != want {
		t.Errorf("got %v, %v; want %v\n%s", got, err, want, cluster.Story(run.ID))
	}
}

func TestUnfulfilledOrderIsRefunded(t *testing.T) {
	refunded := make(chan Order, 1)
	cluster := sdktest.Serve(t, sdktest.Mock(refund, func(_ context.Context, o Order) (bool, error) {
		refunded <- o
		return true, nil
	}))
	_, err := sdktest.Run(cluster, ProcessOrder, order) // skips the 14 days
	if err == nil || len(refunded) != 1 || (<-refunded).Cents != 1200 {
		t.Errorf("got %v, want a timeout and a refund of 1200 cents", err)
	}
}
