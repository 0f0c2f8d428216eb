package transport

import (
	"errors"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
)

func TestGrowingReadsStayWithinTheBudgetAndAllFinish(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const step, steps = 4 << 20, 20 // each read ends up larger than the budget
		b := &readBudget{limit: minReadBudget, after: time.After}
		var live atomic.Int64
		var all sync.WaitGroup
		for range 30 {
			all.Go(func() {
				r := &reservation{budget: b}
				defer r.shrink(0)
				for n := 1; n <= steps; n++ {
					if err := r.grow(n * step); err != nil {
						t.Error(err)
						return
					}
					defer live.Add(-step)
					if now := live.Add(step); now > minReadBudget+steps*step {
						t.Errorf("got %d bytes in use, want at most the budget and one read", now)
					}
					<-time.After(time.Millisecond)
				}
			})
		}
		all.Wait()
		if b.used != 0 || b.oversize != nil {
			t.Errorf("got %d bytes and %v left, want nothing", b.used, b.oversize)
		}
	})
}

func TestReadThatWouldExhaustTheHeapIsRefused(t *testing.T) {
	r := &reservation{budget: &readBudget{limit: minReadBudget, largest: 1 << 30}}
	if err := r.grow(1 << 30); err != nil {
		t.Fatal(err)
	}
	if got, ok := errors.AsType[*fsm.Rejection](r.grow(1<<30 + 1)); !ok || got.Code != fsm.TooLarge {
		t.Errorf("got %v, want too_large", got)
	}
}

func TestReadWithoutMemoryIsRefusedAfterItsWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &readBudget{limit: minReadBudget, after: time.After}
		if _, err := b.exhaust(); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		var overloaded *fsm.OverloadedError
		if err := (&reservation{budget: b}).grow(freeRead + 1); !errors.As(err, &overloaded) || time.Since(began) != readWait {
			t.Errorf("got %v after %s, want an overload after %s", err, time.Since(began), readWait)
		}
	})
}

func TestLargeReadsGetRetryAfterWhenMemoryIsExhausted(t *testing.T) {
	t.Parallel()
	m := newMachine()
	m.after = func(time.Duration) <-chan time.Time { return time.After(0) }
	s := serveMachine(t, m)
	c := s.clients(s.h1)
	s.apply(t, c)
	small := s.start(t, c, "greet")
	large, err := c.executions.Start(t.Context(), &apiv1.StartExecutionRequest{Name: "greet", Input: `{"to":"` + strings.Repeat("x", freeRead) + `"}`})
	if err != nil {
		t.Fatal(err)
	}
	check := func(want int) {
		t.Helper()
		for procedure, body := range map[string]string{
			apiv1connect.ExecutionServiceListProcedure: `{"text":"x*"}`,
			apiv1connect.TaskServiceListProcedure:      `{"query":"input = '*y*'"}`,
			apiv1connect.ExecutionServiceGetProcedure:  `{"executionId":"` + large.ExecutionId + `"}`,
		} {
			if status, header, _ := s.post(t, procedure, body); status != want || want != http.StatusOK && header.Get("Retry-After") == "" {
				t.Errorf("%s: got %d, Retry-After %q, want %d", procedure, status, header.Get("Retry-After"), want)
			}
		}
		for _, path := range []string{"/api/workflow/search", "/api/tasks/search-v2", "/api/admin/task/mail", "/api/workflow/" + large.ExecutionId} {
			if status, _ := s.visit(t, "GET", path, ""); status != want {
				t.Errorf("%s: got %d, want %d", path, status, want)
			}
		}
	}
	release, err := s.server.reads.exhaust()
	if err != nil {
		t.Fatal(err)
	}
	check(http.StatusTooManyRequests)
	if status, answer := s.visit(t, "GET", "/api/workflow/"+small, ""); status != http.StatusOK {
		t.Errorf("a small read: got %d %s, want 200", status, answer)
	}
	release()
	check(http.StatusOK)
}
