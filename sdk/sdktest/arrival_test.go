package sdktest_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

// backlog lists the names of the signals in the order in which they are sent. No function reads x.
const backlog = "baaxcbbaca"

type readerOptions struct {
	Form, Handler string
	Open          string // the names whose waits stay open across rounds
}

var handleMessage = pawl.NewStep("handle_message", func(_ context.Context, n int) (int, error) { return n, nil })

var backlogReader = pawl.NewFunction("backlog_reader", func(c *pawl.Context, o readerOptions) (got []int, _ error) {
	names, waits := []string{"a", "b", "c"}, make([]*pawl.Future[int], 3)
	open := func(i int) {
		switch {
		case !strings.Contains(o.Open, names[i]):
		case o.Form == "branches":
			waits[i] = pawl.Spawn(c, func(c *pawl.Context) (int, error) { return pawl.WaitFor[int](c, names[i]) })
		default:
			waits[i] = pawl.Receive[int](c, names[i])
		}
	}
	wait := func(i int) *pawl.Future[int] {
		if waits[i] != nil {
			return waits[i]
		}
		return pawl.Receive[int](c, names[i], pawl.Timeout(day))
	}
	alternative := func(i int) func(*pawl.Context) (int, error) {
		return func(*pawl.Context) (int, error) { return wait(i).Get() }
	}
	for i := range names {
		open(i)
	}
	pawl.After(c, time.Hour).Must()
	if o.Form == "consumers" {
		_, err := pawl.Each(c, []int{0, 1, 2}, 0, func(_ *pawl.Context, i int) (int, error) {
			for range strings.Count(backlog, names[i]) {
				n := wait(i).Must()
				got = append(got, n)
				open(i)
			}
			return 0, nil
		})
		return got, err
	}
	for range len(backlog) - 1 {
		var winner, n int
		if o.Form == "race" {
			winner, n, _ = pawl.Race(c, alternative(0), alternative(1), alternative(2))
		} else {
			round := []*pawl.Future[int]{wait(0), wait(1), wait(2)}
			winner = pawl.Select(c, round[0], round[1], round[2])
			n = round[winner].Must()
		}
		got = append(got, n)
		if open(winner); o.Handler == "step" {
			handleMessage.Must(c, n)
		}
	}
	return got, nil
}, pawl.StrictFunction())

func sendSignals[Out any](t *testing.T, c *sdktest.Cluster, run *pawl.Execution[Out], names string) {
	t.Helper()
	c.Skip(time.Second)
	for i, name := range names {
		if err := pawl.NewSignal[int](string(name)).Send(t.Context(), run, i); err != nil {
			t.Fatal(err)
		}
	}
}

func TestBacklogIsReadInArrivalOrder(t *testing.T) {
	t.Parallel()
	only := sdktest.Only(backlogReader, handleMessage)
	for _, c := range []*sdktest.Cluster{sdktest.Serve(t, only), sdktest.Serve(t, only, sdktest.WithoutReplay())} {
		for _, form := range []string{"select", "race", "branches", "consumers"} {
			for _, open := range []string{"", "c", "abc"} {
				for _, handler := range []string{"", "step"} {
					o := readerOptions{form, handler, open}
					run := sdktest.Begin(c, backlogReader, o)
					sendSignals(t, c, run, backlog)
					want := []int{0, 1, 2, 4, 5, 6, 7, 8, 9}
					if got, err := sdktest.Wait(c, run); !slices.Equal(got, want) || err != nil {
						t.Errorf("%+v: got %v and %v, want %v", o, got, err, want)
					}
					sdktest.AssertSame(t, sdktest.Record(c, run), pawl.ReplayOnly(backlogReader, handleMessage))
				}
			}
		}
	}
}

func TestUnreadMessageDelaysNoPollAndLetsNoTimerWin(t *testing.T) {
	t.Parallel()
	f := pawl.NewFunction("polls", func(c *pawl.Context, _ struct{}) (string, error) {
		a, b, d := pawl.Receive[int](c, "a"), pawl.Receive[int](c, "b"), pawl.Receive[int](c, "d")
		timer := pawl.After(c, time.Minute)
		pawl.After(c, time.Hour).Must()
		ready := a.Ready()
		winner, _, err := pawl.Race(c, func(*pawl.Context) (int, error) { return b.Get() }, func(*pawl.Context) (int, error) { return 0, nil })
		return fmt.Sprint(ready, winner, pawl.Select(c, timer, d, pawl.Receive[int](c, "c")), pawl.Select(c, timer, d)), err
	})
	c := serve(t, f)
	run := sdktest.Begin(c, f, struct{}{})
	sendSignals(t, c, run, "xabcd")
	same(t, outcome(sdktest.Wait(c, run)), "true 0 2 1")
}

func TestAbandonedWaitLeavesItsMessageToTheNextWait(t *testing.T) {
	t.Parallel()
	f := pawl.NewFunction("gives_up", func(c *pawl.Context, form string) (got []int, err error) {
		kept := pawl.Receive[int](c, "a")
		_, _, err = pawl.Race(c, func(*pawl.Context) (int, error) { return kept.Get() }, func(*pawl.Context) (int, error) { return 0, nil })
		pawl.After(c, time.Hour).Must()
		for round := range 6 {
			waits := []*pawl.Future[int]{kept, pawl.Receive[int](c, "b")}
			if form != "awaited again" || round != 3 {
				waits[0] = pawl.Receive[int](c, "a")
			}
			if form == "awaited late" {
				pawl.After(c, time.Minute).Must()
			}
			winner := pawl.Select(c, waits[0], waits[1])
			if form == "polled" {
				winner = slices.IndexFunc(waits, (*pawl.Future[int]).Ready)
			}
			got = append(got, waits[winner].Must())
		}
		return got, err
	})
	for _, c := range []*sdktest.Cluster{serve(t, f), sdktest.Serve(t, sdktest.Only(f), sdktest.WithoutReplay())} {
		for _, form := range []string{"select", "polled", "awaited late", "awaited again"} {
			run := sdktest.Begin(c, f, form)
			sendSignals(t, c, run, "abbaab")
			same(t, form+outcome(sdktest.Wait(c, run)), form+"[0 1 2 3 4 5]")
			sdktest.AssertSame(t, sdktest.Record(c, run), pawl.ReplayOnly(f))
		}
	}
}
