package functions

import (
	"context"
	"encoding/json"
	"errors"
	"math"
	"net/http"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pawl "github.com/pawlhq/pawl/sdk"
)

// functions.md: "A step's name is a task type", whose retryCount limits the attempts.
func TestStepWithoutRetriesRunsOnceIfItsResultIsNotJSON(t *testing.T) {
	var runs atomic.Int32
	started := make(chan struct{})
	measure := pawl.NewStep("measure", func(context.Context, int) (float64, error) {
		if runs.Add(1) == 1 {
			close(started)
		}
		return math.NaN(), nil
	})
	report := pawl.NewFunction("report", func(c *pawl.Context, n int) (float64, error) { return measure.Call(c, n) })
	client, skip := serve(t, report, measure)
	err := client.Apply(t.Context(), []byte(`{"name": "measure", "retryCount": 0}`))
	check(t, err)
	_, err = report.Start(t.Context(), client, 1)
	check(t, err)
	<-started
	skip("by=1m")
	if n := runs.Load(); n > 1 {
		t.Errorf("the step was repeated: it ran %d times, want 1", n)
	}
}

// functions.md: "Calls that are still open when the function ends are canceled."
func TestReturnCancelsAnOpenChild(t *testing.T) {
	var voided atomic.Bool
	started := make(chan struct{})
	notify := sync.OnceFunc(func() { close(started) })
	void := pawl.NewStep("void", func(context.Context, string) (bool, error) { return voided.Swap(true), nil })
	expire := pawl.NewFunction("expire", func(c *pawl.Context, order string) (bool, error) {
		notify()
		if err := pawl.Sleep(c, time.Hour); err != nil {
			return false, err
		}
		return void.Call(c, order)
	})
	checkout := pawl.NewFunction("checkout", func(c *pawl.Context, order string) (bool, error) {
		expire.Go(c, order)
		return pawl.WaitFor[bool](c, "paid")
	})
	client, skip := serve(t, checkout, expire, void)
	run, err := checkout.Start(t.Context(), client, "order-1")
	check(t, err)
	<-started
	skip("by=1m")
	check(t, run.Signal(t.Context(), "paid", true))
	skip("by=2h")
	if paid, err := run.Wait(t.Context()); err != nil || !paid {
		t.Fatalf("got %v and %v, want a paid order", paid, err)
	}
	if voided.Load() {
		t.Error("the paid order was voided")
	}
}

// serve starts a server and a worker. It does not use the test kit, which terminates a stalled execution and would
// therefore hide a repeated step. The function skip advances the server's clock.
func serve(t *testing.T, declarations ...pawl.Declaration) (client *pawl.Client, skip func(query string)) {
	server := exec.Command(os.Getenv("PAWL_BINARY"), "sandbox", "--skip-time", "--nodes", "1")
	stdin, err := server.StdinPipe()
	check(t, err)
	stdout, err := server.StdoutPipe()
	check(t, err)
	check(t, server.Start())
	t.Cleanup(func() { check(t, errors.Join(stdin.Close(), server.Wait())) })
	var ready struct{ Addr, Control string }
	check(t, json.NewDecoder(stdout).Decode(&ready))

	client, err = pawl.Dial(t.Context(), pawl.WithAddresses(ready.Addr))
	check(t, err)
	t.Cleanup(client.Close)
	worker := pawl.NewWorker(client)
	worker.Add(declarations...)
	stopped := make(chan error)
	go func() { stopped <- worker.Run(t.Context()) }()
	t.Cleanup(func() { check(t, <-stopped) })

	return client, func(query string) {
		response, err := http.Post(ready.Control+"/skip?"+query, "", nil)
		check(t, err)
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			t.Fatalf("skip returned %s, want 200", response.Status)
		}
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
