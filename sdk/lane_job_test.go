package pawl

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

func TestHelloAsksForShortLeases(t *testing.T) {
	for want, opts := range map[string][]WorkerOption{
		"15000 false": nil,
		"3000 true":   {WithLeaseTime(3 * time.Second)},
		"1000 true":   {WithLeaseTime(time.Millisecond)},
		"0 false":     {WithLeaseTime(0)},
	} {
		bubble(t, func(t *testing.T) {
			b := newBench(t, opts...)
			Handle(b.w, "double", double)
			b.run(t)
			if err := b.end(); err != nil {
				t.Fatal(err)
			}
			if got := fmt.Sprint(b.hellos[0].LeaseMillis, b.hellos[0].LeaseOverrides); got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		})
	}
}

func TestDueRenewalsAreSentTogether(t *testing.T) {
	bubble(t, func(t *testing.T) {
		b := newBench(t)
		release, began := make(chan struct{}), time.Now()
		Handle(b.w, "slow", func(context.Context, *Task[stock]) (stock, error) { <-release; return stock{}, nil })
		var renewed []time.Duration
		b.answer = func(r *apiv1.Report) *apiv1.ErrorDetail {
			if r.GetExtend() != nil {
				renewed = append(renewed, time.Since(began))
			}
			return nil
		}
		b.run(t)
		for i := range 3 {
			task := leasedTask(fmt.Sprint("t", i), "slow", `{}`)
			task.ResponseMillis = 15_000
			b.hand(task)
			pass(200 * time.Millisecond)
		}
		pass(5 * time.Second)
		close(release)
		synctest.Wait()
		if err := b.end(); err != nil {
			t.Fatal(err)
		}
		if want := slices.Repeat([]time.Duration{5 * time.Second}, 3); !slices.Equal(renewed, want) {
			t.Errorf("renewed after %v, want %v", renewed, want)
		}
	})
}

func TestHandlerThatExitsItsGoroutineFails(t *testing.T) {
	bubble(t, func(t *testing.T) {
		b := newBench(t)
		Handle(b.w, "exit", func(context.Context, *Task[stock]) (stock, error) { runtime.Goexit(); return stock{}, nil })
		b.run(t)
		b.hand(leasedTask("t", "exit", `{}`))
		synctest.Wait()
		if err, want := b.end(), []string{"t fail false " + errGoexit.Error()}; err != nil || !slices.Equal(b.saidAll(), want) {
			t.Errorf("got %q, %v; want %q", b.saidAll(), err, want)
		}
	})
}

func TestKilledWorkerReportsNothing(t *testing.T) {
	bubble(t, func(t *testing.T) {
		b := newBench(t)
		Handle(b.w, "crash", func(context.Context, *Task[stock]) (stock, error) { b.w.Kill(); return stock{}, nil })
		b.run(t)
		b.hand(leasedTask("t", "crash", `{}`))
		if err := <-b.done; !errors.Is(err, ErrAbandon) || len(b.heard()) > 0 {
			t.Errorf("got %v and reports %q, want ErrAbandon and none", err, b.saidAll())
		}
	})
}

func TestTaskThatGetsNoSlotReturnsAndNeverStarts(t *testing.T) {
	bubble(t, func(t *testing.T) {
		b := newBench(t, WithConcurrency(1))
		release, started := make(chan struct{}), make(chan string, 2)
		Handle(b.w, "slow", func(_ context.Context, task *Task[stock]) (stock, error) {
			started <- task.ID
			<-release
			return stock{}, nil
		})
		b.run(t)
		for _, id := range []string{"running", "waiting"} {
			task := leasedTask(id, "slow", `{}`)
			task.ResponseMillis = 60_000
			b.hand(task)
		}
		pass(maxBacklogTime - freezeTick)
		if got := b.saidAll(); len(got) > 0 {
			t.Errorf("got the reports %q, want none yet", got)
		}
		pass(2 * freezeTick)
		if got, want := b.saidAll(), []string{"waiting return"}; !slices.Equal(got, want) {
			t.Errorf("got the reports %q, want %q", got, want)
		}
		close(release)
		synctest.Wait()
		if err := b.end(); err != nil || len(started) != 1 {
			t.Errorf("got %d started tasks and the error %v, want 1 and none", len(started), err)
		}
	})
}

// fullLane returns a lane without a free slot, whose backlog has a task for each handler.
func fullLane(handlers ...*handler) *lane {
	l := newLane(NewWorker(&Client{log: slog.Default()}), 1)
	l.busy = 1
	for _, h := range handlers {
		l.add(h, "")
		l.begin(&apiv1.LeasedTask{TaskId: h.name, Type: h.name})
	}
	return l
}

func TestStepWithAShortTimeoutReturnsBeforeItTimesOut(t *testing.T) {
	bubble(t, func(t *testing.T) {
		options := &stepOptions{}
		StepTimeout(2 * time.Second)(options)
		l := fullLane(&handler{name: "unlimited"}, &handler{name: "quick", step: options})
		defer l.watch()()
		pass(time.Second)
		l.mu.Lock()
		defer l.mu.Unlock()
		if len(l.backlog) != 1 || l.backlog[0].task.TaskId != "unlimited" {
			t.Errorf("got %d tasks in the backlog, want only the task without a timeout", len(l.backlog))
		}
	})
}

func TestTaskThatTimesOutInTheBacklogNeverStarts(t *testing.T) {
	bubble(t, func(t *testing.T) {
		l := fullLane(&handler{name: "pay", run: func(context.Context, *apiv1.LeasedTask) (string, error) {
			t.Error("the task started after its timeout")
			return "{}", nil
		}})
		j := l.backlog[0]
		pass(time.Second)
		l.mu.Lock()
		l.releaseLocked(1)
		l.mu.Unlock()
		synctest.Wait()
		l.mu.Lock()
		l.renewedLocked(j, &apiv1.ReportResult{Error: &apiv1.ErrorDetail{Code: "stale_lease", Definite: true}})
		l.mu.Unlock()
		synctest.Wait()
	})
}
