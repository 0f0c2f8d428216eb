package fsm

import "slices"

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
		calls := x.openCalls(e, most)
		if stalled, ok := x.s.stalledTask(e); ok && e.isCall(stalled) { // first, so that many open calls cannot hide it
			calls = slices.Insert(slices.DeleteFunc(calls, func(t *task) bool { return t.id == stalled.id }), 0, stalled)
		}
		for _, t := range calls {
			x.task(e, t)
			open++
		}
	}
	return open, open < int(e.openAll) && !e.uncounted()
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
