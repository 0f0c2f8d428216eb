package apply

import (
	"bytes"
	"slices"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/internal/admin"
	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/deploy"
	"github.com/pawlhq/pawl/fsm/internal/dispatch"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/trigger"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/types"
)

// Entry applies the log entry at index to s, and returns its results, events and leases. It never fails: a command that
// cannot be applied is rejected, and changes nothing. It retains the payloads of the commands, but not the entry.
//
// Only one goroutine may call it. It panics if index is not above the index of s.
func Entry(s *state.State, index uint64, e *command.Entry) *state.Applied {
	if index <= s.Index {
		panic("fsm: entry applied twice")
	}
	Begin(s, index, e)
	Run(s, e)
	return Finish(s)
}

// Begin is the first phase of Entry. It advances the index and the clock, resets the work budgets, records worker polls
// and outages, and deletes expired rows.
func Begin(s *state.State, index uint64, e *command.Entry) {
	s.Index = index
	if s.Now != 0 {
		s.Scratch.Elapsed = max(0, e.Time-s.Now)
	}
	s.Now = max(s.Now, e.Time)
	s.Out = &state.Applied{Results: make([]command.Result, 0, len(e.Commands)), Events: s.Scratch.Events, Ends: s.Scratch.Ends, Spans: s.Scratch.Spans}
	s.Scratch.Executions, s.Scratch.Leases, s.Scratch.Skips, s.Scratch.JobBytes = 0, 0, 0, 0
	s.Scratch.Work = int(min(e.Work, command.MaxWork))
	s.Scratch.Left, s.Scratch.Produced, s.Scratch.ExtraRows = state.MaxEntrySteps, 0, 0
	s.Scratch.PlanRows = 0
	s.Scratch.Answers.At, s.Scratch.Answers.Index = s.Now, index
	activateNamespaces(s, e)
	for range s.EnterActive {
		s.Begin()
		recordPolls(s, e)
	}
	var term *command.BeginTerm
	if len(e.Commands) > 0 && e.Commands[0].Malformed == nil {
		term, _ = e.Commands[0].Body.(*command.BeginTerm)
	}
	dispatch.ApplyOutage(s, e.Outage, term) // before the timers that the outage made late
	s.Out.GraceEnd = dispatch.LeaseGraceEnd(s)
	if term != nil {
		s.SeedIDs(term.Seed)
	}
	o := s.CurrentOffsets()
	s.Scratch.Answers.Counter, s.Scratch.Answers.Ordinal = o.Counter, o.Ordinal
	expireRequests(s, len(e.Commands))
	expireUploads(s)
	for range s.EnterActive {
		admin.ExpireOldSecrets(s)
		deploy.ScheduleBuildCollection(s)
		deploy.CollectPrograms(s)
		dispatch.CheckSuccessors(s)
		trigger.ExpireMessages(s, len(e.Commands))
	}
}

// recordPolls records which queues of the current namespace have workers.
func recordPolls(s *state.State, e *command.Entry) {
	for _, scoped := range e.Seen {
		if n, q := unscope(s, scoped); n == s.Namespace {
			dispatch.MarkQueueSeen(s, q)
		}
	}
	for _, p := range e.Polls {
		var n types.Namespace
		if n, p.Queue = unscope(s, p.Queue); n == s.Namespace {
			dispatch.RecordPoll(s, p)
		}
	}
}

// Run is the second phase of Entry. In this order, it fires the due timers, applies the commands, runs the agenda,
// archives finished executions, and leases ready tasks to the entry's free worker slots.
func Run(s *state.State, e *command.Entry) {
	for range s.EnterActive {
		fireDue(s)
	}
	for _, c := range e.Commands {
		budget := min(state.MaxSteps, s.Scratch.Left)
		s.Scratch.Steps = budget
		s.Out.Results = append(s.Out.Results, RunCommand(s, assembled(s, c)))
		flow.RunSoon(s)
		s.Commit()
		s.Scratch.Holders = nil
		s.Scratch.Left = max(0, s.Scratch.Left-(budget-s.Scratch.Steps))
	}
	s.Enter(types.DefaultNamespace)
	s.Out.Spent = state.MaxEntrySteps - s.Scratch.Left
	before := s.Scratch.Work
	for range s.EnterActive {
		RunAgenda(s)
	}
	s.Out.Worked = int(min(e.Work, command.MaxWork)) - s.Scratch.Work
	spent := s.Out.Spent + before - s.Scratch.Work
	for range s.EnterActive {
		archive.EvictDue(s, spent)
		leaseTasks(s, e.Offers)
		for _, i := range s.Scratch.Soon { // a probe can make waiting tasks fail
			s.Push(i)
		}
		s.Scratch.Soon = s.Scratch.Soon[:0]
		dispatch.SettleLimits(s)
	}
	returnOrphanedOffers(s, e.Offers)
}

// RunCommand checks the permissions of one command, detects a repeated request, and applies the effect with DoCommand.
// If the command is rejected or panics, RunCommand rolls back its changes and returns a rejection. Begin must have run.
// State stays in the namespace of the command.
func RunCommand(s *state.State, c *command.Command) command.Result {
	if rej := enterNamespaceOf(s, c); rej != nil {
		return command.Result{Index: s.Index, Rejection: rej}
	}
	var res command.Result
	s.Scratch.Proof, s.Scratch.Outside, s.Scratch.Caller = c.Proof, c.Outside, c.Caller
	s.Scratch.Principal, s.Scratch.Intervened, s.Scratch.QueuePatterns = "", false, c.Stamp.Queues
	if s.Since(command.AccessControl) {
		s.Scratch.Principal = c.Principal
	}
	if o := &c.Outside; o.Key != 0 && o.Left == 0 {
		s.Scratch.Holders, s.Scratch.HoldersAt = []command.KeyHolder{{Key: o.Key, Exec: o.Holder}}, o.At
	}
	refused, fault := s.Guarded(func() *command.Rejection {
		if c.Malformed != nil {
			return command.Reject(command.Malformed, c.Malformed.Error())
		}
		if rej := checkStamp(s, c); rej != nil {
			return rej
		}
		if again, rej, seen := repeated(s, c); seen {
			res = again
			return rej
		}
		rej := admin.StoreReferenceKey(s, c.Body)
		if rej != nil {
			return rej
		}
		events := len(s.Out.Events)
		quota, open := quotaOf(s, c.Body)
		if res, rej = flow.DoTraced(s, CanonicalBody(s, c.Body), c.Reason); rej != nil {
			return rej
		}
		if rej = checkQuota(s, quota, open, res.Exec); rej != nil {
			return rej
		}
		hideForeignItems(s, res.Items)
		admin.AuditCommand(s, c, res, s.Out.Events[events:])
		remember(s, c, res)
		return nil
	})
	s.Scratch.Principal, s.Scratch.Caller = "", nil
	switch {
	case fault:
		s.Emit(command.Event{Kind: command.CommandFaulted})
		return command.Result{Index: s.Index, Rejection: flow.InternalError()}
	case refused != nil:
		return command.Result{Index: s.Index, Rejection: refused}
	case res.Index == 0:
		res.Index = s.Index
	}
	return res
}

// Finish is the last phase of Entry. It updates the digest, and returns the output of the entry. The output includes
// the changed queues and the time at which the next entry is needed.
func Finish(s *state.State) *state.Applied {
	out := s.Out
	s.Enter(types.DefaultNamespace)
	out.Produced = s.Scratch.Produced
	keepAnswers(s)
	for range s.EnterActive {
		reportQueues(s, out)
		trigger.RecordNotices(s)
		verify.NoteTouched(s)
		dropOpen(s)
		indexStalls(s)
		build.UnindexDeletedQueues(s)
		s.NoteSecrets()
		s.Settle()
		s.TouchedQueues, s.TouchedLimits = s.TouchedQueues[:0], s.TouchedLimits[:0]
	}
	if out.AccessChanged {
		s.SyncNamespaces(configureNamespace)
	}
	archive.AttachViews(s, out.Left)
	reviewIdleNamespaces(s)
	if out.NextDue = NextDue(s); out.NextDue != 0 {
		out.DueHints = DueHints(s)
	}
	out.More = HasAgenda(s) || out.NextDue != 0 && out.NextDue <= s.Now
	s.Out = nil
	s.KeyLookups.Clear()
	out.Events, s.Scratch.Events = handOut(out.Events)
	out.Ends, s.Scratch.Ends = handOut(out.Ends)
	out.Spans, s.Scratch.Spans = handOut(out.Spans)
	return out
}

// reportQueues adds the ready counts of the changed queues, and the free permits of the changed task types, to out.
func reportQueues(s *state.State, out *state.Applied) {
	slices.Sort(s.TouchedLimits)
	s.TouchedLimits = slices.Compact(s.TouchedLimits)
	for _, name := range s.TouchedLimits {
		if name.Kind() != state.LimitOfType {
			break
		}
		if l, ok := s.Limits.Get(name); ok {
			s.TouchedQueues = append(s.TouchedQueues, l.Lanes...)
		}
		out.Permits = append(out.Permits, ScopedPermits(s, string(name)))
	}
	slices.Sort(s.TouchedQueues)
	for _, id := range slices.Compact(s.TouchedQueues) {
		if q, ok := s.Queues.Get(id); ok {
			out.Ready = append(out.Ready, ScopedReady(s, q))
		}
	}
}

// handOut returns a copy of list for the caller, and the emptied buffer for reuse by the next entry. It drops an
// unusually large buffer.
func handOut[E any](list []E) (own, room []E) {
	own = append(own, list...)
	if clear(list); cap(list) > 4*MaxDue {
		return own, nil
	}
	return own, list[:0]
}

// CanonicalBody returns the body of a command with its payloads in the form that State stores.
func CanonicalBody(s *state.State, b command.Body) command.Body {
	if !s.Since(command.Version2) { // version 1 kept payloads as they were spelled
		return b
	}
	if command.ReferenceKeyOf(b) != nil { // EncryptPayloads has canonicalised the payloads
		return b
	}
	if refs := command.PayloadsOf(b); refs.Large != "" { // validate has checked their JSON
		canonical := true
		refs.Each(func(p *[]byte) { canonical = canonical && bytes.Equal(expr.Keep(*p), *p) })
		if canonical {
			return b
		}
	}
	return command.WithPayloads(b, command.CanonicalPayload)
}
