package build

import (
	"cmp"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/types"
)

// A worker may reject an invalid input only if no other worker would accept it. State does not know the declaration of each
// worker. It therefore assumes that different ones overlap after a change, unless the function has a single worker.

// MaxOverlap is the time for which workers with different declarations are assumed to run side by side.
const MaxOverlap types.Millis = 24 * 3_600_000

// recordDeployment notes a change of the input declarations. The caller may change d.
func recordDeployment(s *state.State, d *state.Definition, overlaps, alone bool) {
	if !s.Since(command.NewInputsAreMarked) {
		return
	}
	settled := s.Now
	if overlaps {
		settled += MaxOverlap
	}
	d.InputFieldsSettled = max(settled, fieldsSettled(s, d))
	d.HasSoleWorker, d.SoleWorker = alone && !overlaps, ""
}

// RecordWorkerOf notes a worker of a program. A second worker may be an old one that was disconnected during the deployment.
func RecordWorkerOf(s *state.State, p *command.Program) {
	for _, queue := range p.Functions {
		switch d := soleWorkerChanges(s, queue, p.Worker); {
		case d == nil:
		case d.SoleWorker == "":
			s.Definitions.Mut(d).SoleWorker = p.Worker
		default:
			recordDeployment(s, s.Definitions.Mut(d), true, false)
		}
	}
}

// NeedsWorkerOf reports whether RecordWorkerOf would change State.
func NeedsWorkerOf(s *state.State, p *command.Program) bool {
	return slices.ContainsFunc(p.Functions, func(queue string) bool { return soleWorkerChanges(s, queue, p.Worker) != nil })
}

// soleWorkerChanges returns the definition of a function's queue if it relies on a sole worker other than the given one.
func soleWorkerChanges(s *state.State, queue, worker string) *state.Definition {
	name, version, isFunction := def.ParseFunctionQueue(queue)
	d, ok := LookupDefinition(s, name, version)
	if !isFunction || !ok || !d.HasSoleWorker || d.SoleWorker == worker || s.Now >= d.InputFieldsSettled+MaxOverlap {
		return nil
	}
	return d
}

// fieldsSettled returns the time from which every worker is assumed to have the current declaration.
func fieldsSettled(s *state.State, d *state.Definition) types.Millis {
	return cmp.Or(d.InputFieldsSettled, s.UndatedFieldsSettled)
}

// DeclaresNewFields reports whether a registration has an input declaration that its function has not had before. An earlier
// one may come from an old worker that restarts during a deployment.
func DeclaresNewFields(s *state.State, c *command.RegisterFunction) bool {
	d, ok := LookupDefinition(s, c.Name, c.Version)
	if !ok { // The new version inherits the declarations of another one.
		_, ok = LookupDefinition(s, c.Name, 0)
		return ok && c.InputFields != ""
	}
	return c.InputFields != "" && !slices.Contains(d.InputFields, c.InputFields)
}
