package state

import (
	"encoding/binary"
	"encoding/hex"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/types"
)

// Applied is what one entry did. It is read only, and the same on every node.
type Applied struct {
	Results []command.Result // one for each command, in order
	Events  []command.Event
	Grants  []command.Leased
	Ends    []End // of the executions that have ended, those whose output is at hand
	// CallResults has the new journal entries of leased functions, except those that their workers reported themselves.
	CallResults []CallResult
	// Hints has the leases whose hints have changed. It may include those of rejected commands.
	Hints    []LeaseHint
	Unused   []command.Offer
	Spent    int                  // of MaxEntrySteps, by the commands
	Worked   int                  // of Entry.Work, by timers and the agenda
	Produced int                  // bytes of payloads that templates have produced
	Expired  int                  // leases whose workers were silent for too long
	Members  bool                 // the members of the cluster have changed
	Ready    []command.QueueReady // queues whose number of ready tasks changed
	Permits  []command.LimitFree  // limits whose free permits changed
	NextDue  types.Millis         // earliest timer; 0 when there is none
	// DueHints lists queues of the delayed tasks that come due next, at most MaxReach.
	DueHints []command.Queue
	More     bool // due timers or agenda are left: an entry with Work should follow at once
	// Defined lists definitions that were registered or removed, for hints at start.
	Defined []command.DefinitionHint
	// Noted says that sinks are to be told of something, or no longer.
	Noted bool
	// SchemaChecks says that View.SchemaChecks may have something new.
	SchemaChecks bool
	// Unplanned says that a schedule has begun to ask for its next times, or does so again.
	Unplanned bool
	Begun     *command.TermBegun // set when the entry opened a term
	// Outage is set if the entry recorded an outage.
	Outage *OutageReport
	// GraceEnd is the end of the last grace period, or 0 if no task was leased during the latest outage.
	GraceEnd types.Millis
	// Left has the executions that left State with the entry, to be kept from now on. Of those in
	// Back, what was kept before holds no more: they are in State again, or deleted.
	Left []*Left
	Back []types.ExecID
	// NewSegment says that the entry began a segment of the manifest.
	NewSegment bool
	// KeysPending says that View.PendingKeys has something to look up.
	KeysPending bool
	// AccessChanged says that View.AccessRules may have changed.
	AccessChanged bool
	// BuildsChanged says that a build may have been registered, promoted or deleted, or may have another waker.
	BuildsChanged bool `json:",omitempty"`
	// Audited says that the audit log may have new records.
	Audited bool
	// Spans are the entry's spans in the order of their numbers. The last one has the number TracingStatus.Made.
	Spans []Span
}

// Behind reports whether the entry had more to do in the background than it could.
func (a *Applied) Behind() bool { return a.More && a.Worked > 0 }

// End is how an execution has ended, so that who waits for it takes no View.
type End struct {
	Exec   types.ExecID
	Status types.Status
	Reason string
	output Data
	masked []string
}

// Output is that of the execution as readers see it. It is read only.
func (e *End) Output() MaskedJSON { return MaskedBy(e.output.Bytes(), e.masked) }

// Size is the number of bytes of payload that it holds.
func (e *End) Size() int { return e.output.Size() }

// NoteEnd tells of an execution that the entry has ended, unless its output has to be put together,
// or may be in a file.
func (s *State) NoteEnd(e *Execution) {
	if e.EndIndex == s.Index && e.Status.Terminal() && !e.Gone && e.Output.Kind <= DataRaw && e.Output.Size() <= LargePayload {
		s.Out.Ends = append(s.Out.Ends, End{Exec: e.ID, Status: e.Status, Reason: e.Reason, output: e.Output, masked: s.MaskedFields(e)})
	}
}

// LeaseHint replaces Leased.Hints of a task that is already leased.
type LeaseHint struct {
	Task  types.TaskID
	Hints []command.Queue
}

// OutageReport describes the outage that an entry has recorded.
type OutageReport struct {
	Election bool
	Separate bool         // it is not a continuation of the previous outage
	Added    types.Millis // the part of its length that no earlier entry has reported
}

// Batch is one applied entry as the journal hands it out.
type Batch struct {
	Index   uint64
	Term    uint64
	Time    types.Millis
	Took    types.Micros // to apply, on this node; 0 when nobody has measured
	Applied *Applied
}

// Outcome is the answer to a proposal: the machine's Result and where it stands.
type Outcome struct {
	Position Position
	Result   command.Result
}

// Position is a log index as clients see it: opaque, comparable only by the cluster.
type Position struct {
	Incarnation uint8
	Group       uint16
	Index       uint64
}

// String gives the form that ParsePosition reads back; empty for the zero Position.
func (p Position) String() string {
	if p == (Position{}) {
		return ""
	}
	var raw [11]byte
	raw[0] = p.Incarnation
	binary.BigEndian.PutUint16(raw[1:], p.Group)
	binary.BigEndian.PutUint64(raw[3:], p.Index)
	return hex.EncodeToString(raw[:])
}

// ParsePosition reads the form that Position.String writes.
func ParsePosition(s string) (Position, error) {
	if s == "" {
		return Position{}, nil
	}
	var raw [11]byte
	if len(s) != 2*len(raw) {
		return Position{}, command.ErrBadID
	}
	if _, err := hex.Decode(raw[:], []byte(s)); err != nil {
		return Position{}, command.ErrBadID
	}
	return Position{
		Incarnation: raw[0],
		Group:       binary.BigEndian.Uint16(raw[1:]),
		Index:       binary.BigEndian.Uint64(raw[3:]),
	}, nil
}
