package workload

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
)

// The operations of the pressure workload. The Code of an Op is empty after a success.
const (
	doOffer  = "offer"  // Node holds the commands of the source, Value the request's number, and Of its target
	doRemove = "remove" // deletes the object that an offer stored
	doRepeat = "repeat" // repeats the start of Of; Value is the id in the response
	doFinish = "finish" // Of must complete
)

// codeNoRetryAfter replaces the code of an overload error without a Retry-After header.
const codeNoRetryAfter = "no_retry_after"

var pressureChecks = []check{
	{"A full cluster refuses input with 429 and Retry-After", checkRefusals, falsify(doOffer, func(o *Op) { o.Code = codeNoRetryAfter })},
	{"Acknowledged signals, documents and entities survive a memory shortage", checkStored, falsify(doRemove, func(o *Op) { o.Code = "not_found" })},
	{"A repeated start returns its first response", checkRepeats, falsify(doRepeat, func(o *Op) { o.Value = "" })},
	{"Running executions complete, and the backlog drains", checkDrained, falsify(doFinish, func(o *Op) { o.Of = "" })},
}

// falsify returns a function that changes the first operation of a type.
func falsify(do string, change func(*Op)) func(*History) bool {
	return func(h *History) bool {
		i := slices.IndexFunc(h.Ops, func(o Op) bool { return o.Do == do })
		if i >= 0 {
			change(&h.Ops[i])
		}
		return i >= 0
	}
}

func checkRefusals(h *History) (f Finding) {
	offers := 0
	for _, o := range h.Ops {
		if o.Do != doOffer {
			continue
		}
		switch offers++; o.Code {
		case "overloaded":
			f.Checked++
		case codeNoRetryAfter:
			f.broken("%s was refused without Retry-After", o.Node)
		}
	}
	f.Note = fmt.Sprintf("%d of %d requests were refused", f.Checked, offers)
	return f
}

func checkStored(h *History) (f Finding) {
	seen := h.first()
	for _, o := range h.Ops {
		switch {
		case o.Do == doRemove:
			if f.Checked++; o.Code != "" {
				f.broken("%s %s was acknowledged, but its deletion returned %s", o.Node, o.Value, o.Code)
			}
		case o.Do == doOffer && o.Node == "Signal" && seen[o.Of] != nil && o.Outcome != Unknown:
			var out struct{ Numbers []int64 }
			_ = json.Unmarshal([]byte(seen[o.Of].Output), &out) // An invalid output contains no signal.
			n, _ := strconv.ParseInt(o.Value, 10, 64)
			if f.Checked++; slices.Contains(out.Numbers, n) != (o.Outcome == Done) {
				f.broken("signal %d had the outcome %q, but execution %s received %v", n, o.Outcome, o.Of, out.Numbers)
			}
		}
	}
	return f
}

func checkRepeats(h *History) (f Finding) {
	for _, o := range h.Ops {
		if o.Do != doRepeat {
			continue
		}
		if f.Checked++; o.Value != o.Of {
			f.broken("the repeated start of %s returned the id %q and the code %q", o.Of, o.Value, o.Code)
		}
	}
	return f
}

func checkDrained(h *History) (f Finding) {
	seen := h.first()
	for _, o := range h.Ops {
		if o.Do != doFinish {
			continue
		}
		if f.Checked++; seen[o.Of] == nil || seen[o.Of].Status != "COMPLETED" {
			f.broken("execution %s of %s did not complete", o.Of, o.Value)
		}
	}
	return f
}
