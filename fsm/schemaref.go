package fsm

import (
	"slices"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
)

// maxSchemaParts bounds the schemas that one refers to, those included that they refer to.
// All together they are within MaxSchema.
const maxSchemaParts = 100

// schemaPart is a schema that another refers to.
type schemaPart struct {
	ref string // by which it is named
	key definitionKey
	by  definitionKey // that names it
	x   *def.Schema
}

// schemaNamed finds the registered schema that a $ref names.
func (s *State) schemaNamed(ref string) (definitionKey, *def.Schema, bool) {
	k, x, ok := s.newestSchema(ref)
	if at := strings.LastIndexByte(ref, '@'); !ok && at > 0 {
		n, err := strconv.ParseInt(ref[at+1:], 10, 32)
		k = definitionKey{name: ref[:at], version: int32(n)}
		x, ok = s.schemas.Get(k)
		ok = ok && err == nil
	}
	return k, x.parsed, ok && x.parsed.Type == def.SchemaJSON && x.parsed.Data != nil
}

// partsOf lists what a schema refers to, the nearest first, and says of the first that is
// not among it why not.
func (s *State) partsOf(self definitionKey, x *def.Schema) (parts []schemaPart, missing *def.Problem) {
	left := MaxSchema - len(x.Data)
	from, by := x, self
	for n := 0; ; n++ {
		for _, ref := range from.Refs {
			if slices.ContainsFunc(parts, func(p schemaPart) bool { return p.ref == ref.To }) {
				continue
			}
			p := schemaPart{ref: ref.To, by: by}
			var ok bool
			why := ""
			if p.key, p.x, ok = s.schemaNamed(ref.To); !ok {
				why = join("no JSON Schema ", cut(ref.To), " is registered")
			} else if left -= len(p.x.Data) + len(ref.To) + 8; left < 0 || len(parts) == maxSchemaParts {
				why = join("with all that it refers to the schema is beyond the ", itoa(maxSchemaParts), " schemas or the ", itoa(MaxSchema), " bytes that are allowed")
			}
			if why == "" {
				parts = append(parts, p)
				continue
			}
			at := fieldPath("data", ref.Path)
			if n > 0 {
				at, why = "data", join("schema ", from.String(), " refers to ", cut(ref.To), ": ", why)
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

// checkRefs refuses a schema that has just been registered when what it refers to is not
// there, or leads back to it by way of another: then neither could be registered first.
func (s *State) checkRefs(k definitionKey, x *def.Schema) *Rejection {
	parts, missing := s.partsOf(k, x)
	for _, p := range parts {
		if p.key == k && p.by != k {
			return Invalid([]def.Problem{{Path: "data", Message: join("refers to itself through schema ", p.by.name, " version ", itoa(int64(p.by.version)))}})
		}
	}
	if missing != nil {
		return Invalid([]def.Problem{*missing})
	}
	return nil
}

// whole is a schema together with what it refers to: its Data is then a list of the schema
// and an object of the others by the names that are used for them.
func (s *State) whole(x *def.Schema) *def.Schema {
	if x == nil || len(x.Refs) == 0 {
		return x
	}
	data := append(append([]byte{'['}, x.Data...), ",{"...)
	parts, _ := s.partsOf(definitionKey{name: x.Name, version: x.Version}, x)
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

// Whole gives a schema as it is checked: with those that it refers to, if there are any.
//
//go:noinline
func (v View) Whole(x *def.Schema) *def.Schema {
	return stateOf(v).whole(x)
}
