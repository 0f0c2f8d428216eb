package effects

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/types"
)

// sampleBranches returns the main branch, an unknown one, and two levels of branches and items. A branch's id
// determines when it was opened.
func sampleBranches() []types.Branch {
	levels := []types.BranchLevel{{ID: 1, Item: 1}, {ID: 1, Item: 2}, {ID: 2, OpenedAfter: 1}, {ID: 3, OpenedAfter: 2}}
	branches := []types.Branch{{}, {Known: true}}
	for _, outer := range levels {
		branches = append(branches, types.Branch{Known: true, Path: []types.BranchLevel{outer}})
		for _, inner := range levels {
			inner.OpenedAfter = max(inner.OpenedAfter, outer.OpenedAfter)
			branches = append(branches, types.Branch{Known: true, Path: []types.BranchLevel{outer, inner}})
		}
	}
	return branches
}

func TestFailureIndexAgreesWithIndependentOf(t *testing.T) {
	var calls []Call
	var failures []Failure
	for _, b := range sampleBranches() {
		for entry := uint32(1); entry <= 3; entry++ {
			if len(b.Path) > 0 && b.Path[len(b.Path)-1].OpenedAfter >= entry {
				continue
			}
			joined, saw := b, b
			joined.Joined, saw.SeenFailure = true, entry
			failures = append(failures, Failure{Call: Call{Branch: b}, Entry: entry})
			calls = append(calls, Call{Branch: b, After: entry}, Call{Branch: joined, After: entry}, Call{Branch: saw, After: entry})
		}
	}
	depends := func(c Call, f Failure) bool { return c.After >= f.Entry && !c.Branch.IndependentOf(f.Branch, f.Entry) }
	for i, f := range failures {
		for _, g := range failures[i:] {
			var x failureIndex
			x.add(f.Branch, f.Entry)
			x.add(g.Branch, g.Entry)
			for _, c := range calls {
				if got, want := x.affects(c), depends(c, f) || depends(c, g); got != want {
					t.Fatalf("got %t, want %t for the call %+v and the failures %+v and %+v", got, want, c, f, g)
				}
			}
		}
	}
}

func TestLargePlanShowsItsRisksFirst(t *testing.T) {
	build := func(lastRef string) *types.RepairPlan {
		var p Plan
		for i := range 2 * maxGroups {
			p.Add(types.RepairNewKey, Subject{Name: fmt.Sprint("read", i)}, false)
		}
		for range maxGroupCalls {
			p.Add(types.RepairNewKey, Subject{Name: "pay"}, true)
		}
		p.Add(types.RepairNewKey, Subject{Name: "pay", PlannedCall: types.PlannedCall{Ref: lastRef}}, true)
		return p.Finish("rerun", types.ExecID{})
	}
	p := build("a")
	if short := p.Truncated(100); len(short.Groups) != 2 || len(short.Groups[0].Calls) != 0 || short.Digest != p.Digest {
		t.Errorf("got %+v, want two groups without calls", short)
	}
	if g := p.Groups[0]; !p.Incomplete || len(p.Groups) != maxGroups || g.Name != "pay" || len(g.Calls) != maxGroupCalls {
		t.Errorf("got %d groups that start with %+v", len(p.Groups), g)
	}
	if !strings.HasPrefix(p.Summary, `the rerun runs "pay" (21), "read0"`) || len(p.Summary) > 2*maxClauseBytes {
		t.Errorf("got the summary %q", p.Summary)
	}
	if build("b").Digest == p.Digest {
		t.Error("the digest ignores a call that the plan does not show")
	}
}
