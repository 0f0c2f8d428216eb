package transport

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// A node derives a worker's functions and own steps from its Hello, so the rule for own steps applies to every SDK version.

// functionLookupTime limits how long a cluster without a leader can delay a worker's connection.
const functionLookupTime = time.Second

// servedFunctions returns the value of fsm.SlotSpec.Functions. A worker without functions may run the steps of all
// programs, so only a linearizable read can establish that a queue such as charge.v2 belongs to a step.
func (n *Node) servedFunctions(ctx context.Context, h *apiv1.Hello) []fsm.CallerID {
	var queues []fsm.Queue
	for _, q := range slices.Concat(h.Queues, h.OtherFunctions) {
		queues = append(queues, fsm.Queue(q))
	}
	if !slices.ContainsFunc(queues, fsm.Queue.HasFunctionVersion) {
		return nil
	}
	v, _ := n.gate.Stale()
	callers, registered := v.ServedCallers(queues)
	if registered {
		return callers
	}
	ctx, cancel := context.WithTimeout(ctx, functionLookupTime)
	defer cancel()
	if v, err := n.gate.Linearizable(ctx); err == nil {
		if callers, registered = v.ServedCallers(queues); !registered {
			return nil
		}
	}
	return callers
}

// ownSteps returns the names that a stream serves in any domain and does not share.
func ownSteps(h *apiv1.Hello) map[string]bool {
	own := make(map[string]bool, len(h.Queues))
	for _, name := range h.Queues {
		for more := true; more; _, name, more = strings.Cut(name, ":") {
			own[name] = true
		}
	}
	for _, name := range h.SharedSteps {
		delete(own, name)
	}
	return own
}

// sharedQueues returns the queues of a stream's shared steps.
func sharedQueues(h *apiv1.Hello) (queues []fsm.Queue) {
	for _, q := range h.Queues {
		if slices.ContainsFunc(h.SharedSteps, func(name string) bool { return q == name || strings.HasSuffix(q, ":"+name) }) {
			queues = append(queues, fsm.Queue(q))
		}
	}
	return queues
}

// markOwnSteps marks the steps and compensations of a report that the reporting worker serves.
func (ws *workStream) markOwnSteps(report *fsm.AdvanceFunction) {
	if !report.HasAnnotations() { // During an upgrade, an annotation would add a linearizable read to each report.
		if v, _ := ws.s.gate.Stale(); v.Index() == 0 || v.Version() < fsm.OwnSteps {
			return
		}
	}
	for i := range report.Calls {
		if c := &report.Calls[i]; c.Domain == "" && (c.Kind == def.CallStep || c.Kind == def.CallCompensation && !c.Child) {
			c.Own, c.OwnCompensation = ws.ownSteps[c.Name], c.CompensatedBy != "" && ws.ownSteps[c.CompensatedBy]
		}
	}
}

// mayRun reports whether the worker may run the own steps of a caller. Any worker may run the tasks of the caller 0.
func (w *Worker) mayRun(caller fsm.CallerID) bool {
	return caller == 0 || len(w.Functions) == 0 || slices.Contains(w.Functions, caller)
}
