package fsm

import "github.com/pawlhq/pawl/fsm/store"

// ToolCall identifies the MCP call that has started an execution. The API boundary creates and compares its fields.
type ToolCall struct {
	// Token is the random part of the task id. It grants nothing without the caller's credential.
	Token string
	// Caller and Arguments are digests. A repeated call must match Caller, and either Arguments or View.SentWith.
	Caller, Arguments string
}

func (c *ToolCall) fields(f *store.Codec) {
	store.Str(f, 1, &c.Token)
	store.Str(f, 2, &c.Caller)
	store.Str(f, 3, &c.Arguments)
}

func (c *ToolCall) validate() *Rejection {
	if c == nil {
		return nil
	}
	return first(checkName("tool.token", c.Token, true), checkName("tool.caller", c.Caller, true), checkName("tool.arguments", c.Arguments, true))
}

// ToolCall returns the call that has started an execution, and false if the execution is not that of a tool call.
func (v View) ToolCall(id ExecID) (ToolCall, bool) {
	if e, ok := stateOf(v).find(id); ok && e.links != nil && e.links.toolCall != nil {
		return *e.links.toolCall, true
	}
	return ToolCall{}, false
}

func (s *State) setToolCall(e *execution, c *ToolCall) {
	if c != nil {
		s.link(e, func(l *links) { l.toolCall = new(*c) })
	}
}

// isCallOfTool reports whether an MCP call of the named definition has started e.
func (s *State) isCallOfTool(e *execution, definition string) bool {
	return e.links != nil && e.links.toolCall != nil && s.planOf(e).Name == definition
}
