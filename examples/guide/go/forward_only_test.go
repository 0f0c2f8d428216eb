package guide

import (
	"context"
	"errors"
	"testing"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

type destination struct {
	Address string `json:"address"`
}

const flatRate = 900

var liveRate = pawl.NewStep("live_rate", func(_ context.Context, to destination) (int, error) {
	if to.Address == "Atlantis" {
		return 0, errors.New("the carrier is unavailable")
	}
	return 450, nil
})

var postage = pawl.NewDurable("postage", func(c *pawl.Context, to destination) (int, error) {
	cents, err := liveRate.OnError(pawl.Raise).Call(c, to)
	if pawl.CallFailed(err) {
		return flatRate, nil
	}
	return cents, err
}, pawl.TimeLimit(time.Hour), pawl.MaskedFields("address"), pawl.Description("Quotes postage"))

func TestOnErrorSelectsTheFallback(t *testing.T) {
	cluster := serve(t, sdktest.Only(postage, liveRate))
	for address, want := range map[string]int{"Paris": 450, "Atlantis": flatRate} {
		if got, err := sdktest.Run(cluster, postage, destination{address}); got != want || err != nil {
			t.Errorf("%s: got %d and %v, want %d", address, got, err, want)
		}
	}
}

var exactPostage = pawl.NewDurable("exact_postage", func(c *pawl.Context, to destination) (int, error) {
	return liveRate.Call(c, to)
})

func TestCallWithoutOnErrorWaits(t *testing.T) {
	ctx, cluster := t.Context(), serve(t, sdktest.Only(exactPostage, liveRate))
	run := sdktest.Begin(cluster, exactPostage, destination{"Atlantis"})
	stalls := sdktest.WaitStalled(cluster, run)
	err := run.Resolve(ctx, stalls[0].Remedy.CallId, pawl.ResolveResult(700))
	if len(stalls) != 1 || err != nil {
		t.Fatalf("got %v and %v, want one stall that can be resolved", stalls, err)
	}
	if got, err := sdktest.Wait(cluster, run); got != 700 {
		t.Errorf("got %d and %v, want 700", got, err)
	}
}
