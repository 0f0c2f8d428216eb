package workload

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/jepsen/judge"
	"github.com/pawlhq/pawl/jepsen/seed"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// sagaHistory returns the history of one saga that was planned to fail. Its right branch ends last.
func sagaHistory(status, effects string) *History {
	h := &History{Ops: []Op{{Do: doPlan, Of: "e", Value: planFail}}, Seen: []judge.Seen{{Execution: "e", Status: status,
		Tasks: []judge.SeenTask{{Ref: "left", Started: 10, Ended: 20}, {Ref: "right", Started: 10, Ended: 30}}}}}
	h.Ops = append(h.Ops, slices.Repeat([]Op{{Do: doEarlySignal, Of: "e", Outcome: Done}}, sagaSignals)...)
	for effect := range strings.SplitSeq(effects, ",") {
		h.Ops = append(h.Ops, Op{Do: doEffect, Of: "e", Value: effect})
	}
	return h
}

func TestSagaCheckersFindEachViolation(t *testing.T) {
	const good = "do first,do loop 1 1,do loop 2 2,do loop 2 2,do loop 3 3,do right,do left," +
		"undo right,undo left,undo right,undo loop 3 3,undo loop 2 2,undo loop 1 1,undo first"
	for name, c := range map[string]struct {
		status, old, now string
		undone, signals  bool // the checkers that must find a violation
	}{
		"repeated attempts":     {status: "FAILED"},
		"wrong status":          {status: "TERMINATED", undone: true},
		"effect stays":          {"FAILED", "undo loop 2 2,", "", true, false},
		"loop in forward order": {"FAILED", "undo loop 2 2,undo loop 1 1", "undo loop 1 1,undo loop 2 2", true, false},
		"later branch is last":  {"FAILED", "undo right,undo left", "undo left", true, false},
		"signal taken twice":    {"FAILED", "loop 3 3", "loop 3 2", false, true},
		"signal is lost":        {"FAILED", "do loop 3 3,do right", "do right", false, true},
	} {
		h := sagaHistory(c.status, strings.ReplaceAll(good, c.old, c.now))
		if undone, signals := checkUndone(h).Broken, checkEarlySignals(h).Broken; len(undone) > 0 != c.undone || len(signals) > 0 != c.signals {
			t.Errorf("%s: got %q and %q, want violations %v and %v", name, undone, signals, c.undone, c.signals)
		}
	}
	h := sagaHistory("COMPLETED", good)
	if h.Ops[0].Value = planComplete; len(checkUndone(h).Broken) == 0 {
		t.Error("a completed saga may undo its effects")
	}
}

func TestSagasKeepTheirGuarantees(t *testing.T) {
	seed.SkipIfShort(t)
	c := sdktest.Start(t, 1)
	r := &Run{Addresses: []string{c.Address(0)}, Kinds: []string{sagas.name}, Seed: 1, HTTP: c.HTTPClient("")}
	load, stop := context.WithTimeout(t.Context(), time.Second)
	defer stop()
	h, err := r.Drive(t.Context(), load)
	if err != nil {
		t.Fatal(err)
	}
	found, err := h.Judge(r.Kinds, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range found {
		if len(f.Broken) > 0 || f.Checked == 0 {
			t.Errorf("%s: %d checked, broken %q", f.Promise, f.Checked, f.Broken)
		}
	}
}
