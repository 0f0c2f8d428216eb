//go:build unix

package conformance_test

import (
	"slices"
	"strings"
)

// change is a change of the code before a wait. The script has three variants: the original code, the
// changed code, and the code with a fix for the stall.
type change struct {
	script  string
	finding string   // of the SDK's check
	stall   []string // the patterns of the reason
	warns   bool     // the worker logs a warning about other arguments
	want    string

	forwardOnly *change // replaces the change under the forward-only rules
}

const resumed = `signal go COMPLETED {"result":0}` + "\n"

var changes = []change{
	{ // Calls are reordered.
		script: `["variant", ["list",["step","a",1],["step","b",2]], ["list",["step","b",2],["step","a",1]]]`,
		want:   echoes("a", 1, 2) + echoes("b", 2, 3) + resumed + `COMPLETED {"result":[[2,1],0]}`,
	},
	{ // Calls are removed, and one of them is still open.
		script: `["do", ["variant",["race",["step","a",1]],null], ["variant",["do",["spawn","t",["sleep",3600000]],["step","a",2]],null], ["step","b",3]]`,
		want:   echoes("a", 1, 3) + "sleep sleep DROPPED\n" + echoes("b", 3, 4) + resumed + `COMPLETED {"result":[3,0]}`,
	},
	{ // A call has other arguments.
		script: `["step","a",["variant",1,2]]`, finding: "changes", warns: true,
		want: echoes("a", 1, 2) + resumed + `COMPLETED {"result":[1,0]}`,
		forwardOnly: &change{ // The fix restores the arguments.
			script: `["step","a",["variant",1,2,1]]`, finding: "stalls", stall: []string{"_a", "other arguments"},
			want: echoes("a", 1, 2) + resumed + `COMPLETED {"result":[1,0]}`,
		},
	},
	{ // A call is added.
		script: `["list", ["variant",null,["step","b",2]], ["step","a",1]]`, finding: "changes",
		want: echoes("a", 1, 2) + resumed + echoes("b", 2, 3) + `COMPLETED {"result":[[2,1],0]}`,
		forwardOnly: &change{ // The fix guards the call with since.
			script: `["list", ["variant",null,["step","b",2],["since","new",["step","b",2]]], ["step","a",1]]`, finding: "stalls", stall: []string{"_a", "_b", "since"},
			want: echoes("a", 1, 2) + resumed + "value since.new COMPLETED {\"result\":false}\n" + `COMPLETED {"result":[[null,1],0]}`,
		},
	},
	{ // A call is added under since.
		script: guarded,
		want:   echoes("a", 1, 2) + resumed + "value since.new COMPLETED {\"result\":false}\n" + `COMPLETED {"result":[[null,1],0]}`,
	},
	{ // A step is renamed, and the fix lists its earlier name.
		script: `["variant", ["step","old",1], ["step","renamed",1]]`, finding: "stalls", stall: []string{"_old", "_renamed"},
		want: echoes("old", 1, 2) + resumed + `COMPLETED {"result":[1,0]}`,
	},
	{ // A step is replaced, and the fix lists it as dropped.
		script: `["variant", ["step","gone",1], ["step","b",2]]`, finding: "stalls", stall: []string{"_gone", "_b"},
		want: echoes("gone", 1, 2) + resumed + echoes("b", 2, 3) + `COMPLETED {"result":[2,0]}`,
	},
	{ // A call is put before another call of the same step, and the fix guards it with since.
		script: `["do", ["variant",null,["step","a",0],["since","new",["step","a",0]]], ["step","a",1]]`, finding: "stalls", stall: []string{"_a"},
		want: echoes("a", 1, 2) + resumed + "value since.new COMPLETED {\"result\":false}\n" + `COMPLETED {"result":[1,0]}`,
	},
	{ // A strict step has other arguments, and the fix restores them.
		script: `["step","exact",["variant",1,2,1]]`, finding: "stalls", stall: []string{"_exact"},
		want: echoes("exact", 1, 2) + resumed + `COMPLETED {"result":[1,0]}`,
	},
	{ // A call moves and has other arguments, so it must not get the recorded result. The fix restores it.
		script: `["do", ["variant",["step","a",1],null,["step","a",1]], ["step","b",2], ["variant",0,["step","a",3],0]]`, finding: "stalls", stall: []string{"_a"},
		want: echoes("a", 1, 2) + echoes("b", 2, 3) + resumed + `COMPLETED {"result":[0,0]}`,
	},
	{ // A rollback deploys code that does not know a true guard.
		script: `["variant", ["since","new",["step","b",2]], ["step","a",1], ["since","new",["step","b",2]]]`, finding: "stalls", stall: []string{"since"},
		want: "value since.new COMPLETED {\"result\":true}\n" + echoes("b", 2, 3) + resumed + `COMPLETED {"result":[2,0]}`,
	},
	{ // The new code skips an approval that has timed out.
		script: `["do", ["variant", ["try",["callback",1,0]], ["step","a",1], ["try",["callback",1,0]]], 1]`, finding: "stalls", stall: []string{"may forbid"},
		want: "value callback.id COMPLETED *\ncallback callback TIMED_OUT\n" + resumed + `COMPLETED {"result":[1,0]}`,
	},
	{ // The result type of a step changes, and the fix restores it.
		script: `["do", ["step","shape",{"at":"2026-01-02T03:04:05Z","names":{},"pair":"no"}], 1]`, finding: "stalls", stall: []string{"pair"},
		want: "step shape * COMPLETED *\n" + resumed + `COMPLETED {"result":[1,0]}`,
	},
}

const guarded = `["list", ["variant",null,["since","new",["step","b",2]]], ["step","a",1]]`

// Changed code is checked and deployed while executions wait. The next deployment ends every stall.
func caseF18Deployments(r *run) {
	changes := slices.Clone(changes)
	for i, c := range changes {
		if c.forwardOnly != nil && r.differs() {
			changes[i] = *c.forwardOnly
		}
	}
	original := code{Functions: []function{{Name: "fragile"}}, Steps: driven("a", "b", "old", "gone", "shape", "exact")}
	changed := code{
		Functions: []function{{Name: "fragile", Variant: 1}},
		Steps:     append(driven("a", "b", "renamed"), step{Name: "shape", Kind: "sample"}, step{Name: "exact", Kind: "driven", Strict: true}),
	}
	fixed := code{
		Functions: []function{{Name: "fragile", Variant: 2, Dropped: []string{"gone"}}},
		Steps:     append(driven("a", "b", "shape", "exact"), step{Name: "renamed", Kind: "driven", Was: []string{"old"}}),
	}
	r.isolate()
	w := r.deploy(original)
	executions := make([]*execution, len(changes))
	inParallel(len(changes), func(i int) {
		executions[i] = r.startFunction("fragile", `["list",`+changes[i].script+`,["wait","go",0]]`)
		executions[i].await(1, "signal go OPEN")
	})
	if r.Failed() {
		return
	}
	findings := map[string]string{}
	for i, c := range changes {
		if c.finding != "" {
			findings[executions[i].ID] = c.finding
		}
	}
	steps := len(r.started(""))
	if got, want := r.evaluate(changed, `["check"]`), toJSON(findings); got != want {
		r.Errorf("the check has found %s, want %s", got, want)
	}
	if n := len(r.started("")) - steps; n > 0 {
		r.Errorf("the check has run %d steps", n)
	}

	r.stop(w)
	w = r.deploy(changed)
	// The warning comes first, because the stalls can use up a worker's rate limit for warnings.
	if i := slices.IndexFunc(changes, func(c change) bool { return c.warns }); i >= 0 {
		executions[i].signal("go", "0")
		executions[i].expect(changes[i].want)
		r.expectArgumentWarning(w, executions[i])
	}
	inParallel(len(changes), func(i int) {
		c := changes[i]
		if c.warns {
			return
		}
		executions[i].signal("go", "0")
		if c.stall == nil {
			executions[i].expect(c.want)
			return
		}
		executions[i].awaitStall(c.stall...)
		executions[i].expectNow(strings.SplitAfter(c.want, resumed)[0] + "RUNNING")
	})
	r.startFunction("fragile", guarded).expect(`value since.new COMPLETED {"result":true}
		` + echoes("b", 2, 3) + echoes("a", 1, 2) + `COMPLETED {"result":[2,1]}`)

	r.stop(w)
	r.deploy(fixed)
	inParallel(len(changes), func(i int) { executions[i].expect(changes[i].want) })
}

// expectArgumentWarning checks that the worker and the execution report the changed arguments of the step a.
func (r *run) expectArgumentWarning(w *worker, x *execution) {
	r.until("the warning about other arguments", func() bool {
		return slices.ContainsFunc(strings.Split(w.log.text(), "\n"), func(line string) bool {
			return strings.Contains(line, "has other arguments than its record") && strings.Contains(line, x.ID)
		})
	})
	if e, _ := x.read(); !slices.Equal(e.ChangedArguments, []string{r.prefix + "a"}) {
		r.Errorf("the calls with changed arguments are %q, want a", e.ChangedArguments)
	}
}

// A step is renamed while one of its calls is open. The new code runs the next attempt from the old queue.
func caseRenamedOpenStep(r *run) {
	r.isolate()
	r.lease, r.repeats = shortLease, true
	w := r.deploy(code{Functions: []function{{Name: "main"}}, Steps: driven("old")})
	r.hold("old")
	x := r.start(`["repeat",2,["variant",["step","old",["index"]],["step","renamed",["index"]]]]`)
	r.awaitStart("old")
	w.kill()
	r.deploy(code{Functions: []function{{Name: "main", Variant: 1}}, Steps: []step{{Name: "renamed", Kind: "driven", Was: []string{"old"}}}})
	x.expect(echoes("old", 0, 1) + echoes("renamed", 1, 2) + `COMPLETED {"result":null}`)
}
