package workload

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/jepsen/judge"
)

const (
	statusCompleted  = "COMPLETED"
	statusFailed     = "FAILED"
	statusTerminated = "TERMINATED"
)

// functionChecks are the guarantees of the functions workload.
var functionChecks = []check{
	{"Each function ends with the right result, and never stalls", checkResults, func(h *History) bool {
		return editSeen(h, chaosStream, func(s *judge.Seen) { s.Output = `{"result":0}` })
	}},
	{"All attempts of a step share one idempotency key, which no other step has", checkKeys, func(h *History) bool {
		return repeatStep(h, "", func(s *stepStart) { s.Argument = -1 })
	}},
	{"No step starts without a recorded attempt", checkAttempts, func(h *History) bool {
		return repeatStep(h, chaosDo.Queue(), func(s *stepStart) { s.Task = "an injected false result" })
	}},
	{"Compensations run newest first, for exactly the steps that completed", checkCompensations, func(h *History) bool {
		return editSeen(h, chaosSaga, func(s *judge.Seen) {
			s.Tasks = append(slices.Clip(s.Tasks), judge.SeenTask{Ref: chaosUndo.Queue() + "__99", Status: statusCompleted})
		})
	}},
	{"A function receives each signal once and in order, also across continue_with", checkSignals, func(h *History) bool {
		return editSeen(h, chaosInbox, func(s *judge.Seen) { s.Output = strings.Replace(s.Output, "[1,", "[1,1,", 1) })
	}},
	{"A followed stream has no gap and no duplicate", checkStreams, func(h *History) bool {
		i := slices.IndexFunc(h.Ops, func(o Op) bool { return o.Do == doFollow && o.Outcome == Done })
		if i >= 0 {
			h.Ops[i].Value = asJSON(slices.Delete(decoded[[]followed](h.Ops[i]), 0, 1))
		}
		return i >= 0
	}},
	{"Each canceled function ends", checkCancellations, func(h *History) bool {
		return editSeen(h, chaosSaga, func(s *judge.Seen) { s.Status = "RUNNING" })
	}},
}

// functionRun is the evidence about one acknowledged execution.
type functionRun struct {
	*judge.Seen
	plan     functionPlan
	starts   []stepStart // in the order in which the bodies started
	sent     []string    // the acknowledged signals
	canceled bool        // a cancellation was acknowledged
}

// functionRuns returns the executions that any node has.
func functionRuns(h *History) map[string]*functionRun {
	runs := map[string]*functionRun{}
	for id, s := range h.first() {
		runs[id] = &functionRun{Seen: s}
	}
	for _, o := range h.Ops {
		switch r := runs[o.Of]; {
		case r == nil || o.Outcome != Done:
		case o.Do == doPlan:
			r.plan = decoded[functionPlan](o)
		case o.Do == doStep:
			r.starts = append(r.starts, decoded[stepStart](o))
		case o.Do == doSend:
			r.sent = append(r.sent, o.Value)
		case o.Do == doCancel:
			r.canceled = true
		}
	}
	return runs
}

// decoded returns the value of an operation. A damaged value is zero, which the checkers report.
func decoded[T any](o Op) (value T) {
	_ = json.Unmarshal([]byte(o.Value), &value)
	return value
}

// completed returns the completed attempts of a step, in the order of their calls.
func (r *functionRun) completed(step string) (tasks []judge.SeenTask) {
	for _, t := range r.Tasks {
		if name, _, _ := strings.Cut(t.Ref, "__"); name == step && t.Status == statusCompleted {
			tasks = append(tasks, t)
		}
	}
	return tasks
}

// argument returns the argument with which the body of an attempt ran, or -1 if it never ran.
func (r *functionRun) argument(t judge.SeenTask) int {
	if i := slices.IndexFunc(r.starts, func(s stepStart) bool { return s.Task == t.ID }); i >= 0 {
		return r.starts[i].Argument
	}
	return -1
}

func checkResults(h *History) (f Finding) {
	for _, o := range h.Ops {
		if o.Do == doStall {
			f.broken("%s: %s", o.where(), o.Value)
		}
	}
	for id, r := range functionRuns(h) {
		f.Checked++
		status, output := statusCompleted, fmt.Sprintf(`{"result":%d}`, sumOfSquares(r.plan.Steps))
		switch {
		case r.canceled && r.Status == statusTerminated:
			continue
		case r.plan.Function == chaosInbox:
			output = r.Output // checkSignals checks it.
		case r.plan.End == endFail:
			status, output = statusFailed, r.Output
		case r.plan.End == endWait:
			status = statusTerminated
		case r.plan.End == endComplete:
			output = fmt.Sprintf(`{"result":%d}`, 2*sumOfSquares(r.plan.Steps))
		}
		if r.Status != status || r.Output != output {
			f.broken("execution %s with the plan %+v is %s %s, want %s %s", id, r.plan, r.Status, r.Output, status, output)
		}
	}
	return f
}

// checkKeys also covers children, and the calls that continue_with has deleted.
func checkKeys(h *History) (f Finding) {
	keys, calls, repeats := map[string]string{}, map[string]string{}, 0
	for _, o := range h.Ops {
		if o.Do != doStep {
			continue
		}
		f.Checked++
		s := decoded[stepStart](o)
		call := fmt.Sprintf("%s(%d) of execution %s", s.Step, s.Argument, o.Of)
		switch key, ran := keys[call]; {
		case s.Key == "":
			f.broken("%s has no idempotency key", call)
		case ran && key != s.Key:
			f.broken("%s ran with the keys %s and %s", call, key, s.Key)
		case !ran && calls[s.Key] != "":
			f.broken("%s and %s share the key %s", calls[s.Key], call, s.Key)
		case ran:
			repeats++
		}
		keys[call], calls[s.Key] = s.Key, call
	}
	f.Note = fmt.Sprintf("%d steps ran again", repeats)
	return f
}

func checkAttempts(h *History) (f Finding) {
	for id, r := range functionRuns(h) {
		if r.plan.Function == chaosInbox { // continue_with deletes its records.
			continue
		}
		for i, s := range r.starts {
			f.Checked++
			if !slices.ContainsFunc(r.Tasks, func(t judge.SeenTask) bool { return t.ID == s.Task && t.Ref == s.Ref && t.Started != 0 }) {
				f.broken("execution %s: step %s ran as task %s, which the cluster has not recorded as started", id, s.Ref, s.Task)
			}
			if slices.Contains(r.starts[:i], s) {
				f.broken("execution %s: step %s ran twice under lease %d", id, s.Ref, s.Lease)
			}
		}
	}
	return f
}

func checkCompensations(h *History) (f Finding) {
	for id, r := range functionRuns(h) {
		if r.plan.Function != chaosSaga || !r.Over() {
			continue
		}
		var got, want []int
		if r.Status != statusCompleted {
			f.Checked++
			for _, t := range slices.Backward(r.completed(chaosDo.Queue())) {
				want = append(want, r.argument(t))
			}
		}
		undone := r.completed(chaosUndo.Queue())
		for i, t := range undone {
			if got = append(got, r.argument(t)); i > 0 && t.Started < undone[i-1].Ended {
				f.broken("execution %s: compensation %s started before %s had ended", id, t.Ref, undone[i-1].Ref)
			}
		}
		for _, s := range r.starts {
			if s.Step == chaosUndo.Queue() && !slices.Contains(want, s.Argument) {
				f.broken("execution %s is %s, and ran a compensation for step %d, which needs none", id, r.Status, s.Argument)
			}
		}
		if !slices.Equal(got, want) {
			f.broken("execution %s is %s after the compensations %v, want %v", id, r.Status, got, want)
		}
	}
	return f
}

func checkSignals(h *History) (f Finding) {
	for id, r := range functionRuns(h) {
		if r.plan.Function != chaosInbox {
			continue
		}
		f.Checked += len(r.sent)
		if want := `{"result":[` + strings.Join(r.sent, ",") + `]}`; r.Output != want {
			f.broken("execution %s is %s and received %s, want %s", id, r.Status, r.Output, want)
		}
	}
	return f
}

// checkStreams requires consecutive cursors. Each run of a step must count from 1, and its last run must be complete.
func checkStreams(h *History) (f Finding) {
	runs := functionRuns(h)
	for _, o := range h.Ops {
		if o.Do != doFollow || o.Outcome != Done || runs[o.Of] == nil {
			continue
		}
		last, complete := map[string]int{}, 0
		for i, chunk := range decoded[[]followed](o) {
			f.Checked++
			if chunk.First {
				last[chunk.Ref] = 0
			}
			if chunk.Cursor != uint64(i+1) || chunk.Number != last[chunk.Ref]+1 || chunk.First != (chunk.Number == 1) {
				f.broken("execution %s: chunk %d is %+v, after the number %d of that step", o.Of, i+1, chunk, last[chunk.Ref])
			}
			last[chunk.Ref] = chunk.Number
		}
		for _, n := range last {
			if n == streamChunks {
				complete++
			}
		}
		if want := runs[o.Of].plan.Steps; complete != want {
			f.broken("execution %s: the stream ends with the numbers %v, want %d for each of %d steps", o.Of, last, streamChunks, want)
		}
	}
	return f
}

// checkCancellations allows the planned result too, because a cancellation may arrive after the last call.
func checkCancellations(h *History) (f Finding) {
	for id, r := range functionRuns(h) {
		if !r.canceled {
			continue
		}
		f.Checked++
		if !r.Over() || r.plan.End == endWait && r.Status != statusTerminated {
			f.broken("execution %s was canceled, and is %s", id, r.Status)
		}
	}
	return f
}

// editSeen changes all executions of a function, and reports whether there are any.
func editSeen(h *History, function string, edit func(*judge.Seen)) (found bool) {
	runs := functionRuns(h)
	for i := range h.Seen {
		if r := runs[h.Seen[i].Execution]; r != nil && r.plan.Function == function {
			edit(&h.Seen[i])
			found = true
		}
	}
	return found
}

// repeatStep appends a changed copy of each start of a step, or of all steps if step is empty.
func repeatStep(h *History, step string, edit func(*stepStart)) (found bool) {
	for _, o := range h.Ops {
		if s := decoded[stepStart](o); o.Do == doStep && (step == "" || s.Step == step) {
			edit(&s)
			o.Value, found = asJSON(s), true
			h.Ops = append(h.Ops, o)
		}
	}
	return found
}
