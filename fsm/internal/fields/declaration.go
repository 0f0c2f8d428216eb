// Package fields reads the declarations in which workers describe the fields of their payloads.
// docs/internals/renamed-fields.md specifies their format.
//
// All functions are pure, and accept any valid JSON. Only the packages of fsm call them.
package fields

import (
	"bytes"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/expr"
)

// maxDepth ends the walk of a declaration or a payload. The SDKs declare half as many levels.
const maxDepth = 16

// Default is the constant default of a field, as JSON.
type Default struct{ Path, Value string }

// Flatten returns the sorted paths of the declared fields, and their defaults. A path joins the names of nested fields
// with dots, and omits the elements of lists and maps.
func Flatten(declaration string) (paths []string, defaults []Default) {
	var visit func(node []byte, prefix string, depth int)
	visit = func(node []byte, prefix string, depth int) {
		if element, ok := expr.Index(node, 0); ok && depth < maxDepth {
			visit(element, prefix, depth+1)
		}
		for key, child := range expr.Members(node) {
			switch {
			case key == "" || depth == maxDepth:
			case key[0] == '=':
				defaults = append(defaults, Default{prefix + key[1:], string(canonical(child))})
			case isField(key):
				paths = append(paths, prefix+key[1:])
				visit(child, prefix+key[1:]+".", depth+1)
			}
		}
	}
	visit([]byte(declaration), "", 0)
	slices.Sort(paths)
	return slices.Compact(paths), defaults
}

func isField(key string) bool { return strings.HasPrefix(key, "!") || strings.HasPrefix(key, "?") }

func canonical(value []byte) []byte { return expr.CanonicalNumbers(expr.AppendAlike(nil, value)) }

// WithoutDefaults returns a payload without the members that hold one of the defaults. known has the sorted paths of all
// fields. Any other member is a wrapper or the key of a map, so it does not extend the path. An empty default matches any value.
func WithoutDefaults(payload []byte, known []string, defaults []Default) []byte {
	var strip func(out, value []byte, prefix string, depth int) []byte
	strip = func(out, value []byte, prefix string, depth int) []byte {
		switch kind := expr.KindOf(value); {
		case depth == maxDepth:
		case kind == expr.Array:
			out = append(out, '[')
			for element := range expr.Elements(value) {
				out = append(strip(out, element, prefix, depth+1), ',')
			}
			return append(bytes.TrimSuffix(out, []byte(",")), ']')
		case kind == expr.Map:
			out = append(out, '{')
			for name, member := range expr.Members(value) {
				path, below := prefix+name, prefix
				if _, isKnown := slices.BinarySearch(known, path); isKnown {
					below = path + "."
				}
				if !slices.ContainsFunc(defaults, func(d Default) bool { return d.Path == path && (d.Value == "" || d.Value == string(canonical(member))) }) {
					out = append(strip(append(expr.AppendString(out, name), ':'), member, below, depth+1), ',')
				}
			}
			return append(bytes.TrimSuffix(out, []byte(",")), '}')
		}
		return append(out, value...)
	}
	return strip(nil, payload, "", 0)
}

// Shape describes a declaration for a person, as in {"id": string, "note"?: string}. It returns "" if the declaration
// has no information.
func Shape(declaration string) string {
	shape := string(appendShape(nil, []byte(declaration), 0))
	if slices.Contains([]string{"{}", "Any", "any", "custom", "interface", "object", "unknown"}, shape) {
		return ""
	}
	return shape
}

func appendShape(out, node []byte, depth int) []byte {
	if element, ok := expr.Index(node, 0); ok && depth < maxDepth {
		return append(appendShape(append(out, '['), element, depth+1), ']')
	}
	if name, ok := expr.Unquote(node); ok || expr.KindOf(node) != expr.Map || depth == maxDepth {
		return append(out, name...)
	}
	out = append(out, '{')
	for key, child := range expr.Members(node) {
		if !isField(key) {
			continue
		}
		if out = expr.AppendString(out, key[1:]); key[0] == '?' {
			out = append(out, '?')
		}
		out = append(appendShape(append(out, ": "...), child, depth+1), ", "...)
	}
	return append(bytes.TrimSuffix(out, []byte(", ")), '}')
}
