package state

import (
	"cmp"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Policy is a registered policy.
type Policy struct {
	store.Meta
	Name             string
	Created, Updated types.Millis
	Parsed           *def.Policy
	// Recounting is set from a change of its key or its targets until the running work has been counted again.
	// Nothing is leased or started in the meantime.
	Recounting bool
	Hold       *Hold        // of all keys
	Due        DueKey       // armed for the end of the hold
	ReleasedAt types.Millis // when the last hold ended
	// Epoch and EpochLease are set when the policy is created and when all its keys are closed; see KeyState.
	Epoch      uint64
	EpochLease command.Lease
	HashedKeys bool // an erasure has hashed one of its keys
}

// Key returns the policy's name.
func (p *Policy) Key() string { return p.Name }

// Fields encodes or decodes the policy.
func (p *Policy) Fields(f *store.Codec) {
	store.Str(f, 1, &p.Name)
	store.Signed(f, 2, &p.Created)
	store.Signed(f, 3, &p.Updated)
	store.Parsed(f, 4, &p.Parsed, func(x *def.Policy) []byte { return x.Source }, def.ParsePolicy)
	f.Flag(5, &p.Recounting)
	store.Optional(f, 6, &p.Hold, (*Hold).fields)
	store.Signed(f, 7, &p.Due.At)
	store.Num(f, 8, &p.Due.Tie)
	store.Signed(f, 9, &p.ReleasedAt)
	store.Num(f, 10, &p.Epoch)
	store.Num(f, 11, &p.EpochLease)
	f.Flag(12, &p.HashedKeys)
}

// ScopeKey names a task type or a workflow that a policy applies to.
type ScopeKey struct {
	Workflow bool
	Name     string
}

// Scope lists the policies of a task type or a workflow. It is never changed in place.
type Scope struct {
	// Policies has the fair policy first and those without a key last. A workflow has at most one. It is empty
	// only if Pending or Inherited is set.
	Policies []string
	// Revision changes whenever the tasks of the type need new limits.
	Revision uint32
	// Pending says that the executions of the workflow need new limits.
	Pending bool
	// Inherited names the fair policy that orders the tasks of a function; see fsm/internal/dispatch/policy_scope.go.
	Inherited string
}

func compareScope(a, b ScopeKey) int {
	switch {
	case a.Workflow == b.Workflow:
		return cmp.Compare(a.Name, b.Name)
	case a.Workflow:
		return 1
	}
	return -1
}

func scopeFields(f *store.Codec, k *ScopeKey, sc *Scope) {
	f.Flag(1, &k.Workflow)
	store.Str(f, 2, &k.Name)
	store.Each(f, 3, &sc.Policies, store.Str)
	store.Num(f, 4, &sc.Revision)
	f.Flag(5, &sc.Pending)
	store.Str(f, 6, &sc.Inherited)
}

// OnlyInherits reports whether the scope has an inherited fair order and no policy of its own.
func (sc Scope) OnlyInherits() bool { return sc.Inherited != "" && len(sc.Policies) == 0 }

// KeyState holds the circuit breaker, the Retry-After pause, the manual hold and the burst of starts of one key.
// The key's counters are in its limit. A stored KeyState is never changed in place.
type KeyState struct {
	// Epoch is the policy's epoch at the time of the last write. Closing all keys of a policy starts a new epoch,
	// which clears the breaker, the pause and the hold of every key at once.
	Epoch       uint64
	Breaker     Breaker
	PausedUntil types.Millis
	Hold        *Hold
	ReleasedAt  types.Millis // when the breaker last closed, or a hold was last released
	Burst       Burst
}

func (ks *KeyState) fields(f *store.Codec) {
	store.Num(f, 1, &ks.Epoch)
	f.Message(2, ks.Breaker.fields)
	store.Signed(f, 3, &ks.PausedUntil)
	store.Optional(f, 4, &ks.Hold, (*Hold).fields)
	store.Signed(f, 5, &ks.ReleasedAt)
	command.ExecIDField(f, 6, &ks.Burst.Newest)
	store.Signed(f, 7, &ks.Burst.First)
	store.Signed(f, 8, &ks.Burst.Last)
}

// Hold is an operator's order to lease or start nothing for one key, or for all keys of a policy.
type Hold struct {
	Until      types.Millis // 0: until it is released
	By, Reason string
}

func (h *Hold) fields(f *store.Codec) {
	store.Signed(f, 1, &h.Until)
	store.Str(f, 2, &h.By)
	store.Str(f, 3, &h.Reason)
}

// Active returns the hold if it is in force, and otherwise nil.
func (h *Hold) Active(now types.Millis) *Hold {
	if h == nil || h.Until != 0 && h.Until <= now {
		return nil
	}
	return h
}

// SetState replaces the key state of a limit that the caller may change.
func (l *Limit) SetState(ks KeyState) { l.State = &ks }

// Burst tracks the parked execution that the next start of its key supersedes. It is zero if there is none.
type Burst struct {
	Newest      types.ExecID
	First, Last types.Millis // the times of the first and the latest start since an execution of the key began
}

// OpenSweep is the background job that applies changed policies, task types and builds to open work. At most one runs, and
// another change restarts it. It is never changed in place.
type OpenSweep struct {
	Phase SweepPhase
	Index uint64 // the entry of the latest change
	// Builds means that deploy.sweepBuilds must run before the tasks are visited.
	Builds bool
	// The cursor of the current phase. It names the last row that was visited.
	Lease LeaseKey
	Name  string // the workflow, or the task type as clients see it
	At    types.Millis
	Task  types.TaskID
}

// SweepPhase numbers are stored. Running work comes first, because its policies grant nothing until it is counted.
type SweepPhase uint8

func (w *OpenSweep) fields(f *store.Codec) {
	store.Num(f, 1, &w.Phase)
	store.Num(f, 2, &w.Index)
	f.Fixed(3, w.Lease.Node[:])
	store.Num(f, 4, &w.Lease.Boot)
	command.TaskIDField(f, 5, &w.Lease.Task)
	store.Str(f, 6, &w.Name)
	store.Signed(f, 7, &w.At)
	command.TaskIDField(f, 8, &w.Task)
	f.Flag(150, &w.Builds)
}

// BeginSweep starts or restarts the OpenSweep, which visits every open task.
func (s *State) BeginSweep() {
	if s.OpenSweep == nil {
		s.Scratch.Soon = append(s.Scratch.Soon, Item{Kind: ItemOpenSweep})
	}
	s.OpenSweep = &OpenSweep{Index: s.Index, Builds: s.SweepsBuilds()}
}

// Sweeping reports whether an OpenSweep is running.
func (s *State) Sweeping() bool { return s.OpenSweep != nil }

// SweepsBuilds reports whether some executions may not reflect the most recent promotion yet.
func (s *State) SweepsBuilds() bool { return s.OpenSweep != nil && s.OpenSweep.Builds }
