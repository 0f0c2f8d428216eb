package workload

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/pawlhq/pawl/internal/apistub"
	"github.com/pawlhq/pawl/jepsen/judge"
	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// TestEveryPromiseHoldsWhileTheLeaderDies runs all workloads on real nodes. Each checker must check at least one
// case, find no violation, and detect its injected false result.
func TestEveryPromiseHoldsWhileTheLeaderDies(t *testing.T) {
	seed.SkipIfShort(t)
	c := sdktest.StartSecure(t, 3)
	names := slices.DeleteFunc(Kinds(), func(name string) bool { return name == PressureKind }) // It needs nodes with a memory cap.
	r := &Run{Addresses: []string{c.Address(0), c.Address(1), c.Address(2)}, Kinds: names, Seed: 1,
		Options: []pawl.Option{pawl.WithCAFile(c.CAFile()), pawl.WithToken(c.RootToken())}, HTTP: c.HTTPClient(c.RootToken()), Anonymous: c.HTTPClient(""),
		Own: &Own{Name: "mine", Clients: 1, Input: json.RawMessage(`{"n":1}`), Documents: []string{
			`{"name":"mine","version":1,"ownerEmail":"me@example.com","schemaVersion":2,"tasks":[{"name":"n","taskReferenceName":"n","type":"SET_VARIABLE","inputParameters":{"n":"${workflow.input.n}"}}]}`}}}
	retention := apistub.NewRetentionServiceClient(r.HTTP, "http://"+c.Address(c.Leader()))
	if _, err := retention.SetMemory(t.Context(), &apiv1.SetMemoryRequest{Seconds: int64(ArchiveAfter / time.Second)}); err != nil {
		t.Fatal(err)
	}
	load, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	go func() { // The phases end with the progress of the clients, so that a slow machine checks as much as a fast one.
		defer stop()
		if awaitStarts(load, r) {
			dead := c.Leader()
			c.Kill(dead)
			_ = Pause(load, time.Second) // the load may end first
			c.Restart(dead)
			awaitStarts(load, r)
		}
	}()
	h, err := r.Drive(t.Context(), load)
	if err != nil {
		t.Fatal(err)
	}
	b, err := json.Marshal(h)
	if err != nil {
		t.Fatal(err)
	}
	var again History // check the history after a JSON round trip
	if err := json.Unmarshal(b, &again); err != nil {
		t.Fatal(err)
	}
	found, err := again.Judge(r.Kinds, r.Own)
	if err != nil {
		t.Fatal(err)
	}
	want := 1 // the check of all executions
	for _, k := range kinds {
		if slices.Contains(names, k.name) {
			want += max(1, len(k.checks))
		}
	}
	if len(found) != want {
		t.Errorf("%d promises were judged, want %d", len(found), want)
	}
	for _, f := range found {
		t.Logf("%s: %d checked, %s", f.Workload, f.Checked, f.Note)
		if len(f.Broken) > 0 || f.Checked == 0 || !f.Sharp {
			t.Errorf("%s: %d checked, lie found %v, broken %q", f.Promise, f.Checked, f.Sharp, f.Broken)
		}
	}
}

// awaitStarts waits for two seconds, and until the workloads whose checks depend on timing have made several turns. It
// reports false if the load ends first.
func awaitStarts(load context.Context, r *Run) bool {
	starts := func(kind string) (n int) {
		r.mu.Lock()
		defer r.mu.Unlock()
		for _, op := range r.ops {
			if op.Kind == kind && op.Do == doStart {
				n++
			}
		}
		return n
	}
	timersBefore, breakersBefore := starts("timers"), starts(breakers.name)
	for delay := 2 * time.Second; Pause(load, delay) == nil; delay = 100 * time.Millisecond {
		if starts("timers") > timersBefore && starts(breakers.name) >= breakersBefore+breakers.clients {
			return true
		}
	}
	return false
}

func TestALostExecutionAndASecondEndAreFound(t *testing.T) {
	good := func() *History {
		return &History{Ops: []Op{{Kind: "timers", Do: doStart, Of: "e", Outcome: Done}},
			Seen: []judge.Seen{{Node: "a", Execution: "e", Status: "COMPLETED"}, {Node: "b", Execution: "e", Status: "COMPLETED"}}}
	}
	if f := kept(good()); len(f.Broken) > 0 || f.Checked != 1 {
		t.Errorf("a good run: got %+v", f)
	}
	for name, doctor := range map[string]func(h *History){
		"no node has it":       func(h *History) { h.Seen = nil },
		"one node has it not":  func(h *History) { h.Seen[1] = judge.Seen{Node: "b", Execution: "e", Missing: "not found"} },
		"it has no end":        func(h *History) { h.Seen[0].Status = "RUNNING" },
		"two ends":             func(h *History) { h.Seen[1].Status = "FAILED" },
		"two outputs":          func(h *History) { h.Seen[1].Output = "{}" },
		"two times of the end": func(h *History) { h.Seen[1].Ended = 7 },
	} {
		h := good()
		if doctor(h); len(kept(h).Broken) == 0 {
			t.Errorf("%s: nothing was found", name)
		}
	}
}

func TestOutcomeOfAnOperationIsWhatItsClientCanKnow(t *testing.T) {
	c := &client{run: &Run{began: time.Now()}, kind: &timers}
	for _, err := range []error{nil, errors.New("connection reset")} {
		_ = c.op(Op{Do: "x"}, func(*Op) error { return err }) // op returns err unchanged
	}
	got := []Outcome{c.run.ops[0].Outcome, c.run.ops[1].Outcome}
	if !slices.Equal(got, []Outcome{Done, Unknown}) {
		t.Errorf("got %v, want done and unknown", got)
	}
}

func TestAStaleReadIsFoundAndCutDownToItsShortestStory(t *testing.T) {
	h := &History{}
	at := func(do, value string) {
		n := int64(len(h.Ops))
		h.Ops = append(h.Ops, Op{Kind: "registers", Do: do, Of: "e", Value: value, From: 10 * n, To: 10*n + 5, Outcome: Done})
	}
	for _, o := range [][2]string{{doRead, ""}, {doSet, "1"}, {doRead, "1"}, {doSet, "2"}, {doRead, "2"}, {doSet, "3"}, {doRead, "3"}} {
		at(o[0], o[1])
	}
	if f := registers.judge(h); len(f.Broken) > 0 || f.Checked != 7 {
		t.Errorf("a good run: got %+v", f)
	}
	at(doRead, "2") // after 3 was read
	f := registers.judge(h)
	var got []string
	for _, o := range f.Trace {
		got = append(got, o.Do+" "+o.Value)
	}
	if want := []string{"set 2", "set 3", "read 2"}; len(f.Broken) != 1 || !slices.Equal(got, want) {
		t.Errorf("got %q and %q, want %q", f.Broken, got, want)
	}
}
