package transport

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/modelcontextprotocol/go-sdk/jsonrpc"
	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// executionMetaKey is the member of a result's _meta that has the id of the execution.
const executionMetaKey = "pawl/executionId"

// callTool serves tools/call. An error that a model can act on becomes a result with isError.
func (m *mcpServer) callTool(ctx context.Context, client mcpClient, p *mcp.CallToolParamsRaw) (mcp.Result, error) {
	call, err := m.resolveCall(ctx, p)
	if err != nil {
		f := Describe(err)
		if errors.As(err, new(*jsonrpc.Error)) || f.HTTP >= http.StatusInternalServerError {
			return nil, err
		}
		m.s.refusals.Add(string(f.Code))
		return errorResult(f.Message), nil
	}
	if !call.status().Terminal() && client.wait > 0 {
		m.await(ctx, call, client.wait)
	}
	if client.tasks && !call.status().Terminal() {
		return call.task("task"), nil
	}
	res := call.result()
	if p.Name == def.CancelTool && call.status() == fsm.Terminated {
		res.IsError = false
	}
	return res, nil
}

// await waits for the end of a call, also during an election. If the wait fails, the call stays unchanged, because the
// start is committed and the client needs its handle.
func (m *mcpServer) await(ctx context.Context, call *toolCall, wait fsm.Millis) {
	end := time.Now().Add(within(ctx, int32(wait)))
	retrying, cancel := context.WithDeadline(ctx, end)
	defer cancel()
	_, _ = m.s.repeat(retrying, byREST, func() (fsm.Outcome, error) {
		x, err := m.s.awaitCall(ctx, call.x.Definition, call.id, fsm.Millis(max(1, time.Until(end).Milliseconds())))
		if err == nil && fsm.Status(x.Status).Terminal() && reserve(ctx, len(x.Output)) == nil {
			call.x = x
		}
		return fsm.Outcome{}, err
	})
}

// resolveCall starts the execution of a tool, or finds the one that a handle names.
func (m *mcpServer) resolveCall(ctx context.Context, p *mcp.CallToolParamsRaw) (*toolCall, error) {
	arguments := []byte("{}")
	if len(p.Arguments) > 0 && expr.KindOf(p.Arguments) != expr.Null {
		var err error
		if arguments, err = expr.Canon(p.Arguments); err != nil || expr.KindOf(arguments) != expr.Map {
			return nil, badField("arguments", fmt.Sprintf("must be a JSON object with at most %d levels", expr.MaxDepth))
		}
	}
	switch p.Name {
	case def.ResultTool:
		return m.findCall(ctx, textMember(arguments, "handle"))
	case def.CancelTool:
		return m.cancelCall(ctx, textMember(arguments, "handle"))
	}
	v, err := m.view(ctx)
	if err != nil {
		return nil, err
	}
	tool, found := v.Tool(p.Name)
	if found {
		err = m.s.gate.require(ctx, access.ExecutionStart, tool.Plan.Name)
	}
	switch {
	case !found || isDenied(err):
		return nil, &jsonrpc.Error{Code: jsonrpc.CodeInvalidParams, Message: fmt.Sprintf("tool %.100q does not exist, or the caller lacks execution.start for it", p.Name)}
	case err != nil:
		return nil, err
	case tool.Problem != "":
		return nil, &fsm.Rejection{Code: fsm.Conflict, Message: "an operator must repair this tool: " + tool.Problem}
	}
	start, err := startOfTool(&tool, arguments)
	if err == nil {
		err = m.checkArguments(ctx, v, &tool, start.Input)
	}
	if err != nil {
		return nil, err
	}
	return m.startCall(ctx, start, tool.Plan)
}

// startOfTool returns the command for a call. It names the version whose schema is checked.
func startOfTool(tool *fsm.Tool, arguments []byte) (*fsm.StartExecution, error) {
	raw, given := expr.Get(arguments, def.ToolKeyArgument)
	key, isText := expr.Unquote(raw)
	if given && !isText && expr.KindOf(raw) != expr.Null || len(key) > fsm.MaxName {
		return nil, badField(def.ToolKeyArgument, fmt.Sprintf("must be a string of at most %d bytes", fsm.MaxName))
	}
	if name := misspelledKey(tool, arguments); name != "" && key == "" {
		return nil, badField(name, "is not an argument of this tool; use "+def.ToolKeyArgument)
	}
	if _, hints := expr.Get(arguments, "pawl.types"); hints { // it would change the types of checked arguments
		return nil, badField("pawl.types", "is reserved for the SDKs")
	}
	return &fsm.StartExecution{Name: tool.Plan.Name, Version: tool.Plan.Version, Input: withoutMembers(arguments, def.ToolKeyArgument), Key: key, Strategy: fsm.ReturnExisting}, nil
}

// misspelledKey returns another spelling of idempotencyKey that the arguments use and the tool's schema lacks, or "".
// If the tool ignored that argument, a repeated call would run twice.
func misspelledKey(tool *fsm.Tool, arguments []byte) string {
	if tool.Input == nil {
		return ""
	}
	separators := strings.NewReplacer("_", "", "-", "")
	for name := range expr.Members(arguments) {
		if name != def.ToolKeyArgument && strings.EqualFold(separators.Replace(name), def.ToolKeyArgument) && !bytes.Contains(tool.Input.Data, []byte(name)) {
			return name
		}
	}
	return ""
}

// checkArguments validates an input against the schemas of its tool. The state machine checks the members that
// address an entity or the target of a request.
func (m *mcpServer) checkArguments(ctx context.Context, v fsm.View, tool *fsm.Tool, input []byte) error {
	if tool.Plan.InputDefaults != nil && expr.Count(input) > 0 {
		input = expr.Merge(tool.Plan.InputDefaults, input)
	}
	if tool.Input != nil && tool.Plan.Entity != "" && !def.HasProperty(tool.Input.Data, def.EntityKeyField) {
		input = withoutMembers(input, def.EntityKeyField)
	}
	if tool.Input != nil {
		return m.checkArgument(ctx, v.Whole(tool.Input), "arguments", input)
	}
	if start, _ := expr.Get(input, "start"); expr.KindOf(start) == expr.Map {
		if err := m.checkArgument(ctx, v.Whole(tool.Start), "start", start); err != nil {
			return err
		}
	}
	payload, given := expr.Get(input, "payload")
	if !given {
		payload = []byte("null")
	}
	return m.checkArgument(ctx, v.Whole(tool.Payload), "payload", payload)
}

func (m *mcpServer) checkArgument(ctx context.Context, schema *def.Schema, name string, value []byte) error {
	if schema == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, scriptsWithin)
	defer cancel()
	problems, err := m.s.deps.Schemas.Check(ctx, schema, value)
	if err != nil {
		m.s.deps.Log.Warn("failed to validate a document", "schema", schema.String(), "err", err)
		return &fsm.OverloadedError{Reason: "failed to validate the arguments", RetryAfter: retrySoon}
	}
	if len(problems) == 0 {
		return nil
	}
	lines := []string{"The tool did not run, because its arguments do not match the input schema."}
	for _, p := range problems {
		lines = append(lines, strings.TrimSuffix(name+"."+p.Path, ".")+": "+p.Message)
	}
	return &fsm.Rejection{Code: fsm.Malformed, Message: strings.Join(lines, "\n")}
}

// startCall proposes a start. Models choose weak idempotency keys, so a repeated key returns the first call only to
// the same subject, and only for the same arguments.
func (m *mcpServer) startCall(ctx context.Context, start *fsm.StartExecution, plan *def.Plan) (*toolCall, error) {
	arguments := expr.AppendAlike(nil, start.Input)
	start.Tool = new(identifyCall(ctx, rand.Text(), arguments))
	requestID, _ := RequestID(rand.Text()) // lets the node repeat the start after a leader change
	proposing, cancel := context.WithTimeout(ctx, defaultDeadline)
	defer cancel()
	out, err := m.s.propose(proposing, byREST, proposal{id: requestID, body: start})
	switch {
	case err != nil && Describe(err).Definite:
		return nil, clientFields(err)
	case err != nil:
		return nil, m.unknownStart(err, start.Key)
	case !out.Result.Repeated || start.Key == "":
		now := instant(fsm.Millis(m.s.gate.now()))
		return &toolCall{id: out.Result.Exec, identity: *start.Tool, wrapped: plan.Function || plan.RequestTo != "",
			x: &apiv1.Execution{Definition: start.Name, Status: apiv1.Execution_Status(fsm.Running), Created: now, Updated: now}}, nil
	}
	first, err := m.readCall(ctx, out.Result.Exec)
	if err != nil {
		return nil, m.unknownStart(err, start.Key)
	}
	if first == nil || first.identity != identifyCall(ctx, first.identity.Token, arguments) {
		return nil, &fsm.Rejection{Code: fsm.AlreadyExists, Message: "The tool did not run, because this idempotencyKey was used with other arguments or by another caller. " +
			"Repeat the original arguments to get the first result, or use a new key for a new action."}
	}
	return first, nil
}

// unknownStart returns the error for a start that may have been committed.
func (m *mcpServer) unknownStart(cause error, key string) error {
	advice := "Repeat the call with the same idempotencyKey."
	if key == "" {
		advice = "It has no idempotencyKey, so another call could run the tool twice."
	}
	return &jsonrpc.Error{Code: jsonrpc.CodeInternalError, Data: withTexts([]byte("{}"), "code", string(CodeUnknownOutcome)),
		Message: "The call may have started (" + Describe(m.s.noted(cause)).Message + "). " + advice}
}

// identifyCall returns the identity of a call by the current caller. The token is the salt of its digests.
func identifyCall(ctx context.Context, token string, arguments []byte) fsm.ToolCall {
	digest := func(value []byte) string {
		sum := sha256.Sum256(append([]byte(token), value...))
		return base64.RawURLEncoding.EncodeToString(sum[:16])
	}
	return fsm.ToolCall{Token: token, Caller: digest([]byte(callerOf(ctx).Subject)), Arguments: digest(arguments)}
}

// result returns the outcome of a call, or its handle while it is open.
func (c *toolCall) result() *mcp.CallToolResult {
	var res *mcp.CallToolResult
	switch status := c.status(); {
	case status == fsm.Completed && c.wrapped:
		res = valueResult(unwrapResult([]byte(c.x.Output)))
	case status == fsm.Completed:
		res = valueResult(withoutMembers([]byte(c.x.Output), "pawl.types"))
	case status.Terminal():
		res = errorResult(string(expr.SetKey(withTexts([]byte("{}"), "status", status.String()), "error", errorOfCall(c.x))))
	default:
		res = valueResult(withTexts([]byte("{}"), "status", status.String(), "handle", c.handle(), "message",
			"The call has not finished. Do not repeat it. Pass the handle to "+def.ResultTool+" to wait for the result, or to "+def.CancelTool+" to cancel the call."))
	}
	res.Meta = mcp.Meta{executionMetaKey: c.id.String()}
	return res
}

// valueResult returns a JSON value as text and as structured content, which older clients require to be an object.
func valueResult(value []byte) *mcp.CallToolResult {
	shown, isText := expr.Unquote(value)
	if !isText {
		shown = string(value)
	}
	if expr.KindOf(value) != expr.Map {
		value = expr.SetKey([]byte("{}"), "result", value)
	}
	return &mcp.CallToolResult{Content: []mcp.Content{&mcp.TextContent{Text: shown}}, StructuredContent: json.RawMessage(value)}
}

func errorResult(message string) *mcp.CallToolResult {
	return &mcp.CallToolResult{Content: []mcp.Content{&mcp.TextContent{Text: message}}, IsError: true}
}
