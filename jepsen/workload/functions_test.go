package workload

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/sdk/sdktest"
)

func TestFunctionsKeepTheirGuarantees(t *testing.T) { checkWorkload(t, functions.name, 600) }

// checkWorkload ends the load after a number of operations instead of a time, so a busy machine checks as many cases.
func checkWorkload(t *testing.T, name string, operations int) {
	c := sdktest.Start(t, 1)
	r := &Run{Addresses: []string{c.Address(0)}, Kinds: []string{name}, Seed: 1, HTTP: c.HTTPClient("")}
	load, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	go func() {
		for r.Count() < operations && Pause(load, 10*time.Millisecond) == nil {
		}
		stop()
	}()
	h, err := r.Drive(t.Context(), load)
	if err != nil {
		t.Fatal(err)
	}
	for _, rules := range ruleSets {
		if !slices.ContainsFunc(h.Ops, func(o Op) bool {
			return o.Do == doStart && o.Outcome == Done && strings.HasPrefix(o.Value, rules.name("chaos_"))
		}) {
			t.Errorf("the workload has started no %s execution", rules)
		}
	}
	found, err := h.Judge(r.Kinds, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range slices.DeleteFunc(found, func(f Finding) bool { return len(f.Broken) == 0 && f.Checked > 0 && f.Sharp }) {
		t.Errorf("%s: %d checked, false result found %v, broken %q", f.Promise, f.Checked, f.Sharp, f.Broken)
	}
}
