package pawl

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"unicode/utf8"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk/internal/schema"
)

// Tool publishes a function or a method as an MCP tool. A model reads the description to decide when to call it. An
// operator's edit of the definition overrides the declaration.
//
// The JSON schemas of the tool come from the input and result types, as encoding/json maps them:
//   - An argument is required unless it is a pointer, or its tag has omitempty or omitzero. Unknown arguments are refused.
//   - The tag jsonschema holds the description of a field.
//   - A type can supply its own schema, such as an enum, with the method JSONSchema() json.RawMessage.
//   - An input that is not an object becomes the argument "result".
//
// The declaration panics if the description is empty, or if JSON cannot represent a type.
func Tool(description string) FunctionOption {
	return func(f *functionCode) { f.tool = &apiv1.ToolDeclaration{Enabled: true, Description: description} }
}

// RequestTool is like Tool for a request. The tool's arguments are the payload, and the key or id of the receiver.
func RequestTool(description string) RequestOption {
	return func(o *requestOptions) { o.tool = &apiv1.ToolDeclaration{Enabled: true, Description: description} }
}

// prepareTool adds the schemas to a declaration, which may be nil. It panics if the declaration is invalid.
func prepareTool[In, Out any](tool *apiv1.ToolDeclaration, name string, inputSchema func(reflect.Type) (string, error)) {
	if tool == nil {
		return
	}
	var err error
	tool.InputSchema, err = inputSchema(reflect.TypeFor[In]())
	if out := reflect.TypeFor[Out](); err == nil && out != reflect.TypeFor[NoReply]() {
		tool.OutputSchema, err = schema.Result(out)
	}
	if strings.TrimSpace(tool.Description) == "" || !utf8.ValidString(tool.Description) {
		err = errors.New("the description is empty or is not valid UTF-8; describe when a model should call the tool")
	}
	if err != nil {
		panic(fmt.Sprintf("pawl: %s: tool %s: %v", declarationLocation(), name, err))
	}
}

// resolveTools prepares the tool declarations of a registration, and reports whether one is enabled. A worker also
// declares the absence of a tool, which deletes the declaration of earlier code. A client changes no declaration.
func resolveTools(req *apiv1.RegisterFunctionRequest) (enabled bool) {
	resolve := func(tool *apiv1.ToolDeclaration) *apiv1.ToolDeclaration {
		if req.Protocol == 0 {
			return nil
		}
		if tool == nil {
			return new(apiv1.ToolDeclaration)
		}
		enabled = true
		return tool
	}
	req.Tool = resolve(req.Tool)
	for _, r := range req.Requests {
		r.Tool = resolve(r.Tool)
	}
	return enabled
}
