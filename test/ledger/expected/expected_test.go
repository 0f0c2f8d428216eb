package expected

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

// recorder collects the errors of a check.
type recorder struct{ strings.Builder }

func (r *recorder) Errorf(format string, args ...any) { fmt.Fprintf(r, format+"\n", args...) }
func (r *recorder) Logf(string, ...any)               {}

func TestOnlyAListedRuleAndFeatureIsExpected(t *testing.T) {
	entry := Failure{Name: "known", Family: "forward", Languages: []string{"go"}, Rule: "lost payment", Feature: "rounds"}
	for _, c := range []struct {
		name, want string
		change     func(run *Run, script, seed *Outcome)
	}{
		{"listed", "", func(*Run, *Outcome, *Outcome) {}},
		{"other rule", "seed 7: lost refund", func(_ *Run, _, o *Outcome) { o.Err = Violated("lost refund", "p1") }},
		{"other feature", "SEEDS=7", func(_ *Run, _, o *Outcome) { o.Features = []string{"batch"} }},
		{"error of the driver", "SEEDS=7", func(_ *Run, _, o *Outcome) { o.Err = errors.New("lost payment: p1") }},
		{"other language", "SEEDS=7", func(r *Run, _, _ *Outcome) { r.Language = "python" }},
		{"other family", "SEEDS=7", func(r *Run, _, _ *Outcome) { r.Family = "releases" }},
		{"other case", "CASES=fixed", func(_ *Run, _, o *Outcome) { o.Script = "fixed" }},
		{"fixed fault", "case known passes", func(_ *Run, o, _ *Outcome) { o.Err = nil }},
		{"missing case", "has no scripted case", func(_ *Run, o, _ *Outcome) { o.Script = "" }},
		{"missed by the gate's seeds", "no seed has found", func(_ *Run, _, o *Outcome) { o.Err = nil }},
		{"missed by a sample", "", func(r *Run, _, o *Outcome) { r.Full, o.Err = false, nil }},
	} {
		t.Run(c.name, func(t *testing.T) {
			features, violation := []string{"rounds"}, Violated("lost payment", "p1")
			run := Run{Family: "forward", Language: "go", Scripted: true, Full: true,
				Outcomes: []Outcome{{Script: "known", Features: features, Err: violation}, {Seed: 7, Features: features, Err: violation}}}
			c.change(&run, &run.Outcomes[0], &run.Outcomes[1])
			var got recorder
			if check(&got, run, []Failure{entry}); (got.Len() == 0) != (c.want == "") || !strings.Contains(got.String(), c.want) {
				t.Errorf("got the errors %q, want %q", got.String(), c.want)
			}
		})
	}
}

func TestEmptyListExpectsNoViolation(t *testing.T) {
	run := Run{Family: "releases", Language: "go", Scripted: true, Full: true, Outcomes: []Outcome{{Script: "fixed"}, {Seed: 7}}}
	var got recorder
	if check(&got, run, nil); got.Len() > 0 {
		t.Errorf("got the errors %q, want none", got.String())
	}
	run.Outcomes[0].Err = Violated("lost refund", "p1")
	if check(&got, run, nil); !strings.Contains(got.String(), "case fixed: lost refund") {
		t.Errorf("got the errors %q, want the violation of the case", got.String())
	}
}
