package replay

import "cmp"

// concurrentWaits finds waits for several message names in an execution that follows the code order. New executions of
// the same code receive the oldest message. See "Message order" in docs/internals/protocol.md.
type concurrentWaits struct {
	awaitedMessages []*Future // in the order in which the code began to wait for them
}

// noteWait compares the messages of a new Wait with each other, and with those that other branches wait for.
func (m *Machine) noteWait(futures []*Future) {
	if m.config.WaitsForSeveralNames == nil {
		return
	}
	list := m.awaitedMessages
	for len(list) > 0 && len(list[len(list)-1].waiters) == 0 {
		list = list[:len(list)-1]
	}
	earlier := len(list)
	for _, f := range futures {
		if readsInbox(f.call.GetKind()) {
			list = append(list, f)
		}
	}
	m.awaitedMessages = list
	m.compareNames(list[max(0, earlier-1):]) // All earlier futures that still have a waiter have the same name.
}

// compareNames calls Config.WaitsForSeveralNames if two alternatives wait for different messages, or are branches that
// have read such messages.
func (m *Machine) compareNames(alternatives []*Future) {
	report := m.config.WaitsForSeveralNames
	if report == nil {
		return
	}
	var first *record
	for _, f := range alternatives {
		r := cmp.Or(f.record, f.lastRead)
		if f.branch != nil && len(f.branch.awaited) > 0 {
			r = f.branch.awaited[0].record
		}
		if r == nil || !readsInbox(r.Kind) {
			continue
		}
		if first = cmp.Or(first, r); r.Kind != first.Kind || r.Name != first.Name {
			m.config.WaitsForSeveralNames = nil
			report(first.Name, r.Name)
			return
		}
	}
}
