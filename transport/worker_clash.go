package transport

import (
	"maps"
	"slices"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// maxClashes limits the steps that one request examines, because each needs a scan of the definitions.
const maxClashes = 256

// stepClashes returns the steps that several programs serve without declaring them as shared.
func stepClashes(v fsm.View, all []Worker) (clashes []*apiv1.StepClash) {
	byQueue := map[fsm.Queue][]*Worker{}
	for i, w := range all {
		if !w.Polls || w.Silent <= pollerShown {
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
func clashAmong(q fsm.Queue, workers []*Worker) *apiv1.StepClash {
	c, shared := &apiv1.StepClash{Queue: validText(string(q))}, true
	var programs []Worker // Workers with a common function belong to one program.
	for _, w := range workers {
		if len(w.Functions) == 0 {
			c.StepWorker = validText(w.Name)
			continue
		}
		shared = shared && slices.Contains(w.Shared, q)
		merged := Worker{Name: w.Name, Functions: slices.Clone(w.Functions)}
		programs = slices.DeleteFunc(programs, func(p Worker) bool {
			same := slices.ContainsFunc(p.Functions, w.mayRun)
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
		c.Workers = append(c.Workers, validText(p.Name))
	}
	return c
}
