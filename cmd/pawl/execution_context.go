package main

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// parseRequestContext converts the values of --request-context, and checks the server's limits.
func parseRequestContext(pairs []string) (map[string]string, error) {
	var c fsm.RequestContext
	for _, pair := range pairs {
		key, value, ok := strings.Cut(pair, "=")
		if _, repeated := c.Map()[key]; !ok || repeated {
			return nil, usagef("request-context: %q must be KEY=VALUE, and each key may occur once", pair)
		}
		c = c.With(key, value)
	}
	return c.Map(), wellFormed(&fsm.StartExecution{Name: "any", Context: c})
}

// checkStartIsSupported refuses a start with options that an older node would ignore.
func checkStartIsSupported(ctx context.Context, c *pawl.Client, req *apiv1.StartExecutionRequest) error {
	if err := requireFeature(ctx, c, len(req.Context) > 0, "request_context", "request-context"); err != nil {
		return err
	}
	if err := requireFeature(ctx, c, req.Build != "", "builds", "build"); err != nil {
		return err
	}
	return requireFeature(ctx, c, req.DelayMillis != 0, "interaction", "delay")
}

// requireFeature refuses a flag that is used although some nodes lack its feature.
func requireFeature(ctx context.Context, c *pawl.Client, used bool, feature, flag string) error {
	if !used {
		return nil
	}
	has, err := hasFeature(ctx, c, feature)
	if err == nil && !has {
		return refusalf(string(fsm.Conflict), "%s: is unavailable until all nodes are upgraded", flag)
	}
	return err
}

// hasFeature reports whether all nodes support a feature.
func hasFeature(ctx context.Context, c *pawl.Client, feature string) (bool, error) {
	res, err := c.Functions().Features(ctx, &apiv1.ListFeaturesRequest{})
	if refusal, ok := errors.AsType[*pawl.Error](err); ok && refusal.Code == "unimplemented" {
		return false, nil
	}
	return slices.Contains(res.GetFeatures(), feature), err
}

func requestContextText(entries map[string]string) string {
	var pairs []string
	for _, key := range slices.Sorted(maps.Keys(entries)) {
		pairs = append(pairs, key+"="+inLine(entries[key]))
	}
	return strings.Join(pairs, ", ")
}
