package fsm

import (
	"encoding/binary"
	"iter"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
)

// Schema checks run outside the state machine, which has no JSON Schema engine. The payload of
// a command is checked by the node that proposes the command, and the command carries the
// result as its Proof. A payload that the machine itself has made is stored as a question; its
// execution waits, before its first step or before its end, until the leader has checked the
// payload and proposed the result as AnswerSchemaCheck.

// SchemaCheck is a payload and the schema that it has to match.
type SchemaCheck struct {
	Schema  *def.Schema // nil when it is not enforced any more: any answer is right
	What    string      // input or output
	Payload []byte
	// Sum names schema and payload. A proof of another sum proves nothing.
	Sum uint64
	// Exec is the execution that waits, zero for what comes with a command. With Serial
	// it is one of its tasks, whose end waits.
	Exec   ExecID
	Serial uint32
}

// Proof says that a payload was checked.
type Proof struct {
	Sum   uint64 // of the check; 0 when nothing was checked
	Fault string // why the payload does not match, empty when it does
}

// AnswerSchemaCheck tells an execution, or a task of it, that waits for it what a check has found.
type AnswerSchemaCheck struct {
	Exec   ExecID
	Serial uint32
	Proof  Proof
}

func (c *AnswerSchemaCheck) tasks() taskRefs {
	return taskRefs{id: TaskID{Exec: c.Exec, Serial: c.Serial}}
}

func (c *AnswerSchemaCheck) fields(f *store.Codec) {
	execID(f, 1, &c.Exec)
	store.Num(f, 2, &c.Proof.Sum)
	store.Str(f, 3, &c.Proof.Fault)
	store.Num(f, 4, &c.Serial)
}

func (c *AnswerSchemaCheck) validate() *Rejection {
	return first(checkExec("execution", c.Exec), c.Proof.validate())
}

func (p *Proof) validate() *Rejection { return checkText("fault", p.Fault) }

// Checker lists what of a payload does not match a schema. An error says that it is not
// known.
type Checker func(x *def.Schema, payload []byte) ([]Problem, error)

// Prove gives a command the proof that it needs as of the View. A start or a person's answer
// that does not match is refused with a *Rejection; other errors are those of checker.
func (v View) Prove(c *Command, checker Checker) (*Command, error) {
	check, needed := v.SchemaCheckOf(c.Body)
	if !needed || check.Sum == c.Proof.Sum {
		return c, nil
	}
	list, err := checker(check.Schema, check.Payload)
	if err != nil {
		return nil, err
	}
	proven := *c
	proven.Proof = check.proof(list)
	if len(list) > 0 && stateOf(v).senderCanCorrect(c.Body) {
		rej := badField(check.What, proven.Proof.Fault)
		for _, p := range list {
			rej.Problems = append(rej.Problems, Problem{Path: fieldPath(check.What, p.Path), Message: p.Message})
		}
		return nil, rej
	}
	return &proven, nil
}

// senderCanCorrect reports whether a payload that does not match its schema is refused, so that its
// sender can correct it. The output of a worker fails its task instead.
func (s *State) senderCanCorrect(b Body) bool {
	switch c := b.(type) {
	case *StartExecution, *RerunExecution, *UpgradeExecution, *ResolveParked:
		return true
	case *UpdateTask:
		t, rej := s.taskToUpdate(c)
		return rej == nil && s.nodeOf(s.execOf(t), t.node).Kind == def.Human
	}
	return false
}

// Answer is the command that tells the execution that waits what check has found.
func (c *SchemaCheck) Answer(checker Checker) (*AnswerSchemaCheck, error) {
	if c.Schema == nil {
		return &AnswerSchemaCheck{Exec: c.Exec, Serial: c.Serial}, nil
	}
	list, err := checker(c.Schema, c.Payload)
	if err != nil {
		return nil, err
	}
	return &AnswerSchemaCheck{Exec: c.Exec, Serial: c.Serial, Proof: c.proof(list)}, nil
}

func (c *SchemaCheck) proof(list []Problem) Proof {
	if len(list) == 0 {
		return Proof{Sum: c.Sum}
	}
	return Proof{Sum: c.Sum, Fault: Mismatch(c.What, c.Schema, list)}
}

func fieldPath(field, path string) string {
	if path == "" || path[0] == '[' {
		return join(field, path)
	}
	return join(field, ".", path)
}

// Mismatch says in one text where a payload does not match.
func Mismatch(what string, x *def.Schema, list []Problem) string {
	parts := []string{"The ", what, " does not match schema ", x.String()}
	for i, p := range list {
		if i == 0 {
			parts = append(parts, ": ")
		} else {
			parts = append(parts, "; ")
		}
		if p.Path != "" {
			parts = append(parts, p.Path, " ")
		}
		parts = append(parts, p.Message)
	}
	return cut(join(parts...))
}

// question is a payload of an execution that waits for the answer, or what the machine was
// told of the end of a task.
type question struct {
	payload Data
	output  bool   // of the execution's end, not of its start
	passed  bool   // it matches, and the end is about to come
	replace bool   // of a task: it takes the place of what earlier reports left
	reason  string // likewise: what was said beside it
}

// encodeQuestion writes a row, whose serial is 0 for an execution.
func questionFields(f *store.Codec, k *TaskID, q *question) {
	execID(f, 1, &k.Exec)
	data(f, 2, &q.payload)
	f.Flag(3, &q.output)
	f.Flag(4, &q.passed)
	store.Num(f, 5, &k.Serial)
	f.Flag(6, &q.replace)
	store.Str(f, 7, &q.reason)
}

// enforced is the schema that holds now. One that is neither in its definition nor
// registered checks nothing, as in Conductor.
func (s *State) enforced(x *def.Schema) *def.Schema {
	if x == nil || x.Data != nil || x.External != "" {
		return s.whole(x)
	}
	found, _ := s.schemas.Get(definitionKey{name: x.Name, version: x.Version})
	return s.whole(found.parsed)
}

// schemaCheck says what has to be checked, and whether there is anything.
func (s *State) schemaCheck(x *def.Schema, what string, payload Data) (SchemaCheck, bool) {
	if x = s.enforced(x); x == nil {
		return SchemaCheck{What: what, Payload: payload.bytes()}, false
	}
	b := binary.BigEndian.AppendUint64(nil, store.HashPayload(x.Data))
	b = binary.BigEndian.AppendUint64(append(b, x.Type...), store.HashPayload(payload.bytes()))
	return SchemaCheck{Schema: x, What: what, Payload: payload.bytes(), Sum: store.HashPayload(b) | 1}, true
}

// inputCheck is that of a start.
func (s *State) inputCheck(p *def.Plan, input []byte) (SchemaCheck, bool) {
	if p.InputSchema == nil {
		return SchemaCheck{}, false
	}
	return s.schemaCheck(p.InputSchema, "input", withInputTemplate(p.InputDefaults, raw(input)))
}

// outputCheck is that of a report that completes a task.
func (s *State) outputCheck(t *task, output []byte) (SchemaCheck, bool) {
	x := s.typeOf(s.nodeOf(s.execOf(t), t.node)).OutputSchema
	if x == nil {
		return SchemaCheck{}, false
	}
	all, over := merged(t, output)
	if over > 0 {
		return SchemaCheck{}, false // it fails for that
	}
	return s.schemaCheck(x, "output", all)
}

// unproven refuses a command whose payload has not been checked.
func (s *State) unproven(c *SchemaCheck) *Rejection {
	if s.scratch.proof.Sum == c.Sum {
		return nil
	}
	return reject(Unproven, "the ", c.What, " has not been validated against schema ", c.Schema.String(), " yet; try again shortly")
}

// judge holds a report to the schema of its task's output.
func (s *State) judge(t *task, p *report) *Rejection {
	if p.status != TaskStatusCompleted {
		return nil
	}
	c, needed := s.outputCheck(t, p.output)
	if !needed {
		return nil
	}
	if rej := s.unproven(&c); rej != nil {
		return rej
	}
	if fault := s.scratch.proof.Fault; fault != "" {
		p.status, p.reason = TaskStatusFailedTerminal, fault
	}
	return nil
}

// askOutput keeps what the machine was told of the end of a task, by a step, a handler or a
// webhook, until its output is checked, if it has to be. The first is what counts.
func (s *State) askOutput(t *task, p *report, replace bool) (asked bool) {
	if p.status != TaskStatusCompleted {
		return false
	}
	q := question{payload: raw(p.output), output: true, replace: replace, reason: p.reason}
	if _, needed := s.outputCheck(t.bare(replace), p.output); !needed {
		return false
	}
	if !s.questions.Has(t.id) {
		s.wait(t.id, q)
	}
	return true
}

// answerOutput ends a task as the machine was told, now that its output is checked.
func (c *AnswerSchemaCheck) answerOutput(s *State) (Result, *Rejection) {
	id := TaskID{Exec: c.Exec, Serial: c.Serial}
	q, asked := s.questions.Get(id)
	t, ok := s.findTask(id)
	if !asked || !ok || s.execOf(t).over(t) {
		return Result{}, notFound("task ", id.String(), " has no output that is waiting for validation")
	}
	p := report{status: TaskStatusCompleted, output: q.payload.given(), reason: q.reason, unfenced: true}
	if check, needed := s.outputCheck(t.bare(q.replace), p.output); needed {
		if check.Sum != c.Proof.Sum {
			return Result{}, checkedOther(&check)
		}
		if c.Proof.Fault != "" {
			p.status, p.reason = TaskStatusFailedTerminal, c.Proof.Fault
		}
	}
	if q.replace {
		t = s.tasks.Mut(t)
		t.output = Data{}
	}
	return s.report(t, p)
}

func checkedOther(c *SchemaCheck) *Rejection {
	return reject(Conflict, "the schema changed while the ", c.What, " was being validated")
}

// asked says whether an execution waits for an answer.
func (s *State) asked(e *execution) bool {
	if s.questions.Len() == 0 {
		return false
	}
	q, ok := s.questions.Get(TaskID{Exec: e.id})
	return ok && !q.passed
}

// askInput lets an execution that the machine itself has started begin once its input is
// checked.
func (s *State) askInput(e *execution) {
	if _, needed := s.schemaCheck(s.planOf(e).InputSchema, "input", e.input); needed {
		s.wait(TaskID{Exec: e.id}, question{payload: e.input})
	}
}

// wait lets an execution, or a task, wait for an answer.
func (s *State) wait(id TaskID, q question) {
	s.questions.Put(id, q)
	s.out.SchemaChecks = true
}

// mayComplete says whether an execution may end with an output now; else it waits until
// that is checked.
func (s *State) mayComplete(e *execution, output Data) bool {
	if _, needed := s.schemaCheck(s.planOf(e).OutputSchema, "output", output); !needed {
		return true
	}
	q, ok := s.questions.Get(TaskID{Exec: e.id})
	if ok && q.passed && q.payload.sum == output.sum {
		return true
	}
	s.wait(TaskID{Exec: e.id}, question{payload: output, output: true})
	return false
}

// mayEnd is mayComplete for an execution that has come to its end by itself.
func (s *State) mayEnd(e *execution) bool {
	if s.planOf(e).OutputSchema == nil {
		return true
	}
	output, failure := s.outputOf(e, ending{})
	text, err := s.renderWithin(e, output)
	if failure != "" || err != nil || len(text) > MaxPayload {
		return true // it fails for that
	}
	return s.mayComplete(e, raw(text))
}

func (s *State) doAnswerSchemaCheck(c *AnswerSchemaCheck) (Result, *Rejection) {
	if c.Serial != 0 {
		return c.answerOutput(s)
	}
	e, ok := s.find(c.Exec)
	if !ok || !s.asked(e) || e.status != Running {
		return Result{}, notFound("execution ", c.Exec.String(), " has no payload that is waiting for validation")
	}
	q, _ := s.questions.Get(TaskID{Exec: e.id})
	if check := s.checkOf(e, q); check.Sum != 0 && check.Sum != c.Proof.Sum {
		return Result{}, checkedOther(&check)
	}
	switch {
	case c.Proof.Fault != "":
		how := ending{output: &q.payload, fixed: true}
		r := s.enter(e)
		if !q.output {
			how.output = &Data{}
			s.noteRefusal(e.id)
		}
		s.end(r, Failed, c.Proof.Fault, how)
		s.leave(r)
	case q.output:
		q.passed = true
		s.questions.Put(TaskID{Exec: e.id}, q)
		if !e.advancing { // else its item stands in the agenda
			s.goOn(e)
		}
	default:
		s.questions.Drop(TaskID{Exec: e.id})
		s.beginExecution(e)
	}
	return Result{Exec: e.id}, nil
}

func (s *State) checkOf(e *execution, q question) SchemaCheck {
	x, what := s.planOf(e).InputSchema, "input"
	if q.output {
		x, what = s.planOf(e).OutputSchema, "output"
	}
	c, _ := s.schemaCheck(x, what, q.payload)
	c.Exec = e.id
	return c
}

// checkAgain repeats the pending validations, because the schemas have changed.
func (s *State) checkAgain() {
	s.out.SchemaChecks = s.out.SchemaChecks || s.questions.Len() > 0
}

// SchemaChecks gives what executions wait for to be checked.
//
//go:noinline
func (v View) SchemaChecks() iter.Seq[SchemaCheck] {
	return func(yield func(SchemaCheck) bool) {
		for id, q := range stateOf(v).questions.All() {
			e, ok := stateOf(v).find(id.Exec)
			switch {
			case !ok || q.passed:
			case id.Serial != 0:
				if t, found := stateOf(v).findTask(id); found && !e.over(t) && !yield(stateOf(v).checkOfEnd(t, q)) {
					return
				}
			case e.status == Running && !yield(stateOf(v).checkOf(e, q)):
				return
			}
		}
	}
}

func (s *State) checkOfEnd(t *task, q question) SchemaCheck {
	c, _ := s.outputCheck(t.bare(q.replace), q.payload.given())
	c.Exec, c.Serial = t.id.Exec, t.id.Serial
	return c
}

// SchemaCheckOf gives what has to be checked before the machine takes a command.
func (v View) SchemaCheckOf(b Body) (SchemaCheck, bool) {
	switch c := stateOf(v).taken(b).(type) {
	case *StartExecution:
		if p, rej := stateOf(v).planToStart(c); rej == nil {
			return stateOf(v).inputCheck(p, c.Input)
		}
	case *RerunExecution, *UpgradeExecution, *Bulk:
		return stateOf(v).newInputCheck(c, false)
	case *ResolveParked:
		return stateOf(v).parkedResultCheck(c)
	case *CompleteTask:
		if t, ok := stateOf(v).findTask(c.Task); ok && t.open() {
			return stateOf(v).outputCheck(t, c.Output)
		}
	case *UpdateTask:
		if t, rej := stateOf(v).taskToUpdate(c); rej == nil && t.open() && c.Status == TaskStatusCompleted {
			return stateOf(v).outputCheck(t.bare(c.Replace), c.Output)
		}
	case *Signal:
		if t, rej := stateOf(v).signaled(c); rej == nil && c.ends() == TaskStatusCompleted {
			return stateOf(v).outputCheck(t, c.Output)
		}
	}
	return SchemaCheck{}, false
}

// bare is the task as it is when a report comes that replaces its output.
func (t *task) bare(replace bool) *task {
	if !replace {
		return t
	}
	bare := *t
	bare.output = Data{}
	return &bare
}
