package conductor

import (
	"encoding/json"
	"net/http"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// jsonObject is a JSON object under construction.
type jsonObject = map[string]any

var parameter = regexp.MustCompile(`\{[^}]*\}`)

// openAPI writes the document of a table of routes.
func openAPI(routes []route, version string) []byte {
	d := describer{schemas: jsonObject{}}
	paths := map[string]jsonObject{}
	same := map[string]string{} // paths that differ in the names of parameters only are one
	for i := range routes {
		r := routes[i]
		shape := parameter.ReplaceAllString(r.path, "{}")
		if same[shape] == "" {
			same[shape] = r.path
		}
		r.path = strings.ReplaceAll(same[shape], "...}", "}")
		if paths["/api"+r.path] == nil {
			paths["/api"+r.path] = jsonObject{}
		}
		paths["/api"+r.path][strings.ToLower(r.method)] = d.operation(&r)
	}
	raw, err := json.Marshal(jsonObject{
		"openapi": "3.0.3",
		"info":    jsonObject{"title": "Conductor's REST API, served by Pawl", "version": version},
		"paths":   paths,
		"components": jsonObject{"schemas": d.schemas, "securitySchemes": jsonObject{"token": jsonObject{
			"type": "apiKey", "in": "header", "name": "X-Authorization", "description": "The token from POST /api/token",
		}}},
		"security": []jsonObject{{"token": []string{}}, {}}, // An open cluster and the public routes need no token.
	})
	if err != nil {
		panic("conductor: " + err.Error())
	}
	return raw
}

// describer collects the schemas that operations refer to.
type describer struct{ schemas jsonObject }

func (d *describer) operation(r *route) jsonObject {
	var params []jsonObject
	for _, segment := range segments(r.path) {
		if segment[0] == '{' {
			params = append(params, jsonObject{"name": parameterName(segment), "in": "path", "required": true, "schema": jsonObject{"type": "string"}})
		}
	}
	for i := range r.query {
		p := &r.query[i]
		params = append(params, jsonObject{"name": p.name, "in": "query", "required": p.required, "schema": p.schema()})
	}
	failed := jsonObject{"description": "Error", "content": jsonObject{"application/json": jsonObject{"schema": d.schema(reflect.TypeFor[ErrorBody]())}}}
	operation := jsonObject{
		"summary": r.about, "tags": []string{segments(r.path)[0]}, "parameters": params,
		"responses": jsonObject{"default": failed},
	}
	if params == nil {
		delete(operation, "parameters")
	}
	responses := operation["responses"].(jsonObject)
	if r.tells != nil {
		responses["200"] = jsonObject{"description": "Done", "content": d.content(r.tells)}
	}
	if r.partly {
		responses["206"] = jsonObject{"description": "The workflow is still running", "content": d.content(r.tells)}
	}
	if r.none != 0 || r.tells == nil {
		responses[strconv.Itoa(max(r.none, http.StatusOK))] = jsonObject{"description": "Success, with no content"}
	}
	if body := r.does.body; body != nil {
		operation["requestBody"] = jsonObject{"content": jsonObject{"application/json": jsonObject{"schema": d.schema(body)}}}
	}
	return operation
}

func (p *param) schema() jsonObject {
	switch p.sort {
	case aNumber:
		n, _ := strconv.ParseInt(p.absent, 10, 64)
		return jsonObject{"type": "integer", "format": "int64", "default": n, "minimum": p.least, "maximum": p.most}
	case aFlag:
		if p.absent == "" {
			return jsonObject{"type": "boolean"}
		}
		return jsonObject{"type": "boolean", "default": p.absent == "true"}
	case aList:
		return jsonObject{"type": "array", "items": jsonObject{"type": "string"}}
	}
	if p.absent != "" {
		return jsonObject{"type": "string", "default": p.absent}
	}
	return jsonObject{"type": "string"}
}

func (d *describer) content(answer any) jsonObject {
	switch answer.(type) {
	case plain:
		return jsonObject{"text/plain": jsonObject{"schema": jsonObject{"type": "string"}}}
	case page:
		return jsonObject{"text/html": jsonObject{"schema": jsonObject{"type": "string"}}}
	}
	return jsonObject{"application/json": jsonObject{"schema": d.schema(reflect.TypeOf(answer))}}
}

// schema describes a type as encoding/json writes it. Structs are described once.
func (d *describer) schema(t reflect.Type) jsonObject {
	switch t {
	case reflect.TypeFor[Payload](), reflect.TypeFor[Object]():
		return jsonObject{"type": "object", "additionalProperties": true}
	case reflect.TypeFor[OneOrMany]():
		return jsonObject{"type": "array", "items": jsonObject{"type": "object"}}
	}
	switch t.Kind() {
	case reflect.Pointer:
		return d.schema(t.Elem())
	case reflect.Slice:
		return jsonObject{"type": "array", "items": d.schema(t.Elem())}
	case reflect.Map:
		return jsonObject{"type": "object", "additionalProperties": d.schema(t.Elem())}
	case reflect.Interface:
		return jsonObject{}
	case reflect.Struct:
		return d.named(t)
	}
	return jsonObject{"type": jsonName(t)}
}

func (d *describer) named(t reflect.Type) jsonObject {
	name := strings.NewReplacer("[", "Of", "]", "", "github.com/pawlhq/pawl/transport/conductor.", "", "encoding/json.RawMessage", "Object").Replace(t.Name())
	ref := jsonObject{"$ref": "#/components/schemas/" + name}
	if _, known := d.schemas[name]; known {
		return ref
	}
	d.schemas[name] = nil // it may refer to itself
	properties, required := jsonObject{}, []string{}
	for _, f := range reflect.VisibleFields(t) {
		if f.Anonymous || !f.IsExported() {
			continue
		}
		field, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		properties[field] = d.schema(f.Type)
		if !slices.Contains(strings.Split(options, ","), "omitempty") {
			required = append(required, field)
		}
	}
	schema := jsonObject{"type": "object", "properties": properties}
	if len(required) > 0 {
		schema["required"] = required
	}
	d.schemas[name] = schema
	return ref
}

// jsonName is what a type is in JSON.
func jsonName(t reflect.Type) string {
	switch t.Kind() {
	case reflect.Bool:
		return "boolean"
	case reflect.Int, reflect.Int32, reflect.Int64, reflect.Uint32:
		return "integer"
	case reflect.String:
		return "string"
	case reflect.Slice:
		return "array"
	}
	return "object"
}
