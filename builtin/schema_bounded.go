package builtin

import (
	"bytes"
	"encoding/json"
	"regexp/syntax"
	"strconv"
	"strings"
	"sync"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// A node cannot interrupt a validation in its own process, so it runs only those whose work it can bound in advance. Without
// recursion, each part of a schema meets each part of a payload at most once. The work is then proportional to the product
// of the schema's weight and the payload's size. Everything else runs in a child process, which has a time limit.

const (
	// maxBoundedBytes limits the size of a schema and of a payload.
	maxBoundedBytes = 16 << 10
	// maxBoundedWork limits the product of a schema's weight and a payload's size.
	maxBoundedWork = 1 << 18
	// maxSchemaWeight and maxSchemaDepth limit a schema after its references have been expanded.
	maxSchemaWeight = 2_048
	maxSchemaDepth  = 32
	// uniqueItemsWeight is the length up to which the validator compares all pairs of items. It hashes longer arrays.
	uniqueItemsWeight = 20
	// maxNumberLength and maxExponent limit numbers, which the validator converts to exact fractions. Both allow any float64.
	maxNumberLength = 40
	maxExponent     = 330
	// maxBoundedSchemas limits the cache of compiled schemas.
	maxBoundedSchemas = 256
)

// boundedValidator validates small payloads against simple schemas in the node's process. This saves a round trip to a
// child process for each start of a function that declares its input. The zero value is ready for concurrent use.
type boundedValidator struct {
	mu       sync.Mutex
	bySource map[string]boundedSchema
}

// boundedSchema is a compiled schema with its weight. The zero value is a schema that needs a child process.
type boundedSchema struct {
	compiled *jsonschema.Schema
	weight   int
}

// accepts reports whether a payload matches a schema. False means that only a child process can tell.
func (v *boundedValidator) accepts(source, payload []byte) (ok bool) {
	if len(source) > maxBoundedBytes || len(payload) > maxBoundedBytes {
		return false
	}
	defer func() { ok = recover() == nil && ok }() // A panic of the validator must end only a child process.
	x := v.schema(source)
	if x.compiled == nil || x.weight*len(payload) > maxBoundedWork {
		return false
	}
	doc, err := jsonschema.UnmarshalJSON(bytes.NewReader(payload))
	return err == nil && hasOrdinaryNumbers(doc) && x.compiled.Validate(doc) == nil
}

func (v *boundedValidator) schema(source []byte) boundedSchema {
	v.mu.Lock()
	x, known := v.bySource[string(source)]
	v.mu.Unlock()
	if known {
		return x
	}
	if weight, ok := schemaWeight(source); ok {
		x.compiled, _ = compileSchema(string(source), false)
		x.weight = weight
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.bySource == nil {
		v.bySource = map[string]boundedSchema{}
	}
	for other := range v.bySource { // evicts a random schema
		if len(v.bySource) < maxBoundedSchemas {
			break
		}
		delete(v.bySource, other)
	}
	v.bySource[string(source)] = x
	return x
}

// schemaWeight returns the weight of a schema, and reports whether it is within the limits.
func schemaWeight(source []byte) (int, bool) {
	doc, err := jsonschema.UnmarshalJSON(bytes.NewReader(source))
	root, isObject := doc.(map[string]any)
	if err != nil || !isObject || !hasOrdinaryNumbers(doc) {
		return 0, false
	}
	var w schemaWeigher
	w.definitions, _ = root["$defs"].(map[string]any)
	ok := w.addSchema(root, 0)
	return w.weight, ok
}

// schemaWeigher adds up the parts of a schema. Its methods return false for a part that has no known bound, and once the
// sum exceeds maxSchemaWeight.
type schemaWeigher struct {
	definitions map[string]any
	weight      int
}

func (w *schemaWeigher) add(weight int) bool {
	w.weight += weight
	return w.weight <= maxSchemaWeight
}

func (w *schemaWeigher) addSchema(schema any, depth int) bool {
	keywords, isObject := schema.(map[string]any)
	if _, isBool := schema.(bool); !isObject && !isBool || depth > maxSchemaDepth || !w.add(1) {
		return false
	}
	for keyword, value := range keywords {
		if !w.addKeyword(keyword, value, depth) {
			return false
		}
	}
	return true
}

// addKeyword refuses every keyword that it does not list, so a new one in the library cannot escape the bound.
func (w *schemaWeigher) addKeyword(keyword string, value any, depth int) bool {
	switch keyword {
	case "title", "description", "default", "examples", "deprecated", "readOnly", "writeOnly", "$comment", "discriminator",
		"format", "contentEncoding", "contentMediaType": // Draft 2020-12 does not assert these three.
		return true
	case "$schema":
		return depth == 0 && value == "https://json-schema.org/draft/2020-12/schema"
	case "type", "required", "enum", "const", "minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf",
		"minLength", "maxLength", "minItems", "maxItems", "minProperties", "maxProperties":
		return w.add(countValues(value))
	case "uniqueItems":
		return w.add(uniqueItemsWeight)
	case "pattern":
		return w.addPattern(value)
	case "items", "additionalProperties", "propertyNames", "not":
		return w.addSchema(value, depth+1)
	case "$ref":
		ref, _ := value.(string)
		name, isLocal := strings.CutPrefix(ref, "#/$defs/")
		return isLocal && !strings.ContainsAny(name, "/~%") && w.addSchema(w.definitions[name], depth+1)
	case "properties", "$defs":
		members, ok := value.(map[string]any)
		for _, schema := range members {
			ok = ok && w.addSchema(schema, depth+1)
		}
		return ok
	case "allOf", "anyOf", "oneOf", "prefixItems":
		list, ok := value.([]any)
		for _, schema := range list {
			ok = ok && w.addSchema(schema, depth+1)
		}
		return ok
	}
	return false
}

// addPattern accepts the patterns of Go's engine, which takes time proportional to the size of the program and the text.
func (w *schemaWeigher) addPattern(value any) bool {
	source, isString := value.(string)
	if !isString || len(source) > maxPatternBytes {
		return false
	}
	parsed, err := syntax.Parse(source, syntax.Perl)
	return err == nil && w.add(patternWeight(parsed))
}

// maxPatternBytes bounds the time for parsing a pattern, in which a few bytes can name a large Unicode class.
const maxPatternBytes = 512

// patternWeight estimates the instructions of a pattern without expanding its repetitions. The parser limits their product.
func patternWeight(re *syntax.Regexp) int {
	weight := 1
	if re.Op == syntax.OpLiteral {
		weight = len(re.Rune)
	}
	for _, sub := range re.Sub {
		weight += patternWeight(sub)
	}
	if re.Op == syntax.OpRepeat {
		weight *= max(1, re.Min, re.Max)
	}
	return weight
}

// countValues returns the number of JSON values in a value, including itself.
func countValues(value any) int {
	count := 0
	everyValue(value, func(any) bool { count++; return true })
	return count
}

func hasOrdinaryNumbers(doc any) bool {
	return everyValue(doc, func(value any) bool {
		number, _ := value.(json.Number)
		exponent := 0
		if at := strings.IndexAny(string(number), "eE"); at >= 0 {
			exponent, _ = strconv.Atoi(string(number[at+1:])) // saturates on overflow
		}
		return len(number) <= maxNumberLength && -maxExponent <= exponent && exponent <= maxExponent
	})
}

// everyValue reports whether f returns true for a JSON value and all values inside it.
func everyValue(value any, f func(any) bool) bool {
	ok := f(value)
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			ok = ok && everyValue(item, f)
		}
	case map[string]any:
		for _, member := range value {
			ok = ok && everyValue(member, f)
		}
	}
	return ok
}
