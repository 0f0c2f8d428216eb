package chaos

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/jepsen/judge"
	"github.com/pawlhq/pawl/jepsen/workload"
)

// good returns the evidence of a run in which all guarantees held.
func good() *Evidence {
	return &Evidence{Equal: true, Patience: 3 * time.Second, Nodes: 3, Began: time.UnixMilli(1_000_000), Command: "pawl chaos run --seed 7", Leaders: []Led{{1_000_000, "n2"}, {1_001_000, "n1"}},
		Orders: &judge.Evidence{Wanted: 1, Started: []string{"e"}, Acks: []int64{1_000_100},
			Notes: []judge.Note{{Kind: judge.Done, Task: "t", Execution: "e", Lease: 1, At: 1_002_200}},
			Seen:  []judge.Seen{{Node: "n1", Execution: "e", Status: "COMPLETED", Tasks: []judge.SeenTask{{ID: "t", Status: "COMPLETED", DoneLease: 1}}}}},
		Faults: []Struck{{Kind: "kill", What: "killed", Nodes: []string{"n2"}, Leader: true, Confirmed: true, Began: 1_000_500, Ended: 1_002_000, Back: 1_002_500}}}
}

func TestOutcomeIsValidOnlyWhenAllWasPutToTheTest(t *testing.T) {
	for name, x := range map[string]struct {
		doctor func(*Evidence)
		want   Outcome
	}{
		"all held":                     {func(*Evidence) {}, Valid},
		"something is lost":            {func(e *Evidence) { e.Orders.Seen[0].Status = "RUNNING" }, Violated},
		"something is done twice":      {func(e *Evidence) { e.Orders.Seen[0].Tasks[0].DoneLease = 2 }, Violated},
		"a node is small enough":       {func(e *Evidence) { e.Memory, e.Footprint = 2, 2 }, Valid},
		"a node is too large":          {func(e *Evidence) { e.Memory, e.Footprint = 3, 2 }, Violated},
		"the nodes differ":             {func(e *Evidence) { e.Equal = false }, Violated},
		"lost, and a fault not seen":   {func(e *Evidence) { e.Orders.Seen[0].Tasks, e.Faults[0].Confirmed = nil, false }, Violated},
		"a fault was not seen":         {func(e *Evidence) { e.Faults[0].Confirmed = false }, NotProven},
		"an optional fault is missing": {func(e *Evidence) { e.Nemesis = []string{"kill", "cut"} }, Valid},
		"a required fault is missing":  {func(e *Evidence) { e.Nemesis, e.AllFaults = []string{"kill", "cut"}, true }, NotProven},
		"nothing was broken":           {func(e *Evidence) { e.Faults = nil }, NotProven},
		"the leader stayed":            {func(e *Evidence) { e.Leaders = e.Leaders[:1] }, NotProven},
		"no quorum could replace it":   {func(e *Evidence) { e.Leaders, e.Faults[0].Nodes = e.Leaders[:1], []string{"n1", "n2"} }, Valid},
		"a slow leader may stay":       {func(e *Evidence) { e.Leaders, e.Faults[0].Kind = e.Leaders[:1], "slow" }, Valid},
		"no client did anything":       {func(e *Evidence) { e.History, e.Workloads = &workload.History{}, []string{"timers"} }, NotProven},
	} {
		e := good()
		x.doctor(e)
		r, err := e.Judge()
		if err != nil {
			t.Fatal(err)
		}
		if r.Outcome != x.want || !strings.HasPrefix(r.Line(), string(x.want)) {
			t.Errorf("%s: got %s, want %s: %q", name, r.Line(), x.want, r.Why)
		}
	}
}

func TestOutageWithoutASlowCallIsInconclusive(t *testing.T) {
	for patience, want := range map[time.Duration]bool{time.Second: true, 3 * time.Second: false} {
		e := good() // has no response for 2.1 s
		e.Patience = patience
		e.History = &workload.History{Began: 1_000_000, Ops: []workload.Op{{Kind: "keys", Do: "get", From: 5, To: 9, Outcome: workload.Done}}}
		r, err := e.Judge()
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Contains(strings.Join(r.Why, "; "), "no client got a response for 2.1s"); got != want || got && r.Outcome != NotProven {
			t.Errorf("with a patience of %s: got %s: %q", patience, r.Outcome, r.Why)
		}
	}
}

func TestPageTellsWhatWasBroken(t *testing.T) {
	e := good()
	e.Workloads = []string{"registers"}
	e.History = &workload.History{Began: 1_000_000, Ops: []workload.Op{
		{Kind: "registers", Do: "start", Of: "e", Outcome: workload.Done}, {Kind: "registers", Do: "read", Of: "e", Value: "never written", From: 5, To: 9, Outcome: workload.Done}}}
	r, err := e.Judge()
	if err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	if err := r.WritePage(&b); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"violated: ", "n2 (leader)", "killed", "pawl chaos run --seed 7", `x="0.5" y="0" width="1.5"`, "read never written", "n2 → n1", "kill</td>"} {
		if !strings.Contains(b.String(), want) {
			t.Errorf("the page lacks %q", want)
		}
	}
}

func TestAWaitCountsOnlyWhileEnoughNodesAreWhole(t *testing.T) {
	op := func(to int64) workload.Op {
		return workload.Op{Kind: "keys", Do: "start", From: 600_000, To: to, Outcome: workload.Done}
	}
	for name, x := range map[string]struct {
		to     int64 // microseconds
		nodes  []string
		broken int
	}{
		"soon":                          {1_000_000, []string{"n2"}, 0},
		"late":                          {4_000_000, []string{"n2"}, 1},
		"late, and two of three killed": {4_000_000, []string{"n2", "n1"}, 0},
		"late, and the workers frozen":  {4_000_000, []string{workersName, "n1"}, 1},
	} {
		e := good()
		e.Faults[0].Nodes = x.nodes
		h := &workload.History{Began: 1_000_000, Ops: []workload.Op{op(x.to)}}
		if f := e.waits(h); len(f.Broken) != x.broken {
			t.Errorf("%s: got %q, want %d", name, f.Broken, x.broken)
		}
		h.Stall = 150
		if f := e.waits(h); len(f.Broken) > 0 || x.broken > 0 && f.Checked > 0 {
			t.Errorf("%s, on a machine that is too busy: got %d checked and %q, want nothing proven", name, f.Checked, f.Broken)
		}
	}
}

func TestNotesAndStaleReadsAreNoAcknowledgements(t *testing.T) {
	e := &Evidence{History: &workload.History{Ops: []workload.Op{
		{Do: "start", To: 1000, Outcome: workload.Done}, {Do: "found", Outcome: workload.Done}, {Do: "get", Stale: true, Outcome: workload.Done}}}}
	if got := e.acks(); !slices.Equal(got, []int64{1}) {
		t.Errorf("got %v, want that of the start", got)
	}
}

func TestSilenceIsCountedWhereItTouchesTheFault(t *testing.T) {
	acks := []int64{10, 20, 90, 100, 400}
	for _, x := range [][3]int64{{0, 15, 10}, {25, 30, 70}, {15, 95, 70}, {95, 99, 10}, {500, 600, 0}} {
		if got := silence(acks, x[0], x[1]); got != x[2] {
			t.Errorf("from %d to %d: got %d, want %d", x[0], x[1], got, x[2])
		}
	}
	if got := rate(acks, 5); !slices.Equal(got, []int{5}) {
		t.Errorf("by second: got %v", got)
	}
}
