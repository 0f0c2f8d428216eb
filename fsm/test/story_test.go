package fsm_test

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/stream"
	"github.com/pawlhq/pawl/fsm/internal/trigger"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

var rewrite = flag.Bool("rewrite", false, "write what the stories in testdata see into their files")

// TestStories plays the stories in testdata: blocks of command lines, a line of
// dashes, and what is seen. Executions are named e1, e2 … in the order in which they
// come to be, tasks by execution and serial, leases L1, L2 … by grant. A line that
// begins with a blank goes on with the line before; one that begins with & joins the
// entry of the line before. Lines after # are comments.
func TestStories(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no stories: %v", err)
	}
	for _, name := range files {
		t.Run(strings.TrimSuffix(filepath.Base(name), ".txt"), func(t *testing.T) {
			text, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			got := newStory(t).play(string(text))
			if *rewrite {
				if err := os.WriteFile(name, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
				return
			}
			if diff := cmp.Diff(string(text), got); diff != "" {
				t.Errorf("seen differs from recorded (-recorded +seen):\n%s", diff)
			}
		})
	}
}

type story struct {
	*twin
	execs   map[types.ExecID]string
	byName  map[string]types.ExecID
	leases  []command.Lease
	leaseOf map[types.TaskID]command.Lease
	out     strings.Builder
}

func newStory(t testing.TB) *story {
	return &story{twin: newTwin(t), execs: map[types.ExecID]string{}, byName: map[string]types.ExecID{}, leaseOf: map[types.TaskID]command.Lease{}}
}

func (s *story) play(text string) string {
	var kept strings.Builder
	for i, block := range strings.Split(strings.Trim(text, "\n"), "\n\n") {
		input, _, _ := strings.Cut(block+"\n", "----\n")
		if i > 0 {
			kept.WriteByte('\n')
		}
		kept.WriteString(strings.TrimSuffix(input, "\n") + "\n")
		s.out.Reset()
		if s.block(input) {
			kept.WriteString("----\n" + s.out.String())
		}
	}
	return kept.String()
}

// block plays the commands of a block and says whether there were any.
func (s *story) block(input string) bool {
	var lines []string
	for line := range strings.Lines(input) {
		line = strings.TrimSuffix(line, "\n")
		switch {
		case line == "" || line[0] == '#':
		case line[0] == ' ':
			lines[len(lines)-1] += " " + strings.TrimSpace(line)
		default:
			lines = append(lines, line)
		}
	}
	for i := 0; i < len(lines); i++ {
		e := &command.Entry{Work: command.MaxWork}
		if !s.add(e, lines[i]) {
			continue
		}
		for i+1 < len(lines) && lines[i+1][0] == '&' {
			i++
			s.add(e, strings.TrimSpace(lines[i][1:]))
		}
		s.entry(e)
	}
	return len(lines) > 0
}

// args are the words of a line: those with = by name, the others in order.
type args struct {
	story *story
	words []string
	named map[string]string
}

func (s *story) parse(line string) args {
	a := args{story: s, named: map[string]string{}}
	depth, quoted, from := 0, false, 0
	for i := 0; i <= len(line); i++ {
		if i == len(line) || line[i] == ' ' && depth == 0 && !quoted {
			if word := line[from:i]; word != "" {
				if k, v, ok := strings.Cut(word, "="); ok && !strings.ContainsAny(k, "{\"") {
					a.named[k] = strings.Trim(v, `"`)
				} else {
					a.words = append(a.words, word)
				}
			}
			from = i + 1
			continue
		}
		switch line[i] {
		case '"':
			quoted = !quoted || line[i-1] == '\\'
		case '{', '[':
			depth++
		case '}', ']':
			depth--
		}
	}
	return a
}

func (a args) word(i int) string {
	if i < len(a.words) {
		return a.words[i]
	}
	a.story.t.Fatalf("%v: a word is missing", a.words)
	return ""
}

func (a args) num(name string) int64 {
	n, err := strconv.ParseInt(a.named[name], 10, 64)
	if err != nil && a.named[name] != "" {
		a.story.t.Fatal(err)
	}
	return n
}

func (a args) exec(name string) types.ExecID {
	id, ok := a.story.byName[name]
	if !ok {
		return types.ExecID{Hi: 1 << 62, Lo: 1 << 63} // somebody else's
	}
	return id
}

func (a args) task(name string) types.TaskID {
	exec, serial, _ := strings.Cut(name, "/")
	n, err := strconv.Atoi(serial)
	if err != nil {
		a.story.t.Fatalf("%q names no task", name)
	}
	return types.TaskID{Exec: a.exec(exec), Serial: uint32(n)}
}

// lease is the one named, or the last that the task was given.
func (a args) lease(t types.TaskID) command.Lease {
	if name := a.named["lease"]; name == "before" { // the last but one that anybody was given
		return a.story.leases[len(a.story.leases)-2]
	} else if name != "" {
		n, err := strconv.Atoi(strings.TrimPrefix(name, "L"))
		if err != nil || n < 1 || n > len(a.story.leases) {
			return 1
		}
		return a.story.leases[n-1]
	}
	return max(1, a.story.leaseOf[t])
}

func (a args) status() types.TaskStatus {
	st, _ := types.ParseTaskStatus(a.named["status"])
	return st
}

// add adds the command of a line to an entry; false when the line only asked.
func (s *story) add(e *command.Entry, line string) bool {
	a := s.parse(line)
	if s.ask(a) {
		return false
	}
	if b := s.body(a); b != nil {
		c := &command.Command{Body: b}
		if n := a.num("request"); n > 0 {
			c.RequestID = command.RequestID{15: byte(n)}
		}
		if check, needed := view.Snapshot(s.a).SchemaCheckOf(b); needed && a.named["proof"] != "" {
			c.Proof = command.Proof{Sum: check.Sum, Fault: a.named["fault"]}
		}
		if err := command.Validate(c); err != nil {
			fmt.Fprintf(&s.out, "invalid: %v\n", err)
			return false
		}
		e.Commands = append(e.Commands, c)
		return true
	}
	switch a.words[0] {
	case "offer":
		for range max(1, a.num("n")) {
			s.slot++
			worker := a.named["worker"]
			if worker == "" {
				worker = "w1"
			}
			e.Offers = append(e.Offers, command.Offer{Slot: command.Slot{Node: testNode, Boot: 1, N: s.slot}, Queue: command.Queue(a.word(1)), Worker: worker})
		}
	case "seen":
		e.Seen = append(e.Seen, command.Queue(a.word(1)))
	case "wait":
		n, err := strconv.Atoi(a.word(1))
		if err != nil {
			s.t.Fatal(err)
		}
		s.now += types.Millis(n)
		e.Time = s.now
	default:
		s.t.Fatalf("%q is no command", line)
	}
	return true
}

func (s *story) body(a args) command.Body {
	out := []byte(a.named["output"])
	switch a.words[0] {
	case "define":
		return &command.PutDefinition{Source: []byte(a.word(len(a.words) - 1)), Overwrite: a.words[1] == "overwrite"}
	case "undefine":
		return &command.DeleteDefinition{Name: a.word(1), Version: int32(a.num("version"))}
	case "type":
		return &command.PutTaskType{Source: []byte(a.word(1))}
	case "untype":
		return &command.DeleteTaskType{Name: a.word(1)}
	case "start":
		return s.startBody(a)
	case "complete":
		t := a.task(a.word(1))
		return &command.CompleteTask{Task: t, Lease: a.lease(t), Output: out}
	case "fail":
		t := a.task(a.word(1))
		return &command.FailTask{Task: t, Lease: a.lease(t), Output: out, Reason: a.named["reason"], Terminal: a.named["terminal"] != ""}
	case "progress":
		t := a.task(a.word(1))
		return &command.ProgressTask{Task: t, Lease: a.lease(t), Output: out, CallbackSeconds: int32(a.num("callback"))}
	case "update":
		u := &command.UpdateTask{Status: a.status(), Output: out, Reason: a.named["reason"], Ref: a.named["ref"], CallbackSeconds: int32(a.num("callback")),
			Replace: a.named["replace"] != "", ExtendLease: a.named["extend"] != ""}
		if u.Ref != "" {
			u.Exec = a.exec(a.word(1))
		} else {
			u.Task = a.task(a.word(1))
		}
		return u
	case "extend":
		x := &command.ExtendLeases{}
		for _, w := range a.words[1:] {
			t := a.task(w)
			x.Items = append(x.Items, command.Extension{Task: t, Lease: a.lease(t)})
		}
		return x
	case "return":
		t := a.task(a.word(1))
		return &command.ReturnLease{Task: t, Lease: a.lease(t)}
	case "emit":
		return emitBody(a)
	case "answer":
		return answerBody(a)
	}
	return s.verbBody(a, out)
}

func (s *story) verbBody(a args, out []byte) command.Body {
	switch a.words[0] {
	case "pause":
		return &command.PauseExecution{Exec: a.exec(a.word(1))}
	case "resume":
		return &command.ResumeExecution{Exec: a.exec(a.word(1))}
	case "terminate":
		return &command.TerminateExecution{Exec: a.exec(a.word(1)), Reason: a.named["reason"], TriggerFailureWorkflow: a.named["failure"] != ""}
	case "signal":
		return &command.Signal{Exec: a.exec(a.word(1)), Ref: a.named["ref"], Status: a.status(), Output: out, Reason: a.named["reason"]}
	case "pause-queue":
		return &command.PauseQueue{Queue: command.Queue(a.word(1))}
	case "resume-queue":
		return &command.ResumeQueue{Queue: command.Queue(a.word(1))}
	case "term":
		return &command.BeginTerm{Node: testNode, Boot: 1, Gap: types.Millis(a.num("gap"))}
	case "incarnation":
		return &command.RaiseIncarnation{To: uint8(a.num("to"))}
	}
	if b := settingBody(a); b != nil {
		return b
	}
	if b := messageBody(a); b != nil {
		return b
	}
	return s.lifeBody(a, out)
}

func (s *story) startBody(a args) command.Body {
	c := &command.StartExecution{Version: int32(a.num("version")), Input: []byte(a.identified(a.named["input"])), Correlation: a.named["corr"],
		Priority: int32(a.num("priority")), Key: a.named["key"], CreatedBy: a.named["by"]}
	if w := a.word(1); w[0] == '{' {
		c.Definition = []byte(w)
	} else {
		c.Name = w
	}
	switch a.named["strategy"] {
	case "RETURN_EXISTING":
		c.Strategy = command.ReturnExisting
	case "FAIL_ON_RUNNING":
		c.Strategy = command.FailOnRunning
	}
	for _, d := range strings.Split(a.named["domains"], ";") {
		if k, v, ok := strings.Cut(d, ":"); ok {
			c.Domains = append(c.Domains, command.Domain{Type: k, Domain: v})
		}
	}
	return c
}

// entry applies an entry, and empty ones behind it while work is left, and prints.
func (s *story) entry(e *command.Entry) {
	out := s.apply(e)
	s.print(e, out)
	for n := 0; out.More && n < 1000; n++ {
		e = &command.Entry{Work: command.MaxWork}
		out = s.apply(e)
		s.print(e, out)
	}
}

func (s *story) print(e *command.Entry, out *state.Applied) {
	for _, ev := range out.Events {
		if ev.Kind == command.ExecutionStarted {
			s.execs[ev.Exec] = fmt.Sprintf("e%d", len(s.byName)+1)
			s.byName[s.execs[ev.Exec]] = ev.Exec
			s.nameMessages(ev.Exec)
		}
		if ev.Kind == command.TaskLeased {
			s.leases = append(s.leases, ev.Lease)
			s.leaseOf[types.TaskID{Exec: ev.Exec, Serial: ev.Serial}] = ev.Lease
		}
		s.out.WriteString(s.alias(s.event(ev)) + "\n")
	}
	for _, l := range out.Grants {
		if state.OwnQueue(l.Type) { // a job, of which no event tells
			s.leases = append(s.leases, l.Lease)
			s.leaseOf[l.Task] = l.Lease
		}
		line := fmt.Sprintf("granted %s to %s input=%s", l.Task, l.Worker, orNothing(l.Input))
		if l.Retry > 0 {
			line += fmt.Sprintf(" retry=%d", l.Retry)
		}
		if len(l.Hints) > 0 {
			line += fmt.Sprintf(" hints=%v", l.Hints)
		}
		s.out.WriteString(s.alias(line) + "\n")
	}
	for _, o := range out.Unused {
		fmt.Fprintf(&s.out, "unused %s\n", o.Queue)
	}
	for _, r := range out.Results {
		s.printItems(r)
		switch {
		case r.Rejection != nil:
			s.out.WriteString(s.alias(fmt.Sprintf("rejected %s: %s", r.Rejection.Code, r.Rejection.Error())) + "\n")
			for _, p := range r.Rejection.Problems {
				fmt.Fprintf(&s.out, "  %s: %s\n", p.Path, p.Message)
			}
		case r.Repeated:
			of := r.Exec.String()
			if !r.Task.IsZero() {
				of = r.Task.String()
			}
			s.out.WriteString(s.alias(fmt.Sprintf("repeated %s, answer of entry %d", of, r.Index)) + "\n")
		case r.Ignored:
			s.out.WriteString("ignored\n")
		}
	}
}

func orNothing(b []byte) string {
	if len(b) == 0 {
		return "{}"
	}
	return string(b)
}

var uuidText = regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f]{4}-8[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}`)
var leaseText = regexp.MustCompile(`\b[0-9]{15,19}\b`)

// alias puts names in the place of ids and leases.
func (s *story) alias(text string) string {
	text = uuidText.ReplaceAllStringFunc(text, func(id string) string {
		t, err := types.ParseID(id)
		name, ok := s.execs[t.Exec]
		switch {
		case err != nil || !ok:
			return "?"
		case t.Serial == 0:
			return name
		}
		return fmt.Sprintf("%s/%d", name, t.Serial)
	})
	return leaseText.ReplaceAllStringFunc(text, func(n string) string {
		for i, l := range s.leases {
			if l.String() == n {
				return fmt.Sprintf("L%d", i+1)
			}
		}
		return n
	})
}

var eventNames = map[command.EventKind]string{
	command.ExecutionStarted: "started", command.ExecutionPaused: "paused", command.ExecutionResumed: "resumed",
	command.ExecutionCompleted: "COMPLETED", command.ExecutionFailed: "FAILED", command.ExecutionTimedOut: "TIMED_OUT",
	command.ExecutionTerminated: "TERMINATED", command.TaskScheduled: "made", command.TaskReady: "ready", command.TaskLeased: "leased",
	command.TaskProgressed: "progressed", command.TaskReturned: "returned", command.TaskCompleted: "completed",
	command.TaskCompletedWithErrors: "completed with errors", command.TaskFailed: "failed", command.TaskTimedOut: "timed out",
	command.TaskCanceled: "canceled", command.LoopIteration: "iteration", command.SignalReceived: "signaled", command.ExecutionBlocked: "blocked",
	command.DefinitionPut: "definition put", command.DefinitionDeleted: "definition deleted", command.TaskTypePut: "task type put",
	command.TaskTypeDeleted: "task type deleted", command.QueuePaused: "queue paused", command.QueueResumed: "queue resumed",
	command.CommandFaulted: "command faulted", command.ExecutionFaulted: "execution faulted", command.TermBegan: "term began",
	command.IncarnationRaised: "incarnation raised", command.ExecutionParked: "parked", command.SecretPut: "secret put", command.SecretDeleted: "secret deleted",
	command.SchemaPut: "schema put", command.SchemaDeleted: "schema deleted",
	trigger.IntegrationPut: "integration put", trigger.IntegrationDeleted: "integration deleted",
	command.VariablePut: "variable put", command.VariableDeleted: "variable deleted",
	command.ExecutionRestarted: "restarted", command.ExecutionRetried: "retried",
	command.ExecutionReran: "reran", command.ExecutionRevived: "revived", command.ExecutionJumped: "jumped", command.ExecutionUpgraded: "upgraded", command.ExecutionDeleted: "deleted",
	command.TaskStateChanged: "told", command.MessageStored: "message", command.MessagesDropped: "messages dropped", command.VariablesSet: "variables set", command.SchedulePut: "schedule put",
	command.ScheduleDeleted: "schedule deleted", command.SchedulePaused: "schedule paused", command.ScheduleResumed: "schedule resumed", command.ScheduleRan: "schedule ran", command.TaskSkipped: "skipped", command.TaskReopened: "reopened",
	command.MessagePublished: "published", command.ReceiverPut: "receiver put", command.ReceiverDeleted: "receiver deleted",
	command.ConditionAsked: "asks whether to act:", command.MessageHandled: "handled by", stream.ChunksAppended: "emitted",
}

func (s *story) event(ev command.Event) string {
	var b strings.Builder
	b.WriteString(eventNames[ev.Kind])
	switch {
	case ev.Serial != 0:
		fmt.Fprintf(&b, " %s %s", types.TaskID{Exec: ev.Exec, Serial: ev.Serial}, ev.Ref)
	case !ev.Exec.IsZero():
		fmt.Fprintf(&b, " %s", ev.Exec)
	default:
		fmt.Fprintf(&b, " %s", ev.Ref)
	}
	switch ev.Kind {
	case command.TaskScheduled:
		b.WriteString(" " + ev.Task.String())
	case command.TaskLeased:
		fmt.Fprintf(&b, " %s", ev.Lease)
	case command.TaskFailed:
		if ev.Task != types.TaskStatusFailed {
			b.WriteString(" " + ev.Task.String())
		}
	case command.TaskStateChanged:
		fmt.Fprintf(&b, " %s %s %s", ev.Told.On, ev.Told.Type, ev.Told.Payload)
	case command.MessageStored:
		b.WriteString(" " + ev.Ref)
	case command.LoopIteration:
		fmt.Fprintf(&b, " %d", ev.Retry)
		return b.String()
	case command.ExecutionStarted:
		b.WriteString(" " + ev.Ref)
	case command.ScheduleRan:
		if !ev.Exec.IsZero() {
			b.WriteString(" of " + ev.Ref)
		}
	}
	if ev.Retry > 0 {
		fmt.Fprintf(&b, " retry=%d", ev.Retry)
	}
	if ev.Delay > 0 {
		fmt.Fprintf(&b, " delay=%d", ev.Delay)
	}
	if ev.Reason != "" {
		fmt.Fprintf(&b, " %q", ev.Reason)
	}
	return strings.TrimRight(b.String(), " ")
}

// ask answers lines that only read.
func (s *story) ask(a args) bool {
	v := view.Snapshot(s.a)
	switch a.words[0] {
	case "stream":
		s.printStream(v, a)
	case "table":
		for t := range v.Tasks(a.exec(a.word(1)), 0) {
			s.out.WriteString(s.alias(s.record(t)) + "\n")
		}
	case "show":
		e, ok := v.Execution(a.exec(a.word(1)))
		if !ok {
			s.out.WriteString("unknown\n")
			break
		}
		line := fmt.Sprintf("%s v%d %s tasks=%d output=%s", e.Definition, e.Version, e.Status, e.Tasks, orNothing(e.Output))
		if len(e.Variables) > 2 {
			line += " variables=" + string(e.Variables)
		}
		if e.Messages > 0 {
			line += fmt.Sprintf(" messages=%d", e.Messages)
		}
		if len(e.FailedRefs) > 0 {
			line += fmt.Sprintf(" failed=%v", e.FailedRefs)
		}
		if e.Reason != "" {
			line += fmt.Sprintf(" %q", e.Reason)
		}
		s.out.WriteString(s.alias(line) + "\n")
	case "task":
		t, ok := v.Task(a.task(a.word(1)))
		if !ok {
			s.out.WriteString("unknown\n")
			break
		}
		line := fmt.Sprintf("%s %s polls=%d callback=%d delay=%d input=%s output=%s", t.Ref, t.Status, t.Polls, t.CallbackSeconds, t.StartDelay, orNothing(t.Input), orNothing(t.Output))
		if t.Reason != "" {
			line += fmt.Sprintf(" %q", t.Reason)
		}
		if t.Unfenced {
			line += " unfenced"
		}
		s.out.WriteString(s.alias(line) + "\n")
	case "queue":
		q, ok := v.Queue(command.Queue(a.word(1)))
		fmt.Fprintf(&s.out, "known=%v ready=%d delayed=%d leased=%d paused=%v\n", ok, q.Ready, q.Delayed, q.Leased, q.Paused)
	case "handled":
		s.printHandled()
	case "explain":
		s.explain(v, a.word(1))
	case "clock":
		fmt.Fprintf(&s.out, "%d ms, next due %d\n", v.Time(), v.NextDue())
	case "schedule":
		s.schedule(v, a.word(1))
	default:
		return s.askLimits(a)
	}
	return true
}

func (s *story) record(t render.TaskInfo) string {
	line := fmt.Sprintf("%d %s %s %s", t.Seq, t.Ref, t.Type, t.Status)
	if t.Retry > 0 {
		line += fmt.Sprintf(" retry=%d of %s", t.Retry, t.RetriedOf)
	}
	if t.Iteration > 0 {
		line += fmt.Sprintf(" iteration=%d", t.Iteration)
	}
	if t.Retried {
		line += " retried"
	}
	if !t.Child.IsZero() {
		line += " child=" + t.Child.String()
	}
	return line
}
