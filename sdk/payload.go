package pawl

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"

	"github.com/pawlhq/pawl/sdk/internal/plainjson"
	"github.com/pawlhq/pawl/sdk/internal/replay"
	"github.com/pawlhq/pawl/sdk/internal/stablejson"
)

// The server stores only JSON objects. Steps and functions accept any JSON value, so they wrap other
// values in {"result": VALUE}. They also wrap an object whose only key is "result", which would
// otherwise be ambiguous. JSON workflows and other workers do not know this rule, so their objects
// are never wrapped.

// encodeValue returns the payload for v. Unless wrapAll is set, only non-objects are wrapped.
func encodeValue(v any, wrapAll bool) (string, error) {
	text, err := marshal(v)
	if err != nil {
		return "", err
	}
	if _, sole := soleResult(text); text[0] != '{' || sole && wrapAll {
		text = `{"result":` + text + "}"
	}
	if len(text) > maxOutput {
		return "", payloadSizeError(len(text))
	}
	return text, nil
}

// payloadSizeError holds the size in bytes of a payload that exceeds the limit.
type payloadSizeError int

func (e payloadSizeError) Error() string {
	return fmt.Sprintf("the JSON has %d bytes; at most %d are allowed", int(e), maxOutput)
}

// marshal returns the result of stablejson.Marshal as valid UTF-8.
func marshal(v any) (string, error) {
	if raw, ok := v.(json.RawMessage); ok && isPlainJSON(raw) {
		return string(raw), nil
	}
	if text, ok := plainjson.Marshal(v); ok {
		return text, nil
	}
	raw, err := stablejson.Marshal(v)
	return validText(string(raw)), err
}

// plainBytes marks the ASCII characters that json.Marshal copies into a string without an escape.
var plainBytes = func() (plain [256]bool) {
	for c := ' '; c <= '~'; c++ {
		plain[c] = !strings.ContainsRune(`"\<>&`, c)
	}
	return plain
}()

// isPlainJSON reports whether raw is valid, compact JSON whose strings have only plainBytes, so that json.Marshal
// would not change it. It removes the contents of strings before the validation, which is slow for each byte.
func isPlainJSON(raw []byte) bool {
	outline := make([]byte, 0, 256)
	for i := 0; i < len(raw); i++ {
		if raw[i] <= ' ' {
			return false
		}
		outline = append(outline, raw[i])
		if raw[i] != '"' {
			continue
		}
		i++
		for i < len(raw) && plainBytes[raw[i]] {
			i++
		}
		if i == len(raw) || raw[i] != '"' {
			return false
		}
		outline = append(outline, '"')
	}
	return json.Valid(outline)
}

// decodeValue decodes a payload from encodeValue, or an object from a JSON workflow or another worker.
func decodeValue[T any](text string, into *T) error {
	return fit(unwrap(text, reflect.TypeFor[T]()), into)
}

// decodeReceived is decodeValue for a payload from outside. It rejects a wrapped array or scalar that would otherwise
// leave a struct empty.
func decodeReceived[T any](text string, into *T) error {
	t := reflect.TypeFor[T]()
	text = unwrap(text, t)
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if inner, sole := soleResult(text); sole && inner[0] != '{' && inner != "null" && t.Kind() == reflect.Struct && t.Size() > 0 {
		d := json.NewDecoder(strings.NewReader(`{"result":null}`))
		if d.DisallowUnknownFields(); !decodesItself(t) && d.Decode(new(T)) != nil { // T has no field "result"
			text = inner
		}
	}
	return fit(text, into)
}

// typeHintsKey is a member that the Python SDK adds to a payload whose types JSON cannot express.
const typeHintsKey = "pawl.types"

// unwrap returns the JSON of the value of type t that a payload holds.
func unwrap(text string, t reflect.Type) string {
	if strings.Contains(text, `"`+typeHintsKey+`"`) {
		var members map[string]json.RawMessage
		if json.Unmarshal([]byte(text), &members) == nil && members[typeHintsKey] != nil {
			delete(members, typeHintsKey)
			text, _ = marshal(members) // The members have just been decoded.
		}
	}
	if inner, sole := soleResult(text); sole && isWrapped(inner, t) {
		return inner
	}
	return text
}

// isWrapped reports whether {"result": inner} is the wrapped form of a value of type t.
func isWrapped(inner string, t reflect.Type) bool {
	if inner[0] == '{' {
		_, sole := soleResult(inner)
		return sole
	}
	if inner == "null" {
		return t.Kind() != reflect.Struct || decodesItself(t)
	}
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t.Kind() != reflect.Struct && t.Kind() != reflect.Map || decodesItself(t)
}

// decodesItself reports whether a value of type t may have another JSON form than its kind suggests.
func decodesItself(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	return p.Implements(reflect.TypeFor[json.Unmarshaler]()) || p.Implements(reflect.TypeFor[interface{ UnmarshalText([]byte) error }]())
}

// soleResult returns the value of an object whose only key is "result". text must be valid JSON.
func soleResult(text string) (value string, ok bool) {
	for _, prefix := range [...]string{"{", `"result"`, ":"} {
		if text, ok = strings.CutPrefix(strings.TrimSpace(text), prefix); !ok {
			return "", false
		}
	}
	depth, quoted := 0, false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '{' || c == '[':
			depth++
		case depth == 0 && (c == ',' || c == '}'):
			value = strings.TrimSpace(text[:i])
			return value, c == '}' && value != ""
		case c == '}' || c == ']':
			depth--
		}
	}
	return "", false
}

// digest returns the hash by which a replay recognizes the arguments of a call.
func digest(input string) uint64 { return replay.Digest(input) }
