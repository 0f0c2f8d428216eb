package builtin

import (
	"maps"
	"slices"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"
)

// numberPatterns lists the patterns with which the Python SDK lets a string stand for a number, because Pydantic
// converts such a string. The user has declared a number and has never seen the pattern, so the message names the type.
var numberPatterns = map[string]struct{ jsonType, message string }{
	"[0-9]":                           {"integer", "must be an integer"},
	"[0-9]|[Ii][Nn][Ff]|[Nn][Aa][Nn]": {"number", "must be a number"},
}

// numberMismatch returns the message for a string that cannot stand for a number. It returns "" for any other error,
// including the same pattern in a schema that does not allow that number. root may be nil.
func numberMismatch(root *jsonschema.Schema, e *jsonschema.ValidationError) string {
	pattern, ok := e.ErrorKind.(*kind.Pattern)
	if !ok {
		return ""
	}
	number, ok := numberPatterns[pattern.Want]
	if !ok {
		return ""
	}
	if s := subschemaAt(root, e.SchemaURL); s == nil || s.Types == nil || !slices.Contains(s.Types.ToStrings(), number.jsonType) {
		return ""
	}
	return number.message
}

// subschemaAt returns the part of s with a location, or nil. It follows only the keywords that the Python SDK writes.
func subschemaAt(s *jsonschema.Schema, location string) *jsonschema.Schema {
	if s == nil || s.Location == location {
		return s
	}
	for _, part := range slices.AppendSeq(slices.Concat(s.AnyOf, []*jsonschema.Schema{s.Items2020}), maps.Values(s.Properties)) {
		if found := subschemaAt(part, location); found != nil {
			return found
		}
	}
	return nil
}
