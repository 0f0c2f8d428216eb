package fsm

import "slices"

// Bounds of the work in one entry, in units: a record made, ended, moved or deleted,
// or 64 KiB of payload produced.
const (
	// MaxSteps bounds what the flow does for one command; the rest goes to the agenda.
	MaxSteps = 4096
	// MaxEntrySteps bounds all commands of an entry together.
	MaxEntrySteps = 16384
	// MaxDue bounds the timers that one entry fires.
	MaxDue = 1024
	// quantum is what one agenda item may spend before the next has its turn.
	quantum = 1024
	// payloadUnit is the number of bytes that count as one unit.
	payloadUnit = 64 << 10
)

// Apply applies the entry at index and tells what it did. It never fails: a command
// that cannot be done is rejected, and has then changed nothing. It keeps payloads of
// the commands, never the entry. Only one goroutine may call it.
func (s *State) Apply(index uint64, e *Entry) *Applied {
	if index <= s.index {
		panic("fsm: entry applied twice")
	}
	s.begin(index, e)
	s.work(e)
	return s.finish()
}

func (s *State) work(e *Entry) {
	s.fireDue()
	for _, c := range e.Commands {
		budget := min(MaxSteps, s.scratch.left)
		s.scratch.steps = budget
		s.out.Results = append(s.out.Results, s.step(s.assembled(c)))
		s.runSoon()
		s.Commit()
		s.scratch.holders = nil
		s.scratch.left = max(0, s.scratch.left-(budget-s.scratch.steps))
	}
	s.out.Spent = MaxEntrySteps - s.scratch.left
	before := s.scratch.work
	s.runAgenda()
	s.out.Worked = int(min(e.Work, MaxWork)) - s.scratch.work
	s.archiveDue(s.out.Spent + before - s.scratch.work)
	s.dispatch(e.Offers)
	for _, i := range s.scratch.soon { // a probe can make waiting tasks fail
		s.push(i)
	}
	s.scratch.soon = s.scratch.soon[:0]
	s.settleLimits()
}

func (s *State) begin(index uint64, e *Entry) {
	s.index = index
	if s.now != 0 {
		s.scratch.elapsed = max(0, e.Time-s.now)
	}
	s.now = max(s.now, e.Time)
	s.out = &Applied{Results: make([]Result, 0, len(e.Commands)), Events: s.scratch.events, Ends: s.scratch.ends, Spans: s.scratch.spans}
	s.scratch.executions, s.scratch.leases, s.scratch.skips, s.scratch.jobBytes = 0, 0, 0, 0
	s.scratch.work = int(min(e.Work, MaxWork))
	s.scratch.left, s.scratch.produced, s.scratch.extraRows = MaxEntrySteps, 0, 0
	s.scratch.planRows = 0
	s.scratch.answers.at, s.scratch.answers.index = s.now, index
	s.Begin()
	for _, q := range e.Seen {
		s.markSeen(q)
	}
	for _, p := range e.Polls {
		s.recordPoll(p)
	}
	var term *BeginTerm
	if len(e.Commands) > 0 && e.Commands[0].malformed == nil {
		term, _ = e.Commands[0].Body.(*BeginTerm)
	}
	s.applyOutage(e.Outage, term) // before the timers that the outage made late
	s.out.GraceEnd = s.leaseGraceEnd()
	if term != nil {
		s.seedIDs(term.Seed)
	}
	o := s.currentOffsets()
	s.scratch.answers.counter, s.scratch.answers.ordinal = o.counter, o.ordinal
	s.expireRequests(len(e.Commands))
	s.expireUploads()
	s.expireOldSecrets()
	s.scheduleBuildCollection()
	s.forgetPublished(len(e.Commands))
}

// step does one command, or refuses it and leaves no trace.
func (s *State) step(c *Command) Result {
	var res Result
	s.scratch.proof, s.scratch.outside, s.scratch.caller = c.Proof, c.Outside, c.Caller
	s.scratch.principal, s.scratch.intervened, s.scratch.queuePatterns = "", false, c.Stamp.Queues
	if s.since(AccessControl) {
		s.scratch.principal = c.Principal
	}
	if o := &c.Outside; o.Key != 0 && o.Left == 0 {
		s.scratch.holders, s.scratch.holdersAt = []KeyHolder{{Key: o.Key, Exec: o.Holder}}, o.At
	}
	refused, fault := s.guarded(func() *Rejection {
		if c.malformed != nil {
			return reject(Malformed, c.malformed.Error())
		}
		if rej := s.checkStamp(c); rej != nil {
			return rej
		}
		if again, rej, seen := s.repeated(c); seen {
			res = again
			return rej
		}
		rej := s.storeReferenceKey(c.Body)
		if rej != nil {
			return rej
		}
		events := len(s.out.Events)
		if res, rej = s.doTraced(s.taken(c.Body), c.Reason); rej != nil {
			return rej
		}
		s.auditCommand(c, res, s.out.Events[events:])
		s.remember(c, res)
		return nil
	})
	s.scratch.principal, s.scratch.caller = "", nil
	switch {
	case fault:
		s.emit(Event{Kind: CommandFaulted})
		return Result{Index: s.index, Rejection: internalError()}
	case refused != nil:
		return Result{Index: s.index, Rejection: refused}
	case res.Index == 0:
		res.Index = s.index
	}
	return res
}

// finish closes the entry: the digest, what changed for the scheduler, what is due.
func (s *State) finish() *Applied {
	out := s.out
	out.Produced = s.scratch.produced
	s.reportQueues(out)
	s.note()
	s.noteTouched()
	s.dropOpen()
	s.unindexDeletedQueues()
	s.keepAnswers()
	s.Settle()
	s.showUnread(out.Left)
	if out.NextDue = s.nextWork(); out.NextDue != 0 {
		out.DueHints = s.dueHints()
	}
	out.More = s.agenda.Len() > 0 || out.NextDue != 0 && out.NextDue <= s.now
	s.out = nil
	s.keyLookups.Clear()
	out.Events, s.scratch.events = handOut(out.Events)
	out.Ends, s.scratch.ends = handOut(out.Ends)
	out.Spans, s.scratch.spans = handOut(out.Spans)
	s.scratch.queues = s.scratch.queues[:0]
	s.scratch.limits = s.scratch.limits[:0]
	return out
}

func (s *State) reportQueues(out *Applied) {
	slices.Sort(s.scratch.limits)
	s.scratch.limits = slices.Compact(s.scratch.limits)
	for _, name := range s.scratch.limits {
		if name.kind() != limitOfType {
			break
		}
		if l, ok := s.limits.Get(name); ok {
			s.scratch.queues = append(s.scratch.queues, l.lanes...)
		}
		out.Permits = append(out.Permits, s.typePermits(string(name)))
	}
	slices.Sort(s.scratch.queues)
	for _, id := range slices.Compact(s.scratch.queues) {
		if q, ok := s.queues.Get(id); ok {
			out.Ready = append(out.Ready, s.readyToTell(q))
		}
	}
}

// handOut gives a list in no more room than it takes, and the room that it was gathered in for the
// next entry, unless this one was unusually large.
func handOut[E any](list []E) (own, room []E) {
	own = append(own, list...)
	if clear(list); cap(list) > 4*MaxDue {
		return own, nil
	}
	return own, list[:0]
}
