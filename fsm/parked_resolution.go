package fsm

import (
	"bytes"
	"cmp"
	"strings"

	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/fsm/store"
)

// ParkedAction is an operator's decision about a parked call. The numbers are stored.
type ParkedAction uint8

// The values of ParkedAction.
const (
	ResumeParked   ParkedAction = 1 + iota // run the call again, with its idempotency key and all its retries
	FailParked                             // deliver the call's last error to its function
	CompleteParked                         // complete the call with a supplied result
)

func (a ParkedAction) operation() string {
	switch a {
	case FailParked:
		return "fail_parked"
	case CompleteParked:
		return "complete_parked"
	}
	return "resume_parked"
}

// AllParkedCalls is the value of ResolveParked.Ref that allows one result for several calls.
const AllParkedCalls = "*"

// maxSuppliedBytes limits the growth of State by the copies of one supplied result.
const maxSuppliedBytes = 64 << 20

// itemResolveParked continues the parkedResolution.
const itemResolveParked itemKind = 113

// ResolveParked resumes, fails or completes the parked calls that match all of its filters. Result.Version is their
// number. A large selection is resolved in the background, and further such commands are Busy until then.
type ResolveParked struct {
	Action           ParkedAction
	Step, Definition string
	Exec             ExecID
	Ref              string
	Result           []byte // a JSON object, for CompleteParked
	Reason           string
	// NewWork makes ResumeParked select the possible repeats instead of the other calls.
	NewWork bool
	// SameAs replaces Result for a possible repeat. It is the reference name of the call whose outcome it gets.
	SameAs string
}

func (c *ResolveParked) payloads() payloadRefs { return payloadRefs{first: &c.Result} }
func (c *ResolveParked) auditAction() string   { return join("task.", c.Action.operation()) }

func (c *ResolveParked) auditTarget() string {
	var filters []string
	if !c.Exec.IsZero() {
		filters = append(filters, c.Exec.String())
	}
	for _, f := range [...][2]string{{"definition ", c.Definition}, {"step ", c.Step}, {"call ", c.Ref}, {"same as ", c.SameAs}} {
		if f[1] != "" {
			filters = append(filters, join(f[:]...))
		}
	}
	if c.NewWork {
		filters = append(filters, "as new work")
	}
	return strings.Join(filters, " ")
}

func (c *ResolveParked) fields(f *store.Codec) {
	store.Num(f, 1, &c.Action)
	store.Str(f, 2, &c.Step)
	store.Str(f, 3, &c.Definition)
	execID(f, 4, &c.Exec)
	store.Str(f, 5, &c.Ref)
	f.Bytes(6, &c.Result)
	store.Str(f, 7, &c.Reason)
	f.Flag(8, &c.NewWork)
	store.Str(f, 9, &c.SameAs)
}

func (c *ResolveParked) validate() *Rejection {
	switch {
	case c.Action < ResumeParked || c.Action > CompleteParked:
		return badField("action", "must be RESUME, FAIL or COMPLETE")
	case c.namedCall() != "" && c.Exec.IsZero():
		return badField("ref", "requires an execution id")
	case c.Step == "" && c.Exec.IsZero():
		return badField("step", "a step or an execution id is required")
	case c.Action != CompleteParked && len(c.Result) > 0:
		return badField("result", "is allowed only for the action COMPLETE")
	case c.Action == CompleteParked && len(c.Result) == 0 && c.SameAs == "":
		return badField("result", "is required for the action COMPLETE, and must be a JSON object")
	case c.Action == CompleteParked && c.Ref == AllParkedCalls && c.Step == "":
		return badField("step", "is required to give several calls the same result")
	}
	return first(checkName("step", c.Step, false), checkName("definition", c.Definition, false), checkName("ref", c.Ref, false),
		checkObject("result", c.Result), checkText("reason", c.Reason), c.validateDecision())
}

// namedCall returns the reference name of the only selected call, or "".
func (c *ResolveParked) namedCall() string {
	if c.Ref == AllParkedCalls {
		return ""
	}
	return c.Ref
}

func (s *State) doResolveParked(c *ResolveParked) (Result, *Rejection) {
	if s.parkedResolution != nil { // Overlapping requests could otherwise decide the same call differently.
		return Result{}, reject(Busy, "the server is still resolving the parked calls of an earlier request; try again shortly")
	}
	calls, rej := s.checkResolution(c)
	if rej != nil {
		return Result{}, rej
	}
	if check, needed := s.parkedResultCheck(c); needed {
		if rej := s.unproven(&check); rej != nil {
			return Result{}, rej
		}
		if fault := s.scratch.proof.Fault; fault != "" {
			return Result{}, badField("result", fault)
		}
	}
	res := Result{Exec: c.Exec, Version: int32(s.countParkedCalls(calls))} //nolint:gosec // all calls are in memory
	s.resolveParkedCalls(parkedResolution{
		action: c.Action, remaining: calls, newest: s.nextTie, result: raw(c.Result), sameAs: c.SameAs,
		intervention: Intervention{Verb: c.Action.operation(), Reason: cutAt(c.Reason, MaxInterventionReason), Ref: cmp.Or(c.namedCall(), c.Step), By: s.scratch.principal},
	})
	return res, nil
}

// CountParked returns the number of calls that a valid command would resolve, or its rejection. It checks no schema.
func (v View) CountParked(c *ResolveParked) (int, *Rejection) {
	s := stateOf(v)
	calls, rej := s.checkResolution(s.taken(c).(*ResolveParked))
	return s.countParkedCalls(calls), rej
}

func (s *State) checkResolution(c *ResolveParked) (parkedCallRange, *Rejection) {
	if !s.since(callsCanBeParked) {
		return parkedCallRange{}, featureRepairs.Unavailable()
	}
	calls, rej := s.selectParkedCalls(c)
	if t, _, found := s.firstParkedCall(&calls); found && len(c.Result) > 0 {
		rej = s.checkParkedResult(c, s.execOf(t), s.countParkedCalls(calls))
	}
	return calls, rej
}

// selectParkedCalls returns the rows that match the filters of a command. The range is empty after a rejection.
func (s *State) selectParkedCalls(c *ResolveParked) (calls parkedCallRange, rej *Rejection) {
	if c.Exec.IsZero() {
		calls.from, calls.to = parkedCallKey{step: c.Step, definition: c.Definition}, parkedCallKey{step: join(c.Step, "\x00")}
		if c.Definition != "" {
			calls.to = parkedCallKey{step: c.Step, definition: join(c.Definition, "\x00")}
		}
		return calls, nil
	}
	e, ok := s.find(c.Exec)
	if !ok {
		return calls, noExecution(c.Exec)
	}
	definition := s.planOf(e).Name
	switch {
	case e.status.Terminal(), c.Definition != "" && c.Definition != definition:
	case e.faulted:
		return calls, reject(Conflict, "an internal error has paused execution ", e.id.String(), "; resume it first")
	case c.Step == "":
		calls = parkedCallsOf(e.id, "", "")
	default:
		calls = parkedCallsOf(e.id, c.Step, definition)
	}
	return s.narrowParkedCalls(c, e, calls)
}

// narrowParkedCalls applies Ref and NewWork to the calls of one execution. Only they select possible repeats.
func (s *State) narrowParkedCalls(c *ResolveParked, e *execution, calls parkedCallRange) (parkedCallRange, *Rejection) {
	if c.namedCall() == "" {
		if !c.NewWork {
			return calls, nil
		}
		repeats, conflicts := calls.inClass(parkedRepeat), calls.inClass(parkedKeyConflict)
		if t, _, found := s.firstParkedCall(&conflicts); found && s.countParkedCalls(repeats) == 0 {
			return parkedCallRange{}, s.checkDecision(c, t)
		}
		return repeats, nil
	}
	t, ok := s.latestOf(e, c.Ref)
	if ok = ok && t.isParkedCall(); ok {
		calls = calls.inClass(s.parkedClassOf(t))
		calls.from.task.Serial, calls.to.task.Serial = t.id.Serial, t.id.Serial+1
	}
	if !ok || !s.parkedCalls.Has(calls.from) {
		return parkedCallRange{}, reject(Conflict, "execution ", e.id.String(), " has no parked call ", quote(c.Ref), " that matches the request; see `pawl task parked list`")
	}
	if rej := s.checkDecision(c, t); rej != nil {
		return parkedCallRange{}, rej
	}
	return calls, nil
}

// firstParkedCall advances a range to its first row, and returns the attempt and the sequence number of that row.
func (s *State) firstParkedCall(x *parkedCallRange) (t *task, sequence uint64, found bool) {
	for k, n := range s.parkedCalls.From(x.from) {
		if compareParkedCalls(k, x.to) < 0 {
			x.from, sequence = k, n
			t, found = s.tasks.Get(k.task)
		}
		break
	}
	return t, sequence, found
}

// checkParkedResult checks the result for a number of calls, of which the first belongs to e.
func (s *State) checkParkedResult(c *ResolveParked, e *execution, calls int) *Rejection {
	switch {
	case calls > 1 && c.Ref != AllParkedCalls:
		return reject(Conflict, itoa(int64(calls)), ` parked calls match; select one by its execution and reference name, `,
			`or give all calls of one step this result with --all (in the API and the SDKs, the reference name "*")`)
	case int64(calls)*int64(len(c.Result)) > maxSuppliedBytes:
		return badField("result", "its copies for ", itoa(int64(calls)), " calls exceed ", itoa(maxSuppliedBytes), " bytes; select fewer calls")
	case calls > 1 && c.Exec.IsZero() && bytes.Contains(c.Result, []byte(`"***"`)): // Each execution may mask other fields.
		return badField("result", `has the placeholder "***"; provide the real value, or select one execution`)
	}
	if name, found := expr.FindPlaceholder(c.Result, s.maskedFields(e)); found {
		return badField("result", "the masked field ", quote(cut(name)), ` has the placeholder "***"; provide its real value`)
	}
	if path := expr.Restore(c.Result, nil, nil).Unmatched; path != "" {
		return badField("result", "the field ", quote(cut(path)), " refers to a secret, which a supplied result cannot do")
	}
	return nil
}

// parkedResultCheck returns the schema check of a supplied result. The calls that receive it have one task type.
func (s *State) parkedResultCheck(c *ResolveParked) (SchemaCheck, bool) {
	calls, _ := s.selectParkedCalls(c)
	t, _, found := s.firstParkedCall(&calls)
	if !found || len(c.Result) == 0 {
		return SchemaCheck{}, false
	}
	return s.schemaCheck(s.typeOf(s.nodeOf(s.execOf(t), t.node)).OutputSchema, "result", raw(c.Result))
}

// parkedResolution is the background job of a ResolveParked. It is never changed in place.
type parkedResolution struct {
	action    ParkedAction
	remaining parkedCallRange
	// newest is the highest selected sequence number. It excludes a resumed call that is parked again.
	newest       uint64
	result       Data
	sameAs       string
	intervention Intervention
	recordedIn   ExecID // the last execution that has received the intervention
}

func (j *parkedResolution) fields(f *store.Codec) {
	store.Num(f, 1, &j.action)
	f.Message(2, j.remaining.from.fields)
	f.Message(3, j.remaining.to.fields)
	store.Num(f, 4, &j.newest)
	data(f, 5, &j.result)
	f.Message(6, j.intervention.fields)
	execID(f, 7, &j.recordedIn)
	store.Str(f, 8, &j.sameAs)
}

// resolveParkedCalls resolves calls within the current budget, and leaves the others to the agenda. A fault pauses
// only the execution that causes it, whose calls stay parked.
func (s *State) resolveParkedCalls(j parkedResolution) (again bool) {
	for ; ; j.remaining.from.task.Serial++ {
		t, sequence, found := s.firstParkedCall(&j.remaining)
		if !found {
			s.parkedResolution = nil
			return false
		}
		e := s.execOf(t)
		skip := sequence > j.newest || e.over(t) || e.faulted || e.revivalQueued()
		if s.scratch.steps <= 0 || !skip && e.sweep != sweepNone {
			s.parkedResolution = &j
			s.push(item{kind: itemResolveParked})
			return true
		}
		if s.spend(1); skip {
			continue
		}
		if _, fault := s.guarded(func() *Rejection { s.resolveParkedCall(&j, t); return nil }); fault {
			s.quarantine(e.id)
		}
	}
}

func (s *State) resolveParkedCall(j *parkedResolution, t *task) {
	if j.recordedIn != t.id.Exec {
		j.recordedIn, j.intervention.At = t.id.Exec, s.now
		s.intervened(t.id.Exec, j.intervention)
	}
	r := s.enter(s.execOf(t))
	switch {
	case j.action != CompleteParked && s.mustInterrupt(r.e, t): // The background work of a cancellation has not reached the call yet.
		s.interruptCall(r, t, false)
	case s.parkedClassOf(t) != parkedFailure:
		s.resolvePossibleRepeat(r, j, t)
	case j.action == CompleteParked:
		s.endParkedCall(r, t, TaskStatusCompleted, j.result, suppliedResultReason)
	case j.action == FailParked:
		s.failParkedCall(r, t)
	default:
		s.resumeParkedCall(r, t)
	}
	s.leave(r)
}
