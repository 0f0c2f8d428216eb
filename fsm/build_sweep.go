package fsm

// After a promotion, the openSweep moves the work that has not begun to the promoted builds. It visits the open
// executions first, because their pins decide the queues of their tasks.

func (s *State) beginBuildSweep() {
	s.beginSweep()
	s.openSweep = &openSweep{index: s.index, builds: true}
}

// sweepsBuilds reports whether some executions may not reflect the most recent promotion yet.
func (s *State) sweepsBuilds() bool { return s.openSweep != nil && s.openSweep.builds }

// sweepBuilds visits a batch of executions. After the last one, it resets the cursor for sweepTasks.
func (s *State) sweepBuilds(w *openSweep) {
	var open []ExecID
	read, size, done := 0, s.batchSize(), true
	from := typeKey{name: w.name, created: w.at, exec: w.task.Exec}
	for k := range s.byType.From(from) {
		if k == from {
			continue
		}
		if len(open)+read/tasksReadPerUnit >= size {
			done = false
			break
		}
		read++
		w.name, w.at, w.task.Exec = k.name, k.created, k.exec
		if s.byStatus.Has(statusKey{Running, k.name, k.created, k.exec}) || s.byStatus.Has(statusKey{Paused, k.name, k.created, k.exec}) {
			open = append(open, k.exec)
		}
	}
	s.spend(1 + len(open) + read/tasksReadPerUnit)
	for _, id := range open {
		if _, fault := s.guarded(func() *Rejection { s.followPromotion(id); return nil }); fault {
			s.quarantine(id)
		}
	}
	if done {
		*w = openSweep{phase: w.phase, index: w.index}
	}
}

// followPromotion repeats the selection for an open execution that no worker can have run yet.
func (s *State) followPromotion(id ExecID) {
	e, _ := s.executions.Get(id)
	e = s.adoptExecution(e)
	p := s.planOf(e)
	if _, pinnable := codeNameOf(p); !pinnable || e.hasBegun() && !isPendingBuild(e.build()) || s.pendingCompensations(e) > 0 {
		return
	}
	switch selected, version := s.selectBuild(e, e.pin()); {
	case selected == e.build():
	case !e.hasBegun(): // pinRound sets the version
		s.changePin(s.executions.Mut(e), func(p *buildPin) { p.own = selected })
	case e.sweep == sweepNone || version == p.Version:
		s.assignPending(e, selected, version)
	}
}

// assignPending gives a build to a pending function that already has its task.
func (s *State) assignPending(e *execution, selected string, version int32) {
	r := s.enter(e)
	s.changePin(r.e, func(p *buildPin) { p.own, p.anyVersion = selected, false })
	if fn, ok := s.functionTask(r.e); ok && fn.open() && version != r.p.Version {
		fn = s.closeCall(r, fn, TaskStatusCanceled, join("the promoted build has version ", itoa(int64(version))))
		s.selectVersion(&change{e: r.e, run: r}, version)
		s.attemptAgain(r, fn)
	} else {
		s.selectVersion(&change{e: r.e, run: r}, version)
		s.rerouteTasks(r.e)
	}
	s.leave(r)
}

// followOwner moves a first attempt that was never leased to the build that would receive it now, and returns it. The
// attempt stays if the promoted builds have removed its step.
func (s *State) followOwner(t *task) *task {
	if !s.hasBuilds() || t.polls > 0 || t.retriedOf != 0 || t.place == placeWaiting {
		return t
	}
	e := s.execOf(t)
	if !s.canReroute(e, t) {
		return t
	}
	n := s.nodeOf(e, t.node)
	q, _ := s.queues.Get(t.queue)
	target := s.buildOfTask(e, t, n)
	if q.name != inBuild(q.build, "", n.Queue()) || q.name == inBuild(target, "", n.Queue()) || target == "" && !s.hasReturnedToNoBuild(q.build) {
		return t
	}
	s.reroute(s.executions.Mut(e), t)
	t, _ = s.tasks.Get(t.id)
	return t
}

// catchUpWithPromotions runs when a finished execution that the caller may change becomes open again.
func (s *State) catchUpWithPromotions(e *execution) {
	if s.hasBuilds() {
		s.adoptExecution(e)
	}
	if isPendingBuild(e.build()) {
		s.beginBuildSweep()
	}
}
