package fsm

// suspended explains a function that waits for its calls without a worker.
func (x *explainer) suspended(e *execution) {
	r := Reason{Kind: WhyCalls, Count: int(e.open) - 1}
	if r.Count == 0 { // the results are held until the execution continues
		x.lost(e)
		return
	}
	var list names
	for _, t := range x.openCalls(e, maxNamed+1) {
		if list.add(t.ref) {
			r.Of, r.Names = append(r.Of, t.id), append(r.Names, t.ref)
		}
	}
	r.Text = join("The function is suspended and uses no worker. It continues when one of its open calls ends: ", list.text, ".")
	x.add(r)
}

// openCalls returns up to most open calls, oldest first. It searches from the end, where they usually are.
func (x *explainer) openCalls(e *execution, most int) (open []*task) {
	left := int(e.openAll)
	for id, t := range x.s.tasks.Before(TaskID{Exec: e.id, Serial: 1<<32 - 1}) {
		if id.Exec != e.id || len(open) == most || !x.spend() {
			break
		}
		if t.open() && e.isCall(t) && !x.s.hides(e, id.Serial) {
			open = append([]*task{t}, open...)
			if left--; left == 1 && !e.uncounted() && x.functionIsOpen(e) {
				break
			}
		}
	}
	return open
}

func (x *explainer) functionIsOpen(e *execution) bool {
	fn, ok := x.s.functionTask(e)
	return ok && fn.open()
}

// functionTasks explains the task of a function and up to most of its open calls.
func (x *explainer) functionTasks(e *execution, most int) (open int, more bool) {
	if fn, ok := x.s.functionTask(e); ok && fn.open() {
		x.task(e, fn)
		open++
	}
	if int(e.openAll) > open || e.uncounted() {
		for _, t := range x.openCalls(e, most) {
			x.task(e, t)
			open++
		}
	}
	return open, open < int(e.openAll) && !e.uncounted()
}

// stalled explains a function whose previous attempt failed, and reports whether t is one.
func (x *explainer) stalled(e *execution, t *task) bool {
	if !e.isFunctionTask(t) || t.polls > 0 || t.retriedOf == 0 {
		return false
	}
	old := x.s.taskAt(e, t.retriedOf)
	if old.status != TaskStatusFailed {
		return false
	}
	r := Reason{Kind: WhyStalled, Until: t.ready, Count: int(t.retry - e.retryBase(t))}
	r.Text = join("The function is stalled, and is tried again", x.in(t.ready), ". Deploy code that fixes this: ", old.reason)
	if q, ok := x.s.queues.Get(t.queue); ok {
		r.Queue = q.name
	}
	x.add(r)
	x.due(t.ready)
	return true
}

// calledWait explains a sleep, or a wait for a signal, of a function.
func (x *explainer) calledWait(t *task, signal string) {
	r := Reason{Kind: WhyTimer, Until: t.ready, Text: join("The function sleeps. The timer fires", x.in(t.ready), ".")}
	if signal != "" {
		r.Kind, r.Names = WhySignal, []string{signal}
		r.Text = join("The function is waiting for the signal ", quote(signal), ". Send it with `pawl execution signal`.")
		if t.ready != 0 {
			r.Text = join(r.Text, " The wait times out", x.in(t.ready), ".")
		}
	}
	x.add(r)
	if t.ready != 0 {
		x.due(t.ready)
	}
}
