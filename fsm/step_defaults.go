package fsm

import (
	"bytes"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// StepDefaults is the State version from which workers can register the options that their steps declare.
const StepDefaults = Version15

// SetStepDefaults stores the options that a step declares in code as a default revision of its task type. It replaces
// only such revisions. Workers may send it, and they must not remove the limits, schemas or secrets of a document.
type SetStepDefaults struct {
	Name string
	// Source is the task type. If it is empty, the command deletes the earlier defaults.
	Source []byte
	Domain string // of the worker
}

func (c *SetStepDefaults) feature() *Feature {
	if c.Domain != "" {
		return featureDomainDeclarations
	}
	if t, _ := def.ParseTaskType(c.Source); t != nil && t.Park {
		return featureRepairs
	}
	return featureStepDefaults
}

func (c *SetStepDefaults) auditAction() string {
	if len(c.Source) == 0 {
		return "task_type.delete"
	}
	return "task_type.put"
}

func (c *SetStepDefaults) fields(f *store.Codec) {
	store.Str(f, 1, &c.Name)
	f.Bytes(2, &c.Source)
	store.Str(f, 160, &c.Domain)
}

func (c *SetStepDefaults) validate() *Rejection {
	switch rej := first(checkName("name", c.Name, true), checkName("domain", c.Domain, false), checkObject("source", c.Source)); {
	case rej != nil || len(c.Source) == 0:
		return rej
	case reservedStep(c.Name):
		return badField("name", "the step name ", quote(c.Name), " is reserved for the server")
	case DefinitionName(c.Source) != c.Name:
		return badField("source", "must have the name of the step")
	}
	return nil
}

func (s *State) doSetStepDefaults(c *SetStepDefaults) (Result, *Rejection) {
	if !s.since(StepDefaults) {
		return Result{}, featureStepDefaults.Unavailable()
	}
	if changes, overridden := s.planStepDefaults(c); !changes {
		return Result{Repeated: len(overridden) == 0, Ignored: len(overridden) > 0}, nil
	}
	change := Change{Default: true, Reason: "declared in the step's code"}
	if len(c.Source) == 0 {
		change.Reason = "removed from the step's code"
		return s.doDeleteTaskType(&DeleteTaskType{Name: c.Name, Change: change})
	}
	res, rej := s.doPutTaskType(&PutTaskType{Source: c.Source, Change: change})
	if rej == nil {
		n, r := s.newestRevision(DocumentTaskType, c.Name)
		r.inCode, r.domain = true, c.Domain
		s.revisions.Put(revisionKey{DocumentTaskType, c.Name, uint64(n)}, r)
	}
	return res, rej
}

// PlanStepDefaults reports whether a valid command would change the task type. If a document takes precedence,
// it also returns the declared fields that the document omits or sets to another value.
//
//go:noinline
func (v View) PlanStepDefaults(c *SetStepDefaults) (changes bool, overridden []string) {
	return stateOf(v).planStepDefaults(c)
}

// planStepDefaults implements View.PlanStepDefaults.
func (s *State) planStepDefaults(c *SetStepDefaults) (changes bool, overridden []string) {
	_, r := s.currentRevision(DocumentTaskType, c.Name)
	current := r.source.given()
	if r.inCode || len(current) == 0 {
		takesOver := c.Domain == "" && r.domain != ""
		return takesOver || !bytes.Equal(current, c.Source) && !s.skipsStepDefaults(c), nil
	}
	for field, declared := range expr.Members(raw(c.Source).bytes()) {
		if value, _ := expr.Get(current, field); field != "name" && !bytes.Equal(value, declared) {
			overridden = append(overridden, field)
		}
	}
	return false, overridden
}
