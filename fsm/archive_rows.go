package fsm

import (
	"iter"

	"github.com/pawlhq/pawl/fsm/types"
)

// rowCursor copies one group of an execution's rows into r, and returns the cursor of the next group, or nil. Each
// call returns the same rows.
type rowCursor func(r *remains) (next rowCursor)

// rowCursors returns a cursor for each table of remains. Together they yield the rows of remainsOf, except for the
// queues. The caller may change the rows that remains.payloads lists.
func (s *State) rowCursors(e *execution) []rowCursor {
	first, owns := TaskID{Exec: e.id}, func(id TaskID) bool { return id.Exec == e.id }
	return []rowCursor{
		func(r *remains) rowCursor { r.setExecution(e); return nil },
		tableCursor(s.tasks.From, first, owns, func(r *remains, _ TaskID, t *task) { r.addTask(copyRow(t)) }),
		tableCursor(s.fragments.From, first, owns, func(r *remains, _ TaskID, x *fragment) { r.addFragment(x) }),
		tableCursor(s.latest.From, latestKey{exec: e.id}, func(k latestKey) bool { return k.exec == e.id },
			func(r *remains, _ latestKey, serial uint32) { r.addLatest(serial) }),
		tableCursor(s.logs.From, logKey{task: first}, func(k logKey) bool { return owns(k.task) }, (*remains).addLog),
		listCursor(s.messagesOf(e), (*remains).addMessage),
		tableCursor(s.pages.From, pageKey{exec: e.id}, func(k pageKey) bool { return k.exec == e.id },
			func(r *remains, _ pageKey, p *streamPage) { r.addPage(copyRow(p)) }),
		listCursor(s.compensationRows(e), (*remains).addCompensation),
	}
}

// fullGroup is the size at which a group ends. With small rows, its payloads then fit into one chunk.
const fullGroup = types.ChunkBytes * 3 / 4

// tableCursor returns a cursor over the rows from a key on, up to the first key that owns rejects.
func tableCursor[K, V any](from func(K) iter.Seq2[K, V], first K, owns func(K) bool, add func(*remains, K, V)) rowCursor {
	return func(r *remains) rowCursor {
		for k, v := range from(first) {
			if !owns(k) {
				break
			}
			if r.bytes >= fullGroup {
				return tableCursor(from, k, owns, add)
			}
			add(r, k, v)
		}
		return nil
	}
}

func listCursor[V any](rows []V, add func(*remains, V)) rowCursor {
	return func(r *remains) rowCursor {
		for i, row := range rows {
			if r.bytes >= fullGroup {
				return listCursor(rows[i:], add)
			}
			add(r, row)
		}
		return nil
	}
}

func copyRow[R any](row *R) *R {
	own := *row
	return &own
}

// The following methods add one row and its estimated size. The size decides how an entry archives an execution,
// so a different estimate needs a State version.

func (r *remains) setExecution(e *execution) {
	r.exec = e.asKept()
	r.bytes += rowOverhead + e.input.size() + e.output.size() + e.variables.size() + len(e.trace.bytes()) + e.options().signalKeys.size()
}

func (r *remains) addTask(t *task) {
	r.tasks = append(r.tasks, t)
	r.bytes += rowOverhead + t.input.size() + t.output.size() + len(t.reason)
	if t.rare != nil && t.rare.items != nil {
		r.bytes += t.rare.items.list.size()
	}
}

func (r *remains) addFragment(x *fragment) {
	r.fragments = append(r.fragments, x)
	r.bytes += rowOverhead + x.compensation.size()
}

func (r *remains) addLatest(serial uint32) {
	r.latest = append(r.latest, serial)
	r.bytes += 4
}

func (r *remains) addLog(k logKey, l logged) {
	r.logs = append(r.logs, loggedLine{k, l})
	r.bytes += rowOverhead + l.text.size()
}

func (r *remains) addMessage(m inboxRow) {
	r.messages = append(r.messages, m)
	r.bytes += rowOverhead + m.body.size() + len(m.reason)
}

func (r *remains) addPage(p *streamPage) {
	r.pages = append(r.pages, p)
	r.bytes += rowOverhead + p.batches.size()
}

func (r *remains) addCompensation(c compensationRow) {
	r.compensations = append(r.compensations, c)
	r.bytes += rowOverhead + len(c.failure) + int(c.size())
}
