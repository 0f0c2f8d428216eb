package main

import (
	_ "embed"
	"testing"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

//go:embed checkout.json
var definitions string

var checkout = pawl.Definition[order, receipt]{Name: "checkout"}

func TestOrderIsChargedShippedAndClosed(t *testing.T) {
	ctx := t.Context()
	cluster := sdktest.Start(t, 1, definitions)
	cluster.Work(newWorker(cluster.Client))

	e, err := checkout.Start(ctx, cluster.Client, order{ID: "A1", ReturnWithin: "14 days"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := e.WaitFor(ctx, "charge"); err != nil {
		t.Fatal(err)
	}
	if err := e.Signal(ctx, "shipped", receipt{Parcel: "P7"}); err != nil {
		t.Fatal(err)
	}
	cluster.Advance(14 * 24 * time.Hour)

	got, err := e.Wait(ctx)
	if want := (receipt{Payment: "paid-A1", Parcel: "P7"}); err != nil || got != want {
		t.Errorf("got %v, %v; want %v\n%s", got, err, want, cluster.Story(e.ID))
	}
}
