package fsm_test

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"iter"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/archive"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// everyCommand is one command of each kind, every field filled.
func everyCommand() []*command.Command {
	id := types.ExecID{Hi: 7<<16 | 8<<12, Lo: 2<<62 | 1<<56}
	task := types.TaskID{Exec: id, Serial: 3}
	bodies := []command.Body{
		&command.StartExecution{Name: "w", Version: 2, Definition: []byte("{}"), Input: []byte(`{"a":1}`), Correlation: "c", Priority: 9,
			Domains: []command.Domain{{Type: "*", Domain: "d"}}, Key: "k", Strategy: command.FailOnRunning, CreatedBy: "me", Event: "e"},
		&command.CompleteTask{Task: task, Lease: 1 << 57, Output: []byte(`{}`), Worker: "w1"},
		&command.FailTask{Task: task, Lease: 5, Reason: "down", Terminal: true, Output: []byte(`{}`), Worker: "w1"},
		&command.ProgressTask{Task: task, Lease: 5, Output: []byte(`{}`), CallbackSeconds: 2, Worker: "w1"},
		&command.UpdateTask{Task: task, Exec: id, Ref: "t", Status: types.TaskStatusFailedTerminal, Output: []byte(`{}`), Reason: "r", Worker: "w1", CallbackSeconds: 3},
		&command.ExtendLeases{Items: []command.Extension{{Task: task, Lease: 5}, {Task: task, Lease: 6}}},
		&command.ReturnLease{Task: task, Lease: 5},
		&command.PauseExecution{Exec: id}, &command.ResumeExecution{Exec: id}, &command.TerminateExecution{Exec: id, Reason: "r"},
		&command.Signal{Exec: id, Ref: "t", Status: types.TaskStatusFailed, Output: []byte(`{}`), Reason: "r"},
		&command.PutDefinition{Source: []byte("{}"), Overwrite: true}, &command.DeleteDefinition{Name: "w", Version: 2},
		&command.PutTaskType{Source: []byte("{}")}, &command.DeleteTaskType{Name: "a"},
		&command.PauseQueue{Queue: "a"}, &command.ResumeQueue{Queue: "a"},
		&command.BeginTerm{Node: types.NodeID{15: 1}, Boot: 4, Gap: 1500}, &command.RaiseIncarnation{To: 3},
		&command.FinishJob{Task: task, Lease: 5, Failure: command.JobThrew, Message: "m", Line: 2, Result: []byte(`{}`)},
		&command.RestartExecution{Exec: id, Latest: true}, &command.RetryExecution{Exec: id, ResumeSubworkflows: true},
		&command.RerunExecution{Exec: id, Task: task, TaskInput: []byte(`{}`), WorkflowInput: []byte(`{}`), Correlation: "c"},
		&command.SkipTask{Exec: id, Ref: "t", Input: []byte(`{}`), Output: []byte(`{}`)}, &command.JumpTo{Exec: id, Ref: "t", Input: []byte(`{}`)},
		&command.SetVariables{Exec: id, Variables: []byte(`{}`), Append: true}, &command.ResetCallbacks{Exec: id}, &command.Decide{Exec: id},
		&command.DeleteExecution{Exec: id, Force: true},
		&command.Bulk{Verb: command.BulkTerminate, IDs: []types.ExecID{id, id}, Reason: "r", Latest: true, TriggerFailureWorkflow: true, Force: true,
			ResumeSubworkflows: true, Append: true, Ref: "f", Input: []byte(`{"i":1}`), Output: []byte(`{"o":1}`), Correlation: "c", Version: 2},
		&command.TerminateExecution{Exec: id, Reason: "r", TriggerFailureWorkflow: true},
		&command.UpdateTask{Task: task, Status: types.TaskStatusCompleted, Replace: true, ExtendLease: true},
		&command.PushMessage{Exec: id, Message: []byte(`{"a":1}`)},
		&command.PutSecret{Name: "S", Value: "v"}, &command.DeleteSecret{Name: "S"}, &command.PutVariable{Name: "V", Value: "v"}, &command.DeleteVariable{Name: "V"},
		&command.PutSchema{Source: []byte("{}"), NewVersion: true}, &command.DeleteSchema{Name: "S", Version: 2},
		&command.AnswerSchemaCheck{Exec: id, Proof: command.Proof{Sum: 5, Fault: "f"}},
		&command.PutListener{Source: []byte("{}")}, &command.DeleteListener{Name: "l"}, &command.ForgetNotices{Sink: "kafka:a:b", To: command.NoticeID{Index: 3, N: 4}},
		&command.PutSchedule{Source: []byte("{}")}, &command.DeleteSchedule{Name: "s"}, &command.PauseSchedule{Name: "s", Reason: "r"}, &command.ResumeSchedule{Name: "s"},
		&command.PlanSchedule{Name: "s", Revision: 3, Times: []command.Occurrence{{At: 5}, {At: 9, Cron: 1}}, Last: true}, &command.RunSchedule{Name: "s"},
		&command.AppendLogs{Task: task, Lines: []command.LogLine{{At: 5, Text: "a"}, {Text: "b"}}},
		&command.PublishEvent{Event: "e", ID: "1", Payload: []byte(`{"a":1}`)},
		&command.PutHandler{Source: []byte("{}"), When: command.PutReplace}, &command.DeleteHandler{Name: "h"},
		&command.AnswerCondition{Number: 3, Handler: "h", Revision: 9, Holds: true, Failure: command.JobThrew, Message: "m", Line: 2},
		&command.PutWebhook{Source: []byte("{}")}, &command.DeleteWebhook{Name: "w"},
		&command.PutIntegration{Source: []byte("{}")}, &command.DeleteIntegration{Name: "k"},
		&command.AnswerSchemaCheck{Exec: id, Serial: 3, Proof: command.Proof{Sum: 5}},
		&command.UpgradeExecution{Exec: id, Version: 2, Output: []byte(`{"t":{}}`), Input: []byte(`{}`)},
		&command.RaiseVersion{To: command.Version2},
		&command.PlanSchedule{Name: "s", Revision: 3, Times: []command.Occurrence{{At: 5}}, After: 4, Zones: []command.ZoneRules{{Name: "Europe/Paris", Release: 202606, Data: []byte("TZif")}}},
		&command.HoldSchedules{Hold: true},
		&command.PutToken{Hash: [32]byte{1}, Life: 5},
		&command.AdmitMember{Token: [32]byte{1}, Member: command.Member{ID: types.NodeID{1}, Key: [32]byte{2}, PeerAddr: "a:1", ClientAddr: "a:2", Role: command.Voter, Replaces: types.NodeID{2}, At: 3}},
		&command.ChangeMember{ID: types.NodeID{1}, Role: command.Standby, TakeOver: 5}, &command.ChangeMember{ID: types.NodeID{1}, Role: command.Voter, Replaces: types.NodeID{2}},
		&command.SetStay{For: 60_000}, &command.SetRetention{Definition: "w", Status: types.Completed, Retain: command.Retain{Age: 5, Number: 6, Bytes: 7}, Remove: true}, &command.CutRetention{Definition: "w", Status: types.Completed, Cut: 7},
		&command.RecallExecution{Exec: id, Left: 9, Body: []byte{1}, Shared: [][]byte{[]byte("{}"), []byte("[]")}, Part: 1, Parts: 2},
	}
	var out []*command.Command
	for i, b := range bodies {
		out = append(out, &command.Command{RequestID: command.RequestID{15: byte(i)}, Principal: "me", Body: b})
	}
	out[len(out)-1].Outside = command.Outside{At: 8, Holder: id, Left: 9}
	out = append(out, &command.Command{Body: &command.BeginTerm{Node: types.NodeID{15: 1}, Seed: 9}}, &command.Command{Body: &command.RaiseVersion{To: command.Version8, Seed: 9}})
	out = append(out, &command.Command{Body: &command.ResetCallbacks{Exec: id, RetriesOnly: true, TaskType: "t"}},
		&command.Command{Body: &command.Bulk{Verb: command.BulkResetCallbacks, IDs: []types.ExecID{id}, RetriesOnly: true, TaskType: "t"}})
	out = append(out, &command.Command{Body: &command.AssignTask{Task: task, Assignee: "a"}, Reason: "r"}, &command.Command{Body: &command.EscalateTask{Task: task}},
		&command.Command{Body: &command.PlanSchedule{Name: "s", Last: true, Missed: command.Missed{Count: 2, Last: 5}}},
		&command.Command{Body: &command.Piece{Upload: command.RequestID{1}, N: 1, Of: 2, Bytes: []byte{1}}},
		&command.Command{Body: &command.AcceptLoss{From: 3, To: 4}}, &command.Command{Body: &command.ResolveKeys{At: 3, Holders: []command.KeyHolder{{Key: 4, Exec: id}}}},
		&command.Command{Body: &command.DeleteExecution{Exec: id}, Outside: command.Outside{At: 8, Key: 7, Left: 6, LeftAt: 5, Definition: "w", Status: types.Failed}},
		&command.Command{Body: &command.AppendChunks{Task: task, Lease: 7, Number: 3, Chunks: chunksOf(`"a"`, `{}`)}},
		&command.Command{Body: &command.PutPolicy{Source: []byte(`{"policy":"p"}`), Change: command.Change{IfRevision: 2, Default: true, Reason: "r"}}},
		&command.Command{Body: &command.DeletePolicy{Name: "p", Change: command.Change{IfAbsent: true}}},
		&command.Command{Body: &command.HoldKey{Policy: "p", Key: "k", Release: true, Millis: 5, Reason: "r"}},
		&command.Command{Body: &command.FailTask{Task: task, Lease: 7, RetryAfter: 5, Neutral: true}})
	call := command.Call{Ref: "a__2", Kind: 1, Name: "a", Digest: 5, Input: []byte(`{}`), Local: true, Compensation: true, Version: 2, Millis: 3, Until: 4}
	return append(append(out, everyAccessCommand(id)...),
		&command.Command{Body: &command.AdvanceFunction{Task: task, Lease: 7, Known: 1, Done: &command.StepResult{Task: task, Lease: 8, Output: []byte(`{}`)},
			Calls: []command.Call{call}, Drops: []string{"b"}, Payload: []byte(`{}`), Reason: "r", Cause: "a", StepLease: command.LeaseRequest{Millis: 2000, Overrides: true}}},
		&command.Command{Body: &command.ExtendLeases{Items: []command.Extension{{Task: task, Lease: 5}}, SkipUntil: 9}},
		&command.Command{Body: &command.AdvanceFunction{Task: task, Lease: 7, Then: command.ThenReturn}},
		&command.Command{Body: &command.CancelExecution{Exec: id, Reason: "r"}}, &command.Command{Body: &command.RegisterFunction{Name: "f", Version: 2}},
		&command.Command{Body: &command.HashIdleKeys{}},
		&command.Command{Body: &command.PutProvider{Provider: access.Provider{Name: "p", SubjectClaim: "email", JWKS: "{}", JWKSURL: "u"}}},
		&command.Command{Body: &command.CompleteTask{Task: task, ReferenceKey: referenceKey}}, &command.Command{Body: &command.FailTask{Task: task, ReferenceKey: referenceKey}},
		&command.Command{Body: &command.UpdateTask{Exec: id, ReferenceKey: referenceKey}},
		&command.Command{Body: &command.AdvanceFunction{Task: task, ReferenceKey: referenceKey, Pins: []command.PinnedSecret{{Name: "S", Reference: "enc:k:v"}}}},
		&command.Command{Body: &command.SetClusterSize{Size: 3}}, &command.Command{Body: &command.CompensateExecution{Exec: id}},
		&command.Command{Body: &command.FailTask{Task: task, Lease: 7, CodeMismatch: true}},
		&command.Command{Body: &command.FailTask{Task: task, Lease: 7, CodeMismatch: true, UnusableResult: true}},
		&command.Command{Body: &command.ResolveParked{Action: command.CompleteParked, Step: "pay", Definition: "f", Exec: id, Ref: "pay", Result: []byte(`{}`), Reason: "paid"}},
		&command.Command{Body: withRetries(buildWith("shop/1", "f.v1", "pay"), 1)}, &command.Command{Body: &command.PromoteBuild{Build: "shop/1", Percent: 5, Take: true}},
		&command.Command{Body: &command.RecordProgram{Program: command.Program{Functions: []string{"f.v1"}, Steps: []string{"a"}, InDomain: true, Polls: true, Worker: "w1"}, Connects: true}},
		&command.Command{Body: &command.ReturnLease{Task: task, Lease: 5, ByWorker: true}},
		&command.Command{Body: &command.RegisterFunction{Name: "f", Version: 1, InputFields: `{}`, Alone: true}},
		&command.Command{Body: &command.RecordBlockedWorker{Worker: "w1", Queues: []command.Queue{"a"}}},
		&command.Command{Body: &command.DeleteBuild{Build: "shop/1"}}, &command.Command{Body: &command.SetBuildWaker{Build: "shop/1", Waker: command.BuildWaker{Sink: "webhook:shop", Max: 2}}},
		&command.Command{Body: &command.StartExecution{Name: "f", Build: "shop/1"}},
		&command.Command{Body: &command.StartExecution{Name: "f", Key: "k", KeyWasQuoted: true}},
		&command.Command{Body: &command.StartReplay{Exec: id, Build: "shop/b", Seconds: 30}},
		&command.Command{Body: &command.PauseDispatch{Resume: true}}, &command.Command{Body: &command.RaiseVersion{To: command.Version13, ValueSecret: []byte{1}}},
		&command.Command{Body: &command.SetTracing{TracingSettings: sampleAll, Salt: 9}}, &command.Command{Body: &command.MarkSpansSent{Number: 9}},
		&command.Command{Body: &command.Signal{Exec: id}, Caller: &remoteCaller}, &command.Command{Body: &command.Signal{Exec: id}, Caller: &command.SpanContext{}},
		&command.Command{Body: &command.IssueCallback{Task: task, Lease: 7, Ref: "callback", Handle: "h", TokenHash: "t"}},
		&command.Command{Body: &command.CompleteCallback{Task: task, TokenHash: "t", Body: []byte(`{}`)}}, &command.Command{Body: registerCart()},
		&command.Command{Body: &command.CheckpointTask{Task: task, Lease: 7, Number: 2, Value: []byte(`{}`)}}, &command.Command{Body: &command.StartExecution{Name: "f", Context: tenantContext}},
		&command.Command{Body: registerMethodOfE("m")}, &command.Command{Body: setEntity("a", `{}`)}, &command.Command{Body: &command.DeleteEntity{EntityTarget: command.EntityTarget{Type: "E", Key: "a", Conditional: true, Revision: 3}}},
		&command.Command{Body: retriesInCode(1)}, &command.Command{Body: declare(2, cronAt(2))},
		&command.Command{Body: &command.StartExecution{Name: "f", Delay: 5}}, &command.Command{Body: &command.Signal{Exec: id, Key: "k"}},
		&command.Command{Body: &command.AdvanceFunction{Task: task, Lease: 7, Protocol: 2, Calls: []command.Call{queuedInlineStep("a")}}},
		&command.Command{Body: &command.RerunExecution{Exec: id, Task: task, TaskInput: []byte(`{}`), AsResult: true}},
		&command.Command{Body: &command.RetryExecution{Exec: id, Calls: []string{"c"}, Steps: []string{"s"}, Confirmation: command.Confirmation{Confirm: "d", RequireConfirmation: true}}},
		&command.Command{Body: &command.RerunExecution{Exec: id, DiscardMessages: true, Confirmation: askFirst}},
		&command.Command{Body: &command.RestartExecution{Exec: id, Confirmation: askFirst}}, &command.Command{Body: &command.UpgradeExecution{Exec: id, Confirmation: askFirst}},
		&command.Command{Body: &command.Bulk{Verb: command.BulkRetry, IDs: []types.ExecID{id}, Confirmed: []command.ConfirmedPlan{{Exec: id, Digest: "d"}}, RequireConfirmation: true, Steps: []string{"s"}}},
		&command.Command{Body: &command.AdvanceFunction{Task: task, Lease: 7, Protocol: 2, Rules: command.Rules03, Strict: true, Calls: []command.Call{
			payWithKey("a__2", "k", "a"), {Kind: def.CallChild, Ref: "c", Name: "c", Key: "k", Conflict: command.ConflictFail, Strict: true}}}},
		&command.Command{Body: &command.AdvanceFunction{Task: task, Lease: 7, Protocol: 2, Rules: command.Rules04, CodeOrder: true}},
		&command.Command{Body: registerToolF()}, &command.Command{Body: &command.StartExecution{Name: "f", Tool: &someToolCall}}, &command.Command{Body: &command.CancelExecution{Exec: id, Tool: "f"}},
		&command.Command{Body: &command.CompensateExecution{Exec: id, Build: "shop/1", DiscardEarlierRounds: true, Undo: []uint32{3, flow.MaxCompensationNumber}}},
		&command.Command{Body: &command.CompensateExecution{Exec: id, Run: []uint32{2, 5}, Dismiss: []uint32{3}}},
		&command.Command{Body: &command.ResolveCall{Exec: id, Ref: "pay", Action: command.ResolveResult, Result: []byte(`{}`)}},
		&command.Command{Body: &command.ResolveCall{Exec: id, Serial: 2, Action: command.ResolveError, Error: "closed"}},
		&command.Command{Body: &command.AdvanceFunction{Task: task, Lease: 7, Protocol: 2, Rules: command.Rules06, Strict: true, Clock: 5, Calls: []command.Call{raising(localStep("a"))}}},
		&command.Command{Body: &command.CreateNamespace{Settings: access.NamespaceSettings{Name: "a", MaxOpen: 5, AllowAddresses: []string{"10.0.0.0/8"}}}},
		&command.Command{Body: &command.UpdateNamespace{Settings: access.NamespaceSettings{Name: "a", Description: "d"}, SetsDescription: true}},
		&command.Command{Body: &command.DeleteNamespace{Name: "a", CheckedAt: 7}}, command.NewCommand(types.FirstNamespace, &command.PauseQueue{Queue: "a"}),
		&command.Command{Body: &command.DeclareFields{Build: "shop/1", Domain: "eu", Program: "f", Payloads: []command.PayloadFields{{Name: "f", Version: 1, Request: "r", Input: "{}", Result: `"int"`}}}},
		&command.Command{Body: &command.FailTask{Task: task, Lease: 7, CodeMismatch: true, Outdated: true}},
		&command.Command{Body: applicationWith("shop", "f.v1", "pay", "undo!")}, &command.Command{Body: &command.ChangeApplication{Name: "shop", Release: []string{"pay"}}},
		&command.Command{Body: &command.DeclareSteps{Declarer: "shop", Steps: []command.StepFacts{{Name: "pay", Compensation: "undo", AlsoRemote: true}}}})
}

var referenceKey = &command.ReferenceKey{Name: "enc:k", Value: "key"}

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
	seen := map[command.Kind]bool{}
	var lines []string
	for _, c := range everyCommand() {
		seen[command.KindOf(c.Body)] = true
		e := &command.Entry{Time: 1234, Work: 5, Seen: []command.Queue{"d:a"}, Commands: []*command.Command{c},
			Offers: []command.Offer{{Slot: command.Slot{Node: types.NodeID{1}, Boot: 2, N: 3}, Queue: "a", Worker: "w1"}}}
		b := e.AppendTo(nil)
		lines = append(lines, fmt.Sprintf("*fsm.%s %x", reflect.TypeOf(c.Body).Elem().Name(), b))
		back, err := command.Decode(b)
		if err != nil {
			t.Fatalf("%T: %v", c.Body, err)
		}
		if diff := cmp.Diff(e, back, cmpopts.IgnoreFields(command.Command{}, "Malformed")); diff != "" {
			t.Errorf("%T decodes to another (-want +got):\n%s", c.Body, diff)
		}
		if n := c.Size(); n <= 0 || n > len(b) {
			t.Errorf("%T: size %d of %d", c.Body, n, len(b))
		}
	}
	for k := range command.Table {
		if b := command.NewBody(uint64(k)); b != nil && !seen[command.Kind(k)] {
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
	w.a.Version, w.b.Version = command.Version5, command.Version5 // which has tables that later ones only empty
	w.define(twoSteps, forked, looped, parent, `{"name":"w","version":1,"schemaVersion":2,"tasks":[{"name":"w","taskReferenceName":"w","type":"WAIT","inputParameters":{"duration":"9s"}}]}`)
	w.taskType(`{"name":"a","retryCount":1,"retryDelaySeconds":2,"responseTimeoutSeconds":10,"timeoutSeconds":0,"concurrentExecLimit":9}`)
	w.apply(&command.Entry{Commands: []*command.Command{{RequestID: command.RequestID{1}, Body: &command.StartExecution{Name: "two", Key: "k", Correlation: "c", Input: []byte(`{"p":1}`),
		Domains: []command.Domain{{Type: "a", Domain: "west"}}}}}})
	l := w.mustPoll("west:a")
	w.must(&command.FailTask{Task: l.Task, Lease: l.Lease, Reason: "down"})
	w.start("forked", `{}`)
	w.start("looped", `{"n":2}`)
	w.mustPoll("a")
	id := w.start("parent", `{}`)
	w.must(&command.PauseExecution{Exec: id})
	w.start("w", `{}`)
	w.must(&command.SetRetention{Definition: "two", Retain: command.Retain{Age: 5}})
	w.must(&command.TerminateExecution{Exec: w.start("w", `{}`)})
	held := w.start("two", `{}`)
	w.must(&command.PauseExecution{Exec: held})
	w.must(&command.UpdateTask{Exec: held, Ref: "t1", Status: types.TaskStatusCompleted})
	w.must(&command.PutSecret{Name: "S", Value: "v"})
	w.must(&command.PutVariable{Name: "V", Value: "v"})
	w.define(quotaed)
	kept := w.start("quotaed", `{"k":"x"}`)
	w.start("quotaed", `{"k":"x"}`)
	w.must(&command.UpdateTask{Exec: kept, Ref: "t", Status: types.TaskStatusCompleted, Output: []byte(`{"y":1}`)})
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
	w.must(&command.PushMessage{Exec: held, Message: []byte(`{"a":1}`)})
	w.must(&command.PutListener{Source: []byte(`{"name":"l","sink":"kafka:a:b","tasks":true}`)})
	w.must(&command.Piece{N: 1, Of: 2, Bytes: []byte{1}})
	w.define(wide(3000, wideTask))
	w.apply(&command.Entry{Commands: []*command.Command{{Body: &command.StartExecution{Name: "wide"}}}})
	w.apply(&command.Entry{Commands: []*command.Command{ // without work, which the wide one waits for
		{Body: &command.PutSchema{Source: []byte(`{"name":"S","type":"JSON","data":{}}`)}},
		{Body: &command.PutDefinition{Source: []byte(`{"name":"heldback","version":1,"schemaVersion":2,"inputSchema":{"name":"S"},"tasks":[{"name":"a","taskReferenceName":"t","type":"SIMPLE"}]}`)}},
		{Body: &command.PutDefinition{Source: []byte(`{"name":"holder","version":1,"schemaVersion":2,"tasks":[{"name":"c","taskReferenceName":"c","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"heldback"}}]}`)}},
		{Body: &command.StartExecution{Name: "holder"}},
	}})
	w.apply(&command.Entry{Commands: []*command.Command{
		{Body: &command.PutSchedule{Source: []byte(`{"name":"s","cronExpression":"@hourly","startWorkflowRequest":{"name":"nobody"}}`)}},
		{Body: &command.PlanSchedule{Name: "s", Revision: 1, Times: []command.Occurrence{{At: w.now + 1}, {At: w.now + 9_000_000, Cron: 1}},
			Zones: []command.ZoneRules{{Name: "Europe/Paris", Release: 202606, Data: []byte("TZif")}}}}}})
	w.apply(&command.Entry{Time: w.now + 1, Work: 1})
	w.apply(&command.Entry{Commands: []*command.Command{{Body: &command.AppendLogs{Task: types.TaskID{Exec: held, Serial: 1}, Lines: []command.LogLine{{Text: "a"}}}}}})
	handler := `{"name":"%s","event":"e","active":true,"condition":"%s","actions":[{"action":"start_workflow","start_workflow":{"name":"nobody"}}]}`
	w.apply(&command.Entry{Commands: []*command.Command{{Body: &command.PutHandler{Source: fmt.Appendf(nil, handler, "h", "new Date() > 0")}},
		{Body: &command.PutHandler{Source: fmt.Appendf(nil, handler, "g", "")}}, {Body: &command.PublishEvent{Event: "e", ID: "1", Payload: []byte(`{"a":1}`)}},
		{Body: &command.PutIntegration{Source: []byte(`{"name":"k","type":"kafka","configuration":{"bootstrapServers":"a:9092"}}`)}}}})
	w.apply(&command.Entry{Commands: []*command.Command{{Body: &command.PutToken{Life: 5}}, {Body: &command.AdmitMember{Member: command.Member{ID: types.NodeID{1}, Role: command.Voter}}}}})
	w.apply(&command.Entry{Commands: []*command.Command{{Body: &command.PutDefinition{Source: []byte(`{"name":"hooked","version":1,"schemaVersion":2,"tasks":[
 {"name":"h","taskReferenceName":"h","type":"WAIT_FOR_WEBHOOK","inputParameters":{"matches":{"$.a":1}}}]}`)}}, {Body: &command.StartExecution{Name: "hooked"}}}})
	w.apply(&command.Entry{Commands: []*command.Command{{RequestID: command.RequestID{2}, Body: &command.RaiseVersion{To: command.Version12}}}})
	w.apply(&command.Entry{Commands: []*command.Command{{Body: &command.BeginTerm{Node: testNode, Seed: 1<<50 | 7}}}})
	for _, s := range []*state.State{w.a, w.b} { // the agenda is too long for anything to be archived
		s.Begin()
		s.Out = &state.Applied{}
		archive.AddCopy(s, archive.Copy{Exec: kept, Index: s.Index, At: 5, Definition: "w", Status: types.Completed, KeyTerm: 7})
		s.LastLeft, s.Out, s.Scratch.Unsearched = s.Index, nil, state.StartKey{Definition: "w", Key: "k"}
		s.DeferredRuns.Put("s", state.DeferredRuns{Key: s.Scratch.Unsearched, Runs: []command.Occurrence{{At: 5}}})
		s.Settle()
	}
	shared := &command.Command{Body: &command.StartExecution{Key: "k", Strategy: command.FailOnRunning,
		Definition: []byte(`{"name":"n","schemaVersion":2,"tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`)}}
	w.apply(&command.Entry{Commands: []*command.Command{shared, shared}})
	for _, b := range accessSetUp() {
		w.apply(&command.Entry{Commands: []*command.Command{{Body: b}}})
	}
	w.apply(&command.Entry{Commands: []*command.Command{{Body: &command.StartExecution{Definition: []byte(workflow("saga",
		stepWithUndo("n", `"type":"NOOP"`, ""), `{"name":"w","taskReferenceName":"w","type":"WAIT"}`))}}}})
	for k, lease := range view.StateOf(view.Snapshot(w.a)).Leases.All() {
		w.apply(&command.Entry{Commands: []*command.Command{{Body: &command.AppendChunks{Task: k.Task, Lease: lease, Number: 1, Chunks: chunksOf(`"a"`, `{}`)}}}})
	}
	livePolicies(w)
	return w
}

// fragmentsTable may be empty: few definitions have fragments.
const fragmentsTable store.TableID = 9

func TestBytesOfRecordsAreForEver(t *testing.T) {
	registered := newTwin(t)
	registered.a.Version, registered.b.Version = command.Version18, command.Version18
	registered.must(&command.RegisterFunction{Name: "f", Version: 1, Protocol: 2}) // A client's registration would store a flag of Version18.
	secrets := registered.startFunction("f")
	secrets.a.Version, secrets.b.Version = command.Version14, command.Version14
	secrets.must(&command.PutSecret{Name: "S", Value: "old"})
	secrets.must(&command.DeleteSecret{Name: "S"})
	secrets.advance(command.AdvanceFunction{ReferenceKey: referenceKey, Pins: []command.PinnedSecret{{Name: "S", Reference: "enc:k:v"}}})
	w := newTwin(t)
	w.a.Version, w.b.Version = command.Version13, command.Version13
	w.must(&command.RegisterFunction{Name: "f", Version: 1})
	f := w.startFunction("f")
	f.call(localStep("pay"), command.Call{Kind: def.CallSleep, Ref: "sleep", Name: "sleep", Millis: 5})
	f.advance(command.AdvanceFunction{Protocol: command.FunctionProtocol, Calls: []command.Call{{Kind: def.CallCompensation, Ref: "compensate.refund", Name: "refund"}}})
	f.must(&command.FailTask{Task: f.lease.Task, Lease: f.lease.Lease, CodeMismatch: true})
	declared := newTriggerTwin(t)
	declared.must(declare(1, cronAt(2)))
	declared.must(retriesInCode(1))
	declared.must(&command.StartExecution{Definition: def.JobDefinition("pay"), Context: tenantContext})
	declared.must(checkpointOf(declared.mustPoll("pay"), 1, `{"page":1}`))
	rows := map[store.TableID]int{}
	for file, state := range map[string]*state.State{"records16_requests.golden": livedRequests(t), "records18_parked.golden": livedParkedCalls(t),
		"records18_keys.golden": livedKeys(t), "records18_builds.golden": livedBuilds(t), "records19_programs.golden": livedPrograms(t),
		"records20_fields.golden": livedFields(t), "records20_applications.golden": livedApplications(t),
		"records.golden": lived(t).a, "records13.golden": f.a, "records14.golden": secrets.a, "records15.golden": declared.a,
		"records16_entities.golden": livedEntities(t), "records16_calls.golden": livedCallOptions(t), "records17_tools.golden": livedTools(t)} {
		var lines []string
		for table := range view.Snapshot(state).Tables() {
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
	v := view.Snapshot(lived(t).a)
	if _, err := apply.LoadState(copyTables(v), store.Digest{Lo: 1}, store.Loading{}); !errors.Is(err, command.ErrCorrupt) {
		t.Errorf("another digest: %v", err)
	}
	for id := range numbered(v) {
		tables := copyTables(v)
		missing := func(yield func(store.TableID, iter.Seq[[]byte]) bool) {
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
func numbered(v view.View) iter.Seq[store.TableID] {
	return func(yield func(store.TableID) bool) {
		for t := range v.Tables() {
			if !yield(t.ID) {
				return
			}
		}
	}
}

// loadAll is Load with a panic over a table that others need taken as its refusal.
func loadAll(tables iter.Seq2[store.TableID, iter.Seq[[]byte]], want store.Digest) (s *state.State, err error) {
	defer func() {
		if v := recover(); v != nil {
			err = fmt.Errorf("panic: %v", v)
		}
	}()
	return apply.LoadState(tables, want, store.Loading{})
}

// Commands are written while others read them.
func TestWritingACommandLeavesItAsItIs(t *testing.T) {
	c := &command.Command{Body: &command.PauseQueue{Queue: "a"}, Malformed: command.ErrCorrupt}
	if c.Size() == 0 || c.Malformed == nil {
		t.Error("it counts as well-formed now")
	}
}

func TestDecodeTellsNewerBytesFromBrokenOnes(t *testing.T) {
	good := (&command.Entry{Time: 1, Commands: []*command.Command{{Body: &command.PauseQueue{Queue: "a"}}}}).AppendTo(nil)
	num := func(f *store.Codec, tag int, n uint64) { store.Num(f, tag, &n) }
	text := func(f *store.Codec, tag int, s string) { store.Str(f, tag, &s) }
	entry := func(fields func(f *store.Codec)) []byte {
		var f store.Codec
		fields(&f)
		return f.Written()
	}
	encoded := func(kind uint64, body func(f *store.Codec)) []byte {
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
		"cut":            {good[:len(good)-1], command.ErrCorrupt},
		"entry field":    {entry(func(f *store.Codec) { num(f, 99, 1) }), command.ErrVersion},
		"command kind":   {encoded(99, func(f *store.Codec) {}), command.ErrVersion},
		"command field":  {encoded(uint64(command.KindOf(&command.PauseQueue{})), func(f *store.Codec) { num(f, 99, 1) }), command.ErrVersion},
		"order of tags":  {entry(func(f *store.Codec) { num(f, 2, 1); num(f, 1, 1) }), command.ErrCorrupt},
		"second value":   {entry(func(f *store.Codec) { num(f, 2, 1); num(f, 2, 1) }), command.ErrCorrupt},
		"too much work":  {entry(func(f *store.Codec) { num(f, 2, command.MaxWork+1) }), command.ErrCorrupt},
		"without a body": {entry(func(f *store.Codec) { f.Message(5, func(f *store.Codec) { text(f, 3, "me") }) }), command.ErrCorrupt},
		"wrong type":     {entry(func(f *store.Codec) { text(f, 1, "x") }), command.ErrCorrupt},
	} {
		if _, err := command.Decode(c.b); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func TestMalformedCommandsAreRefusedAtTheirIndex(t *testing.T) {
	w := newTwin(t)
	w.lax = true
	w.define(twoSteps)
	id := w.start("two", `{}`)
	bad := []command.Body{
		&command.StartExecution{}, &command.StartExecution{Name: "w", Input: []byte(`[]`)}, &command.StartExecution{Name: "w", Input: []byte(`{`)},
		&command.StartExecution{Name: "w", Priority: 100}, &command.StartExecution{Name: "w", Version: -1}, &command.StartExecution{Name: "w", Strategy: 9},
		&command.StartExecution{Name: strings.Repeat("x", 256)}, &command.StartExecution{Name: "\xff"},
		&command.StartExecution{Name: "w", Domains: []command.Domain{{Type: "b", Domain: "d"}, {Type: "a", Domain: "d"}}},
		&command.CompleteTask{Task: types.TaskID{Exec: id, Serial: 1}}, &command.CompleteTask{Lease: 1}, &command.FailTask{Task: types.TaskID{Exec: id}, Lease: 1},
		&command.ProgressTask{Task: types.TaskID{Exec: id, Serial: 1}, Lease: 1, CallbackSeconds: -1},
		&command.UpdateTask{Task: types.TaskID{Exec: id, Serial: 1}, Status: types.TaskStatusCanceled}, &command.UpdateTask{Exec: id, Status: types.TaskStatusCompleted},
		&command.UpdateTask{Task: types.TaskID{Exec: id, Serial: 1}, Status: types.TaskStatusInProgress, CallbackSeconds: -1},
		&command.ExtendLeases{}, &command.ReturnLease{}, &command.PauseExecution{}, &command.ResumeExecution{}, &command.TerminateExecution{},
		&command.TerminateExecution{Exec: id, Reason: "\xff"}, &command.Signal{Exec: id, Status: types.TaskStatusInProgress}, &command.PutDefinition{},
		&command.DeleteDefinition{Name: "w"}, &command.PutTaskType{}, &command.DeleteTaskType{}, &command.PauseQueue{}, &command.ResumeQueue{}, &command.BeginTerm{},
		&command.BeginTerm{Node: testNode, Gap: command.MaxGap + 1}, &command.RaiseIncarnation{To: command.MaxIncarnation + 1},
	}
	for _, b := range bad {
		before := w.a.Log.Digest()
		var rej *command.Rejection
		if err := command.Validate(&command.Command{Body: b}); !errors.As(err, &rej) || rej.Code != command.Malformed || rej.Field == "" {
			t.Errorf("%T: Validate gives %v", b, err)
		}
		if r := w.do(b); r.Rejection == nil || r.Rejection.Code != command.Malformed {
			t.Errorf("%T: got %+v", b, r)
		}
		if w.a.Log.Digest() != before {
			t.Errorf("%T left a trace", b)
		}
	}
	huge := &command.StartExecution{Name: "w", Input: []byte(`{"x":"` + strings.Repeat("x", command.MaxPayload) + `"}`)}
	var rej *command.Rejection
	if err := command.Validate(&command.Command{Body: huge}); !errors.As(err, &rej) || rej.Code != command.TooLarge {
		t.Errorf("a huge command: %v", err)
	}
}

// FuzzDecode wants entries that decode to encode to what decodes to the same, and
// anything else to be refused without a panic.
func FuzzDecode(f *testing.F) {
	for _, c := range everyCommand() {
		f.Add((&command.Entry{Time: 9, Work: 1, Seen: []command.Queue{"q"}, Commands: []*command.Command{c}}).AppendTo(nil))
	}
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		e, err := command.Decode(b)
		if err != nil {
			if !errors.Is(err, command.ErrVersion) && !errors.Is(err, command.ErrCorrupt) {
				t.Fatalf("got %v", err)
			}
			return
		}
		for _, c := range e.Commands {
			if c.Malformed != nil {
				return // what was wrong with it is not kept
			}
		}
		once := e.AppendTo(nil)
		again, err := command.Decode(once)
		if err != nil {
			t.Fatalf("%x decodes, its encoding %x does not: %v", b, once, err)
		}
		if twice := again.AppendTo(nil); !bytes.Equal(once, twice) {
			t.Fatalf("%x becomes %x", once, twice)
		}
	})
}

// newestReleased is the State version of the latest release, 0.6.0.
const newestReleased = command.Version19

// TestRecordedLogsGiveTheirDigests replays the logs that each version wrote. A change of
// what the machine does with old entries shows here first. The flag -rewrite records only
// the newest version, and only until it is released.
func TestRecordedLogsGiveTheirDigests(t *testing.T) {
	for v := command.Version1; v <= command.Newest; v++ {
		path := fmt.Sprintf("testdata/log%d.golden", v)
		if *rewrite && v == command.Newest && v > newestReleased {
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
	s, n := apply.BlankState(1), uint64(0)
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
		e, err := command.Decode(b)
		if err != nil {
			t.Fatalf("entry %d: %v", n+1, err)
		}
		n++
		apply.Entry(s, n, e)
	}
	if err := lines.Err(); err != nil || n < 150 {
		t.Fatalf("%d entries, %v", n, err)
	}
	if err := verify.State(s, verify.Full); err != nil {
		t.Fatal(err)
	}
}

// recordLog writes the log of a random history, with the digest every 20 entries.
func recordLog(t *testing.T, path string) {
	var b bytes.Buffer
	met := &coverage{done: map[string]int{}, refused: map[command.Code]int{}}
	for seed := uint64(1); ; seed++ {
		b.Reset()
		c := newChaos(t, seed, met)
		c.seen = func(entry []byte) { fmt.Fprintf(&b, "%x\n", entry) }
		c.begin(apply.BlankState(1), apply.BlankState(1))
		c.must(&command.RaiseVersion{To: command.Newest, Seed: 0x5eed_1234_5678_9abc, ValueSecret: []byte("secret")})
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
