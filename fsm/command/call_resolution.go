package command

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/advice"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// ResolveCall applies an operator's decision to one call of a forward-only execution.
type ResolveCall struct {
	Exec types.ExecID
	// Exactly one of Ref and Serial identifies the call. A call of an earlier round has only the serial of its first attempt.
	Ref    string
	Serial uint32
	Action Resolution
	Result []byte // a JSON object, for ResolveResult
	Error  string // for ResolveError; if it is empty, the call fails with its last error
	// Confirmed is required for ResolveNotHappened if the step has completed.
	Confirmed bool
}

// StallsHaveExits is the State version from which an operator can end a running attempt, and record that a waiting or a
// completed step has had no effect. Steps can then be read-only, and default retries end before providers forget their keys.
const StallsHaveExits = Version20

var featureStallExits = &Feature{StallsHaveExits, "this action is unavailable until all nodes are upgraded"}

func (c *ResolveCall) feature() *Feature {
	if c.Confirmed || c.Action == ResolveAbandon {
		return featureStallExits
	}
	return FeatureForwardOnly
}

func (c *ResolveCall) payloads() payloadRefs { return payloadRefs{first: &c.Result} }

func (c *ResolveCall) fields(f *store.Codec) {
	ExecIDField(f, 1, &c.Exec)
	store.Str(f, 2, &c.Ref)
	store.Num(f, 3, &c.Serial)
	store.Num(f, 4, &c.Action)
	f.Bytes(5, &c.Result)
	store.Str(f, 6, &c.Error)
	f.Flag(7, &c.Confirmed)
}

func (c *ResolveCall) validate() *Rejection {
	switch {
	case c.Action < ResolveResult || c.Action > ResolveAbandon:
		return BadField("action", "must be RESULT, ERROR, AGAIN, HAPPENED, NOT_HAPPENED, NEW_WORK or ABANDON")
	case (c.Ref == "") == (c.Serial == 0):
		return BadField("call", "must be the reference name of a call, or the id of one of its tasks")
	case (c.Action == ResolveResult) != (len(c.Result) > 0):
		return BadField("result", "must be a JSON object for the action RESULT, and empty for any other action")
	case c.Action != ResolveError && c.Error != "":
		return BadField("error", "is allowed only for the action ERROR")
	case c.Action != ResolveNotHappened && c.Confirmed:
		return BadField("confirmed", "is allowed only for the action NOT_HAPPENED")
	case len(c.Error) > MaxReason:
		return RejectTooLarge("error", len(c.Error), MaxReason)
	}
	return FirstRejection(CheckName("call", c.Ref, false), checkObject("result", c.Result), checkText("error", c.Error))
}

// Resolution is an operator's decision about a call. The numbers are stored, and equal those of the API.
type Resolution uint8

// The values of Resolution.
const (
	ResolveResult      Resolution = 1 + iota // complete a waiting call without running it
	ResolveError                             // fail a waiting call
	ResolveAgain                             // run a waiting call now, with its idempotency key
	ResolveHappened                          // a call that the code has left behind has had its effect
	ResolveNotHappened                       // a call has had no effect
	ResolveNewWork                           // run a call although an equal call of an earlier round has had its effect
	ResolveAbandon                           // end a running attempt as if its worker were lost
)

// Flag returns the flag of `pawl execution resolve` for a valid action, with the placeholder of its value.
func (a Resolution) Flag() string {
	return [...]string{"", "--result JSON", "--error MESSAGE", "--again", "--happened", "--not-happened", "--new-work", "--abandon"}[a]
}

// Advice returns the command that applies a valid action to a call.
func (a Resolution) Advice(call types.TaskID) advice.Command {
	c := advice.To("execution resolve", call.Exec.String()).With("call", call.String())
	name, placeholder, takesValue := strings.Cut(strings.TrimPrefix(a.Flag(), "--"), " ")
	if takesValue {
		return c.WithPlaceholder(name, placeholder)
	}
	return c.WithSwitch(name)
}

// Operation returns the name of a valid action in interventions.
func (a Resolution) Operation() string {
	return [...]string{"", "resolve_result", "resolve_error", "resolve_again", "resolve_happened", "resolve_not_happened", "resolve_new_work", "resolve_abandon"}[a]
}
