package judge

import (
	"slices"
)

// Expected is the planned result of a function's execution.
type Expected struct {
	Status string `json:"status"`
	Output string `json:"output,omitempty"` // if it completes
	// Steps are the reference names of the calls that must complete, in order.
	Steps []string `json:"steps,omitempty"`
}

// FunctionVerdict summarizes the executions in Evidence.Expected.
type FunctionVerdict struct {
	Started   int `json:"started"`
	Completed int `json:"completed"`
	// Failed counts all other results. Refunded counts those among them that completed the step "refund".
	Failed   int `json:"failed"`
	Refunded int `json:"refunded"`
	// Wrong counts the executions whose result or calls differ from the plan on any node.
	Wrong int `json:"wrong_results"`
}

// checkFunctions compares the functions' executions on every node with their plans.
func (e *Evidence) checkFunctions(v *Verdict, ends map[string]*Seen) {
	if len(e.Expected) == 0 {
		return
	}
	f, wrong := &FunctionVerdict{Started: len(e.Expected)}, map[string]bool{}
	for i := range e.Seen {
		s := &e.Seen[i]
		want, planned := e.Expected[s.Execution]
		if !planned || !s.Over() || wrong[s.Execution] {
			continue
		}
		if steps := s.completedCalls(); s.Status != want.Status || s.Status == completed && s.Output != want.Output || !slices.Equal(steps, want.Steps) {
			wrong[s.Execution] = true
			v.fault("node %s: execution %s is %s %s after the calls %v, want %s %s after %v",
				s.Node, s.Execution, s.Status, s.Output, steps, want.Status, want.Output, want.Steps)
		}
	}
	for id := range e.Expected {
		switch s := ends[id]; {
		case s == nil: // It counts as lost.
		case s.Status == completed:
			f.Completed++
		case slices.Contains(s.completedCalls(), "refund"):
			f.Refunded++
			fallthrough
		default:
			f.Failed++
		}
		delete(ends, id)
	}
	f.Wrong, v.Functions = len(wrong), f
}

func (s *Seen) completedCalls() (refs []string) {
	for _, t := range s.Tasks {
		if t.Status == completed && t.Ref != "$function" {
			refs = append(refs, t.Ref)
		}
	}
	return refs
}
