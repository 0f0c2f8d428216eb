package mcpserver

import (
	"net/url"
	"strconv"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/transport/rawjson"
)

// The schemas in this file are only for clients. The server validates arguments against the original schemas.

// The schemas of the arguments that the server adds.
const (
	keyArgumentSchema = `{"type":"string","maxLength":255,"description":"Optional unique id of this action. A repeated call with the same key and arguments returns the first result, and does not run again."}`
	entityKeySchema   = `{"type":"string","description":"The key of the entity."}`
	requestSchema     = `{"type":"object","additionalProperties":false,"properties":{` +
		`"key":{"type":"string","description":"The key of the execution that receives the request. Pass either key or id."},` +
		`"id":{"type":"string","description":"The id of the execution that receives the request."}}}`
	startDescription = "The input for a new execution, which starts if none with the key is open. Without it, the request fails in that case."
	anyObjectSchema  = `{"type":"object"}`
)

// toolInputSchema returns the self-contained schema of a tool's arguments.
func toolInputSchema(v fsm.View, t *fsm.Tool) []byte {
	var b schemaBundle
	schema := b.embed(v.Whole(t.Input), "", anyObjectSchema)
	switch {
	case t.Plan.Entity != "":
		schema = withRequired(withProperty(schema, def.EntityKeyField, []byte(entityKeySchema)), def.EntityKeyField)
	case t.Input != nil:
	case t.Plan.RequestTo != "":
		schema = withProperty([]byte(requestSchema), "payload", b.embed(v.Whole(t.Payload), "payload.", "{}"))
		if t.Payload != nil {
			schema = withRequired(schema, "payload")
		}
		if t.Plan.RequestStarts {
			schema = withProperty(schema, "start", rawjson.WithStrings(b.embed(v.Whole(t.Start), "start.", anyObjectSchema), "description", startDescription))
		}
	default:
		schema = expr.SetKey(schema, "properties", declaredParameters(t.Plan))
	}
	return b.finish(withProperty(schema, def.ToolKeyArgument, []byte(keyArgumentSchema)))
}

// declaredParameters returns an untyped property for each of a workflow's inputParameters.
func declaredParameters(p *def.Plan) []byte {
	var properties rawjson.Builder
	names, _ := expr.Get(p.Source, "inputParameters")
	for raw := range expr.Elements(names) {
		if name, ok := expr.Unquote(raw); ok {
			properties.Add(name, []byte("{}"))
		}
	}
	return expr.Keep(properties.Bytes())
}

// toolOutputSchema returns the schema of a tool's structured content. It returns nil unless the result has a single
// type, because only values other than objects are wrapped.
func toolOutputSchema(v fsm.View, t *fsm.Tool) []byte {
	if t.Output == nil || def.SchemaType(t.Output.Data) == "" {
		return nil
	}
	var b schemaBundle
	schema := b.embed(v.Whole(t.Output), "", "")
	if def.SchemaType(schema) != "object" {
		schema = withRequired(withProperty([]byte(anyObjectSchema), "result", schema), "result")
	}
	return b.finish(schema)
}

// withProperty adds a property to a schema that does not have it.
func withProperty(schema []byte, name string, property []byte) []byte {
	if def.HasProperty(schema, name) {
		return schema
	}
	properties, _ := expr.Get(schema, "properties")
	return expr.SetKey(schema, "properties", expr.SetKey(rawjson.Without(properties), name, property))
}

func withRequired(schema []byte, name string) []byte {
	old, _ := expr.Get(schema, "required")
	list := expr.AppendString([]byte("["), name)
	for raw := range expr.Elements(old) {
		if other, _ := expr.Unquote(raw); other != name {
			list = append(append(list, ','), raw...)
		}
	}
	return expr.SetKey(schema, "required", append(list, ']'))
}

// schemaBundle combines schemas, and the registered schemas that they refer to, into one document. It moves all
// definitions to the top level, because many clients resolve only references of the form #/$defs/NAME.
type schemaBundle struct {
	definitions rawjson.Builder
	dialect     []byte
}

// embed returns the body of a schema from View.Whole, or absent if it is nil. prefix keeps its definitions unique.
func (b *schemaBundle) embed(x *def.Schema, prefix, absent string) []byte {
	if x == nil {
		return []byte(absent)
	}
	source, registered := x.Data, []byte(nil)
	if expr.KindOf(source) == expr.Array {
		source, _ = expr.Index(x.Data, 0)
		registered, _ = expr.Index(x.Data, 1)
	}
	if b.dialect == nil {
		b.dialect, _ = expr.Get(source, "$schema")
	}
	prefixes := map[string]string{}
	for name := range expr.Members(registered) {
		prefixes[name] = prefix + "schema" + strconv.Itoa(len(prefixes)+1) + "."
	}
	for name, schema := range expr.Members(registered) {
		b.add(schema, &refRewriter{prefix: prefixes[name], registered: prefixes, rootUsed: true})
	}
	return b.add(source, &refRewriter{prefix: prefix, registered: prefixes})
}

func (b *schemaBundle) add(source []byte, r *refRewriter) []byte {
	r.id = rawjson.String(source, "$id")
	schema := r.schema(source)
	for _, keyword := range definitionKeywords {
		definitions, _ := expr.Get(schema, keyword)
		for name, definition := range expr.Members(definitions) {
			b.definitions.Add(r.prefix+name, definition)
		}
	}
	if schema = rawjson.Without(schema, "$defs", "definitions", "$schema", "$id"); r.rootUsed {
		b.definitions.Add(r.prefix+rootDefinition, schema)
	}
	return schema
}

func (b *schemaBundle) finish(schema []byte) []byte {
	if len(b.definitions) > 0 {
		schema = expr.SetKey(schema, "$defs", b.definitions.Bytes())
	}
	if b.dialect != nil {
		schema = expr.SetKey(schema, "$schema", b.dialect)
	}
	return schema
}

// rootDefinition names the copy of a schema that references to its root use. The copy has no added arguments.
const rootDefinition = "_root"

var definitionKeywords = []string{"$defs", "definitions"}

// refRewriter adapts the references of one schema to its place in a schemaBundle.
type refRewriter struct {
	id, prefix string
	registered map[string]string // the prefix of each registered schema
	rootUsed   bool
}

func (r *refRewriter) schema(raw []byte) []byte {
	if expr.KindOf(raw) == expr.Array {
		var elements []string
		for element := range expr.Elements(raw) {
			elements = append(elements, string(r.schema(element)))
		}
		return []byte("[" + strings.Join(elements, ",") + "]")
	}
	if expr.KindOf(raw) != expr.Map {
		return raw
	}
	var out rawjson.Builder
	for keyword, value := range expr.Members(raw) {
		switch keyword {
		case "const", "enum", "default", "examples":
		case "properties", "patternProperties", "$defs", "definitions", "dependentSchemas", "dependencies":
			value = r.namedSchemas(value)
		case "$ref":
			ref, _ := expr.Unquote(value)
			value = expr.AppendString(nil, r.reference(ref))
		default:
			value = r.schema(value)
		}
		out.Add(keyword, value)
	}
	if _, has := expr.Get(raw, "items"); !has && rawjson.String(raw, "type") == "array" {
		out.Add("items", []byte("{}")) // Some clients reject an array without items, such as a tuple.
	}
	return out.Bytes()
}

// namedSchemas also replaces boolean schemas with objects. Some clients reject the whole list of tools for one of them.
func (r *refRewriter) namedSchemas(raw []byte) []byte {
	var out rawjson.Builder
	for name, schema := range expr.Members(raw) {
		switch string(schema) {
		case "true":
			schema = []byte("{}")
		case "false":
			schema = []byte(`{"not":{}}`)
		}
		out.Add(name, r.schema(schema))
	}
	return out.Bytes()
}

func (r *refRewriter) reference(ref string) string {
	document, pointer, _ := strings.Cut(ref, "#")
	name, _ := url.PathUnescape(strings.TrimPrefix(document, "./"))
	prefix, known := r.registered[name]
	switch {
	case document == "" || document == r.id:
		prefix = r.prefix
	case !known:
		return ref
	}
	if pointer != "" && pointer[0] != '/' { // an anchor
		return "#" + pointer
	}
	for _, keyword := range definitionKeywords {
		if rest, ok := strings.CutPrefix(pointer, "/"+keyword+"/"); ok {
			return "#/$defs/" + prefix + rest
		}
	}
	r.rootUsed = r.rootUsed || prefix == r.prefix
	return "#/$defs/" + prefix + rootDefinition + pointer
}
