// Package judge says whether a cluster kept what it had acknowledged. It takes what clients
// wrote down as they saw it, in a ledger, and what each node tells when every execution is
// read back from it, and believes no counter of a server. Evidence can be kept as JSON and
// judged again.
package judge

import (
	"fmt"
	"slices"
)

// Evidence is what clients saw of one run, and what nodes told afterwards.
type Evidence struct {
	Wanted  int      `json:"wanted"`  // executions that were to be started
	Started []string `json:"started"` // ids of those whose start was acknowledged
	Acks    []int64  `json:"acks"`    // when, in Unix milliseconds
	Notes   []Note   `json:"notes"`   // of the workers
	Seen    []Seen   `json:"seen"`    // each started execution, by each node; see Read
	// Expected has the executions of functions, by id. Wanted, Started and Acks do not include them.
	Expected map[string]Expected `json:"expected,omitempty"`
}

// Verdict is what became of a run. Lost and CompletedTwice come from the evidence and from
// reading every execution back from each node.
type Verdict struct {
	Started        int     `json:"started"`
	Completed      int     `json:"completed"`
	Failed         int     `json:"failed"`
	Lost           int     `json:"lost"`
	CompletedTwice int     `json:"completed_twice"`
	TasksCompleted int     `json:"tasks_completed"`
	Redelivered    int     `json:"redelivered"`
	Stale          int     `json:"stale_completions_refused"`
	LeaderKills    int     `json:"leader_kills"`
	WorkerKills    int     `json:"worker_kills"`
	LongestGap     int64   `json:"longest_commit_gap_ms"`
	Seconds        float64 `json:"seconds"`

	// Functions is nil if the run had none. Started, Completed and Failed count only JSON workflows.
	Functions *FunctionVerdict `json:"functions,omitempty"`

	// Faults says what was lost or twice, for people.
	Faults []string `json:"faults"`
}

// Good reports that nothing was lost or completed twice, and that no function has a wrong result.
func (v *Verdict) Good() bool { return v.Lost == 0 && v.CompletedTwice == 0 && v.Wrong() == 0 }

// Wrong returns the number of functions that have a wrong result.
func (v *Verdict) Wrong() int {
	if v.Functions == nil {
		return 0
	}
	return v.Functions.Wrong
}

// Judge compares what was acknowledged with what the nodes told. How many leaders were killed
// and how long the run took is for the caller to fill in.
func (e *Evidence) Judge() *Verdict {
	v := &Verdict{Started: len(e.Started), Faults: []string{}}
	if missing := e.Wanted - v.Started; missing > 0 {
		v.Lost += missing
		v.fault("%d executions were never acknowledged", missing)
	}
	reports := map[string][]Note{}
	for _, n := range v.judgeLedger(e.Notes) {
		reports[n.Execution] = append(reports[n.Execution], n)
	}
	started := map[string]bool{}
	for _, id := range e.Started {
		started[id] = true
	}
	for id, notes := range reports {
		if _, function := e.Expected[id]; !started[id] && !function {
			v.Lost += len(notes)
			v.fault("execution %s is not among the started ones and has %d reports", id, len(notes))
		}
	}
	ends := map[string]*Seen{} // on the first node that was read
	for i := range e.Seen {
		s := &e.Seen[i]
		if s.Missing != "" {
			v.Lost++
			v.fault("node %s: execution %s was acknowledged and cannot be read: %s", s.Node, s.Execution, s.Missing)
			continue
		}
		v.judgeExecution(s, ends)
		v.judgeTasks(s, reports[s.Execution])
	}
	e.checkFunctions(v, ends)
	v.count(ends)
	if len(e.Acks) > 0 {
		last := slices.Max(e.Acks)
		v.LongestGap = max(longestGap(slices.Clone(e.Acks), last), longestGap(Reports(e.Notes), last))
	}
	return v
}

// Reports gives the times at which workers were told that their reports were taken.
func Reports(notes []Note) []int64 {
	var out []int64
	for _, n := range notes {
		if n.Kind == Done || n.Kind == Failed {
			out = append(out, n.At)
		}
	}
	return out
}

// maxFaults bounds the faults that are told one by one.
const maxFaults = 20

func (v *Verdict) fault(format string, args ...any) {
	if len(v.Faults) < maxFaults {
		v.Faults = append(v.Faults, fmt.Sprintf(format, args...))
	}
}

// judgeLedger counts what the worker saw, and finds tasks that were accepted under two
// leases. It gives the accepted reports by task.
func (v *Verdict) judgeLedger(notes []Note) map[string]Note {
	accepted := map[string]Note{}
	runs := map[string]map[uint64]bool{}
	for _, n := range notes {
		switch n.Kind {
		case Began:
			if runs[n.Task] == nil {
				runs[n.Task] = map[uint64]bool{}
			}
			runs[n.Task][n.Lease] = true
		case Stale:
			v.Stale++
		case Done, Failed:
			if before, twice := accepted[n.Task]; twice && before.Lease != n.Lease {
				v.CompletedTwice++
				v.fault("task %s was accepted under leases %d and %d", n.Task, before.Lease, n.Lease)
			} else if !twice && n.Kind == Done {
				v.TasksCompleted++
			}
			accepted[n.Task] = n
		}
	}
	for task, leases := range runs { // a run without an accepted report was for nothing: the step ran again
		for lease := range leases {
			if accepted[task].Lease != lease {
				v.Redelivered++
			}
		}
	}
	return accepted
}

func (v *Verdict) judgeExecution(s *Seen, ends map[string]*Seen) {
	if !s.Over() {
		v.Lost++
		v.fault("node %s: execution %s has not finished", s.Node, s.Execution)
		return
	}
	first, ok := ends[s.Execution]
	if !ok {
		ends[s.Execution] = s
		return
	}
	if first.Status != s.Status || first.Ended != s.Ended || first.Output != s.Output {
		v.CompletedTwice++
		v.fault("execution %s ended as %s, and on node %s as %s", s.Execution, first.Status, s.Node, s.Status)
	}
}

func (v *Verdict) judgeTasks(s *Seen, notes []Note) {
	for _, n := range notes {
		t, ok := s.task(n.Task)
		switch {
		case !ok:
			v.Lost++
			v.fault("node %s: task %s was reported but is missing", s.Node, n.Task)
		case t.DoneLease != n.Lease:
			v.CompletedTwice++
			v.fault("node %s: task %s was acknowledged under lease %d and is done under %d", s.Node, n.Task, n.Lease, t.DoneLease)
		case (n.Kind == Done) != (t.Status == completed):
			v.Lost++
			v.fault("node %s: task %s was acknowledged as %s and is %s", s.Node, n.Task, n.Kind, t.Status)
		}
	}
}

// count sums up how the executions ended.
func (v *Verdict) count(ends map[string]*Seen) {
	for _, s := range ends {
		if s.Status == completed {
			v.Completed++
		} else {
			v.Failed++
		}
	}
}

// longestGap is the longest time between two acknowledgements that follow one another
// at one client, while load was offered.
func longestGap(acks []int64, until int64) int64 {
	slices.Sort(acks)
	var longest int64
	for i := 1; i < len(acks) && acks[i-1] < until; i++ {
		longest = max(longest, acks[i]-acks[i-1])
	}
	return longest
}
