// Command pawl measures the three-step function on Pawl.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"

	"github.com/pawlhq/pawl/test/peers/go/load"
)

func step(mark string) *pawl.Step[load.Payload, load.Payload] {
	return pawl.NewStep(mark, func(_ context.Context, p load.Payload) (load.Payload, error) { return load.Step(p, mark), nil })
}

var a, b, c = step("a"), step("b"), step("c")

var chain = pawl.NewFunction("chain", func(ctx *pawl.Context, p load.Payload) (load.Payload, error) {
	return c.Call(ctx, b.Must(ctx, a.Must(ctx, p)))
})

func main() { load.Main(run) }

func run(s load.Settings) error {
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	client, err := pawl.Dial(ctx, pawl.WithAddresses(strings.Split(s.Address, ",")...))
	if err != nil {
		return err
	}
	if _, err := client.Functions().Register(ctx, &apiv1.RegisterFunctionRequest{Name: chain.Name, Version: 1}); err != nil {
		return err
	}
	worker := pawl.NewWorker(client)
	worker.Add(a, b, c, chain)
	go func() { cancel(worker.Run(ctx)) }()
	session, err := client.Session(ctx)
	if err != nil {
		return err
	}
	return s.Measure(func(in load.Payload) (out load.Payload, err error) {
		input, err := json.Marshal(in)
		if err != nil {
			return out, err
		}
		pending, err := session.Start(ctx, chain.Name, 1, input)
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
	})
}
