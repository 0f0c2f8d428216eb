package def

import (
	"strconv"

	"github.com/pawlhq/pawl/fsm/expr"
)

// Types of a Schema. Only those of SchemaJSON can be checked; the others are kept.
const (
	SchemaJSON     = "JSON"
	SchemaAvro     = "AVRO"
	SchemaProtobuf = "PROTOBUF"
)

// Schema says what a payload has to be like.
type Schema struct {
	Source  []byte // as registered, byte for byte; nil for one that stands in a definition
	Name    string
	Version int32
	Type    string // one of those above, or empty when nothing says it
	// Data is the schema itself, a raw object. It is nil for one that is registered under
	// the name, and for one that lies elsewhere: then External names where.
	Data     []byte
	External string
	// Refs are the registered schemas that Data refers to.
	Refs []SchemaRef
}

// String names the schema in messages.
func (s *Schema) String() string { return s.Name + " version " + strconv.Itoa(int(s.Version)) }

// ParseSchema reads a schema that is to be registered. It returns the schema, or
// everything that is wrong with it; then the schema is nil. Whether Data is a schema at
// all only what evaluates its Programs can tell.
func ParseSchema(src []byte) (*Schema, []Problem) {
	var r report
	raw := r.document(src)
	if raw == nil {
		return nil, r.problems
	}
	s := r.schema(nil, raw)
	if expr.KindOf(raw) == expr.Map {
		r.schemaRules(s)
	}
	if len(r.problems) > 0 {
		return nil, r.problems
	}
	s.Source = raw
	return s, nil
}

// schemaRules checks a schema that is to be registered.
func (r *report) schemaRules(s *Schema) {
	if s.Name == "" {
		r.addReworded(rootField("name"), "is required",
			"SchemaDef name cannot be null or empty")
	}
	if s.Version < 1 {
		r.add(rootField("version"), "found "+strconv.Itoa(int(s.Version))+", allowed are 1 and above")
	}
	switch s.Type {
	case SchemaJSON, SchemaAvro, SchemaProtobuf:
	default:
		r.add(rootField("type"), "found "+quote(s.Type)+", allowed are JSON, AVRO and PROTOBUF")
	}
	if s.Data == nil && s.External == "" {
		r.add(rootField("data"), "is missing: it holds the schema itself")
	}
}

// schema reads a schema wherever it stands.
func (r *report) schema(at *place, raw []byte) *Schema {
	rec := r.record(at, raw, schemaFields)
	s := &Schema{
		Name: rec.text("name"), Version: int32(rec.boxed("version", 1)), Type: rec.text("type"),
		Data: rec.raw("data"), External: rec.text("externalRef"),
	}
	for _, p := range s.Programs() {
		p.Path = below(at, p.Path)
		r.programs = append(r.programs, p)
		s.Refs = schemaRefs(s.Data)
	}
	return s
}

// Programs returns the schema itself, if it is one that can be parsed.
func (s *Schema) Programs() []Program {
	if s.Type != SchemaJSON || s.Data == nil {
		return nil
	}
	return []Program{{Path: "data", Language: LanguageSchema, Source: string(s.Data)}}
}

// schemas reads the schemas for input and output that a record has. They are nil when
// they are not to be enforced.
func (r *report) schemas(at *place, rec record, enforced, isTool bool) (input, output *Schema) {
	enforced = rec.flag("enforceSchema", enforced)
	for _, x := range []struct {
		name string
		to   **Schema
	}{{"inputSchema", &input}, {"outputSchema", &output}} {
		raw := rec.raw(x.name)
		if raw == nil {
			continue
		}
		known := len(r.programs)
		if s := r.schema(at.member(x.name), raw); enforced {
			*x.to = s
		} else if !isTool {
			r.programs = r.programs[:known] // nobody will evaluate it
		}
	}
	return input, output
}
