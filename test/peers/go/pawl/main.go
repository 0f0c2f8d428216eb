// Command pawl measures the three-step function or the counter on Pawl.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	pawl "github.com/pawlhq/pawl/sdk"

	"github.com/pawlhq/pawl/test/peers/go/load"
)

func step(mark string) *pawl.Step[load.Payload, load.Payload] {
	return pawl.NewStep(mark, func(_ context.Context, p load.Payload) (load.Payload, error) { return load.Step(p, mark), nil })
}

var a, b, c = step("a"), step("b"), step("c")

var chain = pawl.NewDurable("chain", func(ctx *pawl.Context, p load.Payload) (load.Payload, error) {
	return c.Call(ctx, b.Must(ctx, a.Must(ctx, p)))
})

var add = pawl.NewMethod(pawl.NewEntity[load.Count]("Counter"), "add", func(_ *pawl.Context, state *load.Count, in load.Count) (load.Count, error) {
	state.N += in.N
	return *state, nil
})

// addInput is the input of add, with the entity's key.
type addInput struct {
	load.Count
	Key string `json:"entityKey"`
}

func main() { load.Main(run) }

func run(s load.Settings) error {
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	client, err := pawl.Dial(ctx, pawl.WithAddresses(strings.Split(s.Address, ",")...))
	if err != nil {
		return err
	}
	served := []pawl.Declaration{a, b, c, chain}
	if s.Keys > 0 {
		served = []pawl.Declaration{add}
	}
	if err := pawl.Register(ctx, client, served...); err != nil {
		return err
	}
	worker := pawl.NewWorker(client)
	worker.Add(served...)
	go func() { cancel(worker.Run(ctx)) }()
	session, err := client.Session(ctx)
	if err != nil {
		return err
	}
	if s.Keys > 0 {
		return s.MeasureCounter(func(key string, in load.Count) (load.Count, error) {
			return execute[load.Count](ctx, session, add.Name(), addInput{in, key})
		})
	}
	return s.Measure(func(in load.Payload) (load.Payload, error) {
		return execute[load.Payload](ctx, session, chain.Name, in)
	})
}

// execute starts an execution, and waits for its result.
func execute[Out any](ctx context.Context, session *pawl.Session, name string, in any) (out Out, err error) {
	input, err := json.Marshal(in)
	if err != nil {
		return out, err
	}
	pending, err := session.Start(ctx, name, 1, input)
	if err != nil {
		return out, err
	}
	end, err := pending.Ended(ctx)
	if err != nil {
		return out, err
	}
	if end.Status != pawl.Completed {
		return out, fmt.Errorf("execution %s is %s: %s", end.ID, end.Status, end.Reason)
	}
	err = json.Unmarshal(end.Output, &out)
	return out, err
}
