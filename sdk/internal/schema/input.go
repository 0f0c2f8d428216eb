package schema

import (
	"encoding"
	"encoding/json"
	"reflect"
	"regexp"
	"slices"
	"time"
)

// These limits keep an input schema within the cluster's limits. The parts of a type beyond them accept any value.
const (
	maxInputDepth = 8
	maxInputBytes = 32 << 10
)

// validKey matches the names that encoding/json accepts in a tag.
var validKey = regexp.MustCompile(`^[\pL\p{Nd}!#$%&()*+\-./:;<=>?@\[\]^_{|}~ ]+$`)

// Input returns the schema of a function's stored input, or "" if the type does not determine its form. Unlike the
// result of Arguments, it accepts every input that the SDK can decode into t, including missing, null and unknown
// fields. It ignores the method JSONSchema, because the decoder does too.
func Input(t reflect.Type) string {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	var schema string
	for depth := 1; depth <= maxInputDepth; depth++ {
		root := inputRoot(t, depth)
		text, _ := json.Marshal(root) // It has only strings and integers.
		if root == nil || len(text) > maxInputBytes || string(text) == schema {
			break
		}
		schema = string(text)
	}
	return schema
}

func inputRoot(t reflect.Type, depth int) node {
	root := accepted(t, nil, depth)
	properties, isStruct := root["properties"].(node)
	switch {
	case len(root) == 0, t.Kind() == reflect.Map: // A stored map may be wrapped, or contain type hints and trigger metadata.
		return nil
	case !isStruct:
		return node{"type": "object", "properties": node{"result": root}, "required": []string{"result"}}
	case properties["result"] != nil: // The member is either the field or the wrapped struct.
		properties["result"] = node{}
	}
	root["type"] = "object"
	return root
}

// accepted returns a schema for all values that decode into t. It describes at most depth levels below the root, and
// does not expand a type inside itself.
func accepted(t reflect.Type, enclosing []reflect.Type, depth int) node {
	if depth < 0 || slices.Contains(enclosing, t) {
		return node{}
	}
	enclosing = append(slices.Clip(enclosing), t)
	switch p, kind := reflect.PointerTo(t), t.Kind(); {
	case t == reflect.TypeFor[time.Time](): // A validator of the format date-time is stricter than Go.
		return orNull(node{"description": "A time in RFC 3339 format"}, "string")
	case t == reflect.TypeFor[time.Duration]():
		return orNull(node{"description": "A duration in nanoseconds"}, "integer")
	case t == reflect.TypeFor[json.Number]():
		return orNull(node{}, "number", "string")
	case implements[json.Unmarshaler](p), implements[encoding.TextUnmarshaler](p) && t.Name() == "":
	case implements[encoding.TextUnmarshaler](p), kind == reflect.String:
		return orNull(node{}, "string")
	case kind == reflect.Bool:
		return orNull(node{}, "boolean")
	case isInteger(t):
		return orNull(integer(t), "integer")
	case kind == reflect.Float32, kind == reflect.Float64:
		return orNull(node{}, "number")
	case kind == reflect.Pointer:
		return accepted(t.Elem(), enclosing, depth)
	case kind == reflect.Array: // The decoder skips surplus elements of any type.
		return orNull(node{}, "array")
	case kind == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return orNull(node{}, "string", "array")
	case kind == reflect.Slice:
		return orNull(node{"items": accepted(t.Elem(), enclosing, depth-1)}, "array")
	case kind == reflect.Map:
		return orNull(node{"additionalProperties": accepted(t.Elem(), enclosing, depth-1)}, "object")
	case kind == reflect.Struct:
		return orNull(node{"properties": acceptedFields(t, enclosing, depth-1)}, "object")
	}
	return node{}
}

func acceptedFields(t reflect.Type, enclosing []reflect.Type, depth int) node {
	properties := node{}
	for _, f := range fieldsOf(t) {
		n := accepted(f.Type, enclosing, depth)
		if f.quoted && len(n) > 0 {
			n = orNull(node{}, "string")
		}
		if text := f.Tag.Get("jsonschema"); text != "" {
			n["description"] = text
		}
		if validKey.MatchString(f.key) {
			properties[f.key] = n
		}
	}
	return properties
}

// orNull sets the types of n. It adds null, which encoding/json accepts for every type.
func orNull(n node, types ...string) node {
	n["type"] = append(types, "null")
	return n
}
