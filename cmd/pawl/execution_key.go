package main

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	pawl "github.com/pawlhq/pawl/sdk"
)

// hasScopedKey reports whether calls to other entities or targets may have the same idempotency key as e.
// e comes from a list, which omits the necessary fields.
func hasScopedKey(ctx context.Context, c *pawl.Client, e *apiv1.Execution) (bool, error) {
	if !strings.Contains(e.Definition, ".") {
		return false, nil
	}
	res, err := c.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: e.Id})
	return res.GetExecution().GetEntity() != "" || res.GetExecution().GetRequestFunction() != "", err
}

// checkOneScope refuses to select a method call or a request by a key that another one also has.
func checkOneScope(ctx context.Context, c *pawl.Client, e *apiv1.Execution) error {
	if scoped, err := hasScopedKey(ctx, c, e); !scoped {
		return err
	}
	other, err := newestExecution(ctx, c, e.Definition, keyIs(e.Key)+" AND workflowId != "+queryLiteral(e.Id))
	if other != nil {
		return usagef("key: several calls of %s have this key, including %s and %s; pass an id instead", e.Definition, e.Id, other.Id)
	}
	return err
}

// keyHolder returns the execution that has the idempotency key of a start in the same scope, or nil.
func keyHolder(ctx context.Context, c *pawl.Client, r *apiv1.StartExecutionRequest) (*apiv1.Execution, error) {
	e, err := newestExecution(ctx, c, r.Name, keyIs(r.Key))
	if e == nil {
		return nil, err
	}
	if scoped, err := hasScopedKey(ctx, c, e); !scoped {
		return e, err
	}
	member := func(name string) string {
		value, _ := expr.Get([]byte(r.Input), name)
		if expr.KindOf(value) == expr.Number {
			return string(value)
		}
		text, _ := expr.Unquote(value)
		return text
	}
	scope := cmp.Or(member(def.EntityKeyField), member("key"), member("id"))
	found, err := c.Executions().Find(ctx, &apiv1.FindExecutionRequest{Definition: r.Name, Key: r.Key, Scope: scope})
	if refusal, ok := errors.AsType[*pawl.Error](err); ok && refusal.Code == string(fsm.NotFound) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	res, err := c.Executions().Get(ctx, &apiv1.GetExecutionRequest{ExecutionId: found.ExecutionId})
	return res.GetExecution(), err
}

// wouldSignalOnce adds the effect of a deduplication key to wouldSignal. No read reveals whether the key is used.
func wouldSignalOnce(ctx context.Context, c *pawl.Client, r *apiv1.SignalExecutionRequest) (string, error) {
	if err := requireFeature(ctx, c, r.Key != "", "interaction", "dedup-key"); err != nil {
		return "", err
	}
	effect, err := wouldSignal(ctx, c, r)
	if r.Key != "" {
		effect += "; nothing changes if the deduplication key is already used"
	}
	return effect, err
}
