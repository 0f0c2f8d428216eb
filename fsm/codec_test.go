package fsm

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"iter"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// everyCommand is one command of each kind, every field filled.
func everyCommand() []*Command {
	id := ExecID{Hi: 7<<16 | 8<<12, Lo: 2<<62 | 1<<56}
	task := TaskID{Exec: id, Serial: 3}
	bodies := []Body{
		&StartExecution{Name: "w", Version: 2, Definition: []byte("{}"), Input: []byte(`{"a":1}`), Correlation: "c", Priority: 9,
			Domains: []Domain{{Type: "*", Domain: "d"}}, Key: "k", Strategy: FailOnRunning, CreatedBy: "me", Event: "e"},
		&CompleteTask{Task: task, Lease: 1 << 57, Output: []byte(`{}`), Worker: "w1"},
		&FailTask{Task: task, Lease: 5, Reason: "down", Terminal: true, Output: []byte(`{}`), Worker: "w1"},
		&ProgressTask{Task: task, Lease: 5, Output: []byte(`{}`), CallbackSeconds: 2, Worker: "w1"},
		&UpdateTask{Task: task, Exec: id, Ref: "t", Status: TaskStatusFailedTerminal, Output: []byte(`{}`), Reason: "r", Worker: "w1", CallbackSeconds: 3},
		&ExtendLeases{Items: []Extension{{Task: task, Lease: 5}, {Task: task, Lease: 6}}},
		&ReturnLease{Task: task, Lease: 5},
		&PauseExecution{Exec: id}, &ResumeExecution{Exec: id}, &TerminateExecution{Exec: id, Reason: "r"},
		&Signal{Exec: id, Ref: "t", Status: TaskStatusFailed, Output: []byte(`{}`), Reason: "r"},
		&PutDefinition{Source: []byte("{}"), Overwrite: true}, &DeleteDefinition{Name: "w", Version: 2},
		&PutTaskType{Source: []byte("{}")}, &DeleteTaskType{Name: "a"},
		&PauseQueue{Queue: "a"}, &ResumeQueue{Queue: "a"},
		&BeginTerm{Node: NodeID{15: 1}, Boot: 4, Gap: 1500}, &RaiseIncarnation{To: 3},
		&FinishJob{Task: task, Lease: 5, Failure: JobThrew, Message: "m", Line: 2, Result: []byte(`{}`)},
		&RestartExecution{Exec: id, Latest: true}, &RetryExecution{Exec: id, ResumeSubworkflows: true},
		&RerunExecution{Exec: id, Task: task, TaskInput: []byte(`{}`), WorkflowInput: []byte(`{}`), Correlation: "c"},
		&SkipTask{Exec: id, Ref: "t", Input: []byte(`{}`), Output: []byte(`{}`)}, &JumpTo{Exec: id, Ref: "t", Input: []byte(`{}`)},
		&SetVariables{Exec: id, Variables: []byte(`{}`), Append: true}, &ResetCallbacks{Exec: id}, &Decide{Exec: id},
		&DeleteExecution{Exec: id, Force: true},
		&Bulk{Verb: BulkTerminate, IDs: []ExecID{id, id}, Reason: "r", Latest: true, TriggerFailureWorkflow: true, Force: true,
			ResumeSubworkflows: true, Append: true, Ref: "f", Input: []byte(`{"i":1}`), Output: []byte(`{"o":1}`), Correlation: "c", Version: 2},
		&TerminateExecution{Exec: id, Reason: "r", TriggerFailureWorkflow: true},
		&UpdateTask{Task: task, Status: TaskStatusCompleted, Replace: true, ExtendLease: true},
		&PushMessage{Exec: id, Message: []byte(`{"a":1}`)},
		&PutSecret{Name: "S", Value: "v"}, &DeleteSecret{Name: "S"}, &PutVariable{Name: "V", Value: "v"}, &DeleteVariable{Name: "V"},
		&PutSchema{Source: []byte("{}"), NewVersion: true}, &DeleteSchema{Name: "S", Version: 2},
		&AnswerSchemaCheck{Exec: id, Proof: Proof{Sum: 5, Fault: "f"}},
		&PutListener{Source: []byte("{}")}, &DeleteListener{Name: "l"}, &ForgetNotices{Sink: "kafka:a:b", To: NoticeID{Index: 3, N: 4}},
		&PutSchedule{Source: []byte("{}")}, &DeleteSchedule{Name: "s"}, &PauseSchedule{Name: "s", Reason: "r"}, &ResumeSchedule{Name: "s"},
		&PlanSchedule{Name: "s", Revision: 3, Times: []Occurrence{{At: 5}, {At: 9, Cron: 1}}, Last: true}, &RunSchedule{Name: "s"},
		&AppendLogs{Task: task, Lines: []LogLine{{At: 5, Text: "a"}, {Text: "b"}}},
		&PublishEvent{Event: "e", ID: "1", Payload: []byte(`{"a":1}`)},
		&PutHandler{Source: []byte("{}"), When: PutReplace}, &DeleteHandler{Name: "h"},
		&AnswerCondition{Number: 3, Handler: "h", Revision: 9, Holds: true, Failure: JobThrew, Message: "m", Line: 2},
		&PutWebhook{Source: []byte("{}")}, &DeleteWebhook{Name: "w"},
		&PutIntegration{Source: []byte("{}")}, &DeleteIntegration{Name: "k"},
		&AnswerSchemaCheck{Exec: id, Serial: 3, Proof: Proof{Sum: 5}},
		&UpgradeExecution{Exec: id, Version: 2, Output: []byte(`{"t":{}}`), Input: []byte(`{}`)},
		&RaiseVersion{To: Version2},
		&PlanSchedule{Name: "s", Revision: 3, Times: []Occurrence{{At: 5}}, After: 4, Zones: []ZoneRules{{Name: "Europe/Paris", Release: 202606, Data: []byte("TZif")}}},
		&HoldSchedules{Hold: true},
		&PutToken{Hash: [32]byte{1}, Life: 5},
		&AdmitMember{Token: [32]byte{1}, Member: Member{ID: NodeID{1}, Key: [32]byte{2}, PeerAddr: "a:1", ClientAddr: "a:2", Role: Voter, Replaces: NodeID{2}, At: 3}},
		&ChangeMember{ID: NodeID{1}, Role: Standby, TakeOver: 5}, &ChangeMember{ID: NodeID{1}, Role: Voter, Replaces: NodeID{2}},
		&SetStay{For: 60_000}, &SetRetention{Definition: "w", Status: Completed, Retain: Retain{Age: 5, Number: 6, Bytes: 7}, Remove: true}, &CutRetention{Definition: "w", Status: Completed, Cut: 7},
		&RecallExecution{Exec: id, Left: 9, Body: []byte{1}, Shared: [][]byte{[]byte("{}"), []byte("[]")}, Part: 1, Parts: 2},
	}
	var out []*Command
	for i, b := range bodies {
		out = append(out, &Command{RequestID: RequestID{15: byte(i)}, Principal: "me", Body: b})
	}
	out[len(out)-1].Outside = Outside{At: 8, Holder: id, Left: 9}
	out = append(out, &Command{Body: &BeginTerm{Node: NodeID{15: 1}, Seed: 9}}, &Command{Body: &RaiseVersion{To: Version8, Seed: 9}})
	out = append(out, &Command{Body: &ResetCallbacks{Exec: id, RetriesOnly: true, TaskType: "t"}},
		&Command{Body: &Bulk{Verb: BulkResetCallbacks, IDs: []ExecID{id}, RetriesOnly: true, TaskType: "t"}})
	out = append(out, &Command{Body: &AssignTask{Task: task, Assignee: "a"}, Reason: "r"}, &Command{Body: &EscalateTask{Task: task}},
		&Command{Body: &PlanSchedule{Name: "s", Last: true, Missed: Missed{Count: 2, Last: 5}}},
		&Command{Body: &Piece{Upload: RequestID{1}, N: 1, Of: 2, Bytes: []byte{1}}},
		&Command{Body: &AcceptLoss{From: 3, To: 4}}, &Command{Body: &ResolveKeys{At: 3, Holders: []KeyHolder{{Key: 4, Exec: id}}}},
		&Command{Body: &DeleteExecution{Exec: id}, Outside: Outside{At: 8, Key: 7, Left: 6, LeftAt: 5, Definition: "w", Status: Failed}},
		&Command{Body: &AppendChunks{Task: task, Lease: 7, Number: 3, Chunks: chunksOf(`"a"`, `{}`)}},
		&Command{Body: &PutPolicy{Source: []byte(`{"policy":"p"}`), Change: Change{IfRevision: 2, Default: true, Reason: "r"}}},
		&Command{Body: &DeletePolicy{Name: "p", Change: Change{IfAbsent: true}}},
		&Command{Body: &HoldKey{Policy: "p", Key: "k", Release: true, Millis: 5, Reason: "r"}},
		&Command{Body: &FailTask{Task: task, Lease: 7, RetryAfter: 5, Neutral: true}})
	call := Call{Ref: "a__2", Kind: 1, Name: "a", Digest: 5, Input: []byte(`{}`), Local: true, Compensation: true, Version: 2, Millis: 3, Until: 4}
	return append(append(out, everyAccessCommand(id)...),
		&Command{Body: &AdvanceFunction{Task: task, Lease: 7, Known: 1, Done: &StepResult{Task: task, Lease: 8, Output: []byte(`{}`)},
			Calls: []Call{call}, Drops: []string{"b"}, Payload: []byte(`{}`), Reason: "r", Cause: "a", StepLease: LeaseRequest{Millis: 2000, Overrides: true}}},
		&Command{Body: &ExtendLeases{Items: []Extension{{Task: task, Lease: 5}}, SkipUntil: 9}},
		&Command{Body: &AdvanceFunction{Task: task, Lease: 7, Then: ThenReturn}},
		&Command{Body: &CancelExecution{Exec: id, Reason: "r"}}, &Command{Body: &RegisterFunction{Name: "f", Version: 2}},
		&Command{Body: &HashIdleKeys{}},
		&Command{Body: &PutProvider{Provider: access.Provider{Name: "p", SubjectClaim: "email", JWKS: "{}", JWKSURL: "u"}}},
		&Command{Body: &CompleteTask{Task: task, ReferenceKey: referenceKey}}, &Command{Body: &FailTask{Task: task, ReferenceKey: referenceKey}},
		&Command{Body: &UpdateTask{Exec: id, ReferenceKey: referenceKey}},
		&Command{Body: &AdvanceFunction{Task: task, ReferenceKey: referenceKey, Pins: []PinnedSecret{{"S", "enc:k:v"}}}},
		&Command{Body: &SetClusterSize{Size: 3}}, &Command{Body: &CompensateExecution{Exec: id}},
		&Command{Body: &FailTask{Task: task, Lease: 7, CodeMismatch: true}},
		&Command{Body: &FailTask{Task: task, Lease: 7, CodeMismatch: true, UnusableResult: true}},
		&Command{Body: &ResolveParked{Action: CompleteParked, Step: "pay", Definition: "f", Exec: id, Ref: "pay", Result: []byte(`{}`), Reason: "paid"}},
		&Command{Body: withRetries(buildWith("shop/1", "f.v1", "pay"), 1)}, &Command{Body: &PromoteBuild{Build: "shop/1", Percent: 5, Take: true}},
		&Command{Body: &DeleteBuild{Build: "shop/1"}}, &Command{Body: &SetBuildWaker{Build: "shop/1", Waker: BuildWaker{Sink: "webhook:shop", Max: 2}}},
		&Command{Body: &StartExecution{Name: "f", Build: "shop/1"}},
		&Command{Body: &StartReplay{Exec: id, Build: "shop/b", Seconds: 30}},
		&Command{Body: &PauseDispatch{Resume: true}}, &Command{Body: &RaiseVersion{To: Version13, ValueSecret: []byte{1}}},
		&Command{Body: &SetTracing{TracingSettings: sampleAll, Salt: 9}}, &Command{Body: &MarkSpansSent{Number: 9}},
		&Command{Body: &Signal{Exec: id}, Caller: &remoteCaller}, &Command{Body: &Signal{Exec: id}, Caller: &SpanContext{}},
		&Command{Body: &IssueCallback{Task: task, Lease: 7, Ref: "callback", Handle: "h", TokenHash: "t"}},
		&Command{Body: &CompleteCallback{Task: task, TokenHash: "t", Body: []byte(`{}`)}}, &Command{Body: registerCart()},
		&Command{Body: &CheckpointTask{Task: task, Lease: 7, Number: 2, Value: []byte(`{}`)}}, &Command{Body: &StartExecution{Name: "f", Context: tenantContext}},
		&Command{Body: registerMethodOfE("m")}, &Command{Body: setEntity("a", `{}`)}, &Command{Body: &DeleteEntity{EntityTarget{"E", "a", true, 3}}},
		&Command{Body: retriesInCode(1)}, &Command{Body: declare(2, cronAt(2))},
		&Command{Body: &StartExecution{Name: "f", Delay: 5}}, &Command{Body: &Signal{Exec: id, Key: "k"}},
		&Command{Body: &AdvanceFunction{Task: task, Lease: 7, Protocol: 2, Calls: []Call{queuedInlineStep("a")}}},
		&Command{Body: &RerunExecution{Exec: id, Task: task, TaskInput: []byte(`{}`), AsResult: true}},
		&Command{Body: &RetryExecution{Exec: id, Calls: []string{"c"}, Steps: []string{"s"}, Confirmation: Confirmation{"d", true}}},
		&Command{Body: &RerunExecution{Exec: id, DiscardMessages: true, Confirmation: askFirst}},
		&Command{Body: &RestartExecution{Exec: id, Confirmation: askFirst}}, &Command{Body: &UpgradeExecution{Exec: id, Confirmation: askFirst}},
		&Command{Body: &Bulk{Verb: BulkRetry, IDs: []ExecID{id}, Confirmed: []ConfirmedPlan{{id, "d"}}, RequireConfirmation: true, Steps: []string{"s"}}},
		&Command{Body: &AdvanceFunction{Task: task, Lease: 7, Protocol: 2, Rules: Rules03, Strict: true, Calls: []Call{
			payWithKey("a__2", "k", "a"), {Kind: def.CallChild, Ref: "c", Name: "c", Key: "k", Conflict: ConflictFail, Strict: true}}}},
		&Command{Body: registerToolF()}, &Command{Body: &StartExecution{Name: "f", Tool: &someToolCall}}, &Command{Body: &CancelExecution{Exec: id, Tool: "f"}},
		&Command{Body: &CompensateExecution{Exec: id, Build: "shop/1", DiscardEarlierRounds: true, Undo: []uint32{3, highestRow}}})
}

var referenceKey = &ReferenceKey{Name: "enc:k", Value: "key"}

// golden compares lines with a file of testdata; -rewrite writes it.
func golden(t *testing.T, name string, lines []string) {
	t.Helper()
	path := "testdata/" + name
	got := strings.Join(lines, "\n") + "\n"
	if *rewrite {
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), got); diff != "" {
		t.Errorf("stored bytes differ (-recorded +now):\n%s", diff)
	}
}

func TestBytesOfCommandsAreForEver(t *testing.T) {
	seen := map[kind]bool{}
	var lines []string
	for _, c := range everyCommand() {
		seen[kindOf(c.Body)] = true
		e := &Entry{Time: 1234, Work: 5, Seen: []Queue{"d:a"}, Commands: []*Command{c},
			Offers: []Offer{{Slot: Slot{Node: NodeID{1}, Boot: 2, N: 3}, Queue: "a", Worker: "w1"}}}
		b := e.AppendTo(nil)
		lines = append(lines, fmt.Sprintf("%T %x", c.Body, b))
		back, err := Decode(b)
		if err != nil {
			t.Fatalf("%T: %v", c.Body, err)
		}
		if diff := cmp.Diff(e, back, cmpopts.IgnoreUnexported(Command{})); diff != "" {
			t.Errorf("%T decodes to another (-want +got):\n%s", c.Body, diff)
		}
		if n := c.Size(); n <= 0 || n > len(b) {
			t.Errorf("%T: size %d of %d", c.Body, n, len(b))
		}
	}
	for k := range commands {
		if b := newBody(uint64(k)); b != nil && !seen[kind(k)] {
			t.Errorf("%T is not among them", b)
		}
	}
	golden(t, "commands.golden", lines)
}

const quotaed = `{"name":"quotaed","version":1,"schemaVersion":2,"rateLimitConfig":{"rateLimitKey":"${workflow.input.k}","concurrentExecLimit":1},
 "tasks":[{"name":"c","taskReferenceName":"t","type":"SIMPLE","inputParameters":{"x":"${workflow.input.k}"},"cacheConfig":{"key":"${x}","ttlInSecond":60}},
 {"name":"c2","taskReferenceName":"t2","type":"SIMPLE"}]}`

// lived is a State that holds rows of every table.
func lived(t *testing.T) *twin {
	w := newTwin(t)
	w.a.version, w.b.version = Version5, Version5 // which has tables that later ones only empty
	w.define(twoSteps, forked, looped, parent, `{"name":"w","version":1,"schemaVersion":2,"tasks":[{"name":"w","taskReferenceName":"w","type":"WAIT","inputParameters":{"duration":"9s"}}]}`)
	w.taskType(`{"name":"a","retryCount":1,"retryDelaySeconds":2,"responseTimeoutSeconds":10,"timeoutSeconds":0,"concurrentExecLimit":9}`)
	w.apply(&Entry{Commands: []*Command{{RequestID: RequestID{1}, Body: &StartExecution{Name: "two", Key: "k", Correlation: "c", Input: []byte(`{"p":1}`),
		Domains: []Domain{{Type: "a", Domain: "west"}}}}}})
	l := w.mustPoll("west:a")
	w.must(&FailTask{Task: l.Task, Lease: l.Lease, Reason: "down"})
	w.start("forked", `{}`)
	w.start("looped", `{"n":2}`)
	w.mustPoll("a")
	id := w.start("parent", `{}`)
	w.must(&PauseExecution{Exec: id})
	w.start("w", `{}`)
	w.must(&SetRetention{Definition: "two", Retain: Retain{Age: 5}})
	w.must(&TerminateExecution{Exec: w.start("w", `{}`)})
	held := w.start("two", `{}`)
	w.must(&PauseExecution{Exec: held})
	w.must(&UpdateTask{Exec: held, Ref: "t1", Status: TaskStatusCompleted})
	w.must(&PutSecret{Name: "S", Value: "v"})
	w.must(&PutVariable{Name: "V", Value: "v"})
	w.define(quotaed)
	kept := w.start("quotaed", `{"k":"x"}`)
	w.start("quotaed", `{"k":"x"}`)
	w.must(&UpdateTask{Exec: kept, Ref: "t", Status: TaskStatusCompleted, Output: []byte(`{"y":1}`)})
	w.taskType(`{"name":"slow","rateLimitPerFrequency":1}`)
	w.define(`{"name":"slow","version":1,"schemaVersion":2,"tasks":[{"name":"slow","taskReferenceName":"t","type":"OWN"}]}`,
		`{"name":"slower","version":1,"schemaVersion":2,"tasks":[{"name":"a","taskReferenceName":"t","type":"OWN"}]}`)
	w.start("slower", `{}`)
	w.start("slow", `{}`)
	w.start("slow", `{}`)
	w.mustPoll("OWN")
	w.mustPoll("OWN")
	w.define(`{"name":"df","version":1,"schemaVersion":2,"tasks":[{"name":"f","taskReferenceName":"f","type":"FORK_JOIN_DYNAMIC","inputParameters":{"forkTaskName":"a","forkTaskInputs":[1]}},
 {"name":"j","taskReferenceName":"j","type":"JOIN"}]}`, `{"name":"dy","version":1,"schemaVersion":2,"tasks":[{"name":"d","taskReferenceName":"d","type":"DYNAMIC","dynamicTaskNameParam":"n","inputParameters":{"n":"HUMAN"}}]}`)
	w.start("df", `{}`)
	w.start("dy", `{}`)
	w.must(&PushMessage{Exec: held, Message: []byte(`{"a":1}`)})
	w.must(&PutListener{Source: []byte(`{"name":"l","sink":"kafka:a:b","tasks":true}`)})
	w.must(&Piece{N: 1, Of: 2, Bytes: []byte{1}})
	w.define(wide(3000, wideTask))
	w.apply(&Entry{Commands: []*Command{{Body: &StartExecution{Name: "wide"}}}})
	w.apply(&Entry{Commands: []*Command{ // without work, which the wide one waits for
		{Body: &PutSchema{Source: []byte(`{"name":"S","type":"JSON","data":{}}`)}},
		{Body: &PutDefinition{Source: []byte(`{"name":"heldback","version":1,"schemaVersion":2,"inputSchema":{"name":"S"},"tasks":[{"name":"a","taskReferenceName":"t","type":"SIMPLE"}]}`)}},
		{Body: &PutDefinition{Source: []byte(`{"name":"holder","version":1,"schemaVersion":2,"tasks":[{"name":"c","taskReferenceName":"c","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"heldback"}}]}`)}},
		{Body: &StartExecution{Name: "holder"}},
	}})
	w.apply(&Entry{Commands: []*Command{
		{Body: &PutSchedule{Source: []byte(`{"name":"s","cronExpression":"@hourly","startWorkflowRequest":{"name":"nobody"}}`)}},
		{Body: &PlanSchedule{Name: "s", Revision: 1, Times: []Occurrence{{At: w.now + 1}, {At: w.now + 9_000_000, Cron: 1}},
			Zones: []ZoneRules{{Name: "Europe/Paris", Release: 202606, Data: []byte("TZif")}}}}}})
	w.apply(&Entry{Time: w.now + 1, Work: 1})
	w.apply(&Entry{Commands: []*Command{{Body: &AppendLogs{Task: TaskID{Exec: held, Serial: 1}, Lines: []LogLine{{Text: "a"}}}}}})
	handler := `{"name":"%s","event":"e","active":true,"condition":"%s","actions":[{"action":"start_workflow","start_workflow":{"name":"nobody"}}]}`
	w.apply(&Entry{Commands: []*Command{{Body: &PutHandler{Source: fmt.Appendf(nil, handler, "h", "new Date() > 0")}},
		{Body: &PutHandler{Source: fmt.Appendf(nil, handler, "g", "")}}, {Body: &PublishEvent{Event: "e", ID: "1", Payload: []byte(`{"a":1}`)}},
		{Body: &PutIntegration{Source: []byte(`{"name":"k","type":"kafka","configuration":{"bootstrapServers":"a:9092"}}`)}}}})
	w.apply(&Entry{Commands: []*Command{{Body: &PutToken{Life: 5}}, {Body: &AdmitMember{Member: Member{ID: NodeID{1}, Role: Voter}}}}})
	w.apply(&Entry{Commands: []*Command{{Body: &PutDefinition{Source: []byte(`{"name":"hooked","version":1,"schemaVersion":2,"tasks":[
 {"name":"h","taskReferenceName":"h","type":"WAIT_FOR_WEBHOOK","inputParameters":{"matches":{"$.a":1}}}]}`)}}, {Body: &StartExecution{Name: "hooked"}}}})
	w.apply(&Entry{Commands: []*Command{{RequestID: RequestID{2}, Body: &RaiseVersion{To: Version12}}}})
	w.apply(&Entry{Commands: []*Command{{Body: &BeginTerm{Node: testNode, Seed: 1<<50 | 7}}}})
	for _, s := range []*State{w.a, w.b} { // the agenda is too long for anything to be archived
		s.Begin()
		s.out = &Applied{}
		s.addCopy(archivedCopy{exec: kept, index: s.index, at: 5, definition: "w", status: Completed, keyTerm: 7})
		s.lastLeft, s.out, s.scratch.unsearched = s.index, nil, StartKey{Definition: "w", Key: "k"}
		s.deferredRuns.Put("s", deferredRuns{key: s.scratch.unsearched, runs: []Occurrence{{At: 5}}})
		s.Settle()
	}
	shared := &Command{Body: &StartExecution{Key: "k", Strategy: FailOnRunning,
		Definition: []byte(`{"name":"n","schemaVersion":2,"tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`)}}
	w.apply(&Entry{Commands: []*Command{shared, shared}})
	for _, b := range accessSetUp() {
		w.apply(&Entry{Commands: []*Command{{Body: b}}})
	}
	w.apply(&Entry{Commands: []*Command{{Body: &StartExecution{Definition: []byte(workflow("saga",
		stepWithUndo("n", `"type":"NOOP"`, ""), `{"name":"w","taskReferenceName":"w","type":"WAIT"}`))}}}})
	for k, lease := range stateOf(w.a.View()).leases.All() {
		w.apply(&Entry{Commands: []*Command{{Body: &AppendChunks{Task: k.task, Lease: lease, Number: 1, Chunks: chunksOf(`"a"`, `{}`)}}}})
	}
	livePolicies(w)
	return w
}

// fragmentsTable may be empty: few definitions have fragments.
const fragmentsTable TableID = 9

func TestBytesOfRecordsAreForEver(t *testing.T) {
	registered := newTwin(t)
	registered.must(&RegisterFunction{Name: "f", Version: 1, Protocol: 2}) // A client's registration would store a flag of Version18.
	secrets := registered.startFunction("f")
	secrets.a.version, secrets.b.version = Version14, Version14
	secrets.must(&PutSecret{Name: "S", Value: "old"})
	secrets.must(&DeleteSecret{Name: "S"})
	secrets.advance(AdvanceFunction{ReferenceKey: referenceKey, Pins: []PinnedSecret{{"S", "enc:k:v"}}})
	w := newTwin(t)
	w.a.version, w.b.version = Version13, Version13
	w.must(&RegisterFunction{Name: "f", Version: 1})
	f := w.startFunction("f")
	f.call(localStep("pay"), Call{Kind: def.CallSleep, Ref: "sleep", Name: "sleep", Millis: 5})
	f.advance(AdvanceFunction{Protocol: FunctionProtocol, Calls: []Call{{Kind: def.CallCompensation, Ref: "compensate.refund", Name: "refund"}}})
	f.must(&FailTask{Task: f.lease.Task, Lease: f.lease.Lease, CodeMismatch: true})
	declared := newTriggerTwin(t)
	declared.must(declare(1, cronAt(2)))
	declared.must(retriesInCode(1))
	declared.must(&StartExecution{Definition: def.JobDefinition("pay"), Context: tenantContext})
	declared.must(checkpointOf(declared.mustPoll("pay"), 1, `{"page":1}`))
	rows := map[TableID]int{}
	for file, state := range map[string]*State{"records16_requests.golden": livedRequests(t), "records18_parked.golden": livedParkedCalls(t),
		"records18_keys.golden": livedKeys(t), "records18_builds.golden": livedBuilds(t),
		"records.golden": lived(t).a, "records13.golden": f.a, "records14.golden": secrets.a, "records15.golden": declared.a,
		"records16_entities.golden": livedEntities(t), "records16_calls.golden": livedCallOptions(t), "records17_tools.golden": livedTools(t)} {
		var lines []string
		for table := range state.View().Tables() {
			n := 0
			for row := range table.Rows {
				if n++; n <= 2 && len(row) < 2000 {
					lines = append(lines, fmt.Sprintf("%d %x", table.ID, row))
				}
			}
			rows[table.ID] += n
		}
		golden(t, file, lines)
	}
	for table, n := range rows {
		if n == 0 && table != fragmentsTable {
			t.Errorf("table %d has no row", table)
		}
	}
}

func TestLoadRefusesWhatIsNotWhatWasWritten(t *testing.T) {
	seed.SkipIfShort(t)
	v := lived(t).a.View()
	if _, err := loadState(copyTables(v), Digest{Lo: 1}, Loading{}); !errors.Is(err, ErrCorrupt) {
		t.Errorf("another digest: %v", err)
	}
	for id := range numbered(v) {
		tables := copyTables(v)
		missing := func(yield func(TableID, iter.Seq[[]byte]) bool) {
			for tid, rows := range tables {
				if tid != id && !yield(tid, rows) {
					return
				}
			}
		}
		if id == fragmentsTable {
			continue
		}
		if _, err := loadAll(missing, v.Digest()); err == nil {
			t.Errorf("table %d may be missing", id)
		}
	}
}

// numbered gives the numbers of the tables that there are.
func numbered(v View) iter.Seq[TableID] {
	return func(yield func(TableID) bool) {
		for t := range v.Tables() {
			if !yield(t.ID) {
				return
			}
		}
	}
}

// loadAll is Load with a panic over a table that others need taken as its refusal.
func loadAll(tables iter.Seq2[TableID, iter.Seq[[]byte]], want Digest) (s *State, err error) {
	defer func() {
		if v := recover(); v != nil {
			err = fmt.Errorf("panic: %v", v)
		}
	}()
	return loadState(tables, want, Loading{})
}

// Commands are written while others read them.
func TestWritingACommandLeavesItAsItIs(t *testing.T) {
	c := &Command{Body: &PauseQueue{Queue: "a"}, malformed: ErrCorrupt}
	if c.Size() == 0 || c.malformed == nil {
		t.Error("it counts as well-formed now")
	}
}

func TestDecodeTellsNewerBytesFromBrokenOnes(t *testing.T) {
	good := (&Entry{Time: 1, Commands: []*Command{{Body: &PauseQueue{Queue: "a"}}}}).AppendTo(nil)
	num := func(f *store.Codec, tag int, n uint64) { store.Num(f, tag, &n) }
	text := func(f *store.Codec, tag int, s string) { store.Str(f, tag, &s) }
	entry := func(fields func(f *store.Codec)) []byte {
		var f store.Codec
		fields(&f)
		return f.Written()
	}
	command := func(kind uint64, body func(f *store.Codec)) []byte {
		return entry(func(f *store.Codec) {
			f.Message(5, func(f *store.Codec) { num(f, 1, kind); f.Message(4, body) })
		})
	}
	for name, c := range map[string]struct {
		b    []byte
		want error
	}{
		"good":           {good, nil},
		"empty":          {nil, nil},
		"cut":            {good[:len(good)-1], ErrCorrupt},
		"entry field":    {entry(func(f *store.Codec) { num(f, 99, 1) }), ErrVersion},
		"command kind":   {command(99, func(f *store.Codec) {}), ErrVersion},
		"command field":  {command(uint64(kindOf(&PauseQueue{})), func(f *store.Codec) { num(f, 99, 1) }), ErrVersion},
		"order of tags":  {entry(func(f *store.Codec) { num(f, 2, 1); num(f, 1, 1) }), ErrCorrupt},
		"second value":   {entry(func(f *store.Codec) { num(f, 2, 1); num(f, 2, 1) }), ErrCorrupt},
		"too much work":  {entry(func(f *store.Codec) { num(f, 2, MaxWork+1) }), ErrCorrupt},
		"without a body": {entry(func(f *store.Codec) { f.Message(5, func(f *store.Codec) { text(f, 3, "me") }) }), ErrCorrupt},
		"wrong type":     {entry(func(f *store.Codec) { text(f, 1, "x") }), ErrCorrupt},
	} {
		if _, err := Decode(c.b); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func TestMalformedCommandsAreRefusedAtTheirIndex(t *testing.T) {
	w := newTwin(t)
	w.lax = true
	w.define(twoSteps)
	id := w.start("two", `{}`)
	bad := []Body{
		&StartExecution{}, &StartExecution{Name: "w", Input: []byte(`[]`)}, &StartExecution{Name: "w", Input: []byte(`{`)},
		&StartExecution{Name: "w", Priority: 100}, &StartExecution{Name: "w", Version: -1}, &StartExecution{Name: "w", Strategy: 9},
		&StartExecution{Name: strings.Repeat("x", 256)}, &StartExecution{Name: "\xff"},
		&StartExecution{Name: "w", Domains: []Domain{{Type: "b", Domain: "d"}, {Type: "a", Domain: "d"}}},
		&CompleteTask{Task: TaskID{Exec: id, Serial: 1}}, &CompleteTask{Lease: 1}, &FailTask{Task: TaskID{Exec: id}, Lease: 1},
		&ProgressTask{Task: TaskID{Exec: id, Serial: 1}, Lease: 1, CallbackSeconds: -1},
		&UpdateTask{Task: TaskID{Exec: id, Serial: 1}, Status: TaskStatusCanceled}, &UpdateTask{Exec: id, Status: TaskStatusCompleted},
		&UpdateTask{Task: TaskID{Exec: id, Serial: 1}, Status: TaskStatusInProgress, CallbackSeconds: -1},
		&ExtendLeases{}, &ReturnLease{}, &PauseExecution{}, &ResumeExecution{}, &TerminateExecution{},
		&TerminateExecution{Exec: id, Reason: "\xff"}, &Signal{Exec: id, Status: TaskStatusInProgress}, &PutDefinition{},
		&DeleteDefinition{Name: "w"}, &PutTaskType{}, &DeleteTaskType{}, &PauseQueue{}, &ResumeQueue{}, &BeginTerm{},
		&BeginTerm{Node: testNode, Gap: MaxGap + 1}, &RaiseIncarnation{To: MaxIncarnation + 1},
	}
	for _, b := range bad {
		before := w.a.log.Digest()
		var rej *Rejection
		if err := Validate(&Command{Body: b}); !errors.As(err, &rej) || rej.Code != Malformed || rej.Field == "" {
			t.Errorf("%T: Validate gives %v", b, err)
		}
		if r := w.do(b); r.Rejection == nil || r.Rejection.Code != Malformed {
			t.Errorf("%T: got %+v", b, r)
		}
		if w.a.log.Digest() != before {
			t.Errorf("%T left a trace", b)
		}
	}
	huge := &StartExecution{Name: "w", Input: []byte(`{"x":"` + strings.Repeat("x", MaxPayload) + `"}`)}
	var rej *Rejection
	if err := Validate(&Command{Body: huge}); !errors.As(err, &rej) || rej.Code != TooLarge {
		t.Errorf("a huge command: %v", err)
	}
}

// FuzzDecode wants entries that decode to encode to what decodes to the same, and
// anything else to be refused without a panic.
func FuzzDecode(f *testing.F) {
	for _, c := range everyCommand() {
		f.Add((&Entry{Time: 9, Work: 1, Seen: []Queue{"q"}, Commands: []*Command{c}}).AppendTo(nil))
	}
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		e, err := Decode(b)
		if err != nil {
			if !errors.Is(err, ErrVersion) && !errors.Is(err, ErrCorrupt) {
				t.Fatalf("got %v", err)
			}
			return
		}
		for _, c := range e.Commands {
			if c.malformed != nil {
				return // what was wrong with it is not kept
			}
		}
		once := e.AppendTo(nil)
		again, err := Decode(once)
		if err != nil {
			t.Fatalf("%x decodes, its encoding %x does not: %v", b, once, err)
		}
		if twice := again.AppendTo(nil); !bytes.Equal(once, twice) {
			t.Fatalf("%x becomes %x", once, twice)
		}
	})
}

// newestReleased is the State version of the latest release, 0.5.0.
const newestReleased = Version18

// TestRecordedLogsGiveTheirDigests replays the logs that each version wrote. A change of
// what the machine does with old entries shows here first. The flag -rewrite records only
// the newest version, and only until it is released.
func TestRecordedLogsGiveTheirDigests(t *testing.T) {
	for v := Version1; v <= Newest; v++ {
		path := fmt.Sprintf("testdata/log%d.golden", v)
		if *rewrite && v == Newest && v > newestReleased {
			recordLog(t, path)
		}
		t.Run(path, func(t *testing.T) { replay(t, path) })
	}
}

func replay(t *testing.T, path string) {
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	s, n := blankState(1), uint64(0)
	lines := bufio.NewScanner(file)
	lines.Buffer(nil, 4<<20)
	for lines.Scan() {
		text, isDigest := strings.CutPrefix(lines.Text(), "digest ")
		if isDigest {
			if got := s.Digest().String(); got != text {
				t.Fatalf("entry %d: got digest %s, want %s", n, got, text)
			}
			continue
		}
		b, err := hex.DecodeString(text)
		if err != nil {
			t.Fatal(err)
		}
		e, err := Decode(b)
		if err != nil {
			t.Fatalf("entry %d: %v", n+1, err)
		}
		n++
		s.Apply(n, e)
	}
	if err := lines.Err(); err != nil || n < 150 {
		t.Fatalf("%d entries, %v", n, err)
	}
	if err := s.Verify(Full); err != nil {
		t.Fatal(err)
	}
}

// recordLog writes the log of a random history, with the digest every 20 entries.
func recordLog(t *testing.T, path string) {
	var b bytes.Buffer
	met := &coverage{done: map[string]int{}, refused: map[Code]int{}}
	for seed := uint64(1); ; seed++ {
		b.Reset()
		c := newChaos(t, seed, met)
		c.seen = func(entry []byte) { fmt.Fprintf(&b, "%x\n", entry) }
		c.begin(blankState(1), blankState(1))
		c.must(&RaiseVersion{To: Newest, Seed: 0x5eed_1234_5678_9abc, ValueSecret: []byte("secret")})
		c.setUp()
		for i := range 190 {
			c.step()
			if i%20 == 0 {
				fmt.Fprintf(&b, "digest %s\n", c.a.Digest())
			}
		}
		fmt.Fprintf(&b, "digest %s\n", c.a.Digest())
		if b.Len() < 200_000 {
			break
		}
	}
	if err := os.WriteFile(path, b.Bytes(), 0o644); err != nil {
		t.Fatal(err)
	}
}
