package fsm

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// A function's compensations are rows of the table compensations, like those of JSON steps. A registration adds its
// row at once. A step that declares its compensation adds the row when a dispatched attempt ends. The sequence in
// compensation.go starts each row as a call.

// compensationCall is the part of a recorded compensation that only a function's has, except for key.
type compensationCall struct {
	name   string // of the step to run; empty for a JSON step
	digest uint64
	// source is the id of the registration, or of the call that declares the compensation.
	source uint32
	// key is the idempotency key of the call or JSON step that declares the compensation.
	key    string
	domain string
	own    bool // as in Call
	// child means that name is a definition, which runs as a child in that version.
	child   bool
	version int32
	// earlier is the last child that has failed, and generation identifies the work of the next; see noteCompensatingChild.
	earlier    ExecID
	generation uint32
}

func (c *compensationCall) fields(f *store.Codec) {
	store.Str(f, 1, &c.name)
	store.Num(f, 2, &c.digest)
	store.Num(f, 3, &c.source)
	store.Str(f, 4, &c.key)
	store.Str(f, 70, &c.domain)
	f.Flag(71, &c.child)
	store.Signed(f, 72, &c.version)
	execID(f, 73, &c.earlier)
	store.Num(f, 74, &c.generation)
	f.Flag(160, &c.own)
}

// admitCompensation rejects a new call whose compensation cannot be recorded.
func (s *State) admitCompensation(e *execution, c *Call) *Rejection {
	if c.Replaces != "" {
		if t, ok := s.latestOf(e, c.Replaces); !ok || !e.isCall(t) || s.callOf(t).call.compensatedBy == "" {
			return badField("calls.replaces", "execution ", e.id.String(), " has no call ", quote(c.Replaces), " that declares a compensation")
		}
	}
	if e.saga != nil && (e.saga.bytes+uint64(c.inputSize()) > MaxCompensationBytes || s.pendingCompensations(e) >= MaxCompensations) {
		return reject(Exhausted, "execution ", e.id.String(), " has reached the limit of ", itoa(MaxCompensations), " recorded compensations or ",
			itoa(MaxCompensationBytes), " bytes of their inputs")
	}
	return nil
}

// registerCompensation adds the row of a new registration.
func (s *State) registerCompensation(e *execution, t *task, c *Call) {
	call := compensationCall{name: c.Name, digest: c.Digest, source: t.id.Serial, domain: c.Domain, own: c.Own}
	if c.Child {
		call.child, call.version = true, c.Version
	}
	if c.Replaces != "" {
		declaring, _ := s.latestOf(e, c.Replaces)
		declaring = s.originalOf(e, declaring)
		for _, f := range s.callsSharingKey(s.callOf(declaring)) {
			s.dropRowOf(e, f)
			s.fragments.Mut(f).call.replaced = true
		}
		call.key = s.idempotencyKey(declaring).String()
	}
	s.matchOrphan(e, call)
	s.addRowOf(e, t, call)
}

// recordDeclared records the declared compensation of an attempt that has ended. It replaces the row of any other
// attempt with the same idempotency key, so the effect is undone once.
func (s *State) recordDeclared(e *execution, t *task) {
	if e.saga == nil {
		return
	}
	f := s.callOf(t)
	if f.call.compensatedBy == "" || f.call.replaced || !s.mayHaveEffect(e, t) {
		return
	}
	if f.call.kind == def.CallChild {
		s.recordChildCompensation(e, t)
		return
	}
	for _, other := range s.callsSharingKey(f) {
		s.dropRowOf(e, other)
	}
	s.addRowOf(e, t, compensationCall{
		name: f.call.compensatedBy, digest: f.call.digest, source: f.id.Serial, key: s.idempotencyKey(t).String(), domain: f.call.options().domain,
		own: f.call.ownCompensation,
	})
}

// callsSharingKey returns the calls that have the idempotency key of f, oldest first and including f. There are several
// if the function has repeated a call that it had dropped, or a step with a key.
func (s *State) callsSharingKey(f *fragment) []*fragment {
	calls := []*fragment{f}
	// Other equal calls lie between the oldest and the newest linked call if several branches make them.
	oldest, newest := cmp.Or(f.call.options().repeats, f.id.Serial), f.call.options().repeatedBy
	collect := func(k equalCallKey, _ none) bool {
		if k.call == f.id {
			return true
		}
		other, _ := s.fragments.Get(k.call)
		equal := k.call.Exec == f.id.Exec && k.signature == f.call.signature
		shares := equal && other.call.occurrence == f.call.occurrence
		if shares {
			s.spend(1)
			calls = append(calls, other)
			oldest, newest = min(oldest, cmp.Or(other.call.options().repeats, oldest)), max(newest, other.call.options().repeatedBy)
		}
		between := equal && oldest < k.call.Serial && k.call.Serial < max(newest, f.id.Serial)
		return (shares || between) && len(calls) < maxRepeatScan
	}
	s.equalCalls.Before(equalCallKey{f.id, f.call.signature})(collect)
	slices.Reverse(calls)
	s.equalCalls.From(equalCallKey{f.id, f.call.signature})(collect)
	return calls
}

// addRowOf records a compensation with the input of t, and links the call of t to it. The row has the full
// input, because it may outlive the shared arguments.
func (s *State) addRowOf(e *execution, t *task, call compensationCall) {
	number := s.addCompensation(e, recordedCompensation{ref: t.ref, input: s.fullInput(e.id, t.input), call: call})
	s.fragments.Mut(s.callOf(t)).call.row = number
}

// dropRowOf deletes the compensation that a call has recorded, if it has not started.
func (s *State) dropRowOf(e *execution, f *fragment) {
	k := compensationKey{Exec: e.id, Serial: f.call.row}
	if row, ok := s.compensations.Get(k); ok {
		s.dropCompensation(e, k, row)
	}
}

// startFunctionCompensation schedules a recorded compensation as a step or a child.
func (s *State) startFunctionCompensation(r *run, row recordedCompensation) *task {
	c := callInfo{
		kind: def.CallStep, name: row.call.name, digest: row.call.digest, after: r.e.function.entries,
		compensation: true, undoes: row.call.source, compensatedKey: row.call.key, own: row.call.own,
		optional: callOptions{domain: row.call.domain, earlier: row.call.earlier}.orNil(),
	}
	if row.call.child {
		c.kind, c.version = def.CallChild, row.call.version
	}
	identity := expr.HideEncrypted(row.input.given()) // see identityHash
	if c.compensatedKey != "" {
		identity = []byte(c.compensatedKey)
	}
	t, n := s.newCall(r, c, s.unusedRef(r.e, c.name), callOrigin{identity: store.HashPayload(identity)})
	t.input = row.input
	s.addCall(r, t, n)
	return t
}

// unusedRef returns a reference name for a call that the server makes, in the format of the SDKs. It uses a binary
// search, because an execution may have many calls with one name.
func (s *State) unusedRef(e *execution, name string) string {
	ref := func(n int64) string {
		if n == 1 && !strings.Contains(name, "__") {
			return name
		}
		return join(name, "__", itoa(n))
	}
	used, free := int64(0), int64(1)
	for s.latest.Has(latestKey{exec: e.id, ref: ref(free)}) {
		used, free = free, 2*free
	}
	for free-used > 1 {
		if middle := (used + free) / 2; s.latest.Has(latestKey{exec: e.id, ref: ref(middle)}) {
			used = middle
		} else {
			free = middle
		}
	}
	return ref(free)
}

// compensatedKey returns the idempotency key of the step that declares t as its compensation, or "".
func (s *State) compensatedKey(e *execution, t *task) string {
	if !e.isCompensation(t) {
		return ""
	}
	if !e.isCall(t) {
		row, _ := s.compensations.Get(e.rowKey(runningRow))
		return row.call.key
	}
	return s.callOf(t).call.compensatedKey
}

// isWorkerCompensation reports whether a protocol 1 worker made the call to undo an earlier one.
func (c *callInfo) isWorkerCompensation() bool { return c.compensation && c.undoes == 0 }

// firstWorkerCompensation returns the id of the first compensation that a protocol 1 worker has called, or 0. Such a
// worker starts no other effect once it compensates.
func (s *State) firstWorkerCompensation(e *execution) (first uint32) {
	others := 0
	for id, f := range s.fragments.Before(TaskID{Exec: e.id, Serial: math.MaxUint32}) {
		switch {
		case id.Exec != e.id, others > maxRetryScan, f.call.kind.HasEffect() && !f.call.compensation && !f.call.unstarted:
			return first
		case f.call.isWorkerCompensation():
			first = id.Serial
		default:
			others++
		}
	}
	return first
}

// resumesWorkerSaga reports whether a protocol 2 worker has taken over from a protocol 1 worker that was compensating.
// Some effects are already undone, so the function can neither start another one nor succeed.
func (s *State) resumesWorkerSaga(e *execution) bool {
	x := e.function
	if !x.protocol2 || x.workerSaga == 0 {
		return false
	}
	_, exists := s.fragments.Get(TaskID{Exec: e.id, Serial: x.workerSaga}) // a rerun may have deleted it
	return exists
}

// pairWorkerCompensations deletes one registered compensation for each that a protocol 1 worker has already called.
// It pairs equal arguments first, and then equal names, because a newer SDK may encode the arguments differently.
func (s *State) pairWorkerCompensations(e *execution) {
	if !s.resumesWorkerSaga(e) {
		return
	}
	for _, digestMask := range [...]uint64{math.MaxUint64, 0} {
		rows := map[compensationCall][]compensationRow{}
		for _, row := range s.compensationRows(e) {
			if k := (compensationCall{name: row.call.name, digest: row.call.digest & digestMask}); row.call.source > e.function.workerSaga {
				rows[k] = append(rows[k], row)
			}
		}
		for _, f := range s.unpairedWorkerCompensations(e) {
			k := compensationCall{name: f.call.name, digest: f.call.digest & digestMask}
			if newest := len(rows[k]) - 1; newest >= 0 {
				s.spend(1)
				s.dropCompensation(e, rows[k][newest].key, rows[k][newest].recordedCompensation)
				rows[k] = rows[k][:newest]
				s.fragments.Mut(f).call.paired = true
			}
		}
	}
}

func (s *State) unpairedWorkerCompensations(e *execution) (calls []*fragment) {
	for id, f := range s.fragments.From(TaskID{Exec: e.id, Serial: e.function.workerSaga}) {
		if id.Exec != e.id {
			break
		}
		if f.call.isWorkerCompensation() && !f.call.paired {
			calls = append(calls, f)
		}
	}
	return calls
}
