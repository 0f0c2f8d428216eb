package builtin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"github.com/pawlhq/pawl/builtin/mcp"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
)

// Tools is the kind of steps that use the tools of MCP servers: LIST_MCP_TOOLS and
// CALL_MCP_TOOL. They go to integrations of type mcp, or to an address in their input.
func Tools(client *http.Client, views Views) Kind {
	t := &tools{client: client}
	t.integrated = integrated{typ: "mcp", field: "mcpServer", views: views, ask: t.answer}
	k := t.kind()
	k.Log = t.waitWarning
	return k
}

type tools struct {
	integrated
	client *http.Client
}

func (t *tools) answer(ctx context.Context, v fsm.View, i def.Integration, l fsm.Leased) (map[string]any, error) {
	f := readFields(l.Input)
	r, err := t.request(i, f)
	if err != nil {
		return nil, err
	}
	for name, value := range f.within("headers").of {
		if string(value) != "null" {
			r.Header.Set(name, textOf(value))
		}
	}
	addTraceHeaders(r.Header, l.Context)
	c := &mcp.Client{HTTP: t.client, Request: r}
	var out map[string]any
	if l.Queue == "LIST_MCP_TOOLS" {
		if *f.wrong == nil {
			out, err = listTools(ctx, c)
		}
	} else {
		name, arguments := readToolCall(f)
		returnHandle := f.flag(def.ReturnHandleInput, false)
		if *f.wrong == nil {
			out, err = toolOutput(callOrPoll(ctx, c, v, l, name, arguments, returnHandle))
		}
	}
	if *f.wrong != nil {
		return nil, &setback{why: (*f.wrong).Error(), final: true}
	}
	return out, toolSetback(err)
}

// toolSetback judges what a server has answered instead of a result.
func toolSetback(err error) error {
	var e *mcp.Error
	if !errors.As(err, &e) {
		return err
	}
	if e.Status < 200 || e.Status > 299 {
		return refusal(e.Status, e.Header, e.Message)
	}
	const ( // of JSON-RPC
		leastFinal = -32602 // what is asked for is not known, or has wrong parameters
		mostFinal  = -32600
	)
	return &setback{why: "error " + strconv.Itoa(e.Code), said: e.Message, final: e.Code >= leastFinal && e.Code <= mostFinal}
}

func listTools(ctx context.Context, c *mcp.Client) (map[string]any, error) {
	list, err := c.Tools(ctx)
	if err != nil {
		return nil, err
	}
	all := make([]map[string]json.RawMessage, len(list))
	for n, raw := range list {
		t := readFields(raw)
		all[n] = map[string]json.RawMessage{}
		for _, name := range []string{"name", "description", "inputSchema"} {
			if v, ok := t.get(name); ok {
				all[n][name] = v
			}
		}
	}
	return map[string]any{"tools": all}, nil
}

// readToolCall finds the tool and its arguments: an object of that name, or else all
// that the input has besides.
func readToolCall(f *fields) (name string, arguments json.RawMessage) {
	if name = f.text("method"); name == "" {
		f.missing("method", "the name of a tool")
	}
	if v, ok := f.get("arguments"); ok {
		if expr.KindOf(v) != expr.Map {
			f.fail("arguments", v, "an object")
		}
		return name, v
	}
	others := map[string]any{}
	for key, v := range f.of {
		if !slices.Contains([]string{"mcpServer", "method", "headers", "arguments", "connectionTimeOut", "readTimeOut", def.ReturnHandleInput}, key) {
			others[key] = v
		}
	}
	return name, object(others)
}

// toolOutput converts the outcome of a call. A result with isError also completes the task, so that a model or a later
// step can react to it.
func toolOutput(raw json.RawMessage, err error) (map[string]any, error) {
	if err != nil {
		return nil, err
	}
	result := readFields(raw)
	content := []any{}
	for _, part := range result.list("content") {
		if text := readFields(part).text("text"); expr.Check([]byte(text)) == nil {
			if k := expr.KindOf([]byte(text)); k == expr.Map || k == expr.Array {
				part = expr.SetKey(part, "parsed", []byte(text))
			}
		}
		content = append(content, part)
	}
	out := map[string]any{"content": content, "isError": result.flag("isError", false)}
	if v, ok := result.get("structuredContent"); ok {
		out["structuredContent"] = v
	}
	if *result.wrong != nil {
		return nil, fmt.Errorf("cannot parse the tool's result: %w", *result.wrong)
	}
	return out, nil
}
