//go:build unix

package conformance_test

import (
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// drainChanges pairs the code before a wait with the difference that a drain must report for its second variant.
var drainChanges = []struct{ script, difference string }{
	{`["do", ["step","a",["uuid"]], ["now"], ["state",{"n":1}], ["compensate","b",1], ["each",3,2,["step","a",["index"]]],
		["race",["wait","never",0],["sleep",1]], ["inline","i",1,2], ["step","undoable",1], ["child","main",1]]`, ""},
	{`["do", ["step","a",["big",600000]], ["step","b",["big",600000]]]`, ""}, // The records need two pages.
	{`["do", ["variant",null,["since","new",["step","b",2]]], ["step","a",1]]`, ""},
	{`["do", ["variant",null,["step","b",2]], ["step","a",1]]`, "the function makes the new call b"},
	{`["variant", null, ["spawn","s",["step","b",2]]]`, "the function makes the new call b"},
	{`["variant", null, ["compensate","b",2]]`, "the function makes the new call b"},
	{`["do", ["variant",["step","a",1],null], ["step","b",2]]`, "the function does not make the recorded call a"},
	{`["variant", ["do",["step","a",1],["step","b",2]], ["do",["step","b",2],["step","a",1]]]`, "the call b is made in another order"},
	{`["step","a",["variant",1,2]]`, "the call a has other arguments"},
	{`["variant",["sleep",1],["sleep",2]]`, "the call sleep has other arguments"},
	{`["do", ["step","a",1], ["variant",null,["panic"]]]`, "the function stalls"},
}

// caseDrain checks that a replay task reports every difference, and that the other executions finish on the new build.
func caseDrain(r *run) {
	r.isolate()
	r.spareWorkers()
	r.skipPoints()
	old := r.promote("drain/old", 0)
	var executions []*execution
	for _, c := range drainChanges {
		executions = append(executions, r.start(`["do", `+c.script+`, ["wait","go",0], ["variant","old","new"]]`))
	}
	runnable := r.start(`["do", ["wait","go",0], ["step","a",1], ["wait","go",0], ["variant","old","new"]]`)
	r.awaitRounds()
	for _, x := range append(executions, runnable) {
		r.until("the wait", func() bool { return x.task("go") != nil })
	}
	r.promote("drain/new", 1)
	r.stop(old)
	steps := len(r.started(""))
	for i, c := range drainChanges {
		x := executions[i]
		item := x.replayOnNewBuild()
		if got := strings.ReplaceAll(item.Reason, r.prefix, ""); got != c.difference {
			r.Errorf("%s: got %v, want the difference %q", c.script, item, c.difference)
		} else if got == "" {
			x.finishDrained(item.Digest)
		}
	}
	runnable.signal("go", "0") // No code has seen this result, so the calls after it are no difference.
	runnable.finishDrained(runnable.replayOnNewBuild().Digest)
	if got := len(r.started("")); got != steps {
		r.Errorf("got %d starts of steps, want the %d before the replays", got, steps)
	}
}

func (r *run) promote(build string, variant int) *worker {
	w := r.deploy(code{build: build, Functions: []function{{Name: "main", Variant: variant}}, Steps: []step{
		{Name: "a", Kind: "echo"}, {Name: "b", Kind: "driven"}, {Name: "i", Kind: "inline"}, {Name: "undoable", Kind: "driven", Compensation: "b"},
	}})
	r.until("the promotion of "+build, func() bool {
		_, err := r.client.Builds().Promote(r.ctx, &apiv1.PromoteBuildRequest{Name: build})
		return err == nil
	})
	return w
}

func (x *execution) replayOnNewBuild() *apiv1.DrainItem {
	res, err := x.r.client.Builds().Replay(x.r.ctx, &apiv1.ReplayOnBuildRequest{ExecutionId: x.ID, Target: "drain/new", TimeoutSeconds: 60})
	check(x.r, err)
	return res.Item
}

func (x *execution) finishDrained(digest string) {
	r := x.r
	res, err := r.client.Executions().Bulk(r.ctx, &apiv1.BulkExecutionsRequest{
		Verb: apiv1.BulkExecutionsRequest_UPGRADE, ExecutionIds: []string{x.ID}, Build: "drain/new", Drain: true, Confirm: map[string]string{x.ID: digest},
	})
	if check(r, err); res.Results[0].Error != nil {
		r.Fatal(res.Results[0].Error)
	}
	x.signal("go", "0")
	if got, err := x.Wait(r.ctx); got != "new" {
		r.Errorf("got %v and %v, want the result of the new build", got, err)
	}
}
