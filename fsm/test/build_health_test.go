package fsm_test

import (
	"fmt"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

func (w buildRig) runOnBuild(name string) protocol2Run {
	w.t.Helper()
	w.must(&command.StartExecution{Name: "f", Build: name, Input: []byte(`{}`)})
	return w.leaseFrom(command.Queue(name + ":f.v1"))
}

func (w buildRig) wantHealth(name string, total, recent build.OpenCounts) {
	w.t.Helper()
	if got, want := view.Snapshot(w.a).BuildHealth(name), (build.BuildHealth{Total: total, Recent: recent}); got != want {
		w.t.Fatalf("%s: got %+v, want %+v", name, got, want)
	}
}

func TestBuildHealthCountsStalledAndParkedExecutions(t *testing.T) {
	w := newBuildRig(t)
	w.taskType(payParks)
	w.deploy("shop/1", "f.v1", "pay")
	backlog := w.runOnBuild("shop/1")
	backlog.reportStall(backlog.lease, "an old bug", true)
	w.tick(1)
	w.must(buildWith("shop/2", "f.v1", "pay"))
	w.promote("shop/2", 50)
	for range 4 {
		w.runOnBuild("shop/1")
	}
	stalled, parked := w.runOnBuild("shop/2"), w.runOnBuild("shop/2")
	stalled.reportStall(stalled.lease, "a new bug", true)
	second := localStep("pay")
	second.Ref = "pay_again"
	for _, call := range parked.record(localStep("pay"), second) {
		w.must(&command.FailTask{Task: types.TaskID{Exec: parked.id, Serial: call.ID}, Lease: call.Lease, Reason: "down"})
	}
	parked.wantParkedCalls(2)
	w.wantHealth("shop/1", build.OpenCounts{Open: 5, Stalled: 1}, build.OpenCounts{Open: 4})
	both := build.OpenCounts{Open: 2, Stalled: 1, Parked: 1}
	w.wantHealth("shop/2", both, both)

	w.must(&command.TerminateExecution{Exec: parked.id})
	w.wantHealth("shop/2", build.OpenCounts{Open: 1, Stalled: 1}, build.OpenCounts{Open: 1, Stalled: 1})
}

func TestCanaryMissesOutsideCallsOnceItsApplicationHasHadOne(t *testing.T) {
	for version, recorded := range map[command.Version]bool{command.Version18: false, command.Version19: true} {
		t.Run(fmt.Sprint("version ", version), func(t *testing.T) {
			w := newBuildRig(t)
			w.a.Version, w.b.Version = version, version
			wantMisses := func(name string, want bool) {
				t.Helper()
				if got := view.Snapshot(w.a).MissesOutsideCalls(name); got != want {
					t.Fatalf("%s: got %t, want %t", name, got, want)
				}
			}
			w.deploy("shop/1", "f.v1", "pay")
			w.must(buildWith("shop/2", "f.v1", "pay"))
			w.must(buildWith("shop/steps", "pay"))
			w.run("shop/1:f.v1").record(localStep("pay"))
			wantMisses("shop/2", false)
			wantMisses("shop/steps", true)
			w.define(`{"name":"order","version":1,"tasks":[{"name":"pay","taskReferenceName":"pay"}]}`)
			w.start("order", `{}`)
			wantMisses("shop/2", recorded)
			wantMisses("shop/1", false)
		})
	}
}
