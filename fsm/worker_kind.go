package fsm

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
)

// An ordinary worker that completed a function's task would skip the rest of the function's code and its
// compensations. Only AdvanceFunction may therefore decide the outcome of a function.

// onlyCodeEndsFunctions is the State version from which ordinary reports cannot finish a function's task.
const onlyCodeEndsFunctions = Version13

const serveAdvice = "the program that declares it and calls serve() (Serve in Go)"

// AllowFunctionMocks lets UpdateTask finish a function. It is for a private State that tests a definition with
// mocks. A replica must not call it.
func (s *State) AllowFunctionMocks() { s.functionMocks = true }

// NeedsFunctionWorker reports whether an ordinary worker was refused because the task is a function.
func (r *Rejection) NeedsFunctionWorker() bool {
	return r.Code == Conflict && strings.HasSuffix(r.Message, serveAdvice)
}

// CheckOrdinaryQueue rejects the queue of a registered function, which an ordinary worker must not poll.
func (v View) CheckOrdinaryQueue(q Queue) *Rejection {
	whole, version, ok := def.ParseFunctionQueue(string(q))
	if !ok {
		return nil
	}
	_, withoutDomain, _ := strings.Cut(whole, ":")
	for _, name := range [...]string{whole, withoutDomain} {
		if d, ok := stateOf(v).definitions.Get(definitionKey{name: name, version: version}); ok {
			if p, _ := stateOf(v).plans.Get(d.plan); p.compiled.Function {
				return needsFunctionWorker(name)
			}
		}
	}
	return nil
}

// refuseOrdinaryResult rejects a result for the task of a function.
func (s *State) refuseOrdinaryResult(t *task) *Rejection {
	if e := s.execOf(t); e.isFunctionTask(t) && s.since(onlyCodeEndsFunctions) && !s.functionMocks {
		return needsFunctionWorker(s.planOf(e).Name)
	}
	return nil
}

// mayRejectInput reports whether a terminal failure of a function can be the server's own check of the input schema.
func (s *State) mayRejectInput(e *execution, fn *task) bool {
	return s.typeOf(s.nodeOf(e, fn.node)).InputSchema != nil && !s.needsReplay(e)
}

func needsFunctionWorker(name string) *Rejection {
	return reject(Conflict, quote(name), " is a durable function, so an ordinary worker or a task update cannot run or finish it; start ", serveAdvice)
}
