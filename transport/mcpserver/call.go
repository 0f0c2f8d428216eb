package mcpserver

import (
	"bytes"
	"cmp"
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
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/internal/mcpmeta"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/callresult"
	"github.com/pawlhq/pawl/transport/rawjson"
)

// callTool serves tools/call. An error that a model can act on becomes a result with isError.
func (s *Server) callTool(ctx context.Context, client clientOptions, p *mcp.CallToolParamsRaw) (mcp.Result, error) {
	call, err := s.resolveCall(ctx, p)
	if err != nil {
		f := s.deps.Errors.Describe(err)
		if errors.As(err, new(*jsonrpc.Error)) || f.HTTP >= http.StatusInternalServerError {
			return nil, err
		}
		s.deps.Errors.CountRefusal(f.Code)
		return errorResult(f.Message), nil
	}
	call.SentWith = nil // Its View must not stay in memory during the wait.
	if !call.status().Terminal() && client.wait > 0 {
		// A failed wait is not an error, because the start is committed and the client needs its handle.
		call.Execution = cmp.Or(s.deps.Engine.Await(ctx, call.Execution.Definition, call.ID, client.wait), call.Execution)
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

// resolveCall starts the execution of a tool, or finds the one that a handle names.
func (s *Server) resolveCall(ctx context.Context, p *mcp.CallToolParamsRaw) (*Call, error) {
	arguments := []byte("{}")
	if len(p.Arguments) > 0 && expr.KindOf(p.Arguments) != expr.Null {
		var err error
		if arguments, err = expr.Canon(p.Arguments); err != nil || expr.KindOf(arguments) != expr.Map {
			return nil, badField("arguments", fmt.Sprintf("must be a JSON object with at most %d levels", expr.MaxDepth))
		}
	}
	switch p.Name {
	case def.ResultTool:
		return s.findCall(ctx, rawjson.String(arguments, "handle"))
	case def.CancelTool:
		return s.cancelCall(ctx, rawjson.String(arguments, "handle"))
	}
	v, err := s.deps.Engine.View(ctx)
	if err != nil {
		return nil, err
	}
	tool, found := v.Tool(p.Name)
	if found {
		err = s.deps.Gate.RequireStart(ctx, tool.Plan.Name)
	}
	switch {
	case !found || errors.As(err, new(*access.DeniedError)):
		return nil, &jsonrpc.Error{Code: jsonrpc.CodeInvalidParams, Message: fmt.Sprintf("tool %.100q does not exist, or the caller lacks execution.start for it", p.Name)}
	case err != nil:
		return nil, err
	case tool.Problem != "":
		return nil, &fsm.Rejection{Code: fsm.Conflict, Message: "an operator must repair this tool: " + tool.Problem}
	}
	start, err := startOfTool(&tool, arguments)
	if err == nil && start.Key == "" {
		start.Key, err = clientKey(p.Meta)
	}
	if err == nil {
		err = s.checkArguments(ctx, v, &tool, start.Input)
	}
	if err != nil {
		return nil, err
	}
	return s.startCall(ctx, start, tool.Plan)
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
	return &fsm.StartExecution{Name: tool.Plan.Name, Version: tool.Plan.Version, Input: rawjson.Without(arguments, def.ToolKeyArgument), Key: key, Strategy: fsm.ReturnExisting}, nil
}

// clientKey returns the idempotency key that the client program has attached to a call, or "".
func clientKey(meta mcp.Meta) (string, error) {
	value := meta[mcpmeta.IdempotencyKey]
	key, isText := value.(string)
	if value != nil && !isText || len(key) > fsm.MaxName {
		return "", badField("_meta."+mcpmeta.IdempotencyKey, fmt.Sprintf("must be a string of at most %d bytes", fsm.MaxName))
	}
	return key, nil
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
func (s *Server) checkArguments(ctx context.Context, v fsm.View, tool *fsm.Tool, input []byte) error {
	if tool.Plan.InputDefaults != nil && expr.Count(input) > 0 {
		input = expr.Merge(tool.Plan.InputDefaults, input)
	}
	if tool.Input != nil && tool.Plan.Entity != "" && !def.HasProperty(tool.Input.Data, def.EntityKeyField) {
		input = rawjson.Without(input, def.EntityKeyField)
	}
	if tool.Input != nil {
		return s.checkArgument(ctx, v.Whole(tool.Input), "arguments", input)
	}
	if start, _ := expr.Get(input, "start"); expr.KindOf(start) == expr.Map {
		if err := s.checkArgument(ctx, v.Whole(tool.Start), "start", start); err != nil {
			return err
		}
	}
	payload, given := expr.Get(input, "payload")
	if !given {
		payload = []byte("null")
	}
	return s.checkArgument(ctx, v.Whole(tool.Payload), "payload", payload)
}

func (s *Server) checkArgument(ctx context.Context, schema *def.Schema, name string, value []byte) error {
	if schema == nil {
		return nil
	}
	problems, err := s.deps.Engine.Validate(ctx, schema, value)
	if err != nil || len(problems) == 0 {
		return err
	}
	lines := []string{"The tool did not run, because its arguments do not match the input schema."}
	for _, p := range problems {
		lines = append(lines, strings.TrimSuffix(name+"."+p.Path, ".")+": "+p.Message)
	}
	return &fsm.Rejection{Code: fsm.Malformed, Message: strings.Join(lines, "\n")}
}

// startCall proposes a start. Models choose weak idempotency keys, so a repeated key returns the first call only to
// the same subject, and only for the same arguments.
func (s *Server) startCall(ctx context.Context, start *fsm.StartExecution, plan *def.Plan) (*Call, error) {
	arguments := expr.AppendAlike(nil, start.Input)
	start.Tool = new(s.identifyCall(ctx, rand.Text(), arguments))
	out, err := s.deps.Engine.Start(ctx, start)
	switch {
	case out.Result.Mismatch != 0:
		return nil, keyReused()
	case err != nil && s.deps.Errors.Describe(err).Definite:
		return nil, err
	case err != nil:
		return nil, s.unknownStart(err, start.Key)
	case !out.Result.Repeated || start.Key == "":
		now := timestamppb.New(time.UnixMilli(int64(s.deps.Now())))
		return &Call{ID: out.Result.Exec, Identity: *start.Tool, Wrapped: plan.Function || plan.RequestTo != "",
			Execution: &apiv1.Execution{Definition: start.Name, Status: apiv1.Execution_Status(fsm.Running), Created: now, Updated: now}}, nil
	}
	first, err := s.readCall(ctx, out.Result.Exec)
	if err != nil {
		return nil, s.unknownStart(err, start.Key)
	}
	if first == nil {
		return nil, keyOfAnotherCaller()
	}
	// The digest covers an execution whose original input was replaced under an earlier State version.
	if same, err := first.SentWith(start.Input); err != nil {
		return nil, s.unknownStart(err, start.Key)
	} else if !same && first.Identity != s.identifyCall(ctx, first.Identity.Token, arguments) {
		return nil, keyReused()
	}
	return first, nil
}

func keyReused() error {
	return &fsm.Rejection{Code: fsm.AlreadyExists, Message: "The tool did not run, because this idempotencyKey was used with other arguments or by another caller. " +
		"Repeat the original arguments to get the first result, or use a new key for a new action."}
}

func keyOfAnotherCaller() error {
	return &fsm.Rejection{Code: fsm.AlreadyExists, Message: "The tool did not run, because this idempotencyKey was used through another API or by another caller. " +
		"That call may already have performed this action. Use a new key only for a different action."}
}

// unknownStart returns the error for a start that may have been committed.
func (s *Server) unknownStart(cause error, key string) error {
	advice := "Repeat the call with the same idempotencyKey."
	if key == "" {
		advice = "It has no idempotencyKey, so another call could run the tool twice."
	}
	return &jsonrpc.Error{Code: jsonrpc.CodeInternalError, Data: rawjson.WithStrings([]byte("{}"), "code", string(s.deps.Errors.Describe(fsm.ErrUnknown).Code)),
		Message: "The call may have started (" + s.report(cause).Message + "). " + advice}
}

// identifyCall returns the identity of a call by the current caller. The token is the salt of its digests.
func (s *Server) identifyCall(ctx context.Context, token string, arguments []byte) fsm.ToolCall {
	digest := func(value []byte) string {
		sum := sha256.Sum256(append([]byte(token), value...))
		return base64.RawURLEncoding.EncodeToString(sum[:16])
	}
	return fsm.ToolCall{Token: token, Caller: digest([]byte(s.deps.Gate.Subject(ctx))), Arguments: digest(arguments)}
}

// result returns the outcome of a call, or its handle while it is open.
func (c *Call) result() *mcp.CallToolResult {
	var res *mcp.CallToolResult
	switch status := c.status(); {
	case status == fsm.Completed && c.Wrapped:
		res = valueResult(callresult.Unwrap([]byte(c.Execution.Output)))
	case status == fsm.Completed:
		res = valueResult(rawjson.Without([]byte(c.Execution.Output), "pawl.types"))
	case status.Terminal():
		res = errorResult(string(callresult.Failure(status, c.Execution.Reason, []byte(c.Execution.Output))))
	default:
		res = valueResult(rawjson.WithStrings([]byte("{}"), "status", status.String(), "handle", c.handle(), "message",
			"The call has not finished. Do not repeat it. Pass the handle to "+def.ResultTool+" to wait for the result, or to "+def.CancelTool+" to cancel the call."))
	}
	res.Meta = mcp.Meta{mcpmeta.ExecutionID: c.ID.String()}
	if !c.status().Terminal() {
		res.Meta[mcpmeta.Handle] = c.handle()
	}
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

func badField(field, message string) error {
	return &fsm.Rejection{Code: fsm.Malformed, Field: field, Message: field + ": " + message}
}
