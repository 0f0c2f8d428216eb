package workload

import (
	"fmt"
	"slices"

	"github.com/pawlhq/pawl/jepsen/judge"
)

// Op is one operation as its client observed it.
type Op struct {
	Kind string `json:"kind"` // the workload's name
	Do   string `json:"do"`
	// Of is the execution or key that the operation concerns. Value is the value that was written or read.
	Of    string `json:"of,omitempty"`
	Value string `json:"value,omitempty"`
	// From and To are the times of the request and the response, in microseconds since the run began.
	From    int64   `json:"from"`
	To      int64   `json:"to"`
	Outcome Outcome `json:"outcome"`
	// At is the position of the response. Positions sort as strings.
	At string `json:"at,omitempty"`
	// Stale is set if a read accepted stale data: at position AtLeast or later, or at any position.
	Stale   bool   `json:"stale,omitempty"`
	AtLeast string `json:"at_least,omitempty"`
	// Node is the address that was called and Code the code of the error, in the workloads history and access.
	Node string `json:"node,omitempty"`
	Code string `json:"code,omitempty"`
}

// doStart marks all operations that start an execution.
const doStart = "start"

// Outcome is the result of an operation as far as its client knows.
type Outcome string

// The outcomes.
const (
	Done    Outcome = "done"
	Refused Outcome = "refused" // the operation had no effect and never will
	Unknown Outcome = "unknown" // the operation may have taken effect
)

// History holds the clients' observations of a run, and the executions that the nodes returned afterwards.
type History struct {
	Began int64        `json:"began"` // Unix milliseconds
	Ops   []Op         `json:"ops"`
	Seen  []judge.Seen `json:"seen"` // each started execution, as read from each node
	// Listings are the final listings of the history workload.
	Listings []Listing `json:"listings,omitempty"`
	// Stall is the longest stall of the clients' machine, in milliseconds.
	Stall int64 `json:"stall_ms"`
	// Full is set if the run had more operations than could be recorded.
	Full bool `json:"full,omitempty"`
}

// Finding is the result of checking one guarantee.
type Finding struct {
	Workload string `json:"workload"`
	Promise  string `json:"promise"`
	// Checked counts the cases that could have violated the guarantee. If it is 0, nothing is proven.
	Checked int `json:"checked"`
	// Broken describes the violations.
	Broken []string `json:"broken"`
	// Sharp is set if the checker detected a false result that was injected into this run's history.
	Sharp bool `json:"judge_found_a_planted_lie"`
	// Note is a related measurement for a human reader.
	Note string `json:"note,omitempty"`
	// Trace is a minimal list of operations that shows a violation, if the checker can produce one.
	Trace []Op `json:"trace,omitempty"`
}

// maxBroken limits the violations that are reported for one guarantee.
const maxBroken = 20

func (f *Finding) broken(format string, args ...any) {
	if len(f.Broken) < maxBroken {
		f.Broken = append(f.Broken, fmt.Sprintf(format, args...))
	}
}

// trace records the operations that show the first violation.
func (f *Finding) trace(ops ...Op) {
	if f.Trace == nil {
		f.Trace = ops
	}
}

// of returns the part of a history that belongs to one workload.
func (h *History) of(name string) *History {
	part := &History{Began: h.Began, Stall: h.Stall, Full: h.Full, Listings: h.Listings}
	mine := map[string]bool{}
	for _, o := range h.Ops {
		if o.Kind == name {
			part.Ops = append(part.Ops, o)
			mine[o.Of] = mine[o.Of] || o.Do == doStart && o.Outcome == Done
		}
	}
	for _, s := range h.Seen {
		if mine[s.Execution] {
			part.Seen = append(part.Seen, s)
		}
	}
	return part
}

// copy returns a history whose Ops and Seen can be changed without affecting the original.
func (h *History) copy() *History {
	c := *h
	c.Ops, c.Seen = slices.Clone(h.Ops), slices.Clone(h.Seen)
	return &c
}

// started returns the executions whose start was acknowledged.
func (h *History) started() map[string]bool {
	out := map[string]bool{}
	for _, o := range h.Ops {
		if o.Do == doStart && o.Outcome == Done {
			out[o.Of] = true
		}
	}
	return out
}

// first returns each execution as reported by the first node that has it.
func (h *History) first() map[string]*judge.Seen {
	out := map[string]*judge.Seen{}
	for i := range h.Seen {
		if s := &h.Seen[i]; out[s.Execution] == nil && s.Missing == "" {
			out[s.Execution] = s
		}
	}
	return out
}

// Judge checks all guarantees of the given workloads. It also runs each checker on a history with an injected false
// result, which the checker must detect.
func (h *History) Judge(kinds []string, own *Own) ([]Finding, error) {
	chosen, err := choose(kinds, own)
	if err != nil {
		return nil, err
	}
	var out []Finding
	if len(chosen) != 1 || chosen[0].name != HistoryKind { // that workload deletes executions, and has its own ledger
		out = append(out, examine(h, "all", "Every started execution exists on every node and finished with one outcome", kept, lose))
	}
	for _, k := range chosen {
		if k.judge != nil {
			out = append(out, examine(h.of(k.name), k.name, k.promise, k.judge, k.lie))
		}
		for _, c := range k.checks {
			out = append(out, examine(h.of(k.name), k.name, c.promise, c.judge, c.lie))
		}
	}
	return out, nil
}

func examine(h *History, name, promise string, judge func(*History) Finding, lie func(*History) bool) Finding {
	f := judge(h)
	f.Workload, f.Promise = name, promise
	if f.Broken == nil {
		f.Broken = []string{}
	}
	if lied := h.copy(); lie(lied) {
		f.Sharp = len(judge(lied).Broken) > 0
	}
	return f
}

// kept checks that every started execution has finished, with the same result on all nodes.
func kept(h *History) Finding {
	var f Finding
	first := h.first()
	for id := range h.started() {
		f.Checked++
		if first[id] == nil {
			f.broken("execution %s was acknowledged, and no node has it", id)
		}
	}
	for i := range h.Seen {
		s := &h.Seen[i]
		switch one := first[s.Execution]; {
		case s.Missing != "":
			f.broken("execution %s was acknowledged, but node %s cannot return it: %s", s.Execution, s.Node, s.Missing)
		case !s.Over():
			f.broken("execution %s has not finished on node %s: it is %s", s.Execution, s.Node, s.Status)
		case s.Status != one.Status || s.Ended != one.Ended || s.Output != one.Output:
			f.broken("execution %s ended as %s on node %s, and as %s on node %s", s.Execution, one.Status, one.Node, s.Status, s.Node)
		}
	}
	return f
}

// lose marks the newest execution as missing on one node.
func lose(h *History) bool {
	if len(h.Seen) == 0 {
		return false
	}
	last := &h.Seen[len(h.Seen)-1]
	*last = judge.Seen{Node: last.Node, Execution: last.Execution, Missing: "an injected false result"}
	return true
}

// Patient reports whether the operation is exempt from the latency check, because it may wait indefinitely or calls a
// single node.
func (o *Op) Patient() bool {
	if o.Kind == HistoryKind {
		return o.Do != doTerminate // the others need archived history, or call a single node
	}
	if o.Kind == AccessKind {
		return o.Do != doGrant // a revocation waits for the nodes that are down, and a probe calls a single node
	}
	return slices.Contains([]string{doEnd, doRead, doAppend, doClose, doGet, doFind, doFollow, doOffer, doFinish}, o.Do)
}

// Call reports whether the operation was a request to the cluster as a whole. The other operations are records for a
// checker, and reads that a node serves locally.
func (o *Op) Call() bool {
	return !o.Stale && (o.Kind != AccessKind || o.Do == doGrant || o.Do == doRevoke) && !slices.Contains([]string{doEffect, doFound, doWait, doExpect, doKeyed, doAbandon, doPlan, doStep, doStall, doRevision, doPosting, doMovement}, o.Do)
}
