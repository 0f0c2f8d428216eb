package proxy

import (
	"context"
	"fmt"
	"sync"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// The program of each language is both a worker and a client. It fails at its first error. In each phase, it:
//
//  1. Records "begin", which blocks until the phase begins.
//  2. Opens a long poll, which must survive the GOAWAY. No call can survive the phase "restart", which omits the poll.
//  3. Starts four transfers, whose debit steps block in the ledger.
//  4. In the phase "requests", makes 1,100 calls, four at a time. nginx sends GOAWAY after 1,000.
//  5. Records "ready", which blocks until the test has injected the fault.
//  6. Starts four more transfers, and records all results and the number of polled tasks.
//
// Transfers with an even number are classic, and the others are forward-only.
const transfers = 8

type goProgram struct {
	client    *pawl.Client
	ledger    *ledger
	functions [2]*pawl.Function[string, string] // classic and forward-only
}

func runGoProgram(ctx context.Context, l *ledger, client *pawl.Client) {
	book := pawl.NewStep("book_go", func(step context.Context, entry string) (bool, error) {
		attempt, _ := pawl.AttemptOf(step)
		l.record(ctx, entry, attempt.IdempotencyKey)
		return true, nil
	})
	transfer := func(c *pawl.Context, order string) (string, error) {
		book.Must(c, order+"/debit")
		book.Must(c, order+"/credit")
		return order, nil
	}
	p := goProgram{client, l, [2]*pawl.Function[string, string]{pawl.NewFunction("transfer_go", transfer), pawl.NewDurable("durable_transfer_go", transfer)}}
	worker := pawl.NewWorker(client, pawl.WithConcurrency(16))
	worker.Add(book, p.functions[0], p.functions[1])
	var running sync.WaitGroup
	running.Go(func() { l.fail("Go worker", worker.Run(ctx)) })
	for _, phase := range phases {
		p.runPhase(ctx, phase)
	}
	running.Wait()
}

func (p goProgram) runPhase(ctx context.Context, phase string) {
	prefix, polled := phase+"/go", 0
	p.ledger.record(ctx, prefix+"/begin", "")
	var calls sync.WaitGroup
	if phase != "restart" {
		calls.Go(func() { polled = p.poll(ctx, phase+"_go") })
	}
	for i := range transfers / 2 {
		calls.Go(func() { p.runTransfer(ctx, prefix, i) })
	}
	if phase == "requests" {
		p.flood(ctx)
	}
	p.ledger.record(ctx, prefix+"/ready", "")
	for i := transfers / 2; i < transfers; i++ {
		calls.Go(func() { p.runTransfer(ctx, prefix, i) })
	}
	calls.Wait()
	p.ledger.record(ctx, prefix+"/polled", fmt.Sprint(polled))
}

func (p goProgram) runTransfer(ctx context.Context, prefix string, number int) {
	order := fmt.Sprint(prefix, "/", number)
	var result string
	execution, err := p.functions[number%2].Start(ctx, p.client, order)
	if err == nil {
		result, err = execution.Wait(ctx)
	}
	p.ledger.fail(order, err)
	p.ledger.record(ctx, order+"/result", result)
}

func (p goProgram) flood(ctx context.Context) {
	var calls sync.WaitGroup
	for range 4 {
		calls.Go(func() {
			for range 275 {
				_, err := p.client.Cluster().Status(ctx, &apiv1.ClusterStatusRequest{})
				p.ledger.fail("Go status call", err)
			}
		})
	}
	calls.Wait()
}

func (p goProgram) poll(ctx context.Context, queue string) int {
	resp, err := p.client.Tasks().Poll(ctx, &apiv1.PollTasksRequest{Worker: "go", Types: []string{queue}, TimeoutMillis: 55_000})
	p.ledger.fail("Go poll", err)
	return len(resp.GetTasks())
}
