package fsm

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/search"
	"github.com/pawlhq/pawl/fsm/store"
)

// Left is an execution that is being archived, as readers saw it at that index.
type Left struct {
	Exec  ExecID
	Size  int // estimated size in bytes
	index uint64
	at    Micros
	plans []*def.Plan // earlier plans that it was upgraded from, and then its current plan
	remains
	// unread means that remains has only the execution record. The Keeper reads the other records from a View.
	unread bool
	from   any // the *State of that View; see Machine
	// chunkAbove is the size above which the execution is encoded in chunks.
	chunkAbove int
}

// whole returns l with all its records, unless they exceed chunkAbove.
func (l *Left) whole() *Left {
	if !l.unread {
		return l
	}
	own := *l
	l.from.(*State).collectRows(&own.remains, l.exec, l.chunkAbove)
	return &own
}

// remains holds all data of an execution that State cannot derive. It is a stored format.
type remains struct {
	exec      *execution
	tasks     []*task
	fragments []*fragment
	latest    []latestRow
	logs      []loggedLine
	queues    []namedQueue // queues that the tasks have been in
	messages  []inboxRow   // unread messages
	pages     []*streamPage

	compensations []compensationRow // those that have not succeeded

	bytes          int  // estimated size of the rows that were collected from State; not stored
	countsProgress bool // see progressIsSized; not stored
}

type loggedLine struct {
	logKey
	logged
}

func (l *loggedLine) fields(f *store.Codec) { logFields(f, &l.logKey, &l.logged) }

type namedQueue struct {
	id    queueID
	name  Queue
	limit string
	build string
}

func (q *namedQueue) fields(f *store.Codec) {
	store.Num(f, 1, &q.id)
	store.Str(f, 2, &q.name)
	store.Str(f, 3, &q.limit)
	store.Str(f, 150, &q.build)
}

// queuesTag is the field number of remains.queues. It lies between those of two tables, and field numbers must ascend.
const queuesTag = 6

func (r *remains) fields(f *store.Codec) {
	store.Optional(f, 1, &r.exec, (*execution).Fields)
	for _, table := range archivedTables {
		if table.fields(r, f, table.tag); table.tag == queuesTag-1 {
			store.List(f, queuesTag, &r.queues, (*namedQueue).fields)
		}
	}
}

// recordFields encodes or decodes a repeated field with one element per record.
func recordFields[R any](f *store.Codec, tag int, list *[]*R, fields func(*R, *store.Codec)) {
	store.Each(f, tag, list, func(f *store.Codec, tag int, r **R) {
		if f.Reading() {
			*r = new(R)
		}
		f.Message(tag, func(f *store.Codec) { fields(*r, f) })
	})
}

// collectRows replaces r with the data of an execution. It shares the records with State, which is safe because they do
// not change after archiving. If r.bytes exceeds limit, r is incomplete.
func (s *State) collectRows(r *remains, e *execution, limit int) {
	few := min(e.nextSerial, 64) // a guess: a loop may have dropped most of its tasks
	*r = remains{tasks: make([]*task, 0, few), latest: make([]latestRow, 0, few), queues: make([]namedQueue, 0, min(few, 4))}
	r.countsProgress = s.since(progressIsSized)
	r.setExecution(e)
	for _, table := range archivedTables {
		table.read(s, e, r, rowPosition{}, limit)
	}
	for _, t := range r.tasks {
		s.nameQueue(r, t.queue)
	}
}

func (r *remains) setExecution(e *execution) {
	r.exec = e.asKept()
	r.bytes += rowOverhead + e.payloads(forReading).size(inEstimate)
}

// asKept returns a copy of e in its archived form.
func (e *execution) asKept() *execution {
	own := *e
	own.Meta, own.dormant = store.Meta{}, 0
	own.retainFrom, own.copyIndex, own.keyShared = 0, 0, false
	return &own
}

// nameQueue records the name of a queue, because its id may differ in the State that reads the record.
func (s *State) nameQueue(r *remains, id queueID) {
	for i := len(r.queues) - 1; i >= 0; i-- {
		if r.queues[i].id == id {
			return
		}
	}
	if q, ok := s.queues.Get(id); ok {
		r.queues = append(r.queues, namedQueue{id: id, name: q.name, limit: q.limit, build: q.build})
	}
}

// plansOf returns the plans that an execution has used, with the current plan last.
func (s *State) plansOf(e *execution) []*def.Plan {
	list := make([]*def.Plan, s.upgrades(e.plan)+1)
	for i, id := len(list)-1, e.plan; i >= 0; i-- {
		p, _ := s.plans.Get(id)
		list[i], id = p.compiled, p.over
	}
	return list
}

// HasKey reports whether an archived execution was started with an idempotency key.
func HasKey(k *Kept, definition, key string) bool {
	index, err := indexOfKept(k)
	return err == nil && index.key == key && k.Definition == definition
}

// MayHaveRestarted reports whether Kept.Created of an archived execution may be later than the time at
// which it got its id.
func MayHaveRestarted(k *Kept) bool {
	index, err := indexOfKept(k)
	return err != nil || index.firstSerial != 1
}

// startKeyText returns the search value of an execution that has an idempotency key.
func startKeyText(definition, key string) string { return join(definition, "\x00", key) }

// KeyTerm returns the search term of the executions of a definition that were started with an idempotency key.
func KeyTerm(definition, key string) uint64 {
	return search.ValueTerm(search.StartKey, startKeyText(definition, key))
}
