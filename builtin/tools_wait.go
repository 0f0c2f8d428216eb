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

// handleOutput is the member of the task's output that holds the handle.
const handleOutput = "pawlHandle"

// maxToolPollSeconds limits the interval between polls, which grows with the age of the task.
const maxToolPollSeconds = 60

// pendingCall is returned instead of the result of a call that is still running.
type pendingCall struct{ handle string }

func (*pendingCall) Error() string { return "the tool is still running" }

// progress returns the report that schedules the next poll.
func (p *pendingCall) progress(v fsm.View, l fsm.Leased) *fsm.ProgressTask {
	ageSeconds := (v.Time() - l.Scheduled) / 1000
	return &fsm.ProgressTask{Task: l.Task, Lease: l.Lease, Output: object(map[string]any{handleOutput: p.handle}),
		CallbackSeconds: int32(min(max(ageSeconds/20, 1), maxToolPollSeconds))}
}

// callOrPoll calls a tool, or asks for the result of the call that the task has already made.
func callOrPoll(ctx context.Context, c *mcp.Client, v fsm.View, l fsm.Leased, tool string, arguments json.RawMessage) (json.RawMessage, error) {
	u, err := url.Parse(c.Request.URL)
	if err != nil {
		return nil, &setback{why: "the server's URL is invalid", final: true}
	}
	query := u.Query()
	wait, err := time.ParseDuration(query.Get("wait"))
	wantsHandle := err == nil && wait == 0 || tool == def.ResultTool || tool == def.CancelTool

	task, _ := v.Task(l.Task)
	if handle := readFields(task.Output).text(handleOutput); handle != "" {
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
