package mcpserver

import (
	"cmp"
	"context"
	"crypto/subtle"
	"encoding/json"
	"strings"
	"time"

	"github.com/modelcontextprotocol/go-sdk/jsonrpc"
	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/mcpmeta"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

const (
	// tasksExtension is the MCP extension for long calls, in the version of 2026-07-28. The SDK does not implement it.
	tasksExtension = "io.modelcontextprotocol/tasks"
	// taskPollMillis is the polling interval that clients are asked to keep. Each poll is a linearizable read.
	taskPollMillis = 1000
)

var (
	errTasksUndeclared = &jsonrpc.Error{Code: mcp.CodeMissingRequiredClientCapabilities, Message: "the request must declare the extension " + tasksExtension,
		Data: json.RawMessage(`{"requiredCapabilities":{"extensions":{"` + tasksExtension + `":{}}}}`)}
	// errNoToolCall has the same text for every cause, so that it does not reveal which executions exist.
	errNoToolCall = &fsm.Rejection{Code: fsm.NotFound, Message: "the handle or task id is invalid, has expired, or belongs to another caller"}
)

// Call is the execution of a tool, as of one read.
type Call struct {
	ID        fsm.ExecID
	Identity  fsm.ToolCall
	Wrapped   bool // an SDK has encoded the output
	Execution *apiv1.Execution
	// SentWith is fsm.View.SentWith for the execution. Engine.Read sets it.
	SentWith func(input []byte) (bool, error)
}

// taskParams holds the parameters of all task methods.
type taskParams struct {
	mcp.ParamsBase
	TaskID string `json:"taskId"`
}

// taskAck is the empty result of tasks/cancel and tasks/update.
type taskAck struct {
	mcp.ResultBase
	ResultType string `json:"resultType"`
}

// taskResult describes a task in the results of tools/call and tasks/get.
type taskResult struct {
	taskAck
	TaskID         string       `json:"taskId"`
	Status         string       `json:"status"`
	StatusMessage  string       `json:"statusMessage,omitempty"`
	CreatedAt      time.Time    `json:"createdAt"`
	LastUpdatedAt  time.Time    `json:"lastUpdatedAt"`
	TTLMillis      *int64       `json:"ttlMs"` // always null, because retention counts from the end of an execution
	PollIntervalMs int          `json:"pollIntervalMs"`
	Result         *taskOutcome `json:"result,omitempty"`
}

// taskOutcome is mcp.CallToolResult with its resultType, which the SDK sets only at the top level of a response.
type taskOutcome struct {
	taskAck
	Content           []mcp.Content `json:"content"`
	StructuredContent any           `json:"structuredContent,omitempty"`
	IsError           bool          `json:"isError"`
}

// addTaskMethods registers the methods of the extension. tasks/update changes nothing, because Pawl never asks a
// client for input. An agent therefore cannot approve its own call.
func (s *Server) addTaskMethods(server *mcp.Server) {
	for method, find := range map[string]func(context.Context, string) (*Call, error){
		"tasks/get": s.findCall, "tasks/update": s.findCall, "tasks/cancel": s.cancelCall,
	} {
		err := mcp.AddReceivingCustomMethod(server, method, func(ctx context.Context, _ *mcp.ServerSession, p *taskParams) (mcp.Result, error) {
			call, err := find(ctx, cmp.Or(p, &taskParams{}).TaskID)
			if err == nil && method == "tasks/get" {
				return call.task("complete"), nil
			}
			return &taskAck{ResultType: "complete"}, err
		})
		if err != nil { // a newer SDK implements the method itself
			panic(err)
		}
	}
}

// findCall returns the call that a handle names. The caller must have started it, and must still be allowed to.
func (s *Server) findCall(ctx context.Context, handle string) (*Call, error) {
	execution, token, _ := strings.Cut(handle, ".")
	id, err := fsm.ParseExecID(execution)
	if err != nil {
		return nil, errNoToolCall
	}
	call, err := s.readCall(ctx, id)
	if err != nil {
		return nil, err
	}
	if call == nil || subtle.ConstantTimeCompare([]byte(token), []byte(call.Identity.Token)) != 1 {
		return nil, errNoToolCall
	}
	return call, s.deps.Gate.RequireStart(ctx, call.Execution.Definition)
}

// readCall reads an execution from State or from the archive. It returns nil unless it is a tool call of the caller.
func (s *Server) readCall(ctx context.Context, id fsm.ExecID) (*Call, error) {
	return s.deps.Engine.Read(ctx, id, func(identity fsm.ToolCall) bool {
		return identity.Caller == s.identifyCall(ctx, identity.Token, nil).Caller
	})
}

// cancelCall cancels the call that a handle names, unless it has ended, and returns its new state.
func (s *Server) cancelCall(ctx context.Context, handle string) (*Call, error) {
	call, err := s.findCall(ctx, handle)
	if err != nil || call.status().Terminal() {
		return call, err
	}
	body := &fsm.CancelExecution{Exec: call.ID, Tool: call.Execution.Definition, Reason: "the MCP client canceled the call"}
	if err := s.deps.Engine.Cancel(ctx, body); err != nil {
		return nil, err
	}
	return s.findCall(ctx, handle)
}

func (c *Call) status() fsm.Status { return fsm.Status(c.Execution.Status) }

// handle returns the task id. It includes the token, because execution ids can be guessed.
func (c *Call) handle() string { return c.ID.String() + "." + c.Identity.Token }

// task describes the call as a task. A failed execution is a completed task, because MCP reserves the status
// "failed" for protocol errors.
func (c *Call) task(resultType string) *taskResult {
	t := &taskResult{TaskID: c.handle(), Status: "working", CreatedAt: c.Execution.Created.AsTime(), LastUpdatedAt: c.Execution.Updated.AsTime(), PollIntervalMs: taskPollMillis}
	t.ResultType, t.Meta = resultType, mcp.Meta{mcpmeta.ExecutionID: c.ID.String()}
	switch {
	case c.status() == fsm.Terminated:
		t.Status, t.StatusMessage = "cancelled", c.Execution.Reason
	case c.status().Terminal():
		res := c.result()
		t.Status, t.Result = "completed", &taskOutcome{taskAck{mcp.ResultBase{Meta: res.Meta}, "complete"}, res.Content, res.StructuredContent, res.IsError}
	case c.Execution.Stalled, c.status() == fsm.Paused:
		t.StatusMessage = "the execution is paused or stalled, and needs an operator"
	}
	return t
}
