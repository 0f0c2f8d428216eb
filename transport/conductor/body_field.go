package conductor

import (
	"bytes"
	"encoding/json"
	"errors"
	"reflect"
	"strings"
)

// decodeBody decodes raw into a pointer, and returns a client error that names the invalid field.
//
// It determines the field itself, because the path from encoding/json depends on the Go version. Since Go 1.27,
// the path includes array indexes and map keys, and is missing from the errors of UnmarshalJSON methods.
func decodeBody(raw []byte, into any) error {
	err := json.Unmarshal(raw, into)
	if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		search := fieldSearch{raw: raw, decoder: json.NewDecoder(bytes.NewReader(raw)), mismatch: mismatch}
		if search.value(reflect.TypeOf(into)) {
			mismatch.Field = strings.Join(search.path, ".")
		}
	}
	return bodyFault(err)
}

// fieldSearch finds the value that caused a type error, in one pass over valid JSON.
type fieldSearch struct {
	raw      []byte
	decoder  *json.Decoder
	mismatch *json.UnmarshalTypeError
	path     []string // the struct fields that enclose the current value
}

// value reads the next value as type t, and reports whether it contains the error.
func (s *fieldSearch) value(t reflect.Type) bool {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	rest := bytes.TrimLeft(s.raw[s.decoder.InputOffset():], " \t\r\n,:")
	isObject := bytes.HasPrefix(rest, []byte("{")) && (t.Kind() == reflect.Struct || t.Kind() == reflect.Map)
	isArray := bytes.HasPrefix(rest, []byte("[")) && t.Kind() == reflect.Slice
	if !isObject && !isArray || reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]()) {
		found, ok := errors.AsType[*json.UnmarshalTypeError](s.decoder.Decode(reflect.New(t).Interface()))
		return ok && found.Type == s.mismatch.Type && found.Value == s.mismatch.Value
	}
	_, _ = s.decoder.Token() // The JSON is valid, so reading a token cannot fail.
	for depth := len(s.path); s.decoder.More(); s.path = s.path[:depth] {
		var name json.Token
		if isObject {
			name, _ = s.decoder.Token()
		}
		if s.value(s.enter(t, name)) {
			return true
		}
	}
	_, _ = s.decoder.Token()
	return false
}

// enter returns the type of an element or member of t. For a struct field, it also extends the path.
func (s *fieldSearch) enter(t reflect.Type, member json.Token) reflect.Type {
	if t.Kind() != reflect.Struct {
		return t.Elem()
	}
	key, _ := member.(string)
	for i := range t.NumField() {
		field := t.Field(i)
		if field.Anonymous && field.Type.Kind() == reflect.Struct {
			s.path = append(s.path, field.Name)
			if promoted := s.enter(field.Type, member); promoted != reflect.TypeFor[unknownMember]() {
				return promoted
			}
			s.path = s.path[:len(s.path)-1]
		} else if name, _, _ := strings.Cut(field.Tag.Get("json"), ","); name != "" && strings.EqualFold(name, key) {
			s.path = append(s.path, name)
			return field.Type
		}
	}
	return reflect.TypeFor[unknownMember]()
}

// unknownMember skips the value of a member that no field has.
type unknownMember struct{}

func (*unknownMember) UnmarshalJSON([]byte) error { return nil }
