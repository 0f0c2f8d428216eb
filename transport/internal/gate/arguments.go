package gate

import (
	"container/list"
	"context"
	"slices"
	"sync"

	"github.com/pawlhq/pawl/fsm"
)

// proposeAdvance is ProposeAsync for the report of a function. It proposes large arguments as deltas against earlier
// calls. If State rejects a delta, it proposes the original command once. That cannot reorder reports, because a
// function has at most one in flight.
func (g *Gate) proposeAdvance(ctx context.Context, c *fsm.Command, report *fsm.AdvanceFunction, done func(fsm.Outcome, error)) {
	exec := report.Task.Exec
	if report.Then != fsm.ThenRun { // the function may continue on another node
		defer g.arguments.remove(exec)
	}
	if !report.HasLargeArguments() {
		g.proposer.ProposeAsync(ctx, c, done)
		return
	}
	v, _ := g.views.Stale()
	body, last := v.In(c.Stamp.Namespace).EncodeDeltas(report, func(name string) fsm.Arguments { return g.arguments.get(exec, name) })
	encoded := *c
	encoded.Body = body
	finish := func(out fsm.Outcome, err error) {
		if x := out.Result.Advance; err == nil && x != nil && !x.Released && report.Then == fsm.ThenRun {
			for _, a := range last {
				g.arguments.put(exec, a)
			}
		}
		done(out, err)
	}
	g.proposer.ProposeAsync(ctx, &encoded, func(out fsm.Outcome, err error) {
		if err != nil || !fsm.RejectsDelta(out.Result.Rejection) {
			finish(out, err)
			return
		}
		g.Detach(ctx, done, func(ctx context.Context) { g.proposer.ProposeAsync(ctx, c, finish) })
	})
}

const (
	// maxArgumentCacheBytes can be small, because a cache miss only costs a read from a View.
	maxArgumentCacheBytes = 32 << 20
	// maxCachedNames limits the step names that are cached for one execution.
	maxCachedNames = 8
)

// argumentCache is an LRU cache of the last large arguments of each step of a leased function. A View has them too,
// but it may lag by several steps. The zero value is ready for concurrent use.
type argumentCache struct {
	mu     sync.Mutex
	byExec map[fsm.ExecID]*list.Element
	order  list.List // of *cachedArguments, least recently used first
	bytes  int
}

type cachedArguments struct {
	exec  fsm.ExecID
	steps []fsm.Arguments // oldest first
}

func (x *cachedArguments) size() (n int) {
	for _, a := range x.steps {
		n += cap(a.Input)
	}
	return n
}

// get returns the zero value after a miss.
func (c *argumentCache) get(exec fsm.ExecID, name string) fsm.Arguments {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.byExec[exec]; e != nil {
		for _, a := range e.Value.(*cachedArguments).steps {
			if a.Name == name {
				return a
			}
		}
	}
	return fsm.Arguments{}
}

func (c *argumentCache) put(exec fsm.ExecID, a fsm.Arguments) {
	c.mu.Lock()
	defer c.mu.Unlock()
	steps := slices.DeleteFunc(c.removeLocked(exec), func(old fsm.Arguments) bool { return old.Name == a.Name })
	if len(steps) == maxCachedNames {
		steps = slices.Delete(steps, 0, 1)
	}
	if c.byExec == nil {
		c.byExec = map[fsm.ExecID]*list.Element{}
	}
	x := &cachedArguments{exec: exec, steps: append(steps, a)}
	c.byExec[exec] = c.order.PushBack(x)
	for c.bytes += x.size(); c.bytes > maxArgumentCacheBytes; {
		c.removeLocked(c.order.Front().Value.(*cachedArguments).exec)
	}
}

func (c *argumentCache) remove(exec fsm.ExecID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.removeLocked(exec)
}

func (c *argumentCache) removeLocked(exec fsm.ExecID) []fsm.Arguments {
	e := c.byExec[exec]
	if e == nil {
		return nil
	}
	x := c.order.Remove(e).(*cachedArguments)
	delete(c.byExec, exec)
	c.bytes -= x.size()
	return x.steps
}
