package pawl

import (
	"context"
	"fmt"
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
// Without this option, the worker and Check log a warning if the two orders have different winners. MessageOrder
// panics for any other value.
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
