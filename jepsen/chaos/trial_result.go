package chaos

import (
	"fmt"
	"maps"
	"slices"

	"github.com/pawlhq/pawl/jepsen/workload"
)

// TrialResult is the evidence from a fault of a dedicated worker.
type TrialResult struct {
	// Runs counts the starts of each step. The key is the execution id and the reference name.
	Runs map[string]int `json:"runs"`
	// Dispatched has the executions that started while the worker was lost. The value is true if the worker was sent a task of the execution.
	Dispatched map[string]bool `json:"dispatched,omitempty"`
	// Failures describes the executions that did not complete, and the leases that did not expire.
	Failures []string `json:"failures,omitempty"`
}

// trialFindings returns one finding for each kind of fault that had a trial.
func (e *Evidence) trialFindings() (found []workload.Finding) {
	for _, k := range trialFaults {
		f := workload.Finding{Workload: k.name, Broken: []string{}, Sharp: true}
		for _, fault := range e.Faults {
			if t := fault.Trial; t != nil && fault.Kind == k.name {
				f.Promise = t.guarantee()
				f.Checked += len(t.Runs)
				f.Broken = append(f.Broken, t.violations()...)
				f.Sharp = f.Sharp && len(t.falsified().violations()) > 0
			}
		}
		if f.Promise != "" {
			found = append(found, f)
		}
	}
	return found
}

func (t TrialResult) guarantee() string {
	if len(t.Dispatched) > 0 {
		return "A lost worker gets no tasks until it resumes"
	}
	return "Each step of a busy worker runs once and completes"
}

func (t TrialResult) violations() []string {
	found := slices.Clone(t.Failures)
	for _, id := range slices.Sorted(maps.Keys(t.Dispatched)) {
		if t.Dispatched[id] {
			found = append(found, fmt.Sprintf("execution %s was dispatched to the lost worker", id))
		}
	}
	for _, step := range slices.Sorted(maps.Keys(t.Runs)) {
		if t.Runs[step] != 1 {
			found = append(found, fmt.Sprintf("step %s ran %d times", step, t.Runs[step]))
		}
	}
	return found
}

// falsified returns a copy that violates the guarantee.
func (t TrialResult) falsified() TrialResult {
	const injected = "an injected false result"
	if len(t.Dispatched) > 0 {
		t.Dispatched = map[string]bool{injected: true}
	} else {
		t.Runs = map[string]int{injected: 2}
	}
	return t
}
