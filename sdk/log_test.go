package pawl

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

func TestClientWithoutAServerSaysSo(t *testing.T) {
	bubble(t, func(t *testing.T) {
		var log bytes.Buffer
		ctx, cancel := context.WithTimeout(t.Context(), 70*time.Second)
		defer cancel()
		began := time.Now()
		first := time.Duration(0)
		handler := slog.NewTextHandler(writer(func(b []byte) {
			if log.Len() == 0 {
				first = time.Since(began)
			}
			log.Write(b)
		}), nil)
		_, err := Dial(ctx, WithAddresses("a:1", "b:1"), WithDialer(newNetwork().dial), WithLogger(slog.New(handler)))
		if !errors.Is(err, ErrUnavailable) || strings.Count(err.Error(), "deadline exceeded") != 1 {
			t.Errorf("dial: %v", err)
		}
		if n := strings.Count(log.String(), "\n"); n != 3 || first > 3*time.Second || !strings.Contains(log.String(), `addresses="a:1, b:1"`) || !strings.Contains(log.String(), "refused") {
			t.Errorf("%d lines in 70 s, the first after %s:\n%s", n, first, log.String())
		}
	})
}

type writer func([]byte)

func (w writer) Write(b []byte) (int, error) { w(b); return len(b), nil }

// dialLogged returns a client, and a function that checks how often the client's log contains a text.
func dialLogged(t *testing.T, n *network) (*Client, func(times int, text string)) {
	var mu sync.Mutex
	var log strings.Builder
	c, err := Dial(t.Context(), WithAddresses("a:1"), WithDialer(n.dial), WithLogger(slog.New(slog.NewTextHandler(writer(func(b []byte) {
		mu.Lock()
		defer mu.Unlock()
		log.Write(b)
	}), nil))))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c, func(times int, text string) {
		t.Helper()
		mu.Lock()
		defer mu.Unlock()
		if got := strings.Count(log.String(), text); got != times {
			t.Errorf("got %q %d times, want %d:\n%s", text, got, times, log.String())
		}
	}
}

// loggedBench runs a worker whose task pay fails, pack panics, and mail succeeds too late.
func loggedBench(t *testing.T) (*bench, func(times int, text string)) {
	b, n := &bench{desk: newDesk(), done: make(chan error, 1)}, newNetwork()
	b.answer = func(r *apiv1.Report) *apiv1.ErrorDetail {
		if r.GetComplete() == nil {
			return nil
		}
		return &apiv1.ErrorDetail{Code: "stale_lease", Message: "another has it", Definite: true}
	}
	b.node = n.node(t, "a:1", func(f *fakeNode) { f.work = b.work })
	c, logged := dialLogged(t, n)
	b.w = NewWorker(c)
	Handle(b.w, "pay", func(context.Context, *Task[stock]) (stock, error) { return stock{}, errors.New("the bank is closed") })
	Handle(b.w, "pack", func(context.Context, *Task[stock]) (stock, error) { panic("no box") })
	Handle(b.w, "mail", func(context.Context, *Task[stock]) (stock, error) { return stock{}, nil })
	b.run(t)
	return b, logged
}

func TestWorkerSaysThatItRunsAndWhatFailed(t *testing.T) {
	bubble(t, func(t *testing.T) {
		b, logged := loggedBench(t)
		b.hand(leasedTask("t1", "pay", `{}`), leasedTask("t2", "pack", `{}`), leasedTask("t3", "mail", `{}`))
		pass(time.Second)
		logged(1, `"worker started" types="[mail pack pay]"`)
		logged(1, `"task failed" type=pay execution=x1 task=t1 attempt=1 terminal=false err="the bank is closed"`)
		logged(1, `panic: no box\ngithub.com/pawlhq/pawl/sdk.loggedBench`)
		logged(1, `was rejected" type=mail execution=x1 task=t3 attempt=1 err="another has it"`)
		if err := b.end(); err != nil {
			t.Error(err)
		}
	})
}

func TestFloodOfFailuresIsCountedAndHidesNoOtherType(t *testing.T) {
	bubble(t, func(t *testing.T) {
		b, logged := loggedBench(t)
		flood := func(more int) {
			for i := range maxTaskLines + more {
				b.hand(leasedTask(fmt.Sprint(more, "-", i), "pay", `{}`))
			}
			pass(time.Second)
		}
		flood(40)
		b.hand(leasedTask("t", "pack", `{}`))
		pass(complainEvery)
		logged(maxTaskLines, "the bank is closed")
		logged(1, "no box")
		logged(1, "type=pay more=40")
		flood(3)
		if err := b.end(); err != nil {
			t.Error(err)
		}
		logged(2*maxTaskLines, "the bank is closed")
		logged(1, "type=pay more=3")
	})
}

func TestWorkerSaysThatItsServerIsGoneAndBack(t *testing.T) {
	bubble(t, func(t *testing.T) {
		b, logged := loggedBench(t)
		b.node.down()
		pass(45 * time.Second)
		logged(2, "cluster is unavailable")
		logged(0, "cluster is available again")
		b.node.net.node(t, "a:1", func(f *fakeNode) { f.work = b.work })
		pass(10 * time.Second)
		logged(1, "cluster is available again")
		if err := b.end(); err != nil {
			t.Error(err)
		}
	})
}

func TestWatchWithoutAServerSaysSo(t *testing.T) {
	bubble(t, func(t *testing.T) {
		n := newNetwork()
		node := n.node(t, "a:1", nil)
		c, logged := dialLogged(t, n)
		node.down()
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		for _, err := range counting.Execution(c, "x1").Watch(ctx) {
			if !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("got %v, want the end of the context", err)
			}
		}
		logged(1, "cluster is unavailable")
	})
}
