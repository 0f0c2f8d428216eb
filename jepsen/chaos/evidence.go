package chaos

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pawlhq/pawl/jepsen/judge"
	"github.com/pawlhq/pawl/jepsen/workload"
)

// Evidence is the complete record of a run. It can be stored as JSON and checked on any machine.
type Evidence struct {
	Version   string            `json:"version"`
	Command   string            `json:"command"` // repeats the run
	Seed      uint64            `json:"seed"`
	Patience  time.Duration     `json:"patience_ns"` // see Run.Patience
	Nodes     int               `json:"nodes"`
	Secure    bool              `json:"secure"`        // the cluster had keys, TLS and access control
	Rotations int               `json:"key_rotations"` // of the cluster key and the CA together
	Nemesis   []string          `json:"nemesis"`
	AllFaults bool              `json:"all_faults_required"` // the run is inconclusive unless every fault of Nemesis occurred
	Profile   string            `json:"profile,omitempty"`   // the timing profile of the nodes
	Began     time.Time         `json:"began"`
	Seconds   float64           `json:"seconds"`
	Faults    []Struck          `json:"faults"`
	Leaders   []Led             `json:"leaders"`
	Equal     bool              `json:"replicas_equal"`    // all nodes had the same final state
	Memory    int64             `json:"most_memory_bytes"` // peak of any node; 0 if unknown
	Footprint int64             `json:"footprint_bytes"`   // see Run.Footprint
	Orders    *judge.Evidence   `json:"orders,omitempty"`  // absent when none were started
	Workloads []string          `json:"workloads"`
	Own       *workload.Own     `json:"own,omitempty"`
	History   *workload.History `json:"history,omitempty"`
	Twin      *workload.History `json:"twin_history,omitempty"` // see Run.Twin
}

// Led records when a node was first observed as the new leader.
type Led struct {
	At   int64  `json:"at"` // Unix milliseconds
	Node string `json:"node"`
}

// acks returns the sorted times of the acknowledgements to clients and workers.
func (e *Evidence) acks() []int64 {
	var out []int64
	if e.Orders != nil {
		out = append(slices.Clone(e.Orders.Acks), judge.Reports(e.Orders.Notes)...)
	}
	if e.History != nil {
		for _, o := range e.History.Ops {
			if o.Outcome == workload.Done && o.Call() {
				out = append(out, e.History.Began+o.To/1000)
			}
		}
	}
	slices.Sort(out)
	return out
}

// tooBusy is the client stall, in milliseconds, from which the machine is too busy for latency checks. A leader on
// the same machine that stalls for this long loses leadership.
const tooBusy = 100

// promises checks each guarantee that the run tested.
func (e *Evidence) promises() (found []workload.Finding, orders *judge.Verdict, err error) {
	if e.Orders != nil {
		orders = e.Orders.Judge()
		found = append(found, e.ordersFindings(orders)...)
	}
	if e.History != nil {
		more, err := e.History.Judge(e.Workloads, e.Own)
		if err != nil {
			return nil, nil, err
		}
		found = append(append(found, more...), e.waits(e.History))
	}
	if e.History != nil && e.Twin != nil {
		more, err := e.twinFindings()
		if err != nil {
			return nil, nil, err
		}
		found = append(found, more...)
	}
	found = append(found, e.trialFindings()...)
	if e.Memory > 0 && e.Footprint > 0 {
		found = append(found, e.footprint())
	}
	same := workload.Finding{Workload: "all", Promise: "All nodes have the same state digest", Checked: e.Nodes, Broken: []string{}, Sharp: true}
	if !e.Equal {
		same.Broken = append(same.Broken, "the nodes have different states")
	}
	return append(found, same), orders, nil
}

// footprint compares the peak memory of the nodes with the limit.
func (e *Evidence) footprint() workload.Finding {
	f := workload.Finding{Workload: "all", Promise: fmt.Sprintf("No node uses more than %d MiB of memory", e.Footprint>>20),
		Checked: e.Nodes, Broken: []string{}, Sharp: true}
	if e.Memory > e.Footprint {
		f.Broken = append(f.Broken, fmt.Sprintf("a node used %d MiB", e.Memory>>20))
	}
	return f
}

// ordersFindings converts the verdict on the orders into findings for two guarantees. It also tests that the checker
// detects an injected false result for each.
func (e *Evidence) ordersFindings(v *judge.Verdict) []workload.Finding {
	lost := workload.Finding{Workload: "orders", Promise: "Acknowledged writes are durable", Checked: v.Started, Broken: []string{}}
	twice := workload.Finding{Workload: "orders", Promise: "No task is completed twice", Checked: v.TasksCompleted, Broken: []string{}}
	if v.Lost > 0 {
		lost.Broken = v.Faults
	}
	if v.CompletedTwice > 0 {
		twice.Broken = v.Faults
	}
	if n := len(e.Orders.Seen); n > 0 {
		lied := *e.Orders
		lied.Seen = slices.Clone(lied.Seen)
		lied.Seen[n-1] = judge.Seen{Node: lied.Seen[n-1].Node, Execution: lied.Seen[n-1].Execution, Missing: "an injected false result"}
		lost.Sharp = lied.Judge().Lost > v.Lost
	}
	if i := slices.IndexFunc(e.Orders.Notes, func(n judge.Note) bool { return n.Kind == judge.Done }); i >= 0 {
		again := e.Orders.Notes[i]
		again.Lease++
		lied := *e.Orders
		lied.Notes = append(slices.Clone(lied.Notes), again)
		twice.Sharp = lied.Judge().CompletedTwice > v.CompletedTwice
	}
	if v.Functions == nil {
		return []workload.Finding{lost, twice}
	}
	return []workload.Finding{lost, twice, e.orderFunctionsFinding(v)}
}

func (e *Evidence) orderFunctionsFinding(v *judge.Verdict) workload.Finding {
	f := workload.Finding{Workload: "orders", Promise: "Each function has its planned result and refund", Checked: v.Functions.Started, Broken: []string{}}
	if v.Wrong() > 0 {
		f.Broken = v.Faults
	}
	lied := *e.Orders
	lied.Expected = map[string]judge.Expected{}
	for id, want := range e.Orders.Expected {
		want.Steps = append(slices.Clip(want.Steps), "an injected false result")
		lied.Expected[id] = want
	}
	f.Sharp = lied.Judge().Wrong() > 0
	return f
}

// waits finds clients that waited too long while a quorum of nodes was healthy.
func (e *Evidence) waits(h *workload.History) workload.Finding {
	f := workload.Finding{Workload: "all", Promise: fmt.Sprintf("Every client is served again within %s by the healthy nodes", e.Patience), Broken: []string{}}
	var longest time.Duration
	for _, o := range h.Ops {
		if o.Patient() || !o.Call() {
			continue
		}
		took := time.Duration(o.To-o.From) * time.Microsecond
		if took > time.Second && e.lackedQuorum(h.Began+o.From/1000, h.Began+o.To/1000) {
			continue
		}
		f.Checked++
		longest = max(longest, took)
		if took > e.Patience && len(f.Broken) < 20 {
			f.Broken = append(f.Broken, fmt.Sprintf("%s: %s of %s took %s, starting at second %.1f", o.Kind, o.Do, o.Of, took.Round(time.Millisecond), float64(o.From)/1e6))
		}
	}
	f.Note = fmt.Sprintf("longest wait %s; the test machine stalled for up to %d ms", longest.Round(time.Millisecond), h.Stall)
	f.Sharp = len(h.Ops) > 0 // the check only compares two numbers
	if len(f.Broken) > 0 && h.Stall >= tooBusy {
		f.Broken, f.Checked = []string{}, 0
		f.Note += ", too long to check a latency guarantee"
	}
	return f
}

// lackedQuorum reports whether too few nodes were healthy at any time between from and to, in Unix milliseconds.
// Worker faults do not count.
func (e *Evidence) lackedQuorum(from, to int64) bool {
	for _, f := range e.Faults {
		at := max(f.Began, from)
		if f.Began > to || f.Back < from {
			continue
		}
		broken := map[string]bool{}
		for _, other := range e.Faults {
			if other.Began <= at && at <= other.Back {
				for _, n := range other.Nodes {
					broken[n] = true
				}
			}
		}
		delete(broken, workersName)
		if len(broken) > (e.Nodes-1)/2 {
			return true
		}
	}
	return false
}

// Judge checks the evidence and returns the report.
func (e *Evidence) Judge() (*Report, error) {
	r := &Report{Evidence: e, Why: []string{}, MissingFaults: missingFaults(e.Nemesis, e.Faults)}
	var err error
	if r.Promises, r.Orders, err = e.promises(); err != nil {
		return nil, err
	}
	acks := e.acks()
	r.Acknowledged, r.Rate = len(acks), rate(acks, e.Began.UnixMilli())
	for i := range e.Faults {
		f := &e.Faults[i]
		f.Silence = silence(acks, f.Began, f.Back)
	}
	r.Outages = outages(e.Faults)
	r.conclude()
	return r, nil
}

func (r *Report) conclude() {
	for _, p := range r.Promises {
		if len(p.Broken) > 0 {
			r.Outcome = Violated
			r.Why = append(r.Why, fmt.Sprintf("%s: %s", p.Promise, strings.Join(p.Broken[:min(len(p.Broken), 3)], "; ")))
		}
	}
	if r.Outcome == Violated {
		return
	}
	unseat := false // a fault should have caused a failover
	for _, f := range r.Faults {
		if !f.Confirmed {
			r.Why = append(r.Why, fmt.Sprintf("no probe confirmed that %s was %s", f.Who(), f.What))
		}
		// Clients that were idle or in long polls have no slow call, so the outage may or may not have been real.
		if gap := time.Duration(f.Silence) * time.Millisecond; r.History != nil && gap > r.Patience &&
			!slices.Contains(f.Nodes, workersName) && !r.lackedQuorum(f.Began-f.Silence, f.Back+f.Silence) {
			r.Why = append(r.Why, fmt.Sprintf("no client got a response for %s while %s was %s, which exceeds --patience: a busy workload, such as keys, can check this", gap, f.Who(), f.What))
		}
		// Without a quorum, no other node can take over, and the old leader may win the next election.
		unseat = unseat || f.Leader && slices.Contains([]string{"kill", "pause", "cut"}, f.Kind) && !r.lackedQuorum(f.Began, f.Ended)
	}
	for _, p := range r.Promises {
		switch {
		case p.Checked == 0:
			r.Why = append(r.Why, p.Promise+": "+cmp.Or(p.Note, "the run did not exercise this guarantee"))
		case !p.Sharp:
			r.CheckerFailed = true
			r.Why = append(r.Why, p.Promise+": the checker missed an injected false result")
		}
	}
	switch {
	case r.AllFaults && len(r.MissingFaults) > 0:
		r.Why = append(r.Why, "required faults did not occur: "+strings.Join(r.MissingFaults, ", "))
	case len(r.Faults) == 0:
		r.Why = append(r.Why, "the run ended before any fault was injected: increase --duration")
	case unseat && len(r.Leaders) < 2:
		r.Why = append(r.Why, "the leader never changed, although faults were injected into it")
	}
	if r.Secure && r.Rotations == 0 && !slices.Contains(r.Workloads, workload.PressureKind) {
		r.Why = append(r.Why, "the run ended before the keys were rotated: increase --duration")
	}
	if r.History != nil && r.History.Full || r.Twin != nil && r.Twin.Full {
		r.Why = append(r.Why, "the run had more operations than can be recorded: reduce --duration")
	}
	if r.Outcome = Valid; len(r.Why) > 0 {
		r.Outcome = NotProven
	}
}

// Outage summarizes the unavailability during the faults of one kind, in milliseconds.
type Outage struct {
	Kind   string `json:"kind"`
	Times  int    `json:"times"`
	Median int64  `json:"median_ms"`
	P99    int64  `json:"p99_ms"`
	Most   int64  `json:"most_ms"`
}

// outages summarizes the unavailability by fault kind. It lists faults of several nodes separately.
func outages(faults []Struck) []Outage {
	by := map[string][]int64{}
	for _, f := range faults {
		kind := f.Kind
		if len(f.Nodes) > 1 {
			kind += fmt.Sprintf(" of %d", len(f.Nodes))
		}
		by[kind] = append(by[kind], f.Silence)
	}
	out := []Outage{}
	for kind, all := range by {
		slices.Sort(all)
		out = append(out, Outage{kind, len(all), all[len(all)/2], all[len(all)*99/100], all[len(all)-1]})
	}
	slices.SortFunc(out, func(a, b Outage) int { return strings.Compare(a.Kind, b.Kind) })
	return out
}
