package fsm

import (
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
)

// A step may refer to an archived execution: the execution that it reads, or the holder of the idempotency key that
// it starts an execution with. The task then waits, as it does for a script, until a built-in worker has loaded
// that execution or found that it does not exist. Then the step runs again.

// RecallQueue holds the tasks that wait for an archive lookup.
const RecallQueue Queue = "$recall"

// fetches makes a task wait for an archive lookup, unless the lookup is done or nothing was ever archived.
func (s *State) fetches(t *task) bool {
	if s.lastLeft == 0 || s.scratch.fetched {
		return false
	}
	s.beginJob(t, jobRecall)
	return true
}

// waitsForKey makes a task wait if the holder of a key must be looked up in the archive first.
func (s *State) waitsForKey(t *task, key startKey, strategy Strategy) bool {
	if !s.since(oneKeyRule) {
		return !s.keys.Has(key) && s.fetches(t)
	}
	_, rej := s.holderOf(key, strategy)
	if rej != nil {
		s.beginJob(t, jobRecall)
	}
	return rej != nil
}

// LookupResult returns the result of a job of RecallQueue. For a key, evidence is that of KeyEvidence. For
// an id, it has the Holder if the execution exists and was loaded. Evidence without At means that the
// archive could not be read: the step asks again. Versions before 8 ignore the result.
func LookupResult(evidence Outside) []byte {
	b := appendInt([]byte(`{"at":`), int64(evidence.At))
	b = appendInt(append(b, `,"key":`...), int64(evidence.Key>>32))
	b = appendInt(append(b, `,"keyLow":`...), int64(uint32(evidence.Key)))
	return append(expr.AppendString(append(b, `,"holder":`...), evidence.Holder.String()), '}')
}

// readLookup reads a LookupResult.
func readLookup(result []byte) (evidence Outside) {
	number := func(field string) uint64 {
		v, _ := expr.Get(result, field)
		n, _ := atoi(v)
		return uint64(n)
	}
	v, _ := expr.Get(result, "holder")
	holder, _ := expr.Unquote(v)
	evidence.Holder, _ = ParseExecID(holder) // zero if there is none
	evidence.At, evidence.Key = number("at"), number("key")<<32|number("keyLow")
	return evidence
}

// fetched runs a step again after its archive lookup.
func (s *State) fetched(r *run, t *task, n *def.Node, a finding) {
	if a.failure != JobDone {
		s.failInline(r, t, TaskStatusFailed, join("what has ended could not be looked up: ", a.text()))
		return
	}
	s.rest(t)
	final := true // an execution that is not in State now does not exist
	if s.since(oneKeyRule) {
		o := readLookup(a.result)
		s.scratch.holders, s.scratch.holdersAt = []KeyHolder{{Key: o.Key, Exec: o.Holder}}, o.At
		final = o.At != 0 && o.Holder.IsZero()
	}
	if acts(n.Kind) { // runs as a separate work item
		i := item{kind: itemAct, exec: r.e.id, serial: t.id.Serial}
		if final {
			i.done = 1
		}
		s.scratch.soon = append(s.scratch.soon, i)
		return
	}
	s.scratch.fetched = final
	s.execute(r, t)
	s.scratch.fetched = false
}

// recallInput returns the input of the lookup job, which identifies an execution by id or by key.
func (s *State) recallInput(e *execution, t *task, n *def.Node) []byte {
	id, name, key := "", "", ""
	switch n.Kind {
	case def.GetWorkflow:
		id, _ = textInput(t, "id")
	case def.UpdateTask:
		if n.Called == def.CallSend {
			id = s.receiverOf(t.input.bytes()).String()
		} else if c, failure := s.updateRequest(e, t); failure == "" {
			id = c.target().String()
		}
	case def.SubWorkflow:
		k := s.childKeyToLookUp(e, t, n)
		name, key = k.name, k.key
	default:
		if c, failure := s.startRequest(e, t); failure == "" {
			name, key = c.definitionName(), s.startKeyOf(c).key
		}
	}
	b := expr.AppendString([]byte(`{"execution":`), id)
	b = expr.AppendString(append(b, `,"definition":`...), name)
	b = expr.AppendString(append(b, `,"key":`...), key)
	if s.since(oneKeyRule) { // the step reads the result, and only a START_WORKFLOW can do without the execution
		b = append(b, `,"evidence":true`...)
		if n.Kind == def.StartWorkflow && !s.checksDetachedJoin(e, t) {
			b = append(b, `,"keyOnly":true`...)
		}
	}
	return append(b, '}')
}

// definitionName returns the name of the definition to start.
func (c *StartExecution) definitionName() string {
	if len(c.Definition) > 0 {
		return DefinitionName(c.Definition)
	}
	return c.Name
}
