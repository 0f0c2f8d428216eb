package pawl

import (
	"context"
	"fmt"
	"slices"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// The arguments of MessageOrder.
const (
	arrivalOrder = "arrival"
	codeOrder    = "code"
)

// MessageOrder selects the winner of a Select or a Race whose signals or requests have already arrived. An execution
// keeps the order under which it started, until it is restarted.
//   - "arrival" is the default. The oldest message wins.
//   - With "code", the wait that the code made first wins. Waits that were open before their messages arrived still end
//     in arrival order.
//
// Without this option, the worker and Check log a warning if the two orders have different winners, or if an
// execution in code order waits for several message names at once. MessageOrder panics for any other value.
func MessageOrder(order string) FunctionOption {
	if order != arrivalOrder && order != codeOrder {
		panic(fmt.Sprintf(`pawl: %s: the argument of MessageOrder is %q; use "arrival" or "code"`, declarationLocation(), order))
	}
	return func(f *functionCode) { f.messageOrder = order }
}

// requireMessageOrder returns an error if the cluster would ignore the function's option MessageOrder.
func (c *Client) requireMessageOrder(ctx context.Context, f *functionCode) error {
	switch f.messageOrder {
	case arrivalOrder:
		return c.require(ctx, featureRepairs)
	case codeOrder:
		return c.require(ctx, featureMessageOrder)
	}
	return nil
}

// messageOrderWarning returns the value for replay.Config.DependsOnOrder, which logs one warning for each function.
func (w *Worker) messageOrderWarning(h *handler, execution string) func(winner, loser string) {
	if h.function.messageOrder != "" || h.warnedOfOrder.Load() {
		return nil
	}
	return func(winner, loser string) {
		if !h.warnedOfOrder.Swap(true) {
			w.client.log.Warn(`function received the older of two messages; add the option MessageOrder("arrival") to keep this, `+
				`or MessageOrder("code") to let the earlier wait win`,
				"function", h.function.name, "execution", execution, "received", winner, "overtaken", loser)
		}
	}
}

// codeOrderWarning returns the value for replay.Config.WaitsForSeveralNames. It is nil unless the execution follows the
// code order, and new executions of its function do not.
func (w *Worker) codeOrderWarning(h *handler, past history, execution string) func(first, second string) {
	if h.function.messageOrder != "" || h.warnedOfOrder.Load() || !past.followsCodeOrder() {
		return nil
	}
	return func(first, second string) {
		if !h.warnedOfOrder.Swap(true) {
			w.client.log.Warn(`function waits for several messages at once; an open execution lets the earlier wait win, but new executions `+
				`will take the oldest message; add the option MessageOrder("code") to keep the old order, or MessageOrder("arrival") to accept the new one`,
				"function", h.function.name, "execution", execution, "first", first, "second", second)
		}
	}
}

// followsCodeOrder reports the order of an execution. A server that predates the arrival order sends neither codeOrder
// nor rules.
func (h *history) followsCodeOrder() bool {
	waitsForMessage := func(c *apiv1.RecordedCall) bool {
		return c.Kind == apiv1.CallKind_CALL_KIND_SIGNAL || c.Kind == apiv1.CallKind_CALL_KIND_REQUEST
	}
	return h.codeOrder || h.rules == apiv1.FunctionRules_FUNCTION_RULES_UNSPECIFIED && slices.ContainsFunc(h.calls, waitsForMessage)
}
