package pawl

import (
	"reflect"
	"strings"
	"sync"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	// maxPayloadFieldsBytes is the server's limit for a declaration with defaults. A larger one loses them.
	maxPayloadFieldsBytes = 8 << 10
	maxDefaultBytes       = 256
)

// payloadType is the declaration of a type that a payload is encoded from or decoded into. It is immutable.
type payloadType struct {
	tree any // with the defaults; nil if the type is too large
	// input and result are the texts for the server. Only input has the defaults.
	input, result string
	paths         map[string]bool // of all fields, in lower case
}

// payloadTypes holds a *payloadType for each reflect.Type that the program has used.
var payloadTypes sync.Map

// payloadTypeOf returns the declaration of t, which may be nil.
func payloadTypeOf(t reflect.Type) *payloadType {
	if p, ok := payloadTypes.Load(t); ok {
		return p.(*payloadType)
	}
	p := &payloadType{paths: make(map[string]bool)}
	if t != nil {
		p.describe(t)
	}
	payloadTypes.Store(t, p)
	return p
}

func (p *payloadType) describe(t reflect.Type) {
	declared := declareFields(t)
	if declared.text == "" {
		return
	}
	p.tree = withDetails(declared.tree, t, true)
	p.input, _ = marshal(p.tree) // Both trees have only JSON values.
	p.result, _ = marshal(withDetails(declared.tree, t, false))
	if len(p.input) > maxPayloadFieldsBytes {
		p.input = p.result
	}
	addPaths(p.paths, p.tree, "")
}

// withDetails returns a copy of the declaration of t that marks the fields which t always writes as required.
func withDetails(node any, t reflect.Type, defaults bool) any {
	for i := 0; t.Kind() == reflect.Pointer && i < maxFieldsDepth; i++ {
		t = t.Elem()
	}
	if element := elementOf(node); element != nil {
		return []any{withDetails(element, t.Elem(), defaults)}
	}
	fields, isObject := node.(map[string]any)
	if !isObject {
		return node
	}
	detailed := make(map[string]any)
	if !defaults && len(fields) > 0 {
		detailed["~"] = true // The decoder ignores the case of names, so an operator's result may differ in it.
	}
	for _, field := range storedFields(t) {
		child, declared := fields["?"+field.Name]
		if !declared || hasShadow(t, field) {
			continue
		}
		prefix := "!"
		if field.Type.Kind() == reflect.Pointer || strings.Contains(field.Tag.Get("json"), ",omit") {
			prefix = "?"
		}
		detailed[prefix+field.Name] = withDetails(child, field.Type, defaults)
		if zero, ok := zeroJSON(field); ok && defaults {
			detailed["="+field.Name] = zero
		}
	}
	return detailed
}

// hasShadow reports whether a later field of t has the JSON name of an embedded one. The declaration describes the last.
func hasShadow(t reflect.Type, field reflect.StructField) (shadowed bool) {
	for _, other := range storedFields(t) {
		if other.Name == field.Name {
			shadowed = other.Type != field.Type
		}
	}
	return shadowed
}

// zeroJSON returns the decoded JSON of a field's zero value.
func zeroJSON(field reflect.StructField) (value any, ok bool) {
	defer func() { ok = recover() == nil && ok }() // A custom encoder may not expect the zero value.
	text, err := marshal(reflect.Zero(field.Type).Interface())
	if err != nil || len(text) > maxDefaultBytes {
		return nil, false
	}
	if strings.Contains(field.Tag.Get("json"), ",string") && text != "null" {
		return text, true
	}
	return parseExact(text), true
}

func addPaths(paths map[string]bool, node any, prefix string) {
	if element := elementOf(node); element != nil {
		addPaths(paths, element, prefix)
	}
	fields, _ := node.(map[string]any)
	for key, child := range fields {
		if key[0] != '=' {
			path := prefix + strings.ToLower(key[1:])
			paths[path] = true
			addPaths(paths, child, path+".")
		}
	}
}

// payloadFields returns the declarations that a worker registers.
func payloadFields(in, out reflect.Type) *apiv1.PayloadFields {
	return &apiv1.PayloadFields{Input: payloadTypeOf(in).input, Result: payloadTypeOf(out).result}
}

// argumentsOf returns the value of replay.Options.Arguments for a type, which may be nil.
func argumentsOf(t reflect.Type) func() any { return func() any { return payloadTypeOf(t).tree } }

// envelopeTypes has the types in the input of a request or a sent signal. start is nil if its type is unknown.
type envelopeTypes struct{ payload, start reflect.Type }

// arguments returns the declaration of that input.
func (t *envelopeTypes) arguments() any {
	return map[string]any{"?payload": payloadTypeOf(t.payload).tree, "?start": payloadTypeOf(t.start).tree}
}
