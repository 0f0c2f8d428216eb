package registry

import (
	"slices"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

// maxSchemaParts bounds the schemas that one refers to, those included that they refer to.
// All together they are within MaxSchema.
const maxSchemaParts = 100

// BundleSchema returns a schema together with the schemas that it refers to. Data is then a JSON array of the schema
// and an object that maps each reference to its schema. A schema without references is returned unchanged.
func BundleSchema(s *state.State, x *def.Schema) *def.Schema {
	if x == nil || len(x.Refs) == 0 {
		return x
	}
	data := append(append([]byte{'['}, x.Data...), ",{"...)
	parts, _ := partsOf(s, state.DefinitionKey{Name: x.Name, Version: x.Version}, x)
	for i, p := range parts {
		if i > 0 {
			data = append(data, ',')
		}
		data = append(append(expr.AppendString(data, p.ref), ':'), p.x.Data...)
	}
	all := *x
	all.Data = append(data, "}]"...)
	return &all
}

// checkRefs refuses a schema that has just been registered when what it refers to is not
// there, or leads back to it by way of another: then neither could be registered first.
func checkRefs(s *state.State, k state.DefinitionKey, x *def.Schema) *command.Rejection {
	parts, missing := partsOf(s, k, x)
	for _, p := range parts {
		if p.key == k && p.by != k {
			return command.Invalid([]def.Problem{{Path: "data", Message: command.Join("refers to itself through schema ", p.by.Name, " version ", command.Itoa(int64(p.by.Version)))}})
		}
	}
	if missing != nil {
		return command.Invalid([]def.Problem{*missing})
	}
	return nil
}

// schemaPart is a schema that another refers to.
type schemaPart struct {
	ref string // by which it is named
	key state.DefinitionKey
	by  state.DefinitionKey // that names it
	x   *def.Schema
}

// partsOf lists what a schema refers to, the nearest first, and says of the first that is
// not among it why not.
func partsOf(s *state.State, self state.DefinitionKey, x *def.Schema) (parts []schemaPart, missing *def.Problem) {
	left := command.MaxSchema - len(x.Data)
	from, by := x, self
	for n := 0; ; n++ {
		for _, ref := range from.Refs {
			if slices.ContainsFunc(parts, func(p schemaPart) bool { return p.ref == ref.To }) {
				continue
			}
			p := schemaPart{ref: ref.To, by: by}
			var ok bool
			why := ""
			if p.key, p.x, ok = schemaNamed(s, ref.To); !ok {
				why = command.Join("no JSON Schema ", command.Truncate(ref.To), " is registered")
			} else if left -= len(p.x.Data) + len(ref.To) + 8; left < 0 || len(parts) == maxSchemaParts {
				why = command.Join("with all that it refers to the schema is beyond the ", command.Itoa(maxSchemaParts), " schemas or the ", command.Itoa(command.MaxSchema), " bytes that are allowed")
			}
			if why == "" {
				parts = append(parts, p)
				continue
			}
			at := FieldPath("data", ref.Path)
			if n > 0 {
				at, why = "data", command.Join("schema ", from.String(), " refers to ", command.Truncate(ref.To), ": ", why)
			}
			if missing == nil {
				missing = &def.Problem{Path: at, Message: why}
			}
		}
		if n == len(parts) {
			return parts, missing
		}
		from, by = parts[n].x, parts[n].key
	}
}

// schemaNamed finds the registered schema that a $ref names.
func schemaNamed(s *state.State, ref string) (state.DefinitionKey, *def.Schema, bool) {
	k, x, ok := NewestSchema(s, ref)
	if at := strings.LastIndexByte(ref, '@'); !ok && at > 0 {
		n, err := strconv.ParseInt(ref[at+1:], 10, 32)
		k = state.DefinitionKey{Name: ref[:at], Version: int32(n)}
		x, ok = s.Schemas.Get(k)
		ok = ok && err == nil
	}
	return k, x.Parsed, ok && x.Parsed.Type == def.SchemaJSON && x.Parsed.Data != nil
}
