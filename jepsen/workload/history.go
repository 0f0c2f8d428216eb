package workload

import (
	"fmt"
	"slices"

	"github.com/pawlhq/pawl/jepsen/judge"
)

// Op is one operation, as the client saw it that asked for it.
type Op struct {
	Kind string `json:"kind"` // of workload
	Do   string `json:"do"`
	// Of is the execution or the key that it was about, Value what was written or read.
	Of    string `json:"of,omitempty"`
	Value string `json:"value,omitempty"`
	// From and To are when it was asked for and answered, in microseconds since the run began.
	From    int64   `json:"from"`
	To      int64   `json:"to"`
	Outcome Outcome `json:"outcome"`
	// At is the position of the answer. Positions sort as texts.
	At string `json:"at,omitempty"`
	// Stale says that a read did not ask for the newest, but for AtLeast, or for anything.
	Stale   bool   `json:"stale,omitempty"`
	AtLeast string `json:"at_least,omitempty"`
	// Node is the address that was called and Code the code of the error, in the history workload.
	Node string `json:"node,omitempty"`
	Code string `json:"code,omitempty"`
}

// doStart is the Do of all operations that start an execution.
const doStart = "start"

// Outcome is what a client knows of an operation.
type Outcome string

// The outcomes.
const (
	Done    Outcome = "done"
	Refused Outcome = "refused" // it has not happened and will not
	Unknown Outcome = "unknown" // it may have happened
)

// History is what clients saw of a run, and what nodes told afterwards.
type History struct {
	Began int64        `json:"began"` // Unix milliseconds
	Ops   []Op         `json:"ops"`
	Seen  []judge.Seen `json:"seen"` // each execution that was started, by each node
	// Listings are the final listings of the history workload.
	Listings []Listing `json:"listings,omitempty"`
	// Stall is the longest time for which the machine of the clients stood still, in
	// milliseconds.
	Stall int64 `json:"stall_ms"`
	// Full says that more happened than was written down.
	Full bool `json:"full,omitempty"`
}

// Finding is what came of a promise.
type Finding struct {
	Workload string `json:"workload"`
	Promise  string `json:"promise"`
	// Checked counts what could have broken the promise; nothing is proven when it is 0.
	Checked int `json:"checked"`
	// Broken tells where it was broken.
	Broken []string `json:"broken"`
	// Sharp says that the judge found a lie that was told to it about this very run.
	Sharp bool `json:"judge_found_a_planted_lie"`
	// Note is a figure that belongs to the promise, for people.
	Note string `json:"note,omitempty"`
	// Trace is the least that shows how the promise was broken, if the judge can tell.
	Trace []Op `json:"trace,omitempty"`
}

// maxBroken bounds what is told of one promise.
const maxBroken = 20

func (f *Finding) broken(format string, args ...any) {
	if len(f.Broken) < maxBroken {
		f.Broken = append(f.Broken, fmt.Sprintf(format, args...))
	}
}

// trace keeps what shows the first thing that was broken.
func (f *Finding) trace(ops ...Op) {
	if f.Trace == nil {
		f.Trace = ops
	}
}

// of gives the part of a history that belongs to a kind.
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

// copy gives a history that can be changed without the first.
func (h *History) copy() *History {
	c := *h
	c.Ops, c.Seen = slices.Clone(h.Ops), slices.Clone(h.Seen)
	return &c
}

// started gives the executions whose start was acknowledged.
func (h *History) started() map[string]bool {
	out := map[string]bool{}
	for _, o := range h.Ops {
		if o.Do == doStart && o.Outcome == Done {
			out[o.Of] = true
		}
	}
	return out
}

// first gives each execution as the first node that has it tells it.
func (h *History) first() map[string]*judge.Seen {
	out := map[string]*judge.Seen{}
	for i := range h.Seen {
		if s := &h.Seen[i]; out[s.Execution] == nil && s.Missing == "" {
			out[s.Execution] = s
		}
	}
	return out
}

// Judge looks at everything that was promised to these kinds of use. Each judge is told a lie
// about the run as well, which it has to find.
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

// kept compares what the nodes tell of each execution.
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

// lose forgets the newest execution on one node.
func lose(h *History) bool {
	if len(h.Seen) == 0 {
		return false
	}
	last := &h.Seen[len(h.Seen)-1]
	*last = judge.Seen{Node: last.Node, Execution: last.Execution, Missing: "an injected false result"}
	return true
}

// Patient says that the operation takes as long as it has to, or is for one node only.
func (o *Op) Patient() bool {
	if o.Kind == HistoryKind {
		return o.Do != doTerminate // the others need archived history, or call a single node
	}
	return slices.Contains([]string{doEnd, doRead, doAppend, doClose, doGet, doFind}, o.Do)
}

// Call says that the operation was asked of the cluster as a whole. The others are notes for a judge,
// and reads that a node answers by itself.
func (o *Op) Call() bool {
	return !o.Stale && !slices.Contains([]string{doEffect, doFound, doWait, doExpect, doKeyed, doAbandon}, o.Do)
}
