package fsm_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// newIncident returns a State in which two thirds of the orders are stalled at ship, and the others at pay. Their keys
// are order-0, order-1 and so on.
func newIncident(t *testing.T, orders int) *stepBench {
	b := newFunctionBench(t)
	send := func(c command.Body) {
		b.apply(&command.Entry{Time: b.s.Now + 1, Commands: []*command.Command{{Body: c}}})
	}
	send(registerDurable("w"))
	for i := range orders {
		send(&command.StartExecution{Name: "w", Key: fmt.Sprint("order-", i), Input: []byte(`{"follows":"order-5"}`)})
	}
	served := 0
	b.serveQueue("w.v1", func(l command.Leased) command.Body {
		call := localStep([]string{"ship", "ship", "pay"}[served%3])
		call.Local, served = false, served+1
		return &command.AdvanceFunction{Task: l.Task, Lease: l.Lease, Protocol: 2, Rules: command.Rules06, Strict: true, Calls: []command.Call{call}, Then: command.ThenSuspend}
	})
	for range flow.StallingFailures {
		b.apply(&command.Entry{Time: b.s.Now + 480_000})
		for _, q := range []command.Queue{"ship", "pay"} {
			b.serveQueue(q, func(l command.Leased) command.Body {
				return &command.FailTask{Task: l.Task, Lease: l.Lease, Reason: "down", Output: []byte(outageOutput)}
			})
		}
	}
	return b
}

// countVisits makes a query count the executions that it visits.
func countVisits(q *view.Query) *int {
	visits := new(int)
	q.Canceled = func() error { *visits++; return nil }
	return visits
}

func TestPageOfStalledExecutionsReadsOnlyThatPage(t *testing.T) {
	const orders, limit = 300, 20
	v := view.Snapshot(newIncident(t, orders).s)
	for where, want := range map[string]int{
		"stalled = true": 300, "def = w AND stalledAt = pay": 100, "(def = w AND stalledAt = ship) AND startTime > 0 AND status = RUNNING": 200,
		"stalledAt IN (pay, ship)": 300, "stalledAt = p*": 100, "parkedCalls > 0": 0, "stalled = true AND def = other": 0,
	} {
		for _, order := range []string{"", "startTime:ASC"} {
			q := view.Query{Where: where, Limit: limit, Sort: order}
			visits, found := countVisits(&q), []types.ExecID{}
			for more := true; more; more = q.After != "" {
				*visits = 0
				page, err := v.Search(q)
				if err != nil || page.Total != want || *visits > limit+1 {
					t.Fatalf("%q: got the total %d after %d visits, and the error %v; want %d after at most %d", where, page.Total, *visits, err, want, limit+1)
				}
				for _, x := range page.Items {
					found = append(found, x.ID)
				}
				q.After = page.Next
			}
			if order == "" {
				slices.Reverse(found)
			}
			if !slices.IsSortedFunc(found, types.ExecID.Compare) || len(slices.Compact(found)) != want {
				t.Fatalf("%q sorted by %q: got %d executions, want %d different ones in order", where, order, len(found), want)
			}
		}
	}
}

func TestStalledExecutionsAreCountedWithoutAScan(t *testing.T) {
	b := newIncident(t, 30)
	counts := func(where string) string {
		q := view.Query{Where: where}
		visits := countVisits(&q)
		tally, err := view.Snapshot(b.s).Tally(q)
		text := fmt.Sprint(tally.Of[types.Running], " running, ", *visits, " visits")
		for _, c := range tally.Stalls {
			text += fmt.Sprintf(", %d of %s at %s", c.Count, c.Oldest.Definition, c.Oldest.StalledAt)
		}
		return fmt.Sprint(text, ": ", err)
	}
	check := func(where, want string) {
		t.Helper()
		if got := counts(where); got != want+": <nil>" {
			t.Errorf("%q: got %q, want %q", where, got, want)
		}
	}
	check("stalled = true", "30 running, 0 visits, 20 of w at ship, 10 of w at pay")
	check("def = w AND stalledAt = pay", "10 running, 0 visits, 10 of w at pay")
	check("stalledAt = pay AND input.follows = nothing", "0 running, 10 visits")

	b.apply(&command.Entry{Time: b.s.Now + 480_000})
	b.serveQueue("ship", func(l command.Leased) command.Body { return &command.CompleteTask{Task: l.Task, Lease: l.Lease} })
	page, _ := view.Snapshot(b.s).Search(view.Query{Where: "stalled = true", Limit: 1})
	b.apply(&command.Entry{Time: b.s.Now, Commands: []*command.Command{{Body: &command.TerminateExecution{Exec: page.Items[0].ID}}}})
	check("stalled = true", "9 running, 0 visits, 9 of w at pay")
}

func TestKeyIsFoundWithoutAScan(t *testing.T) {
	v := view.Snapshot(newIncident(t, 30).s)
	q := view.Query{Search: "order-5"}
	visits := countVisits(&q)
	page, found, err := v.SearchKey(q)
	if !found || err != nil || len(page.Items) != 1 || page.Items[0].Key != "order-5" || *visits != 1 {
		t.Fatalf("got %d executions after %d visits, found %t, error %v; want the holder after one visit", len(page.Items), *visits, found, err)
	}
	if page, _ := v.Search(q); len(page.Items) != 30 { // Released clients also get the executions that contain the text.
		t.Fatalf("an ordinary lookup got %d executions, want 30", len(page.Items))
	}
	for _, q := range []view.Query{{Search: "order"}, {Search: "key = order-5"}, {Search: "order-5", Status: types.Completed}} {
		if _, found, err := v.SearchKey(q); found || err != nil {
			t.Errorf("%+v: got found %t and the error %v, want neither", q, found, err)
		}
	}
}

func TestAbandonedSearchStops(t *testing.T) {
	v := view.Snapshot(newIncident(t, 30).s)
	for name, run := range map[string]func(view.Query) error{
		"executions": func(q view.Query) error { _, err := v.Search(q); return err },
		"tasks":      func(q view.Query) error { _, err := v.SearchTasks(q); return err },
		"count":      func(q view.Query) error { _, err := v.Tally(q); return err },
	} {
		visits := 0
		err := run(view.Query{Text: "absent", Canceled: func() error {
			if visits++; visits < 3 {
				return nil
			}
			return context.Canceled
		}})
		if !errors.Is(err, context.Canceled) || visits != 3 {
			t.Errorf("%s: got the error %v after %d visits, want the cancellation after 3", name, err, visits)
		}
	}
}
