package chaos

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"time"

	"github.com/pawlhq/pawl/jepsen/judge"
	"github.com/pawlhq/pawl/jepsen/workload"
	pawl "github.com/pawlhq/pawl/sdk"
)

// resultSize is the size of a large result in bytes.
const resultSize = 1_000_000

// trialCode holds the functions and steps of a trial.
type trialCode struct {
	// batch runs render the given number of times in parallel. Each result is large and random.
	batch  *pawl.Function[int, int]
	render *pawl.Step[int, []byte]
	// computation does the same with compute, which is CPU-bound for busyTime.
	computation *pawl.Function[int, int]
	compute     *pawl.Step[int, []byte]
	// payment runs pay, which takes the given number of seconds and has no retries.
	payment *pawl.Function[int, int]
	pay     *pawl.Step[int, int]
}

// newTrialCode declares the code of a trial. The ledger may be nil in a process that runs no step.
func newTrialCode(name string, ledger *judge.Ledger) (code trialCode) {
	record := func(ctx context.Context) error {
		a, _ := pawl.AttemptOf(ctx)
		return ledger.Write(judge.Note{Kind: judge.Began, Execution: a.Execution, Task: a.Task, Type: a.Ref, Lease: a.Lease})
	}
	code.render = pawl.NewStep(name+"_render", func(ctx context.Context, _ int) ([]byte, error) {
		data := make([]byte, base64.StdEncoding.DecodedLen(resultSize))
		rand.Read(data)
		return data, record(ctx)
	})
	code.pay = pawl.NewStep(name+"_pay", func(ctx context.Context, seconds int) (int, error) {
		if err := record(ctx); err != nil {
			return 0, err
		}
		return seconds, workload.Pause(ctx, time.Duration(seconds)*time.Second)
	}, pawl.Retries(0))
	code.compute = pawl.NewStep(name+"_compute", func(ctx context.Context, _ int) ([]byte, error) {
		err := record(ctx)
		var sum [sha256.Size]byte
		for began := time.Now(); time.Since(began) < busyTime; {
			sum = sha256.Sum256(sum[:])
		}
		return sum[:], err
	})
	code.batch, code.computation = newFanOut(name+"_batch", code.render), newFanOut(name+"_computation", code.compute)
	code.payment = pawl.NewFunction(name+"_payment", func(c *pawl.Context, seconds int) (int, error) { return code.pay.Call(c, seconds) })
	return code
}

// newFanOut declares a function that runs a step the given number of times in parallel.
func newFanOut(name string, step *pawl.Step[int, []byte]) *pawl.Function[int, int] {
	return pawl.NewFunction(name, func(c *pawl.Context, count int) (int, error) {
		items := make([]int, count)
		for i := range items {
			items[i] = i
		}
		results, err := pawl.Each(c, items, 0, func(c *pawl.Context, item int) ([]byte, error) { return step.Call(c, item) })
		return len(results), err
	})
}

// ServeTrial runs the dedicated worker of a worker fault until ctx ends. The worker uses the SDK's default settings and
// environment variables, and appends each start of a step to the ledger file.
func ServeTrial(ctx context.Context, name, ledgerFile string) error {
	ledger, err := judge.OpenLedger(ledgerFile)
	if err != nil {
		return err
	}
	defer ledger.Close()
	client, err := pawl.Dial(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	code, w := newTrialCode(name, ledger), pawl.NewWorker(client, pawl.WithBuild(""))
	w.Add(code.batch, code.render, code.computation, code.compute, code.payment, code.pay)
	return w.Run(ctx)
}
