package fsm

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// Bounds of schemas.
const (
	// MaxSchemas bounds the versions of all schemas together.
	MaxSchemas = 10_000
	// MaxSchema bounds the bytes of one, which is read again for each payload.
	MaxSchema = 256 << 10
)

// PutSchema registers a schema, over one of the same name and version if there is one.
type PutSchema struct {
	Source []byte
	// NewVersion registers it as the version behind the highest, whatever Source says.
	NewVersion bool
}

// DeleteSchema forgets a schema: one version of it, or with Version 0 all.
type DeleteSchema struct {
	Name    string
	Version int32
}

func (c *PutSchema) document() []byte { return c.Source }

func (c *PutSchema) fields(f *store.Codec) {
	f.Bytes(1, &c.Source)
	f.Flag(2, &c.NewVersion)
}

func (c *DeleteSchema) auditTarget() string { return versioned(c.Name, c.Version) }

func (c *DeleteSchema) fields(f *store.Codec) {
	store.Str(f, 1, &c.Name)
	store.Signed(f, 2, &c.Version)
}

func (c *PutSchema) validate() *Rejection {
	switch {
	case len(c.Source) == 0:
		return badField("source", "must not be empty")
	case len(c.Source) > MaxSchema:
		return badField("source", "takes ", itoa(int64(len(c.Source))), " bytes; at most ", itoa(MaxSchema), " are allowed")
	}
	return nil
}

func (c *DeleteSchema) validate() *Rejection {
	if c.Version < 0 {
		return badField("version", "must be a positive version, or 0 for all versions")
	}
	return checkName("name", c.Name, true)
}

// schema is a registered version.
type schema struct {
	parsed           *def.Schema
	created, updated Millis
}

func schemaFields(f *store.Codec, k *definitionKey, x *schema) {
	store.Str(f, 1, &k.name)
	store.Signed(f, 2, &k.version)
	store.Parsed(f, 3, &x.parsed, func(x *def.Schema) []byte { return x.Source }, def.ParseSchema)
	store.Signed(f, 4, &x.created)
	store.Signed(f, 5, &x.updated)
	if f.Reading() && x.parsed != nil && (x.parsed.Name != k.name || x.parsed.Version != k.version) {
		f.Fail(ErrCorrupt)
	}
}

func (s *State) doPutSchema(c *PutSchema) (Result, *Rejection) {
	parsed, problems := def.ParseSchema(c.Source)
	if parsed == nil {
		return Result{}, Invalid(problems)
	}
	if c.NewVersion {
		version := int32(1)
		if k, _, known := s.newestSchema(parsed.Name); known {
			if k.version == 1<<31-1 {
				return Result{}, reject(Exhausted, "schema ", quote(parsed.Name), " has reached the highest possible version")
			}
			version = k.version + 1
		}
		parsed, _ = def.ParseSchema(expr.SetKey(parsed.Source, "version", appendInt(nil, int64(version))))
	}
	k := definitionKey{name: parsed.Name, version: parsed.Version}
	old, known := s.schemas.Get(k)
	switch {
	case !known && s.schemas.Len() >= MaxSchemas:
		return Result{}, crowded(MaxSchemas, "schemas")
	case !known:
		old.created = s.now
	case s.same(def.ShapeSchema, old.parsed.Source, parsed.Source):
		return Result{Version: k.version, Repeated: true}, nil
	}
	s.schemas.Put(k, schema{parsed: parsed, created: old.created, updated: s.now})
	if rej := s.checkRefs(k, parsed); rej != nil {
		return Result{}, rej
	}
	s.checkAgain()
	s.emit(Event{Kind: SchemaPut, Ref: k.name})
	return Result{Version: k.version}, nil
}

func (s *State) doDeleteSchema(c *DeleteSchema) (Result, *Rejection) {
	gone := 0
	for {
		k, known := definitionKey{name: c.Name, version: c.Version}, true
		if c.Version == 0 {
			k, _, known = s.newestSchema(c.Name)
		}
		if !known || !s.schemas.Drop(k) {
			break
		}
		gone++
	}
	if gone == 0 {
		return Result{}, notFound("schema ", quote(c.Name), versionText(c.Version), " not found").
			inConductor("No such schema: ", c.Name, versionText(c.Version))
	}
	s.checkAgain()
	s.emit(Event{Kind: SchemaDeleted, Ref: c.Name})
	return Result{Version: c.Version}, nil
}

func versionText(version int32) string {
	if version == 0 {
		return ""
	}
	return join(" version ", itoa(int64(version)))
}

func (s *State) newestSchema(name string) (definitionKey, schema, bool) {
	for k, x := range s.schemas.Before(definitionKey{name: name, version: 1<<31 - 1}) {
		return k, x, k.name == name
	}
	return definitionKey{}, schema{}, false
}

// SchemaInfo is a registered version of a schema as readers see it.
type SchemaInfo struct {
	*def.Schema
	Created, Updated Millis
}

func (x schema) info() SchemaInfo {
	return SchemaInfo{Schema: x.parsed, Created: x.created, Updated: x.updated}
}

// Schema gives a registered version; 0 means the highest.
func (v View) Schema(name string, version int32) (SchemaInfo, bool) {
	x, ok := stateOf(v).schemas.Get(definitionKey{name: name, version: version})
	if version == 0 {
		_, x, ok = stateOf(v).newestSchema(name)
	}
	return x.info(), ok
}

// Schemas gives all registered versions by name and version.
//
//go:noinline
func (v View) Schemas() iter.Seq[SchemaInfo] {
	return infos(stateOf(v).schemas.All(), schema.info)
}
