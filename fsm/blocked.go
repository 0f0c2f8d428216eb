package fsm

import "github.com/pawlhq/pawl/fsm/def"

// Blocked finds a task that only a signal ends: a WAIT without a time, in an execution or
// else in one that runs below it, depth first. below lists those that it looked into.
func (v View) Blocked(id ExecID) (waits TaskID, below []ExecID) {
	e, ok := stateOf(v).find(id)
	if !ok || e.status.Terminal() {
		return TaskID{}, nil
	}
	left := maxSignalWalk
	t, found := stateOf(v).findWait(e, func(e *execution, t *task) bool {
		kind := stateOf(v).nodeOf(e, t.node).Kind
		return (kind == def.Wait || kind == def.Yield) && t.ready == 0 && !e.over(t)
	}, &left, &below)
	if !found {
		return TaskID{}, below
	}
	return t.id, below
}
