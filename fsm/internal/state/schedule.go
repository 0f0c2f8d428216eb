package state

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Schedule is a registered schedule. Its lists are never changed in place.
type Schedule struct {
	store.Meta
	Source           Data
	Parsed           *def.Schedule
	Created, Updated types.Millis
	Paused           bool
	Reason           string       // why it is paused
	Revision         uint64       // grows with everything that a plan must not miss
	Planned          types.Millis // times up to here are in Next, have passed, or are not made up for
	Over             bool         // no time comes after Planned
	Next             []command.Occurrence
	Due              DueKey             // armed for the first of them
	Buffered         command.Occurrence // waits for the end of Last, At is 0 when none does
	Last             types.ExecID       // started by the last time that came, or awaited by Buffered
	running          []types.ExecID     // runs that may not have ended; see OpenRuns
	Runs             []ScheduleRun
	Missed           command.Missed
}

// Key returns the schedule's name.
func (x *Schedule) Key() string { return x.Parsed.Name }

// Fields encodes or decodes the schedule. Decoding parses its source.
func (x *Schedule) Fields(f *store.Codec) {
	DataField(f, 1, &x.Source)
	store.Signed(f, 2, &x.Created)
	store.Signed(f, 3, &x.Updated)
	f.Flag(4, &x.Paused)
	store.Str(f, 5, &x.Reason)
	store.Num(f, 6, &x.Revision)
	store.Signed(f, 7, &x.Planned)
	f.Flag(8, &x.Over)
	store.List(f, 9, &x.Next, (*command.Occurrence).Fields)
	store.Signed(f, 10, &x.Due.At)
	store.Num(f, 11, &x.Due.Tie)
	if f.Reading() || x.Buffered.At != 0 {
		f.Message(12, x.Buffered.Fields)
	}
	command.ExecIDField(f, 13, &x.Last)
	store.List(f, 14, &x.Runs, (*ScheduleRun).fields)
	store.Num(f, 15, &x.Missed.Count)
	store.Signed(f, 16, &x.Missed.Last)
	store.Each(f, 17, &x.running, command.ExecIDField)
	if f.Reading() {
		if x.Parsed, _ = def.ParseSchedule(x.Source.Raw); x.Parsed == nil {
			f.Fail(command.ErrCorrupt)
		}
	}
}

// AwaitKey is a schedule that waits: for the end of an execution, or to be told its next
// times when that is zero.
type AwaitKey struct {
	Exec types.ExecID
	Name string
}

func compareAwait(a, b AwaitKey) int {
	return cmp.Or(a.Exec.Compare(b.Exec), strings.Compare(a.Name, b.Name))
}

func awaitFields(f *store.Codec, k *AwaitKey, _ *None) {
	command.ExecIDField(f, 1, &k.Exec)
	store.Str(f, 2, &k.Name)
}

// ScheduleRun is what became of a time of a schedule.
type ScheduleRun struct {
	ID       types.TaskID // its own, which the execution has in its input
	At       types.Millis // the time of the schedule
	Executed types.Millis
	Cron     string // the expression and its zone
	State    RunState
	Exec     types.ExecID // RunExecuted: what was started
	Reason   string       // why nothing was
	Manual   bool         // it was asked for by command.RunSchedule
}

// RunState says how a run went. Numbers are stored.
type RunState uint8

// The states of runs.
const (
	RunExecuted RunState = 1 + iota
	RunFailed
	RunSkipped // the run before had not ended
)

func (r *ScheduleRun) fields(f *store.Codec) {
	command.TaskIDField(f, 1, &r.ID)
	store.Signed(f, 2, &r.At)
	store.Signed(f, 3, &r.Executed)
	store.Str(f, 4, &r.Cron)
	store.Num(f, 5, &r.State)
	command.ExecIDField(f, 6, &r.Exec)
	store.Str(f, 7, &r.Reason)
	f.Flag(8, &r.Manual)
}

// String returns the name that searches know. A run that was skipped has failed to start
// anything.
func (s RunState) String() string {
	if s == RunExecuted {
		return "EXECUTED"
	}
	return "FAILED"
}

// OverlapSeesAllRuns is the version from which the overlap policy of a schedule considers all of its
// running executions: manual runs, retried runs, and runs from before a change of the policy. Before, it
// considered only the last scheduled run.
const OverlapSeesAllRuns = command.Version8

// maxTrackedRuns bounds the running executions that a schedule remembers; the oldest is dropped first.
const maxTrackedRuns = 100

// OpenRuns returns the executions of a schedule that have not ended, oldest first.
func (s *State) OpenRuns(x *Schedule) []types.ExecID {
	all := slices.Clone(x.running)
	if !slices.Contains(all, x.Last) {
		all = append(all, x.Last)
	}
	return slices.DeleteFunc(all, func(id types.ExecID) bool {
		e, ok := s.Find(id)
		return !ok || e.Status.Terminal()
	})
}

// TrackRun adds a running execution to a schedule, if that schedule exists.
func (s *State) TrackRun(name string, id types.ExecID) {
	x, ok := s.Schedules.Get(name)
	if !ok || !s.Since(OverlapSeesAllRuns) {
		return
	}
	open := s.OpenRuns(x)
	if !slices.Contains(open, id) {
		open = append(open, id)
	}
	s.Schedules.Mut(x).running = open[max(0, len(open)-maxTrackedRuns):]
}

// DeferredRuns are the runs of a schedule that wait for the lookup of its key, oldest first.
type DeferredRuns struct {
	Key  StartKey
	Runs []command.Occurrence
}

func deferredRunsFields(f *store.Codec, name *string, d *DeferredRuns) {
	store.Str(f, 1, name)
	f.Message(2, d.Key.fields)
	store.List(f, 3, &d.Runs, (*command.Occurrence).Fields)
}

func zoneFields(f *store.Codec, name *string, z *command.ZoneRules) {
	z.Fields(f)
	if f.Reading() {
		*name = z.Name
	}
}

// DeclaredTrigger is the newest declaration of a trigger.
type DeclaredTrigger struct {
	Source Data
	// Foreign means that an operator's document had the name first, and has never matched the declaration.
	Foreign bool
	// Removed means that the code no longer declares the trigger. The row protects an operator's change, because a
	// rollback or a restarted worker may declare the trigger again.
	Removed bool
	Domain  string // of the worker that has declared it
	// Undeclared means that the most recent worker of a named application lacked the trigger, which is still in effect.
	Undeclared bool
}

// TriggerKey identifies a trigger that a function declares.
type TriggerKey struct {
	Function, Name string
	Kind           command.TriggerKinds
}

// DocumentName returns the name of the trigger's schedule or event handler.
func (k TriggerKey) DocumentName() string { return command.Join(k.Function, ".", k.Name) }

func compareTrigger(a, b TriggerKey) int {
	return cmp.Or(cmp.Compare(a.Function, b.Function), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Kind, b.Kind))
}

func triggerFields(f *store.Codec, k *TriggerKey, t *DeclaredTrigger) {
	store.Str(f, 1, &k.Function)
	store.Str(f, 2, &k.Name)
	store.Num(f, 3, &k.Kind)
	DataField(f, 4, &t.Source)
	f.Flag(5, &t.Foreign)
	f.Flag(6, &t.Removed)
	store.Str(f, 160, &t.Domain)
	f.Flag(161, &t.Undeclared)
}

// TriggerState compares the schedule or event handler of a trigger with its declaration.
type TriggerState uint8

// The states of a trigger. An operator has caused all but the first.
const (
	TriggerActive TriggerState = 1 + iota
	TriggerEdited
	TriggerPaused // and not edited
	TriggerDeleted
)

// TriggerState compares the schedule or event handler of a trigger with its declaration t.
func (s *State) TriggerState(k TriggerKey, t DeclaredTrigger) TriggerState {
	var document []byte
	paused := false
	if k.Kind == command.EventTrigger {
		x, _ := s.Receivers.Get(ReceiverKey{List: ReceiveHandler, Name: k.DocumentName()})
		document = x.Source.Raw
	} else if x, ok := s.Schedules.Get(k.DocumentName()); ok {
		document, paused = x.Source.Raw, x.Paused
	}
	switch {
	case document == nil:
		return TriggerDeleted
	case !s.SameDocument(k.Kind.Shape(), document, t.Source.Raw):
		return TriggerEdited
	case paused:
		return TriggerPaused
	}
	return TriggerActive
}
