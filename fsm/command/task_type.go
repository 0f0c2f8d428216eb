package command

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// PutTaskType registers or replaces a task type. From DocumentsHaveRevisions on, Result.Version is its revision.
type PutTaskType struct {
	Source []byte
	Change Change
}

func (c *PutTaskType) feature() *Feature {
	switch t, _ := def.ParseTaskType(c.Source); {
	case t == nil:
	case t.Park:
		return FeatureRepairs
	case t.ProgressTimeout != 0:
		return FeatureCheckpoints
	}
	return FeaturePolicies.when(c.Change != Change{})
}

func (c *PutTaskType) document() []byte { return c.Source }

func (c *PutTaskType) fields(f *store.Codec) {
	f.Bytes(1, &c.Source)
	changeField(f, 2, &c.Change)
}

func (c *PutTaskType) validate() *Rejection {
	return FirstRejection(checkSource(c.Source), c.Change.validate())
}

// DeleteTaskType removes a task type; its tasks continue with the defaults.
type DeleteTaskType struct {
	Name   string
	Change Change
}

func (c *DeleteTaskType) feature() *Feature { return FeaturePolicies.when(c.Change != Change{}) }

func (c *DeleteTaskType) fields(f *store.Codec) {
	store.Str(f, 1, &c.Name)
	changeField(f, 2, &c.Change)
}

func (c *DeleteTaskType) validate() *Rejection {
	return FirstRejection(CheckName("name", c.Name, true), c.Change.validate())
}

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
		return FeatureRepairs
	}
	return FeatureStepDefaults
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
	switch rej := FirstRejection(CheckName("name", c.Name, true), CheckName("domain", c.Domain, false), checkObject("source", c.Source)); {
	case rej != nil || len(c.Source) == 0:
		return rej
	case reservedStep(c.Name):
		return BadField("name", "the step name ", Quote(c.Name), " is reserved for the server")
	case DefinitionName(c.Source) != c.Name:
		return BadField("source", "must have the name of the step")
	}
	return nil
}
