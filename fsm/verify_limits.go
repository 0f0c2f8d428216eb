package fsm

// verifyLanes recounts the lanes of shared queues and who knows of them.
func (s *State) verifyLanes() error {
	type laneOf struct {
		queue queueID
		lane  uint32
	}
	counted := map[laneOf]uint32{}
	for k := range s.ready.All() {
		counted[laneOf{k.queue, k.lane}]++
	}
	lanes, known := 0, 0
	for id, q := range s.queues.All() {
		rest, types := q.ready, map[string]bool{}
		for _, l := range q.lanes {
			if l.ready == 0 || counted[laneOf{id, l.n}]+l.keyed != l.ready || l.n == 0 {
				return broken("queue ", string(q.name), ": lane of ", l.limit, " differs from a recount")
			}
			rest -= l.ready
			types[l.limit] = true
		}
		lanes += len(types)
		if counted[laneOf{id, 0}] != rest {
			return broken("queue ", string(q.name), ": has ready tasks in no lane")
		}
	}
	for name, l := range s.limits.All() {
		for _, id := range l.lanes {
			q, ok := s.queues.Get(id)
			if !ok || !q.hasLane(string(name)) {
				return broken("limit ", name.String(), ": names a queue without a lane of it")
			}
			known++
		}
	}
	if lanes != known {
		return broken("a lane is not known to its limit")
	}
	return nil
}

func (q *queue) hasLane(name string) bool {
	for _, l := range q.lanes {
		if l.limit == name {
			return true
		}
	}
	return false
}

// verifyRates checks that no window has more leases than allowed and that a type whose
// window is full is woken in time.
func (s *State) verifyRates() error {
	for name, l := range s.limits.All() {
		if len(l.grants) > maxGrants {
			return broken("limit ", name.String(), ": remembers too many leases")
		}
		for i := 1; i < len(l.grants); i++ {
			if l.grants[i].at <= l.grants[i-1].at {
				return broken("limit ", name.String(), ": leases do not ascend")
			}
		}
		window := s.ratePermits(l, s.ruleOf(name))
		switch free, next := window.free, window.until; {
		case name.kind() != limitOfType: // see verifyLimitIsSettled
		case free == 0 && l.due.at != next:
			return broken("limit ", name.String(), ": is blocked and its timer is not at ", itoa(int64(next)))
		case free != 0 && l.due.at > s.now:
			return broken("limit ", name.String(), ": is free and has a timer")
		}
	}
	return nil
}

// verifyParked matches executions and their rows, and recounts the parts that are held.
func (s *State) verifyParked() error {
	held := map[limitKey]uint32{}
	n := 0
	for id, e := range s.executions.All() {
		if e.quotaState == quotaNone {
			continue
		}
		n++
		if k, ok := e.loanKey(); ok {
			if n++; !s.loanIsValid(e, k) {
				return broken("execution ", id.String(), ": its loan does not match its lender")
			}
		}
		row, ok := s.parked.Get(e.parkedKey())
		_, counted := s.limits.Get(e.quota)
		switch {
		case !ok || row != id:
			return broken("execution ", id.String(), ": its quota has no row of it")
		case e.status.Terminal():
			return broken("execution ", id.String(), ": has ended and stands in a quota")
		case !counted:
			return broken("execution ", id.String(), ": counts against a limit without a row")
		case e.ownsPermit():
			held[e.quota]++
		case e.quotaState == quotaWaits && e.parkedTask == 0 && !e.revivalPending():
			return broken("execution ", id.String(), ": waits for its quota without a record")
		}
	}
	if s.parked.Len() != n {
		return broken("a row of a quota has no execution")
	}
	for name, l := range s.limits.All() {
		if name.countsExecutions() && held[name] != l.inflight {
			return broken("quota ", name.String(), ": inflight is ", itoa(int64(l.inflight)), ", recounted ", itoa(int64(held[name])))
		}
	}
	return nil
}

// loanIsValid reports whether a borrower's lender holds a permit, and whether a waiter's lender has none to lend.
func (s *State) loanIsValid(e *execution, k parkedKey) bool {
	lender, ok := s.executions.Get(e.links.permit.lender)
	holds := ok && lender.quotaState == quotaHolds && lender.quota == e.quota
	if id, _ := s.parked.Get(k); id != e.id || e.borrows() {
		return id == e.id && holds
	}
	return e.quotaState == quotaWaits && (!holds || s.borrowerOf(lender.id) != nil)
}

// verifyCache matches outputs and their ages.
func (s *State) verifyCache() error {
	outputs := 0
	for k, c := range s.cache.All() {
		if k.age != 0 {
			if x, ok := s.cache.Get(cacheKey{name: k.name, key: k.key}); !ok || x.age != k.age {
				return broken("age of an output of ", k.name, " that is not kept")
			}
			continue
		}
		outputs++
		if c.output.size() > maxCachedOutput || len(k.key) > maxCacheKey || !s.cache.Has(cacheKey{age: c.age, name: k.name, key: k.key}) {
			return broken("output of ", k.name, ": is too large or has no age")
		}
	}
	if s.cache.Len() != 2*outputs || outputs > MaxCached+1 {
		return broken("outputs and their ages differ in number, or there are too many")
	}
	return nil
}
