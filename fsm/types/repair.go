package types

import "slices"

// RepairAction is the effect of a repair on one call or message. The numbers are those of the API.
type RepairAction uint8

// The actions of a repair.
const (
	RepairKeep         RepairAction = 1 + iota // the call keeps its outcome
	RepairSameKey                              // the call runs again with its idempotency key
	RepairNewKey                               // the call runs again with a new idempotency key
	RepairAfterFailure                         // the call may have handled a failure that is retried
	RepairRedeliver                            // the message is delivered again
	RepairDiscard                              // the message is discarded
)

// RepairPlan describes the effects of a retry, rerun, restart or upgrade. It has no payloads, and is immutable.
type RepairPlan struct {
	Exec    ExecID
	Digest  string
	Summary string
	Notes   []string // the parts of Summary that Groups does not express
	// Warnings has the Notes that describe a risk. They do not set NeedsConfirmation.
	Warnings []string
	// Groups starts with those that need confirmation. Incomplete means that they do not cover all calls.
	Groups     []RepairGroup
	Incomplete bool
	// NeedsConfirmation means that the repair may repeat an effect, or continues past an error handler.
	NeedsConfirmation bool
	// Enforced means that every caller must confirm the plan. Otherwise a script gets only a warning.
	Enforced bool
}

// RepairGroup counts the calls with one name that a repair treats in the same way.
type RepairGroup struct {
	Action            RepairAction
	Name, Definition  string
	NeedsConfirmation bool
	Strict            bool
	Count             uint32
	Calls             []PlannedCall // the first few
}

// PlannedCall identifies a call by its reference name and its newest attempt.
type PlannedCall struct {
	Ref     string
	Task    TaskID
	Outcome PlannedOutcome
}

// PlannedOutcome is the outcome of a call before a repair. The numbers are those of the API, and a message has 0.
type PlannedOutcome uint8

// The values of PlannedOutcome.
const (
	PlannedCompleted PlannedOutcome = 1 + iota
	PlannedFailed
	PlannedUnknown // the call was dispatched, and may have had its effect
	PlannedNotStarted
)

// plannedOverhead is the approximate size of a group or a call in a response, without its names.
const plannedOverhead = 44

// Warning returns the summary if the plan needs confirmation or has Warnings, and otherwise "". p may be nil.
func (p *RepairPlan) Warning() string {
	if p == nil || !p.NeedsConfirmation && len(p.Warnings) == 0 {
		return ""
	}
	return p.Summary
}

// Truncated returns a copy whose groups take at most about size bytes. It omits calls before groups. p may be nil.
func (p *RepairPlan) Truncated(size int) *RepairPlan {
	if p == nil {
		return nil
	}
	q := *p
	for i, g := range p.Groups {
		if size -= plannedOverhead + len(g.Name) + len(g.Definition); size < 0 {
			q.Groups, q.Incomplete = p.Groups[:i], true
			break
		}
	}
	q.Groups = slices.Clone(q.Groups)
	for i, g := range q.Groups {
		q.Groups[i].Calls = nil
		for _, c := range g.Calls {
			if size -= plannedOverhead + len(c.Ref); size >= 0 {
				q.Groups[i].Calls = append(q.Groups[i].Calls, c)
			}
		}
	}
	return &q
}
