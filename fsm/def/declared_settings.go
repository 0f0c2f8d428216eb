package def

import (
	"strconv"

	"github.com/pawlhq/pawl/fsm/expr"
)

// The functions in this file read and edit the members of a valid definition that a function can declare in code.

// declaredMarker is a JSON string. It is the name of a declared input schema, and the member updatedBy of a definition
// with a declared time limit.
const declaredMarker = `"pawl.declared"`

// WithTimeLimit returns source with a declared time limit. The value 0 removes the time limit.
func WithTimeLimit(source []byte, seconds int64) []byte {
	var limit []byte
	if seconds != 0 {
		limit = append(strconv.AppendInt([]byte(`{"timeoutSeconds":`), seconds, 10), `,"timeoutPolicy":"TIME_OUT_WF","updatedBy":`+declaredMarker+`}`...)
	}
	return CopySettings(source, limit, "timeoutSeconds", "timeoutPolicy", "updatedBy")
}

// HasTimeLimit reports whether the plan ends its executions after exactly this time. The value 0 means no time limit.
func (p *Plan) HasTimeLimit(seconds int64) bool {
	return p.TimeoutSeconds == seconds && (seconds == 0 || p.TimeoutPolicy == TimeOutWorkflow)
}

// DescriptionOf returns the description of a definition, or "".
func DescriptionOf(source []byte) string {
	raw, _ := expr.Get(source, "description")
	text, _ := expr.Unquote(raw)
	return text
}

// WithDescription returns source with a description. An empty text removes it.
func WithDescription(source []byte, text string) []byte {
	if text == "" {
		return CopySettings(source, nil, "description")
	}
	return expr.SetKey(source, "description", expr.AppendString(nil, text))
}

// ListedMasks returns the member maskedFields of a definition. Unlike Plan.Masked, it omits the built-in names.
func ListedMasks(source []byte) []string {
	var r report
	return r.record(nil, source, workflowFields).names("maskedFields")
}

// WithMasks returns source with exactly these masked fields.
func WithMasks(source []byte, names []string) []byte {
	if len(names) == 0 {
		return CopySettings(source, nil, "maskedFields")
	}
	var list []byte
	for _, name := range names {
		list = expr.AppendString(append(list, ','), name)
	}
	list[0] = '['
	return expr.SetKey(source, "maskedFields", append(list, ']'))
}

// OverridesDeclaredSchema reports whether a definition has its own input schema, or sets enforceSchema to false.
func OverridesDeclaredSchema(source []byte) bool {
	schema, _ := expr.Get(source, "inputSchema")
	enforce, _ := expr.Get(source, "enforceSchema")
	return expr.Count(schema) > 0 || string(enforce) == "false"
}

// WithDeclaredSchema adds a declared input schema to a definition for its readers, unless the definition overrides it.
func WithDeclaredSchema(source []byte, schema string) []byte {
	if schema == "" || OverridesDeclaredSchema(source) {
		return source
	}
	return expr.SetKey(source, "inputSchema", []byte(`{"name":`+declaredMarker+`,"version":1,"type":"JSON","data":`+schema+`}`))
}

// WithoutDeclaredSchema removes the schema that WithDeclaredSchema has added.
func WithoutDeclaredSchema(source []byte) []byte {
	schema, _ := expr.Get(source, "inputSchema")
	if name, _ := expr.Get(schema, "name"); string(name) == declaredMarker {
		return CopySettings(source, nil, "inputSchema")
	}
	return source
}

// VersionDifferences is SettingDifferences without the declared schemas and time limits, which belong to one version.
func VersionDifferences(a, b []byte) []string {
	for _, source := range [...][]byte{a, b} {
		if by, _ := expr.Get(source, "updatedBy"); string(by) == declaredMarker {
			a, b = WithTimeLimit(a, 0), WithTimeLimit(b, 0)
		}
	}
	return SettingDifferences(WithoutDeclaredSchema(a), WithoutDeclaredSchema(b))
}
