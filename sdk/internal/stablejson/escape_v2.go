//go:build go1.27 && goexperiment.jsonv2

package stablejson

import (
	"bytes"
	"cmp"
	"encoding"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"
)

const (
	replacement        = "\ufffd"
	escapedReplacement = `\ufffd`
)

var escapingOptions = jsonv2.JoinOptions(json.DefaultOptionsV1(), jsonv2.WithMarshalers(jsonv2.MarshalToFunc(writeInvalid)))

// escapeInvalidBytes corrects text, which is the JSON of v. A replacement character in text can stand for an invalid
// byte or for itself, so the function encodes v again to distinguish them.
func escapeInvalidBytes(v any, text []byte) []byte {
	if !bytes.Contains(text, []byte(replacement)) {
		return text
	}
	escaped, err := jsonv2.Marshal(v, escapingOptions)
	// writeInvalid ignores tag options such as "string", which must not change the value.
	if err != nil || !bytes.Equal(unescape(escaped), unescape(text)) {
		return text
	}
	return escaped
}

func unescape(text []byte) []byte {
	return bytes.ReplaceAll(text, []byte(escapedReplacement), []byte(replacement))
}

// writeInvalid receives a pointer to each value. It declines all except strings and map keys with invalid UTF-8.
func writeInvalid(encoder *jsontext.Encoder, pointer any) error {
	switch p := pointer.(type) {
	case json.Marshaler, jsonv2.MarshalerTo:
		return errors.ErrUnsupported
	case encoding.TextMarshaler:
		if text, _ := p.MarshalText(); !utf8.Valid(text) { // The first encoding has checked the error.
			return encoder.WriteValue(quote(string(text)))
		}
		return errors.ErrUnsupported
	}
	switch v := reflect.ValueOf(pointer).Elem(); {
	case isInvalidString(v):
		return encoder.WriteValue(quote(v.String()))
	case v.Kind() == reflect.Map && slices.ContainsFunc(v.MapKeys(), isInvalidString):
		return writeMap(encoder, v)
	}
	return errors.ErrUnsupported
}

func isInvalidString(v reflect.Value) bool {
	return v.Kind() == reflect.String && !utf8.ValidString(v.String())
}

// writeMap writes a map with string keys. encoding/json would unescape the keys while it sorts them.
func writeMap(encoder *jsontext.Encoder, m reflect.Value) error {
	keys := m.MapKeys()
	slices.SortFunc(keys, func(a, b reflect.Value) int { return cmp.Compare(a.String(), b.String()) })
	err := encoder.WriteToken(jsontext.BeginObject)
	for _, key := range keys {
		err = cmp.Or(err, encoder.WriteValue(quote(key.String())), jsonv2.MarshalEncode(encoder, m.MapIndex(key).Interface()))
	}
	return cmp.Or(err, encoder.WriteToken(jsontext.EndObject))
}

// quote returns s as a JSON string with an escape sequence for each invalid byte.
func quote(s string) []byte {
	quoted, start := []byte{'"'}, 0
	appendValid := func(part string) {
		text, _ := json.Marshal(part) // A string always encodes.
		quoted = append(quoted, text[1:len(text)-1]...)
	}
	for i, r := range s {
		if r == utf8.RuneError && !strings.HasPrefix(s[i:], replacement) {
			appendValid(s[start:i])
			quoted, start = append(quoted, escapedReplacement...), i+1
		}
	}
	appendValid(s[start:])
	return append(quoted, '"')
}
