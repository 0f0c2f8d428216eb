// Command dbos measures the three-step function on DBOS.
package main

import (
	"context"
	"fmt"
	"log/slog"
	"os"

	"github.com/dbos-inc/dbos-transact-golang/dbos"

	"github.com/pawlhq/pawl/test/peers/go/load"
)

const poolSize = 20

func chain(ctx dbos.Context, p load.Payload) (_ load.Payload, err error) {
	for _, mark := range []string{"a", "b", "c"} {
		p, err = dbos.RunAsStep(ctx, func(context.Context) (load.Payload, error) { return load.Step(p, mark), nil }, dbos.WithStepName(mark))
		if err != nil {
			break
		}
	}
	return p, err
}

func main() { load.Main(run) }

func run(s load.Settings) error {
	ctx, err := dbos.NewContext(context.Background(), dbos.Config{
		AppName:     "bench",
		DatabaseURL: fmt.Sprintf("%s&pool_max_conns=%d", s.Address, poolSize),
		Logger:      slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})),
	})
	if err != nil {
		return err
	}
	dbos.RegisterWorkflow(ctx, chain)
	if err := dbos.Launch(ctx); err != nil {
		return err
	}
	return s.Measure(func(in load.Payload) (load.Payload, error) {
		handle, err := dbos.RunWorkflow(ctx, chain, in)
		if err != nil {
			return load.Payload{}, err
		}
		return handle.GetResult()
	})
}
