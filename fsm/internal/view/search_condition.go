package view

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/query"
	"github.com/pawlhq/pawl/fsm/search"
	"github.com/pawlhq/pawl/fsm/types"
)

// partsOf gives the conditions that all have to hold.
func partsOf(c *search.Condition) []search.Condition {
	if c.Op == query.And {
		return c.Kids
	}
	return []search.Condition{*c}
}

// textsOf gives what a condition wants a field to be, each once; none when it says
// anything else.
func textsOf(c *search.Condition) ([]string, bool) {
	if c.Op != query.Equal && c.Op != query.In {
		return nil, false
	}
	var out []string
	for i := range c.Values {
		if c.Values[i].Wild() {
			return nil, false
		}
		out = append(out, c.Values[i].Parts[0])
	}
	slices.Sort(out)
	return slices.Compact(out), true
}

func statusesOf(c *search.Condition) ([]types.Status, bool) {
	texts, ok := textsOf(c)
	var out []types.Status
	for _, text := range texts {
		if status, known := types.ParseStatus(text); known {
			out = append(out, status)
		}
	}
	return out, ok
}

// excludesStatus reports whether a condition on the status is certain to be false for a status.
func excludesStatus(c *search.Condition, status types.Status) bool {
	allowed, listed := statusesOf(c)
	return listed && !slices.Contains(allowed, status)
}

// startTimes returns the bounds that a condition sets on the creation time of executions.
func startTimes(c *search.Condition) (from, to types.Millis) {
	from, to = state.FirstTime, state.LastTime
	for _, part := range partsOf(c) {
		if lo, hi, _, ok := (&planner{}).times(&part); ok {
			from, to = max(from, lo), min(to, hi)
		}
	}
	return from, to
}

// requiresStall reports whether one of the conditions that must all hold selects only stalled executions.
func requiresStall(c *search.Condition) bool {
	return slices.ContainsFunc(partsOf(c), func(part search.Condition) bool { return part.RequiresStall() })
}

// wantsOpen reports whether only open records satisfy c.
func wantsOpen(c *search.Condition) bool {
	for _, part := range partsOf(c) {
		if part.RequiresStall() {
			return true
		}
		if part.Field != search.Status {
			continue
		}
		texts, ok := textsOf(&part)
		if ok && !slices.ContainsFunc(texts, func(text string) bool {
			status, known := types.ParseTaskStatus(text)
			return known && status.Terminal()
		}) {
			return true
		}
	}
	return false
}

func wantedTypes(c *search.Condition) ([]string, bool) {
	for _, part := range partsOf(c) {
		if part.Field == search.TaskType {
			if texts, ok := textsOf(&part); ok {
				return texts, true
			}
		}
	}
	return nil, false
}

// taskTimes gives the latest start of an execution whose records satisfy c, and the
// earliest end.
func taskTimes(c *search.Condition) (lo, hi types.Millis) {
	lo, hi = state.FirstTime, state.LastTime
	for _, part := range partsOf(c) {
		if part.Kind != search.OfNumber || len(part.Values) == 0 || !part.Values[0].Whole {
			continue
		}
		began := part.Field == search.Scheduled || part.Field == search.Start
		if !began && part.Field != search.End && part.Field != search.Update {
			continue
		}
		first, last := types.Millis(part.Values[0].Num), types.Millis(part.Values[len(part.Values)-1].Num)
		switch part.Op {
		case query.Less, query.LessOrEqual:
			hi = min(hi, first)
		case query.Equal:
			lo, hi = laterIf(began, lo, first), min(hi, first)
		case query.Greater, query.GreaterOrEqual:
			lo = laterIf(began, lo, first)
		case query.Between:
			lo = laterIf(began, lo, first)
			if part.Values[1].Whole {
				hi = min(hi, last)
			}
		}
	}
	return lo, hi
}

func laterIf(ok bool, a, b types.Millis) types.Millis {
	if ok {
		return max(a, b)
	}
	return a
}
