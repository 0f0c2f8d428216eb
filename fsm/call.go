package fsm

import (
	"strings"

	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
)

// byWorker says whether a record is for workers. An EVENT whose sink is the machine's
// own is not: it is published here.
func byWorker(t *task, n *def.Node) bool { return n.Kind.Leased() && !publishesHere(t, n) }

func publishesHere(t *task, n *def.Node) bool {
	if n.Type != "EVENT" {
		return false
	}
	sink, _ := textInput(t, "sink")
	return strings.HasPrefix(sink, "conductor")
}

// publishByTask publishes what an EVENT record says. The record's output is the same,
// and where it went.
func (s *State) publishByTask(r *run, t *task, n *def.Node) {
	sink, _ := textInput(t, "sink")
	p := s.planOf(r.e)
	to, rest, more := strings.Cut(sink, ":")
	switch {
	case to != "conductor" || more && rest == "":
		s.failInline(r, t, TaskStatusFailed, join("Invalid / Unsupported sink specified: ", sink))
		return
	case !more:
		rest = t.ref // the same in every iteration
	}
	sink = join("conductor:", p.Name, ":", rest)
	if len(sink) > MaxName {
		s.failInline(r, t, TaskStatusFailed, join("Invalid / Unsupported sink specified: it has more than ", itoa(MaxName), " bytes"))
		return
	}
	said := s.said(r.e, t.input.bytes())
	out := expr.SetKey(said, "event_produced", expr.AppendString(nil, sink))
	if s.since(Version2) { // version 1 left out where the message went
		said = out
	}
	s.publish(published{event: sink, id: t.id.String(), payload: raw(said), own: true, origin: s.messageOrigin(r.e.origin(t.id.Serial))})
	if !n.Async {
		s.completeInline(r, t, out)
		return
	}
	t = s.tasks.Mut(t)
	t.output = raw(out)
	s.emitTask(TaskProgressed, t)
}

// said is what an EVENT publishes: its input, with what names its execution.
func (s *State) said(e *execution, input []byte) []byte {
	p := s.planOf(e)
	for _, fact := range []struct {
		key   string
		value []byte
	}{
		{"workflowInstanceId", expr.AppendString(nil, e.id.String())},
		{"workflowType", expr.AppendString(nil, p.Name)},
		{"workflowVersion", appendInt(nil, int64(p.Version))},
		{"correlationId", quotedUnless(e.corr == "", e.corr).AppendJSON(nil)},
		{"taskToDomain", domainsJSON(e.domains)},
	} {
		input = expr.SetKey(input, fact.key, fact.value)
	}
	return input
}

// Said is what an EVENT task with an input publishes, wherever it goes.
func (v View) Said(id TaskID, input []byte) []byte {
	e, ok := stateOf(v).executions.Get(id.Exec)
	if !ok {
		return input
	}
	return stateOf(v).said(e, input)
}

// MessageID names what a task publishes. All attempts at its step have the same; it is
// another one when a verb has the step run again.
func (v View) MessageID(id TaskID) string {
	t, ok := stateOf(v).tasks.Get(id)
	if !ok {
		return id.String()
	}
	since := t.firstScheduled
	for first := t; ok; first, ok = stateOf(v).tasks.Get(TaskID{Exec: id.Exec, Serial: first.retriedOf}) {
		id = first.id
	}
	return join(id.String(), "-", itoa(int64(since)))
}

// callInput is what the input of a step that a worker of the server does holds beside
// its parameters.
func (s *State) callInput(e *execution, t *task, n *def.Node, in []byte) ([]byte, error) {
	switch n.Type {
	case "EVENT":
		sink, err := s.evaluate(e, t, n.Sink)
		if err != nil {
			return nil, err
		}
		return expr.SetKey(expr.SetKey(in, "sink", sink), "asyncComplete", boolJSON(n.Async)), nil
	case "HTTP":
		return expr.SetKey(in, "asyncComplete", boolJSON(n.Async)), nil
	}
	return in, nil
}

func boolJSON(v bool) []byte {
	if v {
		return []byte("true")
	}
	return []byte("false")
}

// called keeps the output of a call whose task is completed from outside: the record
// stays in progress, out of its queue.
func (s *State) called(t *task, p report) (Result, *Rejection) {
	output, over := merged(t, p.output)
	if over > 0 {
		return s.report(t, p)
	}
	t = s.tasks.Mut(t)
	t.doneLease, t.doneIndex = t.lease, s.index
	s.leavePlace(t)
	t.output, t.updated = output, s.now
	if p.worker != "" {
		t.worker = p.worker
	}
	t.place = placeWaiting
	s.enterPlace(t)
	s.emitTask(TaskProgressed, t)
	if s.execOf(t).compensating() {
		s.interruptReleased(t)
	}
	return Result{Exec: t.id.Exec, Task: t.id}, nil
}
