// Package rawjson builds and reads JSON objects for the API handlers. It does not decode the values of members, so
// their order and their numbers stay exact.
package rawjson

import (
	"bytes"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/pawlhq/pawl/fsm/expr"
)

// Builder collects the members of an object in order. The zero value is an empty object.
type Builder []byte

// Add appends a member. It does not check for a duplicate name.
func (b *Builder) Add(name string, value []byte) {
	if len(*b) > 0 {
		*b = append(*b, ',')
	}
	*b = append(append(expr.AppendString(*b, name), ':'), value...)
}

// Bytes returns the object in a new slice.
func (b *Builder) Bytes() []byte { return slices.Concat([]byte("{"), []byte(*b), []byte("}")) }

// Without returns a copy of an object without the named members. Any other value results in an empty object.
func Without(object []byte, names ...string) []byte {
	var out Builder
	for name, value := range expr.Members(object) {
		if !slices.Contains(names, name) {
			out.Add(name, value)
		}
	}
	return out.Bytes()
}

// WithStrings adds pairs of names and values to an object. It skips pairs with an empty value.
func WithStrings(object []byte, pairs ...string) []byte {
	for pair := range slices.Chunk(pairs, 2) {
		if pair[1] != "" {
			object = expr.SetKey(object, pair[0], expr.AppendString(nil, pair[1]))
		}
	}
	return object
}

// String returns a string member of an object as valid UTF-8, or "" if there is none.
func String(object []byte, name string) string {
	raw, _ := expr.Get(object, name)
	value, _ := expr.Unquote(raw)
	return strings.ToValidUTF8(value, "\ufffd")
}

// ValidUTF8 replaces invalid bytes with U+FFFD. It returns a valid value without copying it.
func ValidUTF8(value []byte) []byte {
	if utf8.Valid(value) {
		return value
	}
	return bytes.ToValidUTF8(value, []byte("\ufffd"))
}
