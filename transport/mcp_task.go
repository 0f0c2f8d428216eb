package transport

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
	"github.com/pawlhq/pawl/fsm/access"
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

// toolCall is the execution of a tool, as of one read.
type toolCall struct {
	id       fsm.ExecID
	identity fsm.ToolCall
	wrapped  bool // an SDK has encoded the output
	x        *apiv1.Execution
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
func (m *mcpServer) addTaskMethods(server *mcp.Server) {
	for method, find := range map[string]func(context.Context, string) (*toolCall, error){
		"tasks/get": m.findCall, "tasks/update": m.findCall, "tasks/cancel": m.cancelCall,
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
func (m *mcpServer) findCall(ctx context.Context, handle string) (*toolCall, error) {
	execution, token, _ := strings.Cut(handle, ".")
	id, err := execID("handle", execution)
	if err != nil {
		return nil, errNoToolCall
	}
	call, err := m.readCall(ctx, id)
	if err != nil {
		return nil, err
	}
	if call == nil || subtle.ConstantTimeCompare([]byte(token), []byte(call.identity.Token)) != 1 {
		return nil, errNoToolCall
	}
	return call, m.s.gate.require(ctx, access.ExecutionStart, call.x.Definition)
}

// readCall reads an execution from State or from the archive. It returns nil unless it is a tool call of the caller.
func (m *mcpServer) readCall(ctx context.Context, id fsm.ExecID) (_ *toolCall, err error) {
	defer fsm.CatchLost(&err)
	v, err := m.view(ctx)
	if err == nil {
		v, err = v.With(id, m.s.meteredPast(ctx, v))
	}
	if err != nil {
		return nil, err
	}
	identity, ok := v.ToolCall(id)
	if !ok || identity.Caller != identifyCall(ctx, identity.Token, nil).Caller {
		return nil, nil
	}
	if err := reserve(ctx, v.ExecutionSize(id, false)); err != nil {
		return nil, err
	}
	info, _ := v.Execution(id)
	return &toolCall{id: id, identity: identity, wrapped: info.Function || info.RequestFunction != "", x: execution(&info)}, info.OutputError()
}

// cancelCall cancels the call that a handle names, unless it has ended, and returns its new state.
func (m *mcpServer) cancelCall(ctx context.Context, handle string) (*toolCall, error) {
	call, err := m.findCall(ctx, handle)
	if err != nil || call.status().Terminal() {
		return call, err
	}
	proposing, cancel := context.WithTimeout(ctx, defaultDeadline)
	defer cancel()
	body := &fsm.CancelExecution{Exec: call.id, Tool: call.x.Definition, Reason: "the MCP client canceled the call"}
	if _, err := m.s.propose(proposing, byREST, proposal{body: body}); err != nil {
		return nil, err
	}
	return m.findCall(ctx, handle)
}

func (c *toolCall) status() fsm.Status { return fsm.Status(c.x.Status) }

// handle returns the task id. It includes the token, because execution ids can be guessed.
func (c *toolCall) handle() string { return c.id.String() + "." + c.identity.Token }

// task describes the call as a task. A failed execution is a completed task, because MCP reserves the status
// "failed" for protocol errors.
func (c *toolCall) task(resultType string) *taskResult {
	t := &taskResult{TaskID: c.handle(), Status: "working", CreatedAt: c.x.Created.AsTime(), LastUpdatedAt: c.x.Updated.AsTime(), PollIntervalMs: taskPollMillis}
	t.ResultType, t.Meta = resultType, mcp.Meta{executionMetaKey: c.id.String()}
	switch {
	case c.status() == fsm.Terminated:
		t.Status, t.StatusMessage = "cancelled", c.x.Reason
	case c.status().Terminal():
		res := c.result()
		t.Status, t.Result = "completed", &taskOutcome{taskAck{mcp.ResultBase{Meta: res.Meta}, "complete"}, res.Content, res.StructuredContent, res.IsError}
	case c.x.Stalled, c.status() == fsm.Paused:
		t.StatusMessage = "the execution is paused or stalled, and needs an operator"
	}
	return t
}
