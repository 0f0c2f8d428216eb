package fsm

// verifySaga checks the compensations of an execution whose counters are valid.
func (s *State) verifySaga(e *execution) error {
	x := e.saga
	if x == nil {
		return nil
	}
	open, stopped, failed := 0, 0, uint32(0)
	for t := range s.recordsOf(e, 1) {
		f, _ := s.fragments.Get(TaskID{Exec: e.id, Serial: t.node.fragment})
		switch {
		case e.function == nil && e.isCompensation(t) != (f != nil && f.compensation.size() > 0):
			return broken(t.id.String(), ": is a step after the first compensation, or a compensation before it")
		case !e.isCompensation(t) && t.open() && e.compensated():
			return broken(t.id.String(), ": is open although a compensation has started")
		case e.isCompensation(t) && t.open():
			open++
		case e.isCompensation(t) && t.passedOn && !t.status.Successful():
			failed++
		case t.open() && e.stopped(t):
			stopped++
		}
	}
	switch {
	case open > 1:
		return broken("runs several compensations at once")
	case failed != x.failed:
		return broken("has ", itoa(int64(x.failed)), " failed compensations, recounted ", itoa(int64(failed)))
	case e.compensating() && (e.status.Terminal() || e.due.at != 0 && e.openAll > 0):
		return broken("is compensating, and has ended or has a time limit")
	case e.compensated() && !e.compensating() && !e.status.Terminal():
		return broken("continues after a compensation")
	case x.skipped > x.held || x.held > x.last || int(x.repeats) > s.countRows(e, failedRange()):
		return broken("has invalid ranges of compensations")
	case !e.compensating() && s.compensations.Has(e.rowKey(runningRow)):
		return broken("has a running compensation, and is not compensating")
	case x.obsolete:
		return broken("has compensations from before a restart")
	case stopped > 0 && !e.faulted && !s.hasItem(e, itemCancel):
		return broken("is compensating, and nothing will cancel its open steps")
	}
	return nil
}

func (s *State) hasItem(e *execution, kind itemKind) bool {
	for _, i := range s.agenda.All() {
		if i.exec == e.id && i.kind == kind {
			return true
		}
	}
	return false
}

// verifyCompensations checks that each recorded compensation belongs to an execution that counts it.
func (s *State) verifyCompensations() error {
	bytes := map[ExecID]uint64{}
	for k, c := range s.compensations.All() {
		if e, ok := s.executions.Get(k.Exec); !ok || e.saga == nil || k.Serial > e.saga.last && k.Serial < runningRow {
			return broken("recorded compensation ", k.String(), " has no execution")
		}
		bytes[k.Exec] += c.size()
	}
	for id, e := range s.executions.All() {
		if e.saga != nil && !e.gone && e.saga.bytes != bytes[id] {
			return broken("compensations of ", id.String(), ": bytes are ", itoa(int64(e.saga.bytes)), ", recounted ", itoa(int64(bytes[id])))
		}
	}
	return s.verifyLiveChildren()
}

// verifyLiveChildren recounts the children that a barrier waits for.
func (s *State) verifyLiveChildren() error {
	live := map[ExecID]uint32{}
	for id, e := range s.executions.All() {
		if !e.live {
			continue
		}
		if live[e.parent.Exec]++; e.status.Terminal() && e.sweep == sweepNone && e.liveChildren == 0 {
			return broken("execution ", id.String(), ": counts as live although its tree has ended")
		}
	}
	for id, e := range s.executions.All() {
		if e.liveChildren != live[id] {
			return broken("execution ", id.String(), ": has ", itoa(int64(e.liveChildren)), " live children, recounted ", itoa(int64(live[id])))
		}
	}
	return nil
}

// verifyKeptSignal checks that no task waits for a signal that the inbox has.
func (s *State) verifyKeptSignal(e *execution, m message) error {
	if !m.status.Terminal() || e.function != nil {
		return broken("inbox of ", e.id.String(), ": a kept signal has no status, or belongs to a function")
	}
	if e.gone {
		return nil
	}
	if t, ok := s.keepingWait(e, m.name); ok {
		return broken(t.id.String(), ": waits for a signal that the inbox has")
	}
	return nil
}
