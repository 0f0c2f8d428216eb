package builtin

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// office is a machine of one node, whose log takes everything at once.
type office struct {
	t     *testing.T
	mu    sync.Mutex
	state fsm.Machine
	feed  chan fsm.Batch
}

func newOffice(t *testing.T, commands ...fsm.Body) *office {
	o := &office{t: t, state: fsm.NewMachine(0), feed: make(chan fsm.Batch, 1024)}
	for _, b := range commands {
		o.must(b)
	}
	return o
}

func (o *office) apply(b fsm.Body) fsm.Result { return o.enter(b)[0] }

// enter applies one entry.
func (o *office) enter(bodies ...fsm.Body) []fsm.Result {
	o.mu.Lock()
	defer o.mu.Unlock()
	index := o.state.Index() + 1
	e := &fsm.Entry{Time: fsm.Millis(index), Work: fsm.MaxWork}
	for _, b := range bodies {
		e.Commands = append(e.Commands, &fsm.Command{Body: b})
	}
	out := o.state.Apply(index, e)
	o.feed <- fsm.Batch{Index: index, Applied: out}
	return out.Results
}

func (o *office) must(b fsm.Body) fsm.Result {
	o.t.Helper()
	r := o.apply(b)
	if r.Rejection != nil {
		o.t.Fatalf("%T: %v", b, r.Rejection)
	}
	return r
}

func (o *office) Propose(_ context.Context, c *fsm.Command) (fsm.Outcome, error) {
	return fsm.Outcome{Result: o.apply(c.Body)}, nil
}

func (o *office) view() fsm.View {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.state.View()
}

func (o *office) AtLeast(context.Context, fsm.Position) (fsm.View, error) { return o.view(), nil }
func (o *office) Linearizable(context.Context) (fsm.View, error)          { return o.view(), nil }
func (o *office) Stale() (fsm.View, time.Duration)                        { return o.view(), 0 }

func (o *office) Next(ctx context.Context) (fsm.Batch, error) {
	select {
	case b := <-o.feed:
		return b, nil
	case <-ctx.Done():
		return fsm.Batch{}, ctx.Err()
	}
}

// serve does duties until the test ends.
func (o *office) serve(list ...Duty) *Duties {
	d := NewDuties(o, func() (Events, error) { return o, nil }, slog.New(slog.DiscardHandler), list...)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { d.Run(ctx) })
	o.t.Cleanup(func() { cancel(); running.Wait() })
	d.Lead(1, o.view())
	return d
}

func TestSinksAreToldInOrderEachAtItsOwnPace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t,
			&fsm.PutDefinition{Source: []byte(`{"name":"w","version":1,"schemaVersion":2,"workflowStatusListenerEnabled":true,"tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`)},
			&fsm.PutListener{Source: []byte(`{"name":"good","sink":"kafka:a:good"}`)},
			&fsm.PutListener{Source: []byte(`{"name":"bad","sink":"kafka:a:bad"}`)})
		const starts = 150
		away := true
		var mu sync.Mutex
		got := map[string][]string{}
		c := NewNotifier(o, o, func(_ context.Context, _ fsm.View, sink string, n *fsm.Notice) error {
			mu.Lock()
			defer mu.Unlock()
			if sink == "kafka:a:bad" && away {
				return errors.New("no broker")
			}
			got[sink] = append(got[sink], fmt.Sprint(n.ID, n.Event))
			return nil
		}, slog.New(slog.DiscardHandler))
		o.serve(c.Duty())
		for range starts {
			o.must(&fsm.StartExecution{Name: "w"})
		}
		expect := func(sink string, want int) {
			t.Helper()
			mu.Lock()
			defer mu.Unlock()
			if told := got[sink]; len(told) != want || len(slices.Compact(slices.Clone(told))) != want {
				t.Errorf("%s was told %d times, want %d", sink, len(told), want)
			}
		}
		time.Sleep(time.Second)
		synctest.Wait()
		expect("kafka:a:good", 2*starts)
		expect("kafka:a:bad", 0)
		mu.Lock()
		away = false
		mu.Unlock()
		time.Sleep(2 * dutyPauseMax)
		synctest.Wait()
		expect("kafka:a:bad", 2*starts)
		if !slices.Equal(got["kafka:a:good"], got["kafka:a:bad"]) {
			t.Error("the sinks were told in different orders")
		}
		if left := slices.Collect(o.view().Sinks()); len(left) != 0 {
			t.Errorf("%q still have notices", left)
		}
	})
}

// TestNoticeThatASinkNeverTakesHoldsUpNoOther has a sink refuse some, be away for a while,
// and refuse them again.
func TestNoticeThatASinkNeverTakesHoldsUpNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t,
			&fsm.PutDefinition{Source: []byte(`{"name":"w","version":1,"schemaVersion":2,"workflowStatusListenerEnabled":true,"tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`)},
			&fsm.PutListener{Source: []byte(`{"name":"l","sink":"webhook:a"}`)})
		var poisoned []fsm.ExecID
		for n := range 40 {
			r := o.must(&fsm.StartExecution{Name: "w"})
			if n >= 10 && n < 15 { // two notices of each, one behind the other
				poisoned = append(poisoned, r.Exec)
			}
		}
		begun := time.Now()
		var mu sync.Mutex // guards taken and lost
		taken, lost := map[fsm.NoticeID]bool{}, 0
		count := func() (int, int) { mu.Lock(); defer mu.Unlock(); return len(taken), lost }
		o.serve(NewNotifier(o, o, func(_ context.Context, _ fsm.View, _ string, n *fsm.Notice) error {
			if since := time.Since(begun); since > 10*time.Second && since < time.Hour || slices.Contains(poisoned, n.Exec) {
				return errors.New("answered 500")
			}
			mu.Lock()
			defer mu.Unlock()
			if !taken[n.ID] {
				lost += n.Lost
			}
			taken[n.ID] = true
			return nil
		}, slog.New(slog.DiscardHandler)).Duty())
		time.Sleep(59 * time.Minute)
		synctest.Wait()
		l, _ := o.view().Listener("l")
		if n, _ := count(); n != 20 || l.Waiting != 60 {
			t.Errorf("while the sink is away %d are taken and %d wait, want 20 and 60", n, l.Waiting)
		}
		time.Sleep(10 * time.Minute)
		synctest.Wait()
		l, _ = o.view().Listener("l")
		if n, missed := count(); n != 70 || l.Waiting != 0 || missed != 10 {
			t.Errorf("%d are taken, %d wait and the sink hears that it misses %d; want 70, 0 and 10", n, l.Waiting, missed)
		}
	})
}

func TestSinksBeyondTheBoundHaveTheirTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t)
		const sinks = maxRounds + 50
		for i := range sinks { // definitions name sinks of their own, as many as they like
			o.must(&fsm.PutDefinition{Source: fmt.Appendf(nil, `{"name":"w%d","version":1,"schemaVersion":2,"workflowStatusListenerEnabled":true,
 "workflowStatusListenerSink":"kafka:a:t%d","tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`, i, i)})
			o.must(&fsm.StartExecution{Name: fmt.Sprint("w", i)})
		}
		var mu sync.Mutex
		told := map[string]int{}
		o.serve(NewNotifier(o, o, func(_ context.Context, _ fsm.View, sink string, _ *fsm.Notice) error {
			time.Sleep(time.Second)
			mu.Lock()
			defer mu.Unlock()
			told[sink]++
			return nil
		}, slog.New(slog.DiscardHandler)).Duty())
		time.Sleep(time.Minute)
		synctest.Wait()
		if left := len(slices.Collect(o.view().Sinks())); left > 0 || len(told) != sinks {
			t.Errorf("%d sinks were told, want %d; %d have notices", len(told), sinks, left)
		}
	})
}

// TestASinkThatIsAwayForLongHoldsNothingUp runs more executions than a sink has room for.
func TestASinkThatIsAwayForLongHoldsNothingUp(t *testing.T) {
	if seed.Short(t) {
		t.Skip("it starts thousands of executions")
	}
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t,
			&fsm.PutDefinition{Source: []byte(`{"name":"w","version":1,"schemaVersion":2,"workflowStatusListenerEnabled":true,"tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`)},
			&fsm.PutListener{Source: []byte(`{"name":"l","sink":"kafka:a:b"}`)})
		var away atomic.Bool
		away.Store(true)
		var heard, lost int
		o.serve(NewNotifier(o, o, func(_ context.Context, _ fsm.View, _ string, n *fsm.Notice) error {
			if away.Load() {
				return errors.New("no broker")
			}
			heard++
			lost += n.Lost
			return nil
		}, slog.New(slog.DiscardHandler)).Duty())
		const starts, batch = fsm.MaxNotices/2 + 500, 500 // each is told of twice
		for range starts / batch {
			for _, r := range o.enter(slices.Repeat([]fsm.Body{&fsm.StartExecution{Name: "w"}}, batch)...) {
				if r.Rejection != nil {
					t.Fatal(r.Rejection)
				}
			}
		}
		l, _ := o.view().Listener("l")
		if ended := o.view().Count(fsm.Completed, ""); ended != starts || l.Waiting != fsm.MaxNotices || l.Lost != 2*starts-fsm.MaxNotices {
			t.Errorf("%d executions have ended, %d notices wait, %d are lost; want %d, %d, %d", ended, l.Waiting, l.Lost,
				starts, fsm.MaxNotices, 2*starts-fsm.MaxNotices)
		}
		away.Store(false)
		time.Sleep(2 * dutyPauseMax)
		synctest.Wait()
		if heard != fsm.MaxNotices || lost != 2*starts-fsm.MaxNotices {
			t.Errorf("the sink heard of %d changes and that it missed %d; want %d and %d", heard, lost, fsm.MaxNotices, 2*starts-fsm.MaxNotices)
		}
	})
}

func TestWhatADeletedListenerWasNotToldGoes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t,
			&fsm.PutDefinition{Source: []byte(`{"name":"w","version":1,"schemaVersion":2,"workflowStatusListenerEnabled":true,"tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`)},
			&fsm.PutListener{Source: []byte(`{"name":"off","sink":"kafka:a:off"}`)}, &fsm.StartExecution{Name: "w"},
			&fsm.DeleteListener{Name: "off"},
			&fsm.PutListener{Source: []byte(`{"name":"away","sink":"kafka:a:away"}`)}, &fsm.StartExecution{Name: "w"})
		c := NewNotifier(o, o, func(context.Context, fsm.View, string, *fsm.Notice) error { return errors.New("no broker") },
			slog.New(slog.DiscardHandler))
		o.serve(c.Duty())
		time.Sleep(time.Second)
		synctest.Wait()
		if left := slices.Collect(o.view().Sinks()); !slices.Equal(left, []string{"kafka:a:away"}) {
			t.Fatalf("%q have notices, want the sink that is away", left)
		}
		o.must(&fsm.DeleteListener{Name: "away"})
		time.Sleep(2 * dutyPauseMax)
		synctest.Wait()
		if left := slices.Collect(o.view().Sinks()); len(left) != 0 {
			t.Errorf("%q have notices that nobody is to have", left)
		}
	})
}

func TestDeletingAListenerAsksForItsNoticesToGo(t *testing.T) {
	o := newOffice(t, &fsm.PutListener{Source: []byte(`{"name":"l","sink":"kafka:a:b"}`)})
	<-o.feed
	o.must(&fsm.DeleteListener{Name: "l"})
	if b := <-o.feed; !NewNotifier(o, o, nil, nil).Duty().Asked(b.Applied) {
		t.Error("nobody is asked to drop what the listener was not told")
	}
}
