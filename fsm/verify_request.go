package fsm

import "github.com/pawlhq/pawl/fsm/def"

// verifyPendingRequests checks that each open request is in exactly one place, and that something will end it.
func (s *State) verifyPendingRequests() error {
	for k, p := range s.pendingRequests.All() {
		if problem := s.pendingRequestProblem(k, p); problem != "" {
			return broken("request ", p.task.String(), ": ", problem)
		}
	}
	for k, m := range s.inbox.All() {
		if e, ok := s.executions.Get(m.request.execution()); ok && !e.requestLinks().read && !s.pendingRequests.Has(k) {
			return broken("request ", e.id.String(), ": has ended as unread, and is still in an inbox")
		}
	}
	for _, e := range s.executions.All() {
		if s.planOf(e).RequestTo == "" || !s.mayRun(e) || e.compensating() {
			continue
		}
		t, begun := s.latestOf(e, def.RequestRef)
		if _, _, delivered := s.pendingRow(e); begun && t.place == placeWaiting && !delivered && !s.hasItem(e, itemAct) {
			return broken("request ", e.id.String(), ": nothing will deliver it")
		}
	}
	return nil
}

func (s *State) pendingRequestProblem(k inboxKey, p pendingRequest) string {
	t, ok := s.findTask(p.task)
	if !ok || s.execOf(t).over(t) {
		return "is pending although it has ended"
	}
	if own, _, _ := s.pendingRow(s.execOf(t)); own != k || s.execOf(t).requestLinks().read {
		return "was delivered twice"
	}
	target, ok := s.executions.Get(k.exec)
	if !ok || target.status.Terminal() && target.sweep != sweepClosing && target.sweep != sweepReviving {
		return "has outlived its target"
	}
	m, unread := s.inbox.Get(k)
	f, taken := s.fragments.Get(TaskID{Exec: k.exec, Serial: p.wait})
	if unread == taken || unread && m.request.execution() != p.task.Exec || taken && (f.call.signal != k.n || f.call.received().request != p.task) {
		return "must be either in the inbox or in the wait that its row names"
	}
	return ""
}
