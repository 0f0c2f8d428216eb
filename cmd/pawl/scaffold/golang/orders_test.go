package main

import (
	"fmt"
	"os/exec"
	"testing"

	"github.com/pawlhq/pawl/sdk/sdktest"
)

func TestOrderSurvivesACrash(t *testing.T) {
	cluster := sdktest.Serve(t)
	cluster.CrashAfter(charge)
	order := sdktest.Begin(cluster, ProcessOrder, Order{Cents: 500})
	if err := order.Signal(t.Context(), "shipped", Parcel{ID: "P7"}); err != nil {
		t.Fatal(err)
	}
	got, err := sdktest.Wait(cluster, order)
	if want := (Order{Cents: 500, Receipt: "receipt-500", Parcel: "P7"}); err != nil || got != want {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
}

// pawlvet reports clocks, random numbers, goroutines and map order in function code, and warns of ignored cancellations.
func TestFunctionsAreDeterministic(t *testing.T) {
	vet := exec.CommandContext(t.Context(), "go", "run", "github.com/pawlhq/pawl/sdk/cmd/pawlvet", "-test=false", "./...")
	if out, err := vet.CombinedOutput(); err != nil {
		t.Errorf("pawlvet: %v\n%s", err, out)
	} else if len(out) > 0 {
		fmt.Printf("%s", out)
	}
}
