package fsm

import (
	"bytes"

	"github.com/pawlhq/pawl/fsm/expr"
)

// carried gives the one payload of a start or a report, and its field; nothing for other commands.
func carried(b Body) (field string, payload []byte) {
	switch c := b.(type) {
	case *StartExecution:
		return "input", c.Input
	case *CompleteTask:
		return "output", c.Output
	case *FailTask:
		return "output", c.Output
	case *ProgressTask:
		return "output", c.Output
	case *UpdateTask:
		return "output", c.Output
	}
	return "", nil
}

// withPayloads gives a body with its payloads, which are data and no templates, as change
// makes them. It is b itself when nothing changes.
func withPayloads(b Body, change func([]byte) []byte) Body {
	changed := false
	to := func(p *[]byte) {
		if now := change(*p); !bytes.Equal(now, *p) {
			*p, changed = now, true
		}
	}
	var out Body
	switch c := b.(type) {
	case *StartExecution:
		d := *c
		to(&d.Input)
		out = &d
	case *CompleteTask:
		d := *c
		to(&d.Output)
		out = &d
	case *FailTask:
		d := *c
		to(&d.Output)
		out = &d
	case *ProgressTask:
		d := *c
		to(&d.Output)
		out = &d
	case *UpdateTask:
		d := *c
		to(&d.Output)
		out = &d
	case *AdvanceFunction:
		d := c.clone()
		d.payloads(to)
		out = d
	case *Signal:
		d := *c
		to(&d.Output)
		out = &d
	default:
		out = verbWithPayloads(b, to)
	}
	if !changed {
		return b
	}
	return out
}

func verbWithPayloads(b Body, to func(*[]byte)) Body {
	switch c := b.(type) {
	case *RerunExecution:
		d := *c
		to(&d.TaskInput)
		to(&d.WorkflowInput)
		return &d
	case *SkipTask:
		d := *c
		to(&d.Input)
		to(&d.Output)
		return &d
	case *JumpTo:
		d := *c
		to(&d.Input)
		return &d
	case *SetVariables:
		d := *c
		to(&d.Variables)
		return &d
	case *UpgradeExecution:
		d := *c
		to(&d.Input)
		to(&d.Output)
		return &d
	case *Bulk:
		d := *c
		to(&d.Input)
		to(&d.Output)
		return &d
	case *PushMessage:
		d := *c
		to(&d.Message)
		return &d
	case *PublishEvent:
		d := *c
		to(&d.Payload)
		return &d
	}
	return b
}

// kept is a payload in the form in which State has it: one for all spellings of its texts,
// in which no data can look like what a definition says. What is no JSON stays as it is.
func kept(b []byte) []byte {
	if len(b) == 0 || expr.Check(b) != nil {
		return b
	}
	return expr.Keep(b)
}

// alike is what all spellings of a payload have in common.
func alike(b []byte) []byte {
	if len(b) == 0 || expr.Check(b) != nil {
		return b
	}
	return expr.AppendAlike(make([]byte, 0, len(b)), b)
}

// read is JSON that an execution is shown of another one: the names of secrets in it are text.
func (s *State) read(b []byte) []byte {
	if !s.since(Version2) { // version 1 filled them in for whoever was given them
		return b
	}
	return expr.Normal(b)
}

// taken is the body of a command as State takes it.
func (s *State) taken(b Body) Body {
	if !s.since(Version2) { // version 1 kept payloads as they were spelled
		return b
	}
	if _, p := carried(b); len(p) > 0 && bytes.Equal(expr.Keep(p), p) { // which validate has checked
		return b
	}
	if c, ok := b.(*AdvanceFunction); ok {
		canonical := true
		c.payloads(func(p *[]byte) { canonical = canonical && (len(*p) == 0 || bytes.Equal(expr.Keep(*p), *p)) })
		if canonical {
			return b
		}
	}
	return withPayloads(b, kept)
}

// unfolded gives a message with every text that holds a document replaced by that.
func (s *State) unfolded(payload []byte) []byte {
	if !s.since(Version2) { // version 1 kept such documents as they were spelled
		return expr.Expand(payload)
	}
	return expr.ExpandKept(payload)
}
