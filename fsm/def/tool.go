package def

import (
	"bytes"
	"strings"

	"github.com/pawlhq/pawl/fsm/expr"
)

// The names that MCP clients see.
const (
	// MaxToolName is the longest name that the APIs of model providers accept.
	MaxToolName = 64
	// ToolKeyArgument is the argument of every tool that carries the idempotency key.
	ToolKeyArgument = "idempotencyKey"
	// ResultTool and CancelTool are the names of the server's own tools.
	ResultTool = "pawl_result"
	CancelTool = "pawl_cancel"
)

const (
	// ToolHandleOutput is the output of CALL_MCP_TOOL that holds the handle of a tool that is still running.
	ToolHandleOutput = "pawlHandle"
	// ReturnHandleInput is the option of CALL_MCP_TOOL that completes the task with such a handle. It has a prefix,
	// because other input keys are arguments of the tool.
	ReturnHandleInput = "pawlReturnHandle"
	// ToolWaitWarning explains why CALL_MCP_TOOL has not completed although the server has responded.
	ToolWaitWarning = "The tool is still running, so the task waits for its result. To complete the task with the tool's handle instead, " +
		"set the input " + ReturnHandleInput + " to true."
)

var workflowOptionFields = []field{{"tool", flag}}

// ToolOption is the member "pawl.tool" of a workflow definition. Earlier versions accepted any value in "pawl", so
// its problems do not fail the compilation.
type ToolOption struct {
	Set, Enabled bool
	Problems     []Problem
}

func toolOption(source []byte) ToolOption {
	raw, ok := expr.Get(source, optionsMember)
	if !ok || expr.KindOf(raw) == expr.Null {
		return ToolOption{}
	}
	found := &report{strict: true}
	rec := found.record(rootField(optionsMember), raw, workflowOptionFields)
	return ToolOption{Set: rec.raw("tool") != nil, Enabled: rec.flag("tool", false), Problems: found.problems}
}

// UsesToolOption reports whether a workflow definition, which may be invalid, sets "pawl.tool".
func UsesToolOption(source []byte) bool {
	return bytes.Contains(source, []byte(`"tool"`)) && expr.Check(source) == nil && toolOption(source).Set
}

// CompileWithTools is Compile for the State versions that check the member "pawl" of a definition.
func CompileWithTools(source []byte) (*Plan, []Problem) {
	p, problems := Compile(source)
	if p != nil && len(p.Tool.Problems) > 0 {
		return nil, p.Tool.Problems
	}
	return p, problems
}

// SameToolOption reports whether two valid definitions have the same "pawl.tool".
func SameToolOption(a, b []byte) bool {
	x, y := toolOption(a), toolOption(b)
	return x.Set == y.Set && x.Enabled == y.Enabled
}

// Signature returns the description and the schemas of a definition, even if the schemas are not enforced.
func (p *Plan) Signature() (description string, input, output *Schema) {
	var r report
	rec := r.record(nil, p.Source, workflowFields)
	if raw := rec.raw("inputSchema"); expr.Count(raw) > 0 {
		input = r.schema(nil, raw)
	}
	if raw := rec.raw("outputSchema"); expr.Count(raw) > 0 {
		output = r.schema(nil, raw)
	}
	return rec.text("description"), input, output
}

// InlineSchema returns the Schema for a JSON Schema object, or nil if data is empty.
func InlineSchema(name string, data []byte) *Schema {
	if len(data) == 0 {
		return nil
	}
	return &Schema{Name: name, Version: 1, Type: SchemaJSON, Data: data, Refs: schemaRefs(data)}
}

// ToolName returns the name of the MCP tool for a definition, and whether that name is allowed.
func ToolName(definition string) (name string, ok bool) {
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"
	name = strings.ReplaceAll(definition, ".", "_")
	return name, name != "" && len(name) <= MaxToolName && strings.Trim(name, allowed) == "" && name != ResultTool && name != CancelTool
}

// SchemaType returns the keyword "type" of a JSON Schema, or "" unless it is a single type.
func SchemaType(schema []byte) string {
	raw, _ := expr.Get(schema, "type")
	text, _ := expr.Unquote(raw)
	return text
}

// HasProperty reports whether a JSON Schema lists a property at its top level.
func HasProperty(schema []byte, name string) bool {
	properties, _ := expr.Get(schema, "properties")
	_, ok := expr.Get(properties, name)
	return ok
}
