// Package schema derives JSON Schemas (draft 2020-12) from Go types, by the rules of encoding/json. A type always has
// the same schema text. Only the SDK uses it, to declare inputs and MCP tools, and to validate callbacks.
package schema

import (
	"bytes"
	"encoding"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"strconv"
	"time"
)

// node is a schema or a part of one.
type node = map[string]any

// provider is a type that supplies its own schema.
type provider interface{ JSONSchema() json.RawMessage }

// generator builds the schema of one type.
type generator struct {
	result      bool                    // the schema describes encoded values instead of accepted ones
	active      map[reflect.Type]bool   // the named types that enclose the current one
	recursive   map[reflect.Type]string // the names of the definitions
	definitions node
	err         error
}

// Arguments returns the schema of a function's input, which is always an object. It wraps any other type in the
// member "result". The error names a field that JSON cannot represent.
func Arguments(t reflect.Type) (string, error) {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	g := newGenerator(false)
	root := g.root(t)
	switch {
	case len(root) == 0:
		root["type"] = "object"
	case root["type"] != "object":
		root = node{"type": "object", "properties": node{"result": root}, "required": []string{"result"}, "additionalProperties": false}
	}
	return g.encode(root)
}

// Payload is like Arguments, but never wraps the type.
func Payload(t reflect.Type) (string, error) {
	g := newGenerator(false)
	return g.encode(g.root(t))
}

// Result returns a schema that accepts the JSON of every value of t, including nil slices and maps.
func Result(t reflect.Type) (string, error) {
	g := newGenerator(true)
	return g.encode(g.root(t))
}

func newGenerator(result bool) *generator {
	return &generator{result: result, active: map[reflect.Type]bool{}, recursive: map[reflect.Type]string{}, definitions: node{}}
}

// root returns the schema of t, which is never only a reference.
func (g *generator) root(t reflect.Type) node {
	root := g.describe(t, t.String())
	if name := g.recursive[t]; name != "" {
		return maps.Clone(g.definitions[name].(node))
	}
	return root
}

func (g *generator) encode(root node) (string, error) {
	if g.err != nil {
		return "", g.err
	}
	if len(g.definitions) > 0 {
		root["$defs"] = g.definitions
	}
	text, err := json.Marshal(root)
	return string(text), err
}

// describe returns the schema of t, or a reference if t contains itself. path names t in an error.
func (g *generator) describe(t reflect.Type, path string) node {
	switch {
	case t.Name() == "":
		return g.expand(t, path)
	case g.recursive[t] != "":
	case g.active[t]:
		g.recursive[t] = "type" + strconv.Itoa(len(g.recursive)+1)
	default:
		g.active[t] = true
		n := g.expand(t, path)
		if delete(g.active, t); g.recursive[t] == "" {
			return n
		}
		g.definitions[g.recursive[t]] = n
	}
	return node{"$ref": "#/$defs/" + g.recursive[t]}
}

func (g *generator) expand(t reflect.Type, path string) node {
	if n := g.custom(t, path); n != nil {
		return n
	}
	switch kind := t.Kind(); {
	case kind == reflect.Bool:
		return node{"type": "boolean"}
	case kind == reflect.String:
		return node{"type": "string"}
	case isInteger(t):
		return integer(t)
	case kind == reflect.Float32, kind == reflect.Float64:
		return node{"type": "number"}
	case kind == reflect.Interface && (g.result || t.NumMethod() == 0):
		return node{}
	case kind == reflect.Pointer:
		return nullable(g.describe(t.Elem(), path))
	case kind == reflect.Struct:
		return g.object(t, path)
	case kind == reflect.Array:
		return node{"type": "array", "items": g.describe(t.Elem(), path), "minItems": t.Len(), "maxItems": t.Len()}
	case kind == reflect.Slice, kind == reflect.Map:
		if g.result {
			return nullable(g.collection(t, path))
		}
		return g.collection(t, path)
	}
	return g.fail("%s has the type %v, which JSON cannot represent", path, t)
}

// custom returns the schema of a type that has its own JSON form, or nil.
func (g *generator) custom(t reflect.Type, path string) node {
	switch p := reflect.PointerTo(t); {
	case implements[provider](p):
		var n node
		decoder := json.NewDecoder(bytes.NewReader(reflect.New(t).Interface().(provider).JSONSchema()))
		if decoder.UseNumber(); decoder.Decode(&n) != nil || n == nil {
			return g.fail("%s: the method JSONSchema of %v must return a JSON object", path, t)
		}
		return n
	case t == reflect.TypeFor[time.Time]():
		return node{"type": "string", "format": "date-time"}
	case t == reflect.TypeFor[time.Duration]():
		return node{"type": "integer", "description": "A duration in nanoseconds"}
	case t == reflect.TypeFor[json.Number]():
		return node{"type": "number"}
	case g.result && implements[json.Marshaler](p), !g.result && implements[json.Unmarshaler](p):
		return node{}
	case !g.isText(t):
		return nil
	case g.result && !implements[encoding.TextMarshaler](t): // encoding/json calls the method only for addressable values.
		return node{}
	}
	return node{"type": "string"}
}

func (g *generator) isText(t reflect.Type) bool {
	if g.result {
		return implements[encoding.TextMarshaler](reflect.PointerTo(t))
	}
	return implements[encoding.TextUnmarshaler](reflect.PointerTo(t))
}

// collection returns the schema of a slice or a map that is not nil.
func (g *generator) collection(t reflect.Type, path string) node {
	e := t.Elem()
	if t.Kind() == reflect.Slice {
		if e.Kind() == reflect.Uint8 && !g.isText(e) && !implements[json.Marshaler](reflect.PointerTo(e)) {
			return node{"type": "string", "contentEncoding": "base64"}
		}
		return node{"type": "array", "items": g.describe(e, path)}
	}
	n := node{"type": "object", "additionalProperties": g.describe(e, path)}
	switch key := t.Key(); {
	case key.Kind() == reflect.String, g.isText(key):
	case isInteger(key):
		n["propertyNames"] = node{"pattern": "^-?[0-9]+$"}
	default:
		return g.fail("%s has keys of the type %v, which JSON cannot represent", path, key)
	}
	return n
}

func (g *generator) object(t reflect.Type, path string) node {
	properties := node{}
	var required []string
	for _, f := range fieldsOf(t) {
		n, pointer := g.describe(f.Type, path+"."+f.Name), f.Type.Kind() == reflect.Pointer
		if f.quoted && len(n) > 0 {
			if n = (node{"type": "string"}); pointer {
				n = nullable(n)
			}
		}
		if text := f.Tag.Get("jsonschema"); text != "" {
			n["description"] = text
		}
		if properties[f.key] = n; !f.optional && (g.result || !pointer) {
			required = append(required, f.key)
		}
	}
	n := node{"type": "object", "properties": properties}
	if len(required) > 0 {
		n["required"] = required
	}
	if !g.result { // encoding/json would silently ignore a misspelled argument.
		n["additionalProperties"] = false
	}
	return n
}

func (g *generator) fail(format string, args ...any) node {
	if g.err == nil {
		g.err = fmt.Errorf(format, args...)
	}
	return node{}
}

// integer omits the limits of 64 bits, which many clients cannot represent.
func integer(t reflect.Type) node {
	n, unsigned := node{"type": "integer"}, t.Kind() >= reflect.Uint
	if unsigned {
		n["minimum"] = 0
	}
	switch bits := t.Bits(); {
	case bits == 64:
	case unsigned:
		n["maximum"] = int64(1)<<bits - 1
	default:
		n["minimum"], n["maximum"] = int64(-1)<<(bits-1), int64(1)<<(bits-1)-1
	}
	return n
}

func nullable(n node) node {
	if len(n) == 0 {
		return n
	}
	return node{"anyOf": []node{n, {"type": "null"}}}
}

func isInteger(t reflect.Type) bool { return t.Kind() >= reflect.Int && t.Kind() <= reflect.Uintptr }

func implements[I any](t reflect.Type) bool { return t.Implements(reflect.TypeFor[I]()) }
