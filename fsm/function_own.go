package fsm

import (
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// Two programs may declare different steps with one name, and these steps share a queue. An own step is a step that the
// worker of the calling function also serves. It is leased only to a worker that serves that function, or that serves
// no function at all. lane_caller.go implements the dispatch.

// OwnSteps is the State version from which a step runs in the program of its caller.
const OwnSteps = Version18

// CallerID identifies all versions of a function, or all methods of an entity type. It is a hash, so that offers stay
// small. The value 0 stands for tasks that any worker may run. The values are stored.
type CallerID uint64

func functionCaller(name string) CallerID { return CallerID(store.HashPayload([]byte(name)) | 1) }

func entityCaller(name string) CallerID { return functionCaller(join(name, ".\x00")) }

// isOwnStep reports whether t is an attempt of a step or a compensation that its function's worker served at the call.
func (s *State) isOwnStep(e *execution, t *task) bool {
	if !e.isCall(t) {
		return false
	}
	c := &s.callOf(t).call
	return c.own || c.inline
}

// requiredCaller returns the function that a worker must serve to run a task of q, or 0 if any worker may run it.
func (s *State) requiredCaller(t *task, q *queue) CallerID {
	if t.node.fragment == 0 || t.job != jobNone || !s.since(OwnSteps) {
		return 0
	}
	e := s.execOf(t)
	if !s.isOwnStep(e, t) || s.isRoutedSeparately(e, t, q) {
		return 0
	}
	p := s.planOf(e)
	if p.Entity != "" {
		return entityCaller(p.Entity)
	}
	if name, _, ok := def.ParseFunctionQueue(p.Nodes[0].Name); ok {
		return functionCaller(name)
	}
	return 0
}

// isRoutedSeparately reports whether a domain, a namespace or an isolation group sends a step to other workers than
// its function.
func (s *State) isRoutedSeparately(e *execution, t *task, q *queue) bool {
	c := &s.callOf(t).call
	if c.options().domain != "" || !strings.HasSuffix(string(q.name), c.name) {
		return true
	}
	ofFunction := domainFor(e.domains, s.planOf(e).Nodes[0].Name)
	return domainFor(e.domains, c.name) != ofFunction && (ofFunction != "" || string(q.name) != c.name)
}

// ServedCallers returns the sorted callers for the queues of a worker. A step can have a name such as charge.v2, so
// registered reports whether any of the queues belongs to a registered function.
func (v View) ServedCallers(queues []Queue) (callers []CallerID, registered bool) {
	for _, q := range queues {
		name, _, ok := def.ParseFunctionQueue(string(q))
		if !ok {
			continue
		}
		p, _ := stateOf(v).highestPlan(name)
		for !p.Function && strings.Contains(name, ":") { // Both a domain and a name may contain colons.
			_, name, _ = strings.Cut(name, ":")
			p, _ = stateOf(v).highestPlan(name)
		}
		callers, registered = append(callers, functionCaller(name)), registered || p.Function
		if dot := strings.LastIndexByte(name, '.'); dot > 0 && (p.Entity != "" || !p.Function) { // The View may be stale.
			callers = append(callers, entityCaller(name[:dot]))
		}
	}
	slices.Sort(callers)
	return slices.Compact(callers), registered
}

// unrestrictedLeaseAge is how long a lease counts for StepUse.Unrestricted. It covers a daily job.
const unrestrictedLeaseAge Millis = 25 * 3_600_000

// StepUse lists the ways in which programs that serve one step can affect each other.
type StepUse struct {
	// Unrestricted means that a worker with functions has recently received a task that any worker may run.
	Unrestricted bool
	// InWorkflow means that a registered JSON workflow uses the step.
	InWorkflow bool
	// DefaultsInCode means that a worker has made the most recent change to the step's task type.
	DefaultsInCode bool
}

// StepUse describes the step of a queue. It examines a bounded number of workflows.
func (v View) StepUse(name Queue) (u StepUse) {
	s, step := stateOf(v), string(name[strings.LastIndexByte(string(name), ':')+1:])
	if q, ok := s.findQueue(name); ok {
		u.Unrestricted = q.unrestrictedAt != 0 && s.now-q.unrestrictedAt < unrestrictedLeaseAge
	}
	_, r := s.newestRevision(DocumentTaskType, step)
	u.DefaultsInCode = r.inCode || r.isDefault && r.source.size() == 0
	left := maxGrantScan
	for _, d := range s.definitions.All() {
		p, _ := s.plans.Get(d.plan)
		if left -= len(p.compiled.Nodes); left < 0 || u.InWorkflow {
			break
		}
		u.InWorkflow = p.compiled.Uses(step)
	}
	return u
}
