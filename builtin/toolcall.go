package builtin

import (
	"bytes"
	"encoding/json"

	"github.com/pawlhq/pawl/fsm/expr"
)

// modelsCall is a model's wish to have a tool called.
type modelsCall struct {
	ID       string `json:"id"`
	Type     string `json:"type"`
	Function struct {
		Name      string `json:"name"`
		Arguments string `json:"arguments"` // JSON, as the model wrote it
	} `json:"function"`
	// Extra is provider data that must be sent back unchanged, such as Gemini's thought signature.
	Extra json.RawMessage `json:"extra_content,omitempty"`
}

// input returns the arguments as a JSON object, and whether they are valid. Some models send an empty string or null
// for a tool without parameters.
func (c *modelsCall) input() (_ []byte, valid bool) {
	input := bytes.TrimSpace([]byte(c.Function.Arguments))
	if expr.Check(input) != nil || expr.KindOf(input) != expr.Map {
		return []byte("{}"), len(input) == 0 || string(input) == "null"
	}
	return input, true
}

// toolSpecs tells a model of tools. A list that LIST_MCP_TOOLS gave can be passed as it
// is, and so can one that is written for the API of models.
func toolSpecs(tools []json.RawMessage) []any {
	var all []any
	for _, raw := range tools {
		t := readFields(raw)
		if _, ok := t.get("function"); ok {
			all = append(all, raw)
			continue
		}
		function := map[string]any{"name": t.text("name")}
		if text := t.text("description"); text != "" {
			function["description"] = text
		}
		if schema, ok := t.get("inputSchema"); ok {
			function["parameters"] = schema
		}
		all = append(all, map[string]any{"type": "function", "function": function})
	}
	return all
}

// wantedCalls gives the calls that a model wants as a dynamic fork takes them: each is a
// task of the type that the step's tool has. The first call carries the model's reasoning.
func wantedCalls(calls []modelsCall, reasoning *string, tools []json.RawMessage) []any {
	var all []any
	offered := offeredTools(tools)
	for _, c := range calls {
		input, _ := c.input() // checkToolCalls has rejected invalid arguments
		call := map[string]any{"taskReferenceName": c.ID, "name": c.Function.Name, "type": "SIMPLE",
			"inputParameters": json.RawMessage(expr.SetKey(input, "method", expr.AppendString(nil, c.Function.Name)))}
		if _, ok := offered[c.Function.Name]; !ok {
			call["pawl"] = json.RawMessage(notOfferedOptions)
		}
		if c.Extra != nil {
			call["extraContent"] = c.Extra
		}
		if reasoning != nil && len(all) == 0 {
			call["reasoningContent"] = *reasoning
		}
		for _, raw := range tools {
			t := readFields(raw)
			if t.text("name") != c.Function.Name {
				continue
			}
			if typ := t.text("type"); typ != "" {
				call["type"] = typ
			}
			if names, ok := t.get("integrationNames"); ok {
				call["integrationNames"] = names
			}
		}
		all = append(all, call)
	}
	return all
}

// askedCalls rebuilds the assistant message in which a model requested tool calls.
func askedCalls(calls []json.RawMessage) map[string]any {
	message := map[string]any{"role": "assistant", "content": nil}
	var all []modelsCall
	for _, raw := range calls {
		t := readFields(raw)
		c := modelsCall{ID: t.text("taskReferenceName"), Type: "function"}
		c.Function.Name, c.Function.Arguments = t.text("name"), "{}"
		if input, ok := t.get("inputParameters"); ok {
			c.Function.Arguments = string(input)
		}
		c.Extra, _ = t.get("extraContent")
		if reasoning, ok := t.get("reasoningContent"); ok {
			message["reasoning_content"] = reasoning
		}
		all = append(all, c)
	}
	message["tool_calls"] = all
	return message
}

// toolResults tells a model what came of the calls.
func toolResults(calls []json.RawMessage) []any {
	var all []any
	for _, raw := range calls {
		t := readFields(raw)
		all = append(all, map[string]any{"role": "tool", "tool_call_id": t.text("taskReferenceName"), "content": t.text("output")})
	}
	return all
}
