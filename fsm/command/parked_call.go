package command

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// ResolveParked resumes, fails or completes the parked calls that match all of its filters. Result.Version is their
// number. A large selection is resolved in the background, and further such commands are Busy until then.
type ResolveParked struct {
	Action           ParkedAction
	Step, Definition string
	Exec             types.ExecID
	Ref              string
	Result           []byte // a JSON object, for CompleteParked
	Reason           string
	// NewWork makes ResumeParked select the possible repeats instead of the other calls.
	NewWork bool
	// SameAs replaces Result for a possible repeat. It is the reference name of the call whose outcome it gets.
	SameAs string
}

// NamedCall returns the reference name of the only selected call, or "".
func (c *ResolveParked) NamedCall() string {
	if c.Ref == AllParkedCalls {
		return ""
	}
	return c.Ref
}

func (c *ResolveParked) payloads() payloadRefs { return payloadRefs{first: &c.Result} }
func (c *ResolveParked) auditAction() string   { return Join("task.", c.Action.Operation()) }

func (c *ResolveParked) auditTarget() string {
	var filters []string
	if !c.Exec.IsZero() {
		filters = append(filters, c.Exec.String())
	}
	for _, f := range [...][2]string{{"definition ", c.Definition}, {"step ", c.Step}, {"call ", c.Ref}, {"same as ", c.SameAs}} {
		if f[1] != "" {
			filters = append(filters, Join(f[:]...))
		}
	}
	if c.NewWork {
		filters = append(filters, "as new work")
	}
	return strings.Join(filters, " ")
}

func (c *ResolveParked) fields(f *store.Codec) {
	store.Num(f, 1, &c.Action)
	store.Str(f, 2, &c.Step)
	store.Str(f, 3, &c.Definition)
	ExecIDField(f, 4, &c.Exec)
	store.Str(f, 5, &c.Ref)
	f.Bytes(6, &c.Result)
	store.Str(f, 7, &c.Reason)
	f.Flag(8, &c.NewWork)
	store.Str(f, 9, &c.SameAs)
}

func (c *ResolveParked) validate() *Rejection {
	switch {
	case c.Action < ResumeParked || c.Action > CompleteParked:
		return BadField("action", "must be RESUME, FAIL or COMPLETE")
	case c.NamedCall() != "" && c.Exec.IsZero():
		return BadField("ref", "requires an execution id")
	case c.Step == "" && c.Exec.IsZero():
		return BadField("step", "a step or an execution id is required")
	case c.Action != CompleteParked && len(c.Result) > 0:
		return BadField("result", "is allowed only for the action COMPLETE")
	case c.Action == CompleteParked && len(c.Result) == 0 && c.SameAs == "":
		return BadField("result", "is required for the action COMPLETE, and must be a JSON object")
	case c.Action == CompleteParked && c.Ref == AllParkedCalls && c.Step == "":
		return BadField("step", "is required to give several calls the same result")
	}
	return FirstRejection(CheckName("step", c.Step, false), CheckName("definition", c.Definition, false), CheckName("ref", c.Ref, false),
		checkObject("result", c.Result), checkText("reason", c.Reason), c.validateDecision())
}

func (c *ResolveParked) validateDecision() *Rejection {
	switch {
	case c.NewWork && (c.Action != ResumeParked || c.Exec.IsZero()):
		return BadField("new_work", "requires the action RESUME and an execution id")
	case c.SameAs != "" && (c.Action != CompleteParked || c.NamedCall() == ""):
		return BadField("same_as", "requires the action COMPLETE and the reference name of one call")
	case c.SameAs != "" && len(c.Result) > 0:
		return BadField("same_as", "cannot be combined with a result")
	}
	return CheckName("same_as", c.SameAs, false)
}

// AllParkedCalls is the value of ResolveParked.Ref that allows one result for several calls.
const AllParkedCalls = "*"

// ParkedAction is an operator's decision about a parked call. The numbers are stored.
type ParkedAction uint8

// The values of ParkedAction.
const (
	ResumeParked   ParkedAction = 1 + iota // run the call again, with its idempotency key and all its retries
	FailParked                             // deliver the call's last error to its function
	CompleteParked                         // complete the call with a supplied result
)

// Operation returns the name of the action in interventions and audit records.
func (a ParkedAction) Operation() string {
	switch a {
	case FailParked:
		return "fail_parked"
	case CompleteParked:
		return "complete_parked"
	}
	return "resume_parked"
}
