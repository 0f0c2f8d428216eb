package command

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// PutDefinition registers a workflow definition. The versions of a function share their settings: a version keeps the
// settings that its definition omits, and the other versions receive the settings that it changes.
type PutDefinition struct {
	Source    []byte
	Overwrite bool
}

func (c *PutDefinition) feature() *Feature {
	if def.UsesToolOption(c.Source) {
		return FeatureTools
	}
	return featureStepOptions.when(def.UsesOptions(c.Source))
}

func (c *PutDefinition) fields(f *store.Codec) {
	f.Bytes(1, &c.Source)
	f.Flag(2, &c.Overwrite)
}

func (c *PutDefinition) validate() *Rejection { return checkSource(c.Source) }

// DeleteDefinition removes one version of a definition; running executions keep it.
type DeleteDefinition struct {
	Name    string
	Version int32
}

func (c *DeleteDefinition) auditTarget() string { return VersionedName(c.Name, c.Version) }

func (c *DeleteDefinition) fields(f *store.Codec) {
	store.Str(f, 1, &c.Name)
	store.Signed(f, 2, &c.Version)
}

func (c *DeleteDefinition) validate() *Rejection {
	if c.Version < 1 {
		return BadField("version", "must be 1 or above")
	}
	return CheckName("name", c.Name, true)
}

// DefinitionName reads the name of a definition, empty when there is none.
func DefinitionName(source []byte) string {
	name, _ := expr.Get(source, "name")
	text, _ := expr.Unquote(name)
	return text
}
