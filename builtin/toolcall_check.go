package builtin

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/expr"
)

// notOfferedOptions marks the call of a tool that was not offered. A SWITCH ignores it. A dynamic fork rejects it as an
// unknown step option, so the model cannot choose the queue of a task.
const notOfferedOptions = `{"toolWasNotOffered":true}`

// checksToolNames reports whether the call of a tool that was not offered fails the attempt. If only
// validateToolArguments is false, it fails only if mustFail: a retry could replace the call, or the execution could run it.
func checksToolNames(f *fields, mustFail bool) bool {
	return f.flag("validateToolNames", f.flag("validateToolArguments", true) || mustFail)
}

// checkToolCalls returns an error unless every tool call of an answer is complete and passes the enabled checks.
func (m *models) checkToolCalls(ctx context.Context, a *chatAnswer, f *fields, checkNames bool) error {
	if len(a.Choices) == 0 || len(a.Choices[0].Message.ToolCalls) == 0 {
		return nil
	}
	switch reason := strings.ToLower(a.Choices[0].FinishReason); reason {
	case "length", "model_length", "max_tokens":
		return invalidToolCall("the token limit truncated the model's tool calls; raise maxTokens")
	case "content_filter":
		return invalidToolCall("the provider's content filter truncated the model's tool calls")
	}
	offered := offeredTools(f.list("tools"))
	for _, c := range a.Choices[0].Message.ToolCalls {
		schema, ok := offered[c.Function.Name]
		if !ok && checkNames {
			return invalidToolCall("the model called the tool %.100q, which was not offered; the tools are %.1000s; "+
				"allow retries, or set validateToolNames to false if the workflow handles unknown tools",
				c.Function.Name, fmt.Sprintf("%q", slices.Sorted(maps.Keys(offered))))
		}
		arguments, err := c.checkedArguments()
		if err == nil && schema != nil && f.flag("validateToolArguments", true) {
			err = m.checkToolSchema(ctx, c.Function.Name, schema, arguments)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// offeredTools returns the input schema of each tool by name. The schema is nil if the tool has none.
func offeredTools(tools []json.RawMessage) map[string]json.RawMessage {
	offered := map[string]json.RawMessage{}
	for _, raw := range tools {
		t, schemaField := readFields(raw), "inputSchema"
		if _, ok := t.get("function"); ok {
			t, schemaField = t.within("function"), "parameters"
		}
		offered[t.text("name")], _ = t.get(schemaField)
	}
	return offered
}

// checkedArguments returns the arguments without the member "method". A model may repeat the tool's name there,
// because it has seen that in its earlier calls.
func (c *modelsCall) checkedArguments() ([]byte, error) {
	input, ok := c.input()
	if !ok {
		return nil, invalidToolCall("the model's arguments for the tool %q are not a complete JSON object", c.Function.Name)
	}
	method, has := expr.Get(input, "method")
	if !has {
		return input, nil
	}
	if textOf(method) != c.Function.Name {
		return nil, invalidToolCall(`the model passed "method" to the tool %q, but that input holds the tool's name; rename the parameter`, c.Function.Name)
	}
	members := readFields(input).of
	delete(members, "method")
	return json.Marshal(members)
}

func (m *models) checkToolSchema(ctx context.Context, tool string, schema, arguments []byte) error {
	o, err := m.pool.Evaluate(ctx, Job{Language: JSONSchema, Source: string(schema), Input: arguments})
	switch {
	case err != nil:
		return invalidToolCall("failed to validate the arguments for the tool %q: %v", tool, err)
	case o.Failure == fsm.JobMalformed: // Providers also accept dialects that are not JSON Schema.
		return nil
	case o.Failure != fsm.JobDone:
		return invalidToolCall("failed to validate the arguments for the tool %q: %s", tool, o.Message)
	}
	var problems []fsm.Problem
	if err := json.Unmarshal(o.Result, &problems); err != nil || len(problems) == 0 {
		return err
	}
	return invalidToolCall("the model's call of the tool %q does not match its schema: %s: %s; allow retries, or set validateToolArguments to false if the tool checks its input",
		tool, strings.TrimSuffix("arguments."+problems[0].Path, "."), problems[0].Message)
}

// invalidToolCall fails the attempt. The provider has responded, so a circuit breaker does not count it.
func invalidToolCall(format string, args ...any) error {
	return &setback{why: fmt.Sprintf(format, args...), providerStatus: providerStatus{neutral: true}}
}
