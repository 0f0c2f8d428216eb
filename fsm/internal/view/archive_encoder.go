package view

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/function"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/search"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// Keeper encodes executions for the archive, one at a time. It reads them in a private State, which it reuses
// because one State per execution would be slower. The zero Keeper is ready to use, on one goroutine at a time.
type Keeper struct {
	view  View // of the private State
	terms search.Terms
	body  []byte      // the last encoded body; the buffer is reused
	plans []*def.Plan // plans of the last execution; plan is their id in view
	plan  state.PlanID
	e     state.Execution // scratch space for the current records
	t     state.Task
}

// Keep returns the archived form of an execution. If it has chunks, it retains the execution's records, or a View.
func (k *Keeper) Keep(l *state.Left) *types.Kept {
	if k.view.of == nil || KeeperState(k).Plans.Len() > maxKeeperPlans || cap(k.body) > maxKeeperBody {
		*k = Keeper{view: View{apply.NewState(0)}}
		KeeperState(k).Out = &state.Applied{}
	}
	l = archive.WithAllRows(l)
	kept := &types.Kept{Exec: l.Exec, Left: l.Index, Definition: types.Scope(l.Exec.Namespace(), l.Plans[0].Name), Status: l.Execution.Status, Created: l.Execution.Created, LeftAt: l.At}
	if l.Bytes > l.ChunkAbove {
		encodeChunked(l, kept)
	} else {
		f := store.Write(slices.Grow(k.body[:0], l.Bytes))
		archive.RemainsFields(&l.Remains, &f)
		k.body = f.Written()
		kept.Body, kept.Terms = slices.Clone(k.body), k.termsOf(l)
	}
	if key := l.Execution.IndexedKey(); key != "" {
		kept.Key = state.KeyTerm(l.Plans[0].Name, key)
	}
	for _, p := range l.Plans {
		kept.Shared = append(kept.Shared, p.Source)
	}
	return kept
}

// KeeperState returns the private State of a Keeper.
func KeeperState(k *Keeper) *state.State { return StateOf(k.view) }

// termsOf returns the search terms of an execution and its tasks.
func (k *Keeper) termsOf(l *state.Left) []uint64 {
	if !slices.Equal(k.plans, l.Plans) {
		k.plans, k.plan = l.Plans, archive.InternPlans(KeeperState(k), l.Plans)
	}
	k.terms.Reset()
	if isPlainExecution(&l.Remains) {
		k.addPlain(l)
	} else {
		k.addLaidOut(l)
	}
	if key := l.Execution.IndexedKey(); key != "" {
		k.terms.AddValue(search.StartKey, state.StartKeyText(l.Plans[0].Name, key))
	}
	return slices.Clone(k.terms.List())
}

// addLaidOut adds the terms of an execution after inserting it into tables, so that references between its records
// can be resolved.
func (k *Keeper) addLaidOut(l *state.Left) {
	s := KeeperState(k)
	defer s.Settle()
	defer s.Rollback(s.Save())
	e := archive.PutExecution(s, l.Execution, k.plan)
	archive.PutRecords(s, e, &l.Remains)
	k.terms.Add(render.ExecutionSubject{S: s, E: e}, search.Executions)
	shared := function.SharedTermsOf(s, l, e)
	for t := range s.RecordsOf(e, 0) {
		k.terms.Add(&render.TaskSubject{S: s, E: e, T: shared.Add(&k.terms, t)}, ownFields)
	}
}

// addPlain adds the terms of a plain execution directly from its records. A payload that passes from one task to
// the next is read once.
func (k *Keeper) addPlain(l *state.Left) {
	s := KeeperState(k)
	k.e = *l.Execution
	k.e.Plan = k.plan
	k.terms.Add(render.ExecutionSubject{S: s, E: &k.e}, search.Executions)
	x, last := &render.TaskSubject{S: s, E: &k.e, T: &k.t}, k.e.Input.Sum
	shared := function.SharedTermsOf(s, l, &k.e)
	for _, t := range l.Tasks {
		k.t, x.N = *shared.Add(&k.terms, t), stepOfCall(&l.Remains, t)
		for _, d := range [...]*state.Data{&k.t.Input, &k.t.Output} {
			if d.Sum == last || d.Sum == k.e.Output.Sum {
				*d = state.Data{}
			} else {
				last = d.Sum
			}
		}
		k.terms.Add(x, ownFields)
	}
	k.e, k.t = state.Execution{}, state.Task{}
}

// encodeChunked sets the body, the chunks and the terms of a large execution.
func encodeChunked(l *state.Left, kept *types.Kept) {
	s, e := privateState(l)
	c, f := archive.NewChunkEncoder(s, e), store.Write(nil)
	c.Fields(&f)
	kept.Body, kept.Chunks, kept.ReadChunk = f.Written(), c.Chunks, c.ReadChunk
	kept.Terms, kept.MatchesAll = chunkedTerms(s, l, e)
}

// privateState returns a State in which the execution is visible.
func privateState(l *state.Left) (*state.State, *state.Execution) {
	if l.Unread {
		s := l.From.(*state.State).ForkState()
		return s, s.Executions.Insert(CopyRow(l.Execution))
	}
	s := apply.NewState(0)
	s.Out = &state.Applied{}
	e := archive.PutExecution(s, l.Execution, archive.InternPlans(s, l.Plans))
	archive.PutRecords(s, e, &l.Remains)
	return s, e
}

// A Keeper resets itself when its number of definitions or the size of its buffer exceeds these limits.
const (
	maxKeeperPlans = 64
	maxKeeperBody  = 1 << 20
)

// ownFields are the task fields that do not repeat a field of the execution.
var ownFields = slices.DeleteFunc(slices.Clone(search.Tasks), func(f search.Named) bool {
	return f.Field == search.WorkflowID || f.Field == search.WorkflowType || f.Field == search.Correlation
})

// maxTerms limits the distinct search terms of a chunked execution to 4 MiB.
const maxTerms = 1 << 19

// chunkedTerms returns the search terms of a large execution, or reports that it has too many. It does not assemble
// the output of a loop or a join, which may be as large as the execution. The words of that output come from the
// tasks inside it, and from addOutputKeys.
func chunkedTerms(s *state.State, l *state.Left, e *state.Execution) (list []uint64, tooMany bool) {
	terms := &search.Terms{Limit: maxTerms}
	if e = CopyRow(e); e.Output.Kind > state.DataRaw {
		e.Output = state.Data{}
	}
	terms.Add(render.ExecutionSubject{S: s, E: e}, search.Executions)
	if e.HoldsKey() {
		terms.AddValue(search.StartKey, state.StartKeyText(l.Plans[0].Name, e.IndexedKey()))
	}
	shared := function.SharedTerms{Pages: &state.ArgumentReader{Exec: e.ID, Load: s.Pages.Get}, Masked: s.MaskedFields(e)}
	for t := range s.RecordsOf(e, 0) {
		if terms.Overflowed() {
			break
		}
		if addOutputKeys(s, terms, e, t); t.Output.Kind > state.DataRaw {
			t = CopyRow(t)
			t.Output = state.Data{}
		}
		terms.Add(&render.TaskSubject{S: s, E: e, T: shared.Add(terms, t)}, ownFields)
	}
	terms.Compact()
	return slices.Clone(terms.List()), terms.Overflowed()
}

// addOutputKeys adds the words that a task contributes to the output of a loop, apart from its own output.
func addOutputKeys(s *state.State, terms *search.Terms, e *state.Execution, t *state.Task) {
	terms.AddWords(search.Text(t.Ref))
	if t.Output.Kind != state.DataLoop {
		return
	}
	for key, value := range (&render.LoopOutput{S: s, E: e, T: t}).Range {
		terms.AddWords(search.Text(key))
		if _, isIteration := command.Atoi([]byte(key)); !isIteration {
			terms.AddWords(search.Value{Text: string(render.Masked(s, e, value.AppendJSON(nil))), JSON: true})
		}
	}
}

// CopyRow returns a shallow copy of a row.
func CopyRow[R any](row *R) *R {
	own := *row
	return &own
}

// isPlainExecution reports whether the searchable fields of each record can be read without other records.
func isPlainExecution(r *state.Remains) bool {
	return (len(r.Fragments) == 0 || r.Execution.Function != nil) && r.Execution.Output.Kind <= state.DataRaw &&
		!slices.ContainsFunc(r.Queues, func(q state.NamedQueue) bool { return strings.Contains(string(q.Name), ":") }) &&
		!slices.ContainsFunc(r.Tasks, func(t *state.Task) bool {
			return t.Loop != 0 || t.Output.Kind > state.DataRaw || !t.Status.Successful()
		})
}

// stepOfCall returns the step of a function's call, or nil for any other task of a plain execution.
func stepOfCall(r *state.Remains, t *state.Task) *def.Node {
	i, found := slices.BinarySearchFunc(r.Fragments, t.Node.Fragment, func(f *state.Fragment, serial uint32) int { return cmp.Compare(f.ID.Serial, serial) })
	if !found {
		return nil
	}
	return &r.Fragments[i].Compiled.Nodes[0]
}
