package fsm

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/pawlhq/pawl/jepsen/seed"
)

// leftOne is an archived execution in a simple model that evaluates each execution separately.
type leftOne struct {
	definition string
	status     Status
	at         Millis
	gone       bool
}

// applyRetention expires the executions that the rules no longer retain. Expiry is permanent.
func applyRetention(all []*leftOne, rules map[retentionKey]Retain, now Millis) {
	for _, x := range all {
		rule := Retain{Age: usualRetention}
		for _, k := range []retentionKey{{"", 0}, {"", x.status}, {x.definition, 0}, {x.definition, x.status}} {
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
			rules := map[retentionKey]Retain{}
			var all []*leftOne
			for range 200 {
				for range r.IntN(4) {
					all = append(all, &leftOne{definition: string(rune('a' + r.IntN(4))), status: Completed + Status(r.IntN(4)), at: w.now})
				}
				w.now += Millis(r.Int64N(int64(usualRetention / 20)))
				k := retentionKey{definition: []string{"", "a", "b", "c"}[r.IntN(4)]}
				if r.IntN(2) == 0 {
					k.status = Completed + Status(r.IntN(4))
				}
				w.apply(&Entry{})
				applyRetention(all, rules, w.now) // with the rules before the change
				rule, known := rules[k]
				switch r.IntN(4) {
				case 0:
					if rej := w.do(&SetRetention{Definition: k.definition, Status: k.status, Remove: true}).Rejection; (rej == nil) != known {
						t.Fatalf("remove %v: %v", k, rej)
					}
					delete(rules, k)
				case 1:
					if cut := w.now - Millis(r.Int64N(int64(usualRetention))); known && rule.Number != 0 {
						w.must(&CutRetention{Definition: k.definition, Status: k.status, Cut: cut.Micros()})
						for _, x := range all {
							x.gone = x.gone || x.at <= cut && closest(rules, x) == k
						}
					}
				default:
					rules[k] = Retain{Age: Millis(r.Int64N(int64(2 * usualRetention))), Number: r.Uint64N(2)}
					w.must(&SetRetention{Definition: k.definition, Status: k.status, Retain: rules[k]})
				}
				applyRetention(all, rules, w.now)
				expiry := w.a.View().Expiry()
				for _, x := range all {
					if got := expiry.Expired(x.definition, x.status, x.at.Micros()); got != x.gone {
						t.Fatalf("%+v at %d by %v: expired is %v", x, w.now, rules, got)
					}
				}
			}
		})
	}
}

func closest(rules map[retentionKey]Retain, x *leftOne) retentionKey {
	for _, k := range []retentionKey{{x.definition, x.status}, {x.definition, 0}, {"", x.status}} {
		if _, ok := rules[k]; ok {
			return k
		}
	}
	return retentionKey{}
}

func TestRulesOfRetentionAreBounded(t *testing.T) {
	seed.SkipIfShort(t)
	w := newTwin(t)
	w.must(&SetRetention{}) // no limit
	for n := range MaxRetentions - 1 {
		w.must(&SetRetention{Definition: fmt.Sprint("d", n), Retain: Retain{Age: 5}})
	}
	if rej := w.do(&SetRetention{Definition: "more"}).Rejection; rej == nil || rej.Code != Exhausted {
		t.Fatalf("one more rule: %v", rej)
	}
	w.must(&SetRetention{Definition: "d3", Status: Failed, Retain: Retain{Age: 9}})
	n := 0
	for range w.a.View().Retention() {
		n++
	}
	if n != MaxRetentions+1 {
		t.Errorf("got %d rules, want %d", n, MaxRetentions+1)
	}
}

func TestFailedChildIsKeptAsLongAsItsParent(t *testing.T) {
	w, o := leavers(t)
	w.define(`{"name":"kid","version":1,"schemaVersion":2,"tasks":[{"name":"a","taskReferenceName":"t","type":"SIMPLE"}]}`,
		`{"name":"mum","version":1,"schemaVersion":2,"tasks":[{"name":"s","taskReferenceName":"s","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"kid","version":1}}]}`)
	mum := w.start("mum", `{}`)
	l := w.mustPoll("a")
	w.must(&FailTask{Task: l.Task, Lease: l.Lease, Reason: "down", Terminal: true})
	for range 10 {
		w.tick(2 * MinStay)
	}
	parent, child := o.kept[mum], o.kept[l.Task.Exec]
	if parent == nil || child == nil || child.LeftAt <= parent.LeftAt {
		t.Fatalf("the parent left as %+v, the child as %+v", parent, child)
	}
	w.must(&SetRetention{Retain: Retain{Age: w.now - parent.LeftAt.Millis() + 1}})
	for _, k := range []*Kept{parent, child} {
		if w.a.View().Expiry().Expired(k.Definition, k.Status, k.LeftAt) {
			t.Errorf("%s has expired", k.Definition)
		}
	}
}
