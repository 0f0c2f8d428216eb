package command

import "github.com/pawlhq/pawl/fsm/types"

// Result is the answer to one command.
type Result struct {
	Exec     types.ExecID // execution made or touched
	Task     types.TaskID // task touched; PushMessage: the message, whose id has the form of a task's
	Version  int32        // version of a definition that was registered; StartExecution: see view.StartWarning
	Repeated bool         // the call had been answered before: Index is that of the first answer
	Ignored  bool         // a late report that changed nothing, answered with success
	// Mismatch is set for a start, a signal or a callback that repeats a key with another body; see Refusal.
	Mismatch BodyMismatch `json:",omitempty"`
	Index    uint64       // index at which the answer became true
	// Items answers each execution of a Bulk, in the order of its ids, and each item of an ExtendLeases
	// that has several.
	Items []BulkItem
	// Advance is the response to an AdvanceFunction.
	Advance *Advanced
	// Notices answers the items of an ExtendLeases, up to the last one that has a notice.
	Notices []LeaseNotice
	// Plan is the plan of a retry, rerun, restart or upgrade, from Repairs on.
	Plan *types.RepairPlan `json:",omitempty"`
	// Rejection says why the command was refused; nil when it was done.
	Rejection *Rejection
}

// Notice returns the notice for an item of an ExtendLeases.
func (r *Result) Notice(item int) LeaseNotice {
	if item < len(r.Notices) {
		return r.Notices[item]
	}
	return LeaseNotice{}
}

// Refusal returns the error for the sender of a refused repeat, or nil.
func (r *Result) Refusal() *Rejection {
	if r.Mismatch != MismatchRefused {
		return nil
	}
	rej := Reject(AlreadyExists, "this key was already used with another input, by execution ", r.Exec.String(),
		"; repeat the original input to get its outcome, or use a new key for new work")
	rej.Exec = r.Exec
	return rej
}

// BodyMismatch is the outcome of a repeat with another body, or 0 for any other message. The numbers are stored.
type BodyMismatch uint8

// The values of BodyMismatch.
const (
	MismatchIgnored BodyMismatch = 1 + iota // the sender gets the outcome of the first message
	MismatchRefused                         // the sender gets an error
)
