package main

import (
	"context"
	"errors"
	"os"
	"slices"

	pawl "github.com/pawlhq/pawl/sdk"
)

func (s scope) record(id, path string) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	return errors.Join(pawl.RemoteFunction[any, any]("").Execution(client(), id).Record(s.ctx, file), file.Close())
}

type replayOptions struct {
	Results map[string]any
	Live    []string
}

func replay(ctx context.Context, path string, options replayOptions) map[string]any {
	var opts []pawl.ReplayOption
	for ref, result := range options.Results {
		opts = append(opts, pawl.ReplayResult(ref, result))
	}
	for _, d := range pawl.Declared() {
		if slices.Contains(options.Live, d.Queue()) {
			opts = append(opts, pawl.ReplayLive(d))
		}
	}
	outcome, err := pawl.ReplayContext(ctx, path, opts...)
	if err != nil {
		return map[string]any{"error": err.Error()}
	}
	names := []string{}
	for _, call := range outcome.NewCalls {
		names = append(names, call.Name)
	}
	return map[string]any{"same": outcome.AssertSame() == nil, "result": outcome.Result, "new": names}
}
