package command

import (
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// MaxSchema limits the size of a schema in bytes, because the schema is read again for each payload.
const MaxSchema = 256 << 10

// PutSchema registers a schema, over one of the same name and version if there is one.
type PutSchema struct {
	Source []byte
	// NewVersion registers it as the version behind the highest, whatever Source says.
	NewVersion bool
}

func (c *PutSchema) document() []byte { return c.Source }

func (c *PutSchema) fields(f *store.Codec) {
	f.Bytes(1, &c.Source)
	f.Flag(2, &c.NewVersion)
}

func (c *PutSchema) validate() *Rejection {
	switch {
	case len(c.Source) == 0:
		return BadField("source", "must not be empty")
	case len(c.Source) > MaxSchema:
		return BadField("source", "takes ", Itoa(int64(len(c.Source))), " bytes; at most ", Itoa(MaxSchema), " are allowed")
	}
	return nil
}

// DeleteSchema forgets a schema: one version of it, or with Version 0 all.
type DeleteSchema struct {
	Name    string
	Version int32
}

func (c *DeleteSchema) auditTarget() string { return VersionedName(c.Name, c.Version) }

func (c *DeleteSchema) fields(f *store.Codec) {
	store.Str(f, 1, &c.Name)
	store.Signed(f, 2, &c.Version)
}

func (c *DeleteSchema) validate() *Rejection {
	if c.Version < 0 {
		return BadField("version", "must be a positive version, or 0 for all versions")
	}
	return CheckName("name", c.Name, true)
}

// AnswerSchemaCheck tells an execution, or a task of it, that waits for it what a check has found.
type AnswerSchemaCheck struct {
	Exec   types.ExecID
	Serial uint32
	Proof  Proof
}

func (c *AnswerSchemaCheck) tasks() taskRefs {
	return taskRefs{ID: types.TaskID{Exec: c.Exec, Serial: c.Serial}}
}

func (c *AnswerSchemaCheck) fields(f *store.Codec) {
	ExecIDField(f, 1, &c.Exec)
	store.Num(f, 2, &c.Proof.Sum)
	store.Str(f, 3, &c.Proof.Fault)
	store.Num(f, 4, &c.Serial)
}

func (c *AnswerSchemaCheck) validate() *Rejection {
	return FirstRejection(checkExec("execution", c.Exec), c.Proof.validate())
}

// Proof says that a payload was checked.
type Proof struct {
	Sum   uint64 // of the check; 0 when nothing was checked
	Fault string // why the payload does not match, empty when it does
}

func (p *Proof) validate() *Rejection { return checkText("fault", p.Fault) }
