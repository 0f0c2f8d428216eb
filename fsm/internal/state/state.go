package state

import (
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/search"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// State is the machine: every execution, task, queue, timer and definition of the
// cluster. One goroutine applies entries; others read Views.
type State struct {
	ClusterTables
	// NamespaceData is that of the current namespace; see Enter and In.
	*NamespaceData
	Scalars
	// Log is the undo log of ClusterTables and of the default namespace.
	Log *store.Log
	// namespaces is ordered by number, and starts with the default namespace. It is never changed in place.
	namespaces []*NamespaceData
	// Callbacks is immutable, and is shared with every View and fork.
	Callbacks *Callbacks

	// Derived look-ups, like those of NamespaceData.
	RequestIDs RequestIndex
	CallPlans  map[CallPlanKey]*def.Plan
	Idle       IdleNamespaces
	// WithSecrets lists the namespaces for which HasSecrets was true after the last entry. It is never changed in place.
	WithSecrets []types.Namespace

	Out     *Applied
	Scratch scratch
	Terms   *search.Terms // room for signatures
	// FunctionMocks is set by AllowFunctionMocks.
	FunctionMocks bool
	// KeyLookups lets the tasks of one entry share a scan of the input for their policy keys. It is nil in a View.
	KeyLookups *expr.MemberCache
	// Fault is set by OnFault.
	Fault func(any)
}

// Scalars are the scalars that all namespaces share. A savepoint keeps a copy.
type Scalars struct {
	Index       uint64
	Now         types.Millis
	Incarnation uint8
	Version     command.Version
	NextRequest uint64
	// NoExpiryBefore protects leases that nobody could extend during an outage before dispatch.GraceIsBounded.
	NoExpiryBefore types.Millis
	// UndatedFieldsSettled replaces Definition.InputFieldsSettled for the declarations of State version 19, which have no time.
	UndatedFieldsSettled types.Millis
	// Raised is the entry that raised State from version 1, 0 when it has never been at that.
	Raised   uint64
	Stay     types.Millis // command.SetStay; 0: as long as is usual
	LastLeft uint64       // entry with which executions left State or came back last
	LeftAt   types.Micros // the last result of dispatch.NextRetentionTime
	// LeftWithKey outdates evidence about any idempotency key from before this index. It is 0 if no
	// execution with a key was archived before command.OneKeyRule, from which ArchiveChanges takes over.
	LeftWithKey uint64
	// EvidenceFrom outdates evidence about any archived execution from before this index.
	EvidenceFrom uint64
	// ValueSecret is random, never changes once it is set, and is never returned to a client; see dispatch.ValueSeed.
	ValueSecret string
	KeyHistory  *KeyHistory // nil until its first event
	// Access is nil until the cluster requires its key.
	Access *AccessSettings
	// Grace is nil until the first outage from dispatch.GraceIsBounded on.
	Grace *GraceState
	// NoShortExpiryBefore is command.MinGrace after the end of the latest outage before dispatch.GraceIsBounded.
	NoShortExpiryBefore types.Millis
	// Tracing is nil until the first command.SetTracing of an incarnation. The counters are those of TracingStatus.
	Tracing              *TracingState
	SpansMade, SpansSent uint64
	ClusterSize          uint8 // the desired number of voters, or 0
}

// ScalarFields encodes or decodes the only row of TableMeta.
func ScalarFields(f *store.Codec, s *Scalars, n *NamespaceScalars) {
	store.Num(f, 1, &s.Index)
	store.Signed(f, 2, &s.Now)
	store.Num(f, 3, &s.Incarnation)
	store.Num(f, 5, &n.NextPlan)
	store.Num(f, 6, &n.NextQueue)
	store.Num(f, 7, &n.NextTie)
	store.Num(f, 8, &n.NextItem)
	store.Signed(f, 9, &s.NoExpiryBefore)
	store.Num(f, 10, &s.NextRequest)
	store.Num(f, 20, &n.OwnSinks)
	store.Num(f, 21, &n.NextMessage)
	if f.Reading() || s.Version > command.Version1 {
		command.VersionField(f, 22, &s.Version)
	}
	store.Num(f, 23, &s.Raised)
	f.Flag(24, &n.SchedulesHeld)
	f.Flag(25, &n.SchedulesFull)
	store.Signed(f, 26, &s.Stay)
	store.Num(f, 27, &s.LastLeft)
	store.Num(f, 28, &s.LeftWithKey)
	store.Signed(f, 29, &s.LeftAt)
	store.Num(f, 30, &s.EvidenceFrom)
	store.Optional(f, 31, &s.Access, (*AccessSettings).fields)
	store.Signed(f, 32, &s.NoShortExpiryBefore)
	store.Num(f, 33, &n.ScopeRevision)
	store.Optional(f, 34, &n.OpenSweep, (*OpenSweep).fields)
	store.Num(f, 35, &s.ClusterSize)
	store.Optional(f, 36, &s.Tracing, (*TracingState).fields)
	store.Num(f, 37, &s.SpansMade)
	store.Num(f, 38, &s.SpansSent)
	store.Str(f, 50, &s.ValueSecret)
	f.Flag(51, &n.DispatchPaused)
	store.Optional(f, 113, &n.ParkedResolution, (*ParkedResolution).fields)
	store.Optional(f, 120, &s.KeyHistory, (*KeyHistory).fields)
	store.Optional(f, 130, &s.Grace, (*GraceState).fields)
	store.Signed(f, 131, &n.TimeLimitsHeldUntil)
	store.Str(f, 132, &n.DeletedQueues)
	store.Num(f, 133, &n.LastArchived)
	store.Signed(f, 140, &s.UndatedFieldsSettled)
}

// scratch is what one entry needs while it is applied. It is empty between entries.
type scratch struct {
	Executions uint32 // made by this entry, for ids
	Leases     uint32
	Elapsed    types.Millis // since the previous entry
	Offers     int          // not yet looked at
	Offered    types.TaskID // looked at by an offer
	Skips      int          // tasks of ended executions passed over by offers
	Retags     int          // of subqueues, by the current offer
	Produced   int          // bytes that templates have produced
	SharedData bool         // a command.Bulk is applying the same data to several executions
	ExtraRows  int          // read by analyses of effects; see MaxExtraRows
	// PlanRows counts the rows that the plans of this entry have read; see repair.MaxEntryPlanRows.
	PlanRows int
	JobBytes int // in the inputs of jobs that were leased
	Work     int // units of background work left
	Left     int // units that commands may still spend
	Steps    int // of them or of Work: what the item at hand may still spend
	Soon     []Item
	Answers  answerList
	Events   []command.Event // room for those of Applied, as the next
	Ends     []End
	Spans    []Span
	Run      Run
	changes  []*Change // the free list of ApplyChange
	Eval     []byte
	DryRun   bool          // the command runs on a copy, and has no proof
	Proof    command.Proof // this and the next are of the command at hand
	Outside  command.Outside
	Fetched  bool // what the step at hand names has been looked for outside of State
	// Committing is set while a method delivers a committed call, which a full inbox or a limit must not reject.
	Committing bool
	// Holders is the evidence about idempotency keys that came with the command at hand, as of HoldersAt.
	Holders   []command.KeyHolder
	HoldersAt uint64
	// Unsearched is the key that flow.HolderOfKey last had no evidence for.
	Unsearched StartKey
	// Principal is the sender of the current command, and Intervened says that the command was an intervention.
	Principal  string
	Intervened bool
	// QueuePatterns is command.Stamp.Queues of the current command.
	QueuePatterns []string
	// Caller is the trace context of the current command or message, or nil.
	Caller *command.SpanContext
}

// Since reports whether State is at v or above, so that what came with v holds.
func (s *State) Since(v command.Version) bool { return s.Version >= v }

// Emit adds an event of the current namespace to the output of the current entry.
func (s *State) Emit(e command.Event) {
	e.Namespace = s.Namespace
	s.Out.Events = append(s.Out.Events, e)
}

// Snapshot returns the immutable copy of s that a View reads.
func (s *State) Snapshot() *State {
	v := &State{Scalars: s.Scalars, Callbacks: s.Callbacks, namespaces: make([]*NamespaceData, len(s.namespaces))}
	for i, x := range s.namespaces {
		if v.namespaces[i] = x.view(); x == s.NamespaceData {
			v.NamespaceData = v.namespaces[i]
		}
	}
	v.Log = v.namespaces[0].log
	v.ClusterTables.enter(v.namespaces[0].Set)
	s.namespaces[0].viewed = nil // The next View needs its own set for ClusterTables.
	return v
}

// ForkState returns an independent State that starts with the contents of s, which must be that of a View. Only the
// current namespace and ClusterTables may be changed in it.
func (s *State) ForkState() *State {
	root := s.namespaces[0].fork()
	fork := &State{NamespaceData: root, Scalars: s.Scalars, Log: root.log, Callbacks: s.Callbacks, Out: &Applied{},
		CallPlans: map[CallPlanKey]*def.Plan{}, namespaces: append([]*NamespaceData{root}, s.namespaces[1:]...)}
	fork.ClusterTables.enter(root.Set)
	if s.Namespace != types.DefaultNamespace {
		fork.NamespaceData = s.NamespaceData.fork()
		if i := slices.Index(fork.namespaces, s.NamespaceData); i >= 0 {
			fork.namespaces[i] = fork.NamespaceData
		}
	}
	return fork
}

// AllowFunctionMocks lets UpdateTask finish a function. It is for a private State that tests a definition with
// mocks. A replica must not call it.
func (s *State) AllowFunctionMocks() { s.FunctionMocks = true }

// savepoint marks a place to return to.
type savepoint struct {
	log, namespaceLog store.Savepoint
	scalars           Scalars
	namespaceScalars  NamespaceScalars
	events            int
	spans             int
	soon              int
	grants            int
	callResults       int
	defined           int
	begun             *command.TermBegun
	expired           int
	left              int
	back              int
	ids, answers      int // bytes of scratch.Answers
}

// Save returns a savepoint for Rollback. It is valid only within the current entry and the current namespace.
func (s *State) Save() savepoint {
	return savepoint{
		log: s.Log.Save(), namespaceLog: s.log.Save(), scalars: s.Scalars, namespaceScalars: s.NamespaceScalars, spans: len(s.Out.Spans),
		events: len(s.Out.Events), soon: len(s.Scratch.Soon), grants: len(s.Out.Grants), callResults: len(s.Out.CallResults),
		defined: len(s.Out.Defined), begun: s.Out.Begun, expired: s.Out.Expired,
		left: len(s.Out.Left), back: len(s.Out.Back), ids: len(s.Scratch.Answers.IDs), answers: len(s.Scratch.Answers.Rest),
	}
}

// Rollback restores the tables and scalars to a savepoint, and discards the events, spans and leases produced since
// then.
func (s *State) Rollback(p savepoint) {
	s.Log.Rollback(p.log)
	s.log.Rollback(p.namespaceLog)
	s.Scalars, s.NamespaceScalars = p.scalars, p.namespaceScalars
	s.Out.Events, s.Out.Spans = s.Out.Events[:p.events], s.Out.Spans[:p.spans]
	s.Scratch.Soon = s.Scratch.Soon[:p.soon]
	s.Out.Grants, s.Out.CallResults = s.Out.Grants[:p.grants], s.Out.CallResults[:p.callResults]
	s.Out.Defined, s.Out.Begun, s.Out.Expired = s.Out.Defined[:p.defined], p.begun, p.expired
	s.Out.Left, s.Out.Back = s.Out.Left[:p.left], s.Out.Back[:p.back]
	s.Scratch.Answers.Cut(p.ids, p.answers)
	s.Scratch.Run.Reset()
}

// Guarded runs f behind a savepoint. When f refuses or panics, State is as before;
// a panic gives fault true.
func (s *State) Guarded(f func() *command.Rejection) (refused *command.Rejection, fault bool) {
	p := s.Save()
	defer func() {
		if v := recover(); v != nil {
			if _, lost := v.(store.Lost); lost {
				panic(v)
			}
			if s.Fault != nil {
				s.Fault(v)
			}
			s.Rollback(p)
			refused, fault = nil, true
		}
	}()
	if refused = f(); refused != nil {
		s.Rollback(p)
	}
	return refused, false
}

// OnFault makes Apply call f with the value of each panic that it is about to roll back. The stack of the panic is
// still intact during the call. f must not change State.
func (s *State) OnFault(f func(v any)) { s.Fault = f }
