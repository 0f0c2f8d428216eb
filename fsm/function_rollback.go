package fsm

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
)

// After the rollback of a deployment, the highest version of a function is still registered, but only a lower version
// has workers. An outage of the new workers looks the same, so Pawl reports this state and never selects older code.

// unservedStartsAreReported is the State version from which the result of a start reports this state.
const unservedStartsAreReported = Version14

// HasFunctionVersion reports whether q has the form NAME.vVERSION. It does not check that the function exists.
func (q Queue) HasFunctionVersion() bool {
	_, _, ok := def.ParseFunctionQueue(string(q))
	return ok
}

// servedLowerVersion returns the highest lower version that has workers, if the queue of a function's task has none.
// Otherwise it returns 0.
func (s *State) servedLowerVersion(e *execution, t *task) int32 {
	q, ok := s.queues.Get(t.queue)
	if !ok || !e.isFunctionTask(t) || q.leased > 0 || s.recentlyPolled(q) {
		return 0
	}
	own := s.planOf(e)
	domain, _ := strings.CutSuffix(string(q.name), def.FunctionQueue(own.Name, own.Version))
	for p := range s.functionVersions(own.Name, maxScannedVersions) {
		if other, ok := s.findQueue(Queue(join(domain, def.FunctionQueue(p.Name, p.Version)))); ok && p.Version < own.Version && s.recentlyPolled(other) {
			return p.Version
		}
	}
	return 0
}

// unservedVersion returns the version of a new execution if only a lower version has workers, and otherwise 0.
func (s *State) unservedVersion(id ExecID) int32 {
	e, ok := s.find(id)
	if !ok || e.function == nil || s.planOf(e).Version == 1 || !s.since(unservedStartsAreReported) {
		return 0
	}
	if t, ok := s.functionTask(e); !ok || s.servedLowerVersion(e, t) == 0 {
		return 0
	}
	return s.planOf(e).Version
}

// StartWarning returns the warning for the result of a start whose version has no worker, or whose input was ignored.
// It returns "" for other results and commands.
func StartWarning(b Body, res Result) string {
	c, ok := b.(*StartExecution)
	if ok && res.Mismatch == MismatchIgnored {
		return join("this input was ignored, because execution ", res.Exec.String(), " has the same key and another input")
	}
	if !ok || res.Version == 0 {
		return ""
	}
	return join("the execution waits for a worker of ", quote(c.definitionName()), " version ", itoa(int64(res.Version)),
		", but only a lower version has workers; if you have rolled back a deployment, see docs/functions.md#rolling-back")
}

// rollbackAdvice returns the sentences that explain the wait of such a task, or "".
func (x *explainer) rollbackAdvice(t *task) string {
	e := x.s.execOf(t)
	served := x.s.servedLowerVersion(e, t)
	if served == 0 {
		return ""
	}
	return join(" Workers serve version ", itoa(int64(served)), " of this function, but not version ", itoa(int64(x.s.planOf(e).Version)),
		". If you have rolled back a deployment, see docs/functions.md#rolling-back.")
}
