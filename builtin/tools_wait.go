package builtin

import (
	"context"
	"encoding/json"
	"net/url"
	"time"

	"github.com/pawlhq/pawl/builtin/mcp"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/internal/mcpmeta"
)

// A Pawl server returns a handle for a call that is still running. CALL_MCP_TOOL stores the handle in its output and
// polls for the result, so it needs no worker slot while it waits.

// maxToolPollSeconds limits the interval between polls, which grows with the age of the task.
const maxToolPollSeconds = 60

// pendingCall is returned instead of the result of a call that is still running.
type pendingCall struct{ handle string }

func (*pendingCall) Error() string { return "the tool is still running" }

// progress returns the report that schedules the next poll.
func (p *pendingCall) progress(v fsm.View, l fsm.Leased) *fsm.ProgressTask {
	ageSeconds := (v.Time() - l.Scheduled) / 1000
	return &fsm.ProgressTask{Task: l.Task, Lease: l.Lease, Output: object(map[string]any{def.ToolHandleOutput: p.handle}),
		CallbackSeconds: int32(min(max(ageSeconds/20, 1), maxToolPollSeconds))}
}

// waitWarning implements Kind.Log. It warns once, when a task begins to wait for a tool.
func (t *tools) waitWarning(l fsm.Leased, answer fsm.Body) string {
	progress, ok := answer.(*fsm.ProgressTask)
	if !ok || readFields(progress.Output).text(def.ToolHandleOutput) == "" {
		return ""
	}
	if v, _ := t.views.Stale(); storedHandle(v, l.Task) != "" {
		return ""
	}
	return def.ToolWaitWarning
}

// storedHandle returns the handle that a task waits for, or "".
func storedHandle(v fsm.View, id fsm.TaskID) string {
	task, _ := v.Task(id)
	return readFields(task.Output).text(def.ToolHandleOutput)
}

// callOrPoll calls a tool, or asks for the result of the call that the task has already made. With returnHandle, the
// handle of a slow tool is the result.
func callOrPoll(ctx context.Context, c *mcp.Client, v fsm.View, l fsm.Leased, tool string, arguments json.RawMessage, returnHandle bool) (json.RawMessage, error) {
	u, err := url.Parse(c.Request.URL)
	if err != nil {
		return nil, &setback{why: "the server's URL is invalid", final: true}
	}
	query := u.Query()
	wait, err := time.ParseDuration(query.Get("wait"))
	wantsHandle := returnHandle || err == nil && wait == 0 || tool == def.ResultTool || tool == def.CancelTool

	if handle := storedHandle(v, l.Task); handle != "" {
		query.Set("wait", "0")
		u.RawQuery = query.Encode()
		c.Request.URL, tool, arguments = u.String(), def.ResultTool, object(map[string]any{"handle": handle})
	} else if !l.Key.First.IsZero() {
		c.Meta = map[string]any{mcpmeta.IdempotencyKey: l.Key.String()}
	}
	result, err := c.Call(ctx, tool, arguments)
	if handle := readFields(result).within("_meta").text(mcpmeta.Handle); handle != "" && !wantsHandle {
		return nil, &pendingCall{handle}
	}
	return result, err
}
