package schema

import (
	"encoding/json"
	"reflect"
	"strings"
)

// MissingField returns the path of a required field that a JSON value omits or sets to null, or "". As in Payload, a field
// is required unless it is a pointer or has omitempty or omitzero. It checks nested structs, but not lists and maps.
func MissingField(t reflect.Type, text []byte) string {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	var members map[string]json.RawMessage
	if t.Kind() != reflect.Struct || implements[json.Unmarshaler](reflect.PointerTo(t)) || json.Unmarshal(text, &members) != nil {
		return ""
	}
	for _, f := range fieldsOf(t) {
		switch value, kind := memberFold(members, f.key), f.Type.Kind(); {
		case value != nil && string(value) != "null":
			if path := MissingField(f.Type, value); path != "" {
				return f.key + "." + path
			}
		case f.optional, kind == reflect.Pointer:
		case value == nil, kind != reflect.Slice && kind != reflect.Map && kind != reflect.Interface:
			return f.key
		}
	}
	return ""
}

// memberFold ignores the case of names, like encoding/json, and prefers an exact match.
func memberFold(members map[string]json.RawMessage, key string) json.RawMessage {
	if value, ok := members[key]; ok {
		return value
	}
	for name, value := range members {
		if strings.EqualFold(name, key) {
			return value
		}
	}
	return nil
}
