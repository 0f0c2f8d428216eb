package workload

import (
	"slices"
	"testing"
)

// consistentHistory returns a run in which execution a is deleted, b takes over its key, c expires, and
// the event handler starts d.
func consistentHistory() *History {
	const key, expiring, handled = "g/1", expiringDefinition + "-1/1", handledDefinition + "-1/1"
	h := &History{Ops: []Op{
		{Do: doKeyed, Value: key, Of: "a"},
		{Do: doTerminate, Of: "a", Value: "end 1"},
		{Do: doKeyed, Value: key, Of: "a"},
		{Do: doDelete, Of: "a"},
		{Do: doKeyed, Value: key, Of: "b"},
		{Do: doTerminate, Of: "b", Value: "end 2"},
		{Do: doRevive, Of: "b"},
		{Do: doTerminate, Of: "b", Value: "end 3"},
		{Do: doKeyed, Value: expiring, Of: "c"},
		{Do: doSetRule},
		{Do: doLoad, Of: "c", Value: notFound},
		{Do: doPublish, Value: handled},
		{Do: doList, Of: "g", Value: "b"},
	}}
	for i := range h.Ops {
		h.Ops[i].Kind, h.Ops[i].Outcome = HistoryKind, Done
	}
	for _, source := range []string{"node", "restored"} {
		h.Listings = append(h.Listings, Listing{Source: source, Total: 2, Executions: []Listed{{"b", key, "TERMINATED end 3"}, {"d", handled, "COMPLETED"}}})
	}
	return h
}

func TestEachViolationOfTheHistoryBreaksItsPromise(t *testing.T) {
	const keys, removals, contents, internal = 0, 1, 2, 3
	answer := func(o Op) func(*History) {
		if o.Kind = HistoryKind; o.Outcome == "" {
			o.Outcome = Done
		}
		return func(h *History) { h.Ops = append(h.Ops, o) }
	}
	listed := func(e Listed) func(*History) {
		return func(h *History) {
			l := &h.Listings[1]
			l.Executions, l.Total = append(l.Executions, e), l.Total+1
		}
	}
	for name, test := range map[string]struct {
		change func(*History)
		broken []int
	}{
		"no violation":                 {func(*History) {}, nil},
		"a retryable refusal":          {answer(Op{Do: doLoad, Of: "b", Outcome: Refused, Code: "unsearched"}), nil},
		"a second start":               {answer(Op{Do: doKeyed, Value: "g/1", Of: "x"}), []int{keys}},
		"a second start by a handler":  {listed(Listed{"x", handledDefinition + "-1/1", "COMPLETED"}), []int{keys, contents}},
		"a deleted holder":             {answer(Op{Do: doKeyed, Value: "g/1", Of: "a"}), []int{removals}},
		"an expired execution is read": {answer(Op{Do: doLoad, Of: "c", Value: "RUNNING"}), []int{removals}},
		"a deleted one is restored":    {listed(Listed{ID: "a"}), []int{removals, contents}},
		"a false not found":            {answer(Op{Do: doLoad, Of: "b", Value: notFound}), []int{contents}},
		"a refused deletion":           {answer(Op{Do: doDelete, Of: "b", Outcome: Refused, Code: "not_found"}), []int{contents}},
		"an outdated copy":             {answer(Op{Do: doLoad, Of: "b", Value: "TERMINATED end 2"}), []int{contents}},
		"an incomplete search":         {answer(Op{Do: doList, Of: "g"}), []int{contents}},
		"a low count":                  {func(h *History) { h.Listings[0].Total-- }, []int{contents}},
		"a failed restore":             {func(h *History) { h.Listings[1] = Listing{Error: "exit status 1"} }, []int{contents}},
		"an internal error":            {answer(Op{Do: doLoad, Of: "b", Outcome: Unknown, Code: codeInternal}), []int{internal}},
	} {
		h := consistentHistory()
		test.change(h)
		found, err := h.Judge([]string{HistoryKind}, nil)
		if err != nil {
			t.Fatal(err)
		}
		for i, f := range found {
			if got, want := len(f.Broken) > 0, slices.Contains(test.broken, i); got != want {
				t.Errorf("%s: %q is broken: got %t, want %t: %q", name, f.Promise, got, want, f.Broken)
			}
		}
	}
}
