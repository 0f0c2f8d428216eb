package schema

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
)

// field is a member of the JSON object of a struct.
type field struct {
	reflect.StructField
	key      string
	rank     int // the lowest rank wins among fields with the same key
	optional bool
	quoted   bool // the option "string" applies
}

// fieldsOf returns the fields that encoding/json uses, including those of embedded structs.
func fieldsOf(t reflect.Type) (visible []field) {
	all := collectFields([]reflect.Type{t}, false)
	for i, f := range all {
		hides := func(other field) bool { return other.key == f.key && other.rank <= f.rank }
		if !slices.ContainsFunc(all[:i], hides) && !slices.ContainsFunc(all[i+1:], hides) {
			visible = append(visible, f)
		}
	}
	return visible
}

// collectFields lists the fields of the last struct in a chain of embedded structs. optional means that the chain has a pointer.
func collectFields(chain []reflect.Type, optional bool) (fields []field) {
	for f := range chain[len(chain)-1].Fields() {
		tag, t := f.Tag.Get("json"), f.Type
		if t.Kind() == reflect.Pointer {
			t = t.Elem()
		}
		parts, embedded := strings.Split(tag, ","), f.Anonymous && t.Kind() == reflect.Struct
		name, options := parts[0], parts[1:]
		switch {
		case tag == "-", !f.IsExported() && !embedded:
		case embedded && name == "":
			if !slices.Contains(chain, t) {
				fields = append(fields, collectFields(append(slices.Clip(chain), t), optional || t != f.Type)...)
			}
		default:
			rank := 2 * len(chain) // A shallower field wins, and then a tagged one.
			if name == "" {
				rank++
			}
			fields = append(fields, field{
				StructField: f, key: cmp.Or(name, f.Name), rank: rank,
				optional: optional || slices.Contains(options, "omitempty") || slices.Contains(options, "omitzero"),
				quoted:   slices.Contains(options, "string") && t.Kind() <= reflect.Float64,
			})
		}
	}
	return fields
}
