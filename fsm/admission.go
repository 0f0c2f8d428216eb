package fsm

import "reflect"

// Admission control runs before a command is proposed, so nothing in this file affects the result of an entry.

// CommandTypes returns an empty command of every type in the command table, by the name of the type.
func CommandTypes() map[string]Body {
	types := make(map[string]Body, len(numbers))
	for k := range commands {
		if b := newBody(uint64(k)); b != nil {
			types[reflect.TypeOf(b).Elem().Name()] = b
		}
	}
	return types
}

// MayGrow reports whether any command of the same type as b can enlarge State.
func MayGrow(b Body) bool { return declarationOf(b).growth != NoGrowth }

// IsRepeat reports whether c repeats an accepted call, so that applying it stores no new work. Views lack the
// necessary indexes. The caller must not apply an entry concurrently.
func (s *State) IsRepeat(c *Command) bool {
	if _, known := s.answerTo(c.RequestID); known && !c.RequestID.IsZero() {
		return true
	}
	switch b := c.Body.(type) {
	case *StartExecution:
		return b.Key != "" && s.keyPreventsStart(b, c.Outside)
	case *Signal:
		return s.isDuplicateSignal(b)
	case *PublishEvent:
		m, ok := s.published.Get(s.publishedIDs[publishedName(b.Event, b.ID)])
		return ok && m.event == b.Event && m.id == b.ID && !m.own
	case *RegisterFunction:
		_, exists := s.lookup(b.Name, b.Version)
		return exists
	case *RegisterBuild:
		_, added, _ := b.mergeInto(s.codeOf(b.Build))
		return added == ""
	case *AppendChunks:
		stored, _ := s.chunkCounts.Get(b.Task)
		return b.Number+uint64(len(b.Chunks)) <= stored+1
	}
	return false
}

// keyPreventsStart reports whether the idempotency key has a holder, or must first be looked up in the archive.
func (s *State) keyPreventsStart(c *StartExecution, archive Outside) bool {
	holder, certain := s.holderInState(s.startKeyOf(c), c.Strategy)
	if c.Strategy == FailOnRunning {
		e, ok := s.find(holder)
		return ok && !e.status.Terminal()
	}
	return !holder.IsZero() || !archive.Holder.IsZero() || !certain && archive.Key == 0 && s.since(oneKeyRule)
}

// Awaits reports whether an open task is waiting for a signal, a message, a request, an event or a task update.
func (v View) Awaits(b Body) bool {
	s := stateOf(v)
	switch c := b.(type) {
	case *PublishEvent:
		return v.awaitsEvent(c)
	case *Signal:
		if c.Ref == "" { // Conductor's routes first try without a name, even if the receiver is a function.
			if _, _, waits := v.SignalTarget(c.Exec); waits {
				return true
			}
		}
		if e, ok := s.find(c.Exec); ok && e.function != nil {
			_, waits := s.firstSignalWait(e, c.Ref)
			callback, named := s.callbackNamed(e, c.Ref)
			return waits || named && callback.open()
		}
		_, rej := s.signaled(c)
		return rej == nil
	case *StartExecution:
		return s.awaitsRequest(c)
	case *PushMessage:
		return s.signalWaits(c.Exec) > 0
	case *UpdateTask:
		t, rej := s.taskToUpdate(c)
		return rej == nil && t.open() && c.Status.Terminal()
	}
	return false
}

// awaitsRequest reports whether c starts a request that an open wait of its target takes immediately.
func (s *State) awaitsRequest(c *StartExecution) bool {
	d, ok := s.lookup(c.Name, c.Version)
	if !ok || len(c.Definition) > 0 || c.Delay != 0 {
		return false
	}
	p, _ := s.plans.Get(d.plan)
	if p.compiled.RequestTo == "" {
		return false
	}
	in, rej := parseRequestInput(p.compiled, withInputTemplate(p.compiled.InputDefaults, raw(c.Input)).bytes())
	if rej != nil {
		return false
	}
	target, ok := s.addressedExecution(p.compiled, &in)
	if !ok {
		return false
	}
	_, waits := s.firstInboxWait(target, requestNamed(p.compiled.RequestName()))
	return waits
}

// IsFromWorker reports whether a task update, log lines or a checkpoint can only change a task that a worker has leased.
func (v View) IsFromWorker(b Body) bool {
	switch c := b.(type) {
	case *UpdateTask:
		t, rej := stateOf(v).taskToUpdate(c)
		return rej == nil && t.polls > 0
	case *AppendLogs:
		t, ok := stateOf(v).findTask(c.Task)
		return ok && t.polls > 0 && t.open()
	case *CheckpointTask: // It replaces the previous checkpoint, and a delay could time out the attempt.
		return true
	}
	return false
}
