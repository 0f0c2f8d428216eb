package service

import (
	"fmt"
	"math"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// addHealth sets the outcomes of a build, and the problems of a canary.
func addHealth(v fsm.View, b *fsm.BuildInfo, m *apiv1.Build) {
	h := v.BuildHealth(b.Name)
	m.Total, m.Recent = wireOutcomes(b.Total, h.Total), wireOutcomes(b.Recent, h.Recent)
	if b.State == fsm.BuildCanary {
		m.Unhealthy = isWorse(m.Recent, recentOutcomes(v, v.PromotedBuilds(b.Application)[0]))
		m.MissesOutsideCalls = v.MissesOutsideCalls(b.Name)
	}
}

func wireOutcomes(o fsm.BuildOutcomes, open fsm.OpenCounts) *apiv1.BuildOutcomes {
	return &apiv1.BuildOutcomes{
		Completed: int64(o.Completed), Failed: int64(o.Failed), Terminated: int64(o.Terminated),
		FailureRate: float64(o.Failed) / float64(max(1, o.Completed+o.Failed)), MeanDurationMillis: int64(o.Duration) / int64(max(1, o.Completed)),
		Open: int64(open.Open), Stalled: int64(open.Stalled), Parked: int64(open.Parked),
	}
}

func recentOutcomes(v fsm.View, build string) *apiv1.BuildOutcomes {
	b, _ := v.Build(build)
	return wireOutcomes(b.Recent, v.BuildHealth(build).Recent)
}

// canaryWarnings compares a build that receives a share with the current build.
func canaryWarnings(v fsm.View, b *apiv1.Build, percent uint32) (warnings []string) {
	current := v.PromotedBuilds(b.Application)[0]
	if b.Name == current || percent == 0 {
		return nil
	}
	if baseline := recentOutcomes(v, current); isWorse(b.Recent, baseline) {
		warnings = append(warnings, fmt.Sprintf("%s is less healthy than the current build: it has problems in %s, and %s in %s; "+
			"list them with `pawl execution list 'build = %[1]q AND (stalled = true OR status IN (FAILED, TIMED_OUT))'`",
			b.Name, describeProblems(b.Recent), current, describeProblems(baseline)))
	}
	if percent < fullShare && v.MissesOutsideCalls(b.Name) {
		warnings = append(warnings, fmt.Sprintf("a canary gets no remote step calls or JSON workflow tasks, so they stay on %s until you run `pawl build promote %s`; "+
			"to test a step first, run `pawl execution start STEP --job --build %[2]s`", current, b.Name))
	}
	return warnings
}

// isWorse reports whether a build has more problems than the baseline predicts. It also compares the stalls alone, so
// that ordinary failures of the baseline, such as declined cards, cannot hide them.
func isWorse(o, baseline *apiv1.BuildOutcomes) bool {
	exceeds := func(count, baselineCount int64) bool {
		rate := float64(baselineCount) / float64(max(1, sampleSize(baseline)))
		expected := rate * float64(sampleSize(o))
		// Without a margin of one standard deviation, half of all healthy canaries would be reported.
		return float64(count) > expected+math.Sqrt(expected*max(0, 1-rate))
	}
	stalls, baselineStalls := o.Stalled+o.Parked, baseline.Stalled+baseline.Parked
	return exceeds(stalls, baselineStalls) || exceeds(o.Failed+stalls, baseline.Failed+baselineStalls)
}

// sampleSize includes open executions, because a function that waits for days can stall long before any finishes.
func sampleSize(o *apiv1.BuildOutcomes) int64 { return o.Completed + o.Failed + o.Open }

// describeProblems returns a text such as "3 of 20 executions (1 failed, 2 stalled)".
func describeProblems(o *apiv1.BuildOutcomes) string {
	var kinds []string
	for i, count := range []int64{o.Failed, o.Stalled, o.Parked} {
		if count > 0 {
			kinds = append(kinds, fmt.Sprintf("%d %s", count, []string{"failed", "stalled", "parked"}[i]))
		}
	}
	text := fmt.Sprintf("%d of %d executions", o.Failed+o.Stalled+o.Parked, sampleSize(o))
	if len(kinds) > 0 {
		text += " (" + strings.Join(kinds, ", ") + ")"
	}
	return text
}
