package flow

import (
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// Bounds of the outputs that are kept for later steps.
const (
	// MaxCached bounds their number; the oldest go first.
	MaxCached = 100_000
	// MaxCachedOutput bounds one; larger ones are not kept.
	MaxCachedOutput = 64 << 10
	// MaxCacheKey bounds a key; a step with a longer one is done as if it had none.
	MaxCacheKey = 1024
	// cacheSpare is how many outputs that are over a report forgets besides.
	cacheSpare = 4
)

// cacheKeyOf is under what a step's output is kept, from its own input; false when it
// is not kept.
func cacheKeyOf(s *state.State, t *state.Task, n *def.Node) (state.CacheKey, bool) {
	if n.Cache == nil || !n.Kind.Leased() {
		return state.CacheKey{}, false
	}
	b := expr.Budget{Steps: expr.MaxEvalSteps}
	v, err := n.Cache.Key.Eval(expr.Raw(t.Input.Bytes()), &b)
	if err != nil {
		return state.CacheKey{}, false
	}
	text, err := expr.AppendText(nil, v, &b)
	s.Spend((expr.MaxEvalSteps - b.Steps) / 1024)
	return state.CacheKey{Name: n.Name, Key: string(text)}, err == nil && len(text) <= MaxCacheKey
}

// completeFromCache ends a new record with an output that was kept. Nobody is asked to
// do it: it never was in its place.
func completeFromCache(s *state.State, r *state.Run, t *state.Task, n *def.Node) bool {
	k, ok := cacheKeyOf(s, t, n)
	if !ok {
		return false
	}
	c, hit := s.Cache.Get(k)
	if !hit || c.Expires <= s.Now {
		return false
	}
	t.Place, t.Queue, t.Status = state.PlaceNone, 0, types.TaskStatusInProgress
	t.Start, t.Updated = s.Now, s.Now
	t = InsertTask(s, r, t)
	CountOpenTask(s, r, t, 1)
	CompleteInline(s, r, t, c.Output.Given())
	return true
}

// keepOutput keeps the output of a step that succeeded, as long as it says.
func keepOutput(s *state.State, t *state.Task, n *def.Node) {
	k, ok := cacheKeyOf(s, t, n)
	if !ok || t.Status != types.TaskStatusCompleted || t.Output.Kind > state.DataRaw || t.Output.Size() > MaxCachedOutput {
		return
	}
	forgetOutput(s, k)
	s.NextTie++
	s.Cache.Put(k, state.Cached{Output: t.Output, Expires: command.AddSeconds(s.Now, int64(n.Cache.TTL)), Age: s.NextTie})
	s.Cache.Put(state.CacheKey{Age: s.NextTie, Name: k.Name, Key: k.Key}, state.Cached{})
	for range cacheSpare {
		old, ok := oldestOutput(s)
		if !ok {
			return
		}
		c, _ := s.Cache.Get(state.CacheKey{Name: old.Name, Key: old.Key})
		if c.Expires > s.Now && s.Cache.Len() <= 2*MaxCached {
			return
		}
		forgetOutput(s, state.CacheKey{Name: old.Name, Key: old.Key})
	}
}

// forgetOutput drops an output and its age.
func forgetOutput(s *state.State, k state.CacheKey) {
	if c, ok := s.Cache.Get(k); ok {
		s.Cache.Drop(k)
		s.Cache.Drop(state.CacheKey{Age: c.Age, Name: k.Name, Key: k.Key})
	}
}

func oldestOutput(s *state.State) (state.CacheKey, bool) {
	for k := range s.Cache.From(state.CacheKey{Age: 1}) {
		return k, true
	}
	return state.CacheKey{}, false
}
