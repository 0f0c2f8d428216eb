package fsm

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/search"
	"github.com/pawlhq/pawl/fsm/store"
)

// Keeper encodes executions for the archive, one at a time. It reads them in a private State, which it reuses
// because one State per execution would be slower. The zero Keeper is ready to use, on one goroutine at a time.
type Keeper struct {
	view  View // of the private State
	terms search.Terms
	body  []byte      // the last encoded body; the buffer is reused
	plans []*def.Plan // plans of the last execution; plan is their id in view
	plan  planID
	e     execution // scratch space for the current records
	t     task
}

// A Keeper resets itself when its number of definitions or the size of its buffer exceeds these limits.
const (
	maxKeeperPlans = 64
	maxKeeperBody  = 1 << 20
)

// Keep returns the archived form of an execution. If it has chunks, it retains the execution's records, or a View.
func (k *Keeper) Keep(l *Left) *Kept {
	if k.view.of == nil || keeperState(k).plans.Len() > maxKeeperPlans || cap(k.body) > maxKeeperBody {
		*k = Keeper{view: View{New(0)}}
		keeperState(k).out = &Applied{}
	}
	l = l.whole()
	kept := &Kept{Exec: l.Exec, Left: l.index, Definition: l.plans[0].Name, Status: l.exec.status, Created: l.exec.created, LeftAt: l.at}
	if l.bytes > l.chunkAbove {
		l.encodeChunked(kept)
	} else {
		f := store.Write(slices.Grow(k.body[:0], l.bytes))
		l.fields(&f)
		k.body = f.Written()
		kept.Body, kept.Terms = slices.Clone(k.body), k.termsOf(l)
	}
	if key := l.exec.indexedKey(); key != "" {
		kept.Key = KeyTerm(kept.Definition, key)
	}
	for _, p := range l.plans {
		kept.Shared = append(kept.Shared, p.Source)
	}
	return kept
}

// keeperState returns the private State of a Keeper.
func keeperState(k *Keeper) *State { return stateOf(k.view) }

// termsOf returns the search terms of an execution and its tasks.
func (k *Keeper) termsOf(l *Left) []uint64 {
	if !slices.Equal(k.plans, l.plans) {
		k.plans, k.plan = l.plans, keeperState(k).adopt(l.plans)
	}
	k.terms.Reset()
	if l.plain() {
		k.addPlain(l)
	} else {
		k.addLaidOut(l)
	}
	if key := l.exec.indexedKey(); key != "" {
		k.terms.AddValue(search.StartKey, startKeyText(l.plans[0].Name, key))
	}
	return slices.Clone(k.terms.List())
}

// addLaidOut adds the terms of an execution after inserting it into tables, so that references between its records
// can be resolved.
func (k *Keeper) addLaidOut(l *Left) {
	s := keeperState(k)
	defer s.Settle()
	defer s.rollback(s.save())
	e := s.putExecution(l.exec, k.plan)
	s.putRecords(e, &l.remains)
	k.terms.Add(executionSubject{s: s, e: e}, search.Executions)
	shared := s.sharedTermsOf(l, e)
	for t := range s.recordsOf(e, 0) {
		k.terms.Add(&taskSubject{s: s, e: e, t: shared.add(&k.terms, t)}, ownFields)
	}
}

// plain reports whether the searchable fields of each record can be read without other records.
func (r *remains) plain() bool {
	return (len(r.fragments) == 0 || r.exec.function != nil) && r.exec.output.kind <= dataRaw &&
		!slices.ContainsFunc(r.queues, func(q namedQueue) bool { return strings.Contains(string(q.name), ":") }) &&
		!slices.ContainsFunc(r.tasks, func(t *task) bool { return t.loop != 0 || t.output.kind > dataRaw || !t.status.Successful() })
}

// stepOfCall returns the step of a function's call, or nil for any other task of a plain execution.
func (r *remains) stepOfCall(t *task) *def.Node {
	i, found := slices.BinarySearchFunc(r.fragments, t.node.fragment, func(f *fragment, serial uint32) int { return cmp.Compare(f.id.Serial, serial) })
	if !found {
		return nil
	}
	return &r.fragments[i].compiled.Nodes[0]
}

// addPlain adds the terms of a plain execution directly from its records. A payload that passes from one task to
// the next is read once.
func (k *Keeper) addPlain(l *Left) {
	s := keeperState(k)
	k.e = *l.exec
	k.e.plan = k.plan
	k.terms.Add(executionSubject{s: s, e: &k.e}, search.Executions)
	x, last := &taskSubject{s: s, e: &k.e, t: &k.t}, k.e.input.sum
	shared := s.sharedTermsOf(l, &k.e)
	for _, t := range l.tasks {
		k.t, x.n = *shared.add(&k.terms, t), l.stepOfCall(t)
		for _, d := range [...]*Data{&k.t.input, &k.t.output} {
			if d.sum == last || d.sum == k.e.output.sum {
				*d = Data{}
			} else {
				last = d.sum
			}
		}
		k.terms.Add(x, ownFields)
	}
	k.e, k.t = execution{}, task{}
}

// ownFields are the task fields that do not repeat a field of the execution.
var ownFields = slices.DeleteFunc(slices.Clone(search.Tasks), func(f search.Named) bool {
	return f.Field == search.WorkflowID || f.Field == search.WorkflowType || f.Field == search.Correlation
})
