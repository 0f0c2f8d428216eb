package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// leftOne is an archived execution in a simple model that evaluates each execution separately.
type leftOne struct {
	definition string
	status     types.Status
	at         types.Millis
	gone       bool
}

// applyRetention expires the executions that the rules no longer retain. Expiry is permanent.
func applyRetention(all []*leftOne, rules map[state.RetentionKey]command.Retain, now types.Millis) {
	for _, x := range all {
		rule := command.Retain{Age: state.UsualRetention}
		for _, k := range []state.RetentionKey{{Definition: "", Status: 0}, {Definition: "", Status: x.status}, {Definition: x.definition, Status: 0}, {Definition: x.definition, Status: x.status}} {
			if r, ok := rules[k]; ok {
				rule = r
			}
		}
		x.gone = x.gone || rule.Age != 0 && x.at+rule.Age <= now
	}
}

func TestRandomRulesOfRetentionShowWhatAModelShows(t *testing.T) {
	first := seed.Of(t)
	for n := range seed.Runs(t, 20) {
		t.Run(fmt.Sprint(first+n), func(t *testing.T) {
			r := rand.New(rand.NewPCG(first+n, 7))
			w := newTwin(t)
			rules := map[state.RetentionKey]command.Retain{}
			var all []*leftOne
			for range 200 {
				for range r.IntN(4) {
					all = append(all, &leftOne{definition: string(rune('a' + r.IntN(4))), status: types.Completed + types.Status(r.IntN(4)), at: w.now})
				}
				w.now += types.Millis(r.Int64N(int64(state.UsualRetention / 20)))
				k := state.RetentionKey{Definition: []string{"", "a", "b", "c"}[r.IntN(4)]}
				if r.IntN(2) == 0 {
					k.Status = types.Completed + types.Status(r.IntN(4))
				}
				w.apply(&command.Entry{})
				applyRetention(all, rules, w.now) // with the rules before the change
				rule, known := rules[k]
				switch r.IntN(4) {
				case 0:
					if rej := w.do(&command.SetRetention{Definition: k.Definition, Status: k.Status, Remove: true}).Rejection; (rej == nil) != known {
						t.Fatalf("remove %v: %v", k, rej)
					}
					delete(rules, k)
				case 1:
					if cut := w.now - types.Millis(r.Int64N(int64(state.UsualRetention))); known && rule.Number != 0 {
						w.must(&command.CutRetention{Definition: k.Definition, Status: k.Status, Cut: cut.Micros()})
						for _, x := range all {
							x.gone = x.gone || x.at <= cut && closest(rules, x) == k
						}
					}
				default:
					rules[k] = command.Retain{Age: types.Millis(r.Int64N(int64(2 * state.UsualRetention))), Number: r.Uint64N(2)}
					w.must(&command.SetRetention{Definition: k.Definition, Status: k.Status, Retain: rules[k]})
				}
				applyRetention(all, rules, w.now)
				expiry := view.Snapshot(w.a).Expiry()
				for _, x := range all {
					if got := expiry.Expired(x.definition, x.status, x.at.Micros()); got != x.gone {
						t.Fatalf("%+v at %d by %v: expired is %v", x, w.now, rules, got)
					}
				}
			}
		})
	}
}

func closest(rules map[state.RetentionKey]command.Retain, x *leftOne) state.RetentionKey {
	for _, k := range []state.RetentionKey{{Definition: x.definition, Status: x.status}, {Definition: x.definition, Status: 0}, {Definition: "", Status: x.status}} {
		if _, ok := rules[k]; ok {
			return k
		}
	}
	return state.RetentionKey{}
}

func TestRulesOfRetentionAreBounded(t *testing.T) {
	seed.SkipIfShort(t)
	w := newTwin(t)
	w.must(&command.SetRetention{}) // no limit
	for n := range archive.MaxRetentions - 1 {
		w.must(&command.SetRetention{Definition: fmt.Sprint("d", n), Retain: command.Retain{Age: 5}})
	}
	if rej := w.do(&command.SetRetention{Definition: "more"}).Rejection; rej == nil || rej.Code != command.Exhausted {
		t.Fatalf("one more rule: %v", rej)
	}
	w.must(&command.SetRetention{Definition: "d3", Status: types.Failed, Retain: command.Retain{Age: 9}})
	n := 0
	for range view.Snapshot(w.a).Retention() {
		n++
	}
	if n != archive.MaxRetentions+1 {
		t.Errorf("got %d rules, want %d", n, archive.MaxRetentions+1)
	}
}

func TestFailedChildIsKeptAsLongAsItsParent(t *testing.T) {
	w, o := leavers(t)
	w.define(`{"name":"kid","version":1,"schemaVersion":2,"tasks":[{"name":"a","taskReferenceName":"t","type":"SIMPLE"}]}`,
		`{"name":"mum","version":1,"schemaVersion":2,"tasks":[{"name":"s","taskReferenceName":"s","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"kid","version":1}}]}`)
	mum := w.start("mum", `{}`)
	l := w.mustPoll("a")
	w.must(&command.FailTask{Task: l.Task, Lease: l.Lease, Reason: "down", Terminal: true})
	for range 10 {
		w.tick(2 * command.MinStay)
	}
	parent, child := o.kept[mum], o.kept[l.Task.Exec]
	if parent == nil || child == nil || child.LeftAt <= parent.LeftAt {
		t.Fatalf("the parent left as %+v, the child as %+v", parent, child)
	}
	w.must(&command.SetRetention{Retain: command.Retain{Age: w.now - parent.LeftAt.Millis() + 1}})
	for _, k := range []*types.Kept{parent, child} {
		if view.Snapshot(w.a).Expiry().Expired(k.Definition, k.Status, k.LeftAt) {
			t.Errorf("%s has expired", k.Definition)
		}
	}
}
