package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/pawlhq/pawl/internal/apistub"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1client"
	pawl "github.com/pawlhq/pawl/sdk"
)

// The operations of the bank workload, in addition to doRead, whose Value is a bankState.
const (
	doPosting  = "posting"  // a completed method call; Of is the account, and Value is a posting
	doMovement = "movement" // Value is the movement of the execution Of
	doBalance  = "balance"  // a read of the account Of after all its calls have ended; Value is a bankState
)

const (
	// tellers is the number of concurrent clients of two accounts, and tellerCalls the number of executions that each starts.
	tellers, tellerCalls = 3, 3
	// maxCents is large, so that few orders of the postings explain a balance.
	maxCents = 100_000
)

var bank = kind{
	name: "bank", about: "transfer money between entities, cancel transfers, and kill and redeploy their workers",
	documents: bankPolicies(), clients: 2, begin: registerFunctions(bankDefinitions...), serve: serveBank, turn: bankTurn, checks: bankChecks,
}

// serveBank runs two workers until ctx ends. A killed worker restarts with the other version of the code.
func serveBank(ctx, load context.Context, c *client) error {
	return concurrently(2, func(i int) (err error) {
		random := rand.New(rand.NewPCG(c.run.Seed, uint64(i)))
		for version := i; err == nil && ctx.Err() == nil; version++ {
			w := pawl.NewWorker(c.Client, pawl.WithBuild(""), pawl.WithLeaseTime(workerLease))
			w.Add(bankVersions()[version%2]...)
			err = runUntilKilled(ctx, load, w, time.Duration(random.Int64N(int64(2*meanWorkerLife))))
		}
		return err
	})
}

// bankTurn moves money between two new accounts, and then reads their final balances.
func bankTurn(ctx context.Context, c *client) error {
	accounts, seed := []string{fmt.Sprint("a", c.number()), fmt.Sprint("a", c.number())}, c.random.Uint64()
	err := concurrently(tellers, func(i int) error {
		teller := *c
		teller.random = rand.New(rand.NewPCG(seed, uint64(i)))
		for call := range tellerCalls {
			name, m := bankDeposit, movement{To: accounts[(i+call)%2], Cents: 1 + teller.random.IntN(maxCents)}
			if call > 0 {
				name, m.From, m.Cents = []string{bankTransfer, bankSend}[teller.random.IntN(2)], accounts[(i+call+1)%2], 1+m.Cents/3
			}
			if err := teller.move(ctx, name, m); err != nil {
				return err
			}
			teller.readFromAnyNode(ctx, m.To)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return concurrently(len(accounts), func(i int) error { return c.readAccount(ctx, c.Entities(), doBalance, accounts[i]) })
}

// despiteOverload repeats a call while the cluster is overloaded. An abandoned call would leave a gap in the history of an account.
func despiteOverload(ctx context.Context, call func() error) error {
	for {
		if err := call(); !errors.Is(err, pawl.ErrOverloaded) || Pause(ctx, 100*time.Millisecond) != nil {
			return err
		}
	}
}

// move runs a deposit or a transfer, sometimes cancels it, and records its completed method calls.
func (c *client) move(ctx context.Context, name string, m movement) error {
	input := map[string]any{"from": m.From, "to": m.To, "cents": m.Cents}
	if name != bankTransfer {
		input["entityKey"] = cmp.Or(m.From, m.To)
	}
	began, key := time.Since(c.run.began), pawl.WithKey(fmt.Sprint(c.number()))
	var e *pawl.Execution[any]
	err := despiteOverload(ctx, func() (err error) {
		e, err = c.start(ctx, c.rules().name(name), input, key)
		return err
	})
	if err != nil {
		return err
	}
	c.record(doMovement, e.ID, m)
	if n := c.random.IntN(9); n < 3 {
		// The delay is a multiple of the start's latency, so cancellations reach all stages on any machine.
		_ = Pause(ctx, min(time.Second, (time.Since(c.run.began)-began)*time.Duration(c.random.IntN(12)))) // The next call reports the end of ctx.
		err := c.insist(ctx, Op{Do: doCancel, Of: e.ID}, func() error {
			if n == 0 {
				return e.ForceCancel(ctx, "chaos")
			}
			return e.Cancel(ctx, "chaos")
		})
		if err != nil && !errors.Is(err, pawl.ErrConflict) { // The execution may have ended.
			return err
		}
	}
	return c.recordPostings(ctx, e.ID, began)
}

// recordPostings waits for an execution and its descendants, and records the completed method calls among them.
func (c *client) recordPostings(ctx context.Context, id string, began time.Duration) error {
	var got *apiv1.GetExecutionResponse
	var ended time.Duration
	err := despiteOverload(ctx, func() (err error) {
		if err := c.end(ctx, pawl.Definition[any, any]{}.Execution(c.Client, id)); err != nil {
			return err
		}
		ended = time.Since(c.run.began)
		got, err = c.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: id, Tasks: true})
		return err
	})
	if err != nil {
		return err
	}
	if err := c.rules().check(got.Execution); err != nil {
		return err
	}
	if e := got.Execution; e.Entity != "" && e.Status == apiv1.Execution_COMPLETED {
		c.run.note(Op{Kind: c.kind.name, Do: doPosting, Of: e.EntityKey, Value: e.Output, From: began.Microseconds(), To: ended.Microseconds(), Outcome: Done})
	}
	seen := map[string]bool{"": true}
	for _, t := range got.Tasks {
		if !seen[t.ChildId] && err == nil {
			seen[t.ChildId], err = true, c.recordPostings(ctx, t.ChildId, began)
		}
	}
	return err
}

func (c *client) readFromAnyNode(ctx context.Context, account string) {
	ctx, cancel := context.WithTimeout(ctx, readWithin)
	defer cancel()
	node := c.run.Addresses[c.random.IntN(len(c.run.Addresses))]
	_ = c.readAccount(ctx, apistub.NewEntityServiceClient(c.run.HTTP, "http://"+node), doRead, account) // A failed read proves nothing.
}

func (c *client) readAccount(ctx context.Context, from apiv1client.EntityServiceClient, do, account string) error {
	return c.op(Op{Do: do, Of: account}, func(o *Op) error {
		res, err := from.Get(ctx, &apiv1.GetEntityRequest{Type: c.rules().name(bankAccount), Key: account})
		o.Value = res.GetEntity().GetState()
		return err
	})
}
