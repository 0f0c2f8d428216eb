package worker

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

// A node derives a worker's functions and own steps from its Hello, so the rule for own steps applies to every SDK version.

// functionLookupTime limits how long a cluster without a leader can delay a worker's connection.
const functionLookupTime = time.Second

// ServedFunctions returns the callers of a worker's functions. A worker without functions may run the steps of all
// programs, so only a linearizable read can establish that a queue such as charge.v2 belongs to a step.
func ServedFunctions(ctx context.Context, n *node.Node, h *apiv1.Hello) []fsm.CallerID {
	var queues []fsm.Queue
	for _, q := range slices.Concat(h.Queues, h.OtherFunctions) {
		queues = append(queues, fsm.Queue(q))
	}
	if !slices.ContainsFunc(queues, fsm.Queue.HasFunctionVersion) {
		return nil
	}
	v, _ := n.Gate.Stale(ctx)
	callers, registered := v.ServedCallers(queues)
	if registered {
		return callers
	}
	ctx, cancel := context.WithTimeout(ctx, functionLookupTime)
	defer cancel()
	if v, err := n.Gate.Linearizable(ctx); err == nil {
		if callers, registered = v.ServedCallers(queues); !registered {
			return nil
		}
	}
	return callers
}

// servedCallers returns the value of fsm.SlotSpec.Functions. A named worker lists its functions only in a domain, whose
// queues have no owner. In a plain queue, those callers stand for the own steps of unnamed programs.
func servedCallers(ctx context.Context, n *node.Node, h *apiv1.Hello, functions []fsm.CallerID) ([]fsm.CallerID, error) {
	if h.Application == "" {
		return functions, nil
	}
	if rej := fsm.CheckApplicationName("hello.application", h.Application); rej != nil {
		return nil, rej
	}
	if err := n.Gate.CheckVersion(ctx, &fsm.RegisterApplication{}); err != nil {
		return nil, err
	}
	callers := []fsm.CallerID{fsm.ApplicationCaller(h.Application)}
	if !slices.ContainsFunc(h.Queues, func(queue string) bool { return !strings.Contains(queue, ":") }) {
		callers = append(callers, functions...)
	}
	for _, step := range h.SharedSteps {
		callers = append(callers, fsm.PoolCaller(step))
	}
	slices.Sort(callers)
	return slices.Compact(callers), nil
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
		if ws.node.Gate.StateVersion() < fsm.OwnSteps {
			return
		}
	}
	for i := range report.Calls {
		if c := &report.Calls[i]; c.Domain == "" && (c.Kind == def.CallStep || c.Kind == def.CallCompensation && !c.Child) {
			c.Own, c.OwnCompensation = ws.ownSteps[c.Name], c.CompensatedBy != "" && ws.ownSteps[c.CompensatedBy]
		}
	}
}

// maxClashes limits the steps that one request examines, because each needs a scan of the definitions.
const maxClashes = 256

// stepClashes returns the steps that several programs serve without declaring them as shared.
func stepClashes(v fsm.View, all []node.Worker) (clashes []*apiv1.StepClash) {
	byQueue := map[fsm.Queue][]*node.Worker{}
	for i, w := range all {
		if (!w.Polls || w.Silent <= PollerShown) && !w.IsNamed() {
			for _, q := range w.Queues {
				byQueue[q] = append(byQueue[q], &all[i])
			}
		}
	}
	for _, q := range slices.Sorted(maps.Keys(byQueue)) {
		if c := clashAmong(q, byQueue[q]); c != nil && len(clashes) < maxClashes && v.CheckOrdinaryQueue(q) == nil {
			use := v.StepUse(q)
			c.UnrestrictedTasks, c.InWorkflow, c.DefaultsInCode = use.Unrestricted, use.InWorkflow, use.DefaultsInCode
			clashes = append(clashes, c)
		}
	}
	return clashes
}

// clashAmong compares the workers of one queue, and returns nil if they do not clash.
func clashAmong(q fsm.Queue, workers []*node.Worker) *apiv1.StepClash {
	c, shared := &apiv1.StepClash{Queue: wire.ValidText(string(q))}, true
	var programs []node.Worker // Workers with a common function belong to one program.
	for _, w := range workers {
		if len(w.Functions) == 0 {
			c.StepWorker = wire.ValidText(w.Name)
			continue
		}
		shared = shared && slices.Contains(w.Shared, q)
		merged := node.Worker{Name: w.Name, Functions: slices.Clone(w.Functions)}
		programs = slices.DeleteFunc(programs, func(p node.Worker) bool {
			same := slices.ContainsFunc(p.Functions, w.MayRun)
			if same {
				merged.Functions = append(merged.Functions, p.Functions...)
			}
			return same
		})
		slices.Sort(merged.Functions)
		merged.Functions = slices.Compact(merged.Functions)
		programs = append(programs, merged)
	}
	if shared || len(programs) == 1 && c.StepWorker == "" {
		return nil
	}
	for _, p := range programs {
		c.Workers = append(c.Workers, wire.ValidText(p.Name))
	}
	return c
}

// nameConflicts returns the names that several owners declare, except the steps that a worker declares as shared.
func nameConflicts(v fsm.View, all []node.Worker) (conflicts []*apiv1.NameConflict) {
	if v.Index() == 0 {
		return nil
	}
	shared := map[string]bool{}
	for _, w := range all {
		for _, q := range w.Shared {
			shared[string(q[strings.LastIndexByte(string(q), ':')+1:])] = true
		}
	}
	for _, c := range v.NameConflicts() {
		if c.Kind != "step" || !shared[c.Name] {
			conflicts = append(conflicts, &apiv1.NameConflict{Kind: c.Kind, Name: c.Name, Owner: c.Owner.String(), Other: c.Other.String(), Build: c.Build})
		}
	}
	return conflicts
}
