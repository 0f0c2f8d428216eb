package service

import (
	"testing"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

func TestCanaryIsWorseOnlyBeyondRandomVariation(t *testing.T) {
	type outcomes = apiv1.BuildOutcomes
	for _, c := range []struct {
		name            string
		canary, current *outcomes
		want            bool
	}{
		{"no executions", &outcomes{}, &outcomes{}, false},
		{"a stall without a baseline", &outcomes{Open: 1, Stalled: 1}, &outcomes{}, true},
		{"the first failure", &outcomes{Completed: 999, Failed: 1}, &outcomes{Completed: 5000}, true},
		{"similar failure rates", &outcomes{Completed: 978, Failed: 22}, &outcomes{Completed: 9800, Failed: 200}, false},
		{"twice the failure rate", &outcomes{Completed: 960, Failed: 40}, &outcomes{Completed: 9800, Failed: 200}, true},
		{"parked calls instead of failures", &outcomes{Completed: 80, Open: 20, Parked: 20}, &outcomes{Completed: 700, Failed: 300}, true},
		{"nothing has finished", &outcomes{Open: 50, Stalled: 40}, &outcomes{Open: 1000, Stalled: 1}, true},
		{"an outage of both builds", &outcomes{Open: 5, Parked: 5}, &outcomes{Open: 95, Parked: 95}, false},
		{"a fix", &outcomes{Completed: 10}, &outcomes{Open: 90, Stalled: 90}, false},
	} {
		if got := isWorse(c.canary, c.current); got != c.want {
			t.Errorf("%s: got %t, want %t", c.name, got, c.want)
		}
	}
}
