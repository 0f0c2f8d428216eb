package transport

import (
	"context"
	"errors"
	"iter"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
	"github.com/pawlhq/pawl/transport/internal/gate"
	"github.com/pawlhq/pawl/transport/internal/node"
)

// echoDefinition finishes at once, with an output that shows only a part of its input.
const echoDefinition = `{"name":"echo","version":1,"schemaVersion":2,"outputParameters":{"shown":"${workflow.input.shown}"},
 "tasks":[{"name":"v","taskReferenceName":"v","type":"SET_VARIABLE","inputParameters":{"kept":"INTERNAL"}}]}`

func TestStarterStartsOnlyItsDefinitionsByName(t *testing.T) {
	s := serveEnforced(t)
	token := s.account("shop", access.RoleStarter, "gr*")
	c, inline := s.as(token), strings.Replace(waitDefinition, "hold", "greet", 1)
	wantCode(t, errorOf(c.executions.Start(t.Context(), &apiv1.StartExecutionRequest{Name: "hold"})), connect.CodePermissionDenied, `execution.start for "hold"`, "only for gr*")
	wantCode(t, errorOf(c.executions.Start(t.Context(), &apiv1.StartExecutionRequest{Name: "greet", Definition: inline})),
		connect.CodePermissionDenied, "definition.write", "register the definition, and start it by name")
	s.expect(t, token, "POST /api/workflow", `{"name":"greet","workflowDef":`+inline+`}`, 403, "definition.write")
	s.expect(t, token, "POST /api/workflow/execute/greet/1", `{"workflowDef":`+inline+`}`, 403, "definition.write")
	s.expect(t, token, "POST /api/workflow/execute/hold/1", `{"name":"greet"}`, 403)
	s.expect(t, token, "POST /api/workflow/hold", `{}`, 403)

	session := openSession(t, c)
	session.send(&apiv1.SessionRequest{Starts: []*apiv1.SessionStart{
		{Call: 1, Start: &apiv1.StartExecutionRequest{Name: "greet"}},
		{Call: 2, Start: &apiv1.StartExecutionRequest{Name: "hold"}},
		{Call: 3, Start: &apiv1.StartExecutionRequest{Name: "greet", Definition: inline}},
	}})
	session.receive(func() bool { return len(session.started) == 3 })
	for call, want := range map[uint64]string{1: "", 2: "permission_denied", 3: "permission_denied"} {
		if got := session.started[call].GetError().GetCode(); got != want {
			t.Errorf("start %d of the session: got the code %q, want %q", call, got, want)
		}
	}
	if n := s.latest().Count(0, ""); n != 1 {
		t.Errorf("got %d executions, want 1", n)
	}
}

func TestStarterSeesOnlyTheResultsOfItsDefinitions(t *testing.T) {
	s := serveEnforced(t)
	s.commit(&fsm.PutDefinition{Source: []byte(echoDefinition)})
	token, operator := s.account("shop", access.RoleStarter, "echo"), s.account("ops", access.RoleOperator)
	own := s.commit(&fsm.StartExecution{Name: "echo", Input: []byte(`{"shown":"RESULT","other":"INTERNAL"}`)}).Exec.String()
	foreign, _ := s.run("hold")
	wait, startAndWait := "POST "+apiv1connect.ExecutionServiceWaitProcedure, "POST "+apiv1connect.ExecutionServiceStartAndWaitProcedure
	for call, body := range map[string]string{
		wait:                                `{"executionId":"` + own + `"}`,
		startAndWait:                        `{"start":{"name":"echo","input":"{\"shown\":\"RESULT\"}"}}`,
		"POST /api/workflow/execute/echo/1": `{"input":{"shown":"RESULT"}}`,
	} {
		s.expect(t, operator, call, body, 200, "RESULT", "INTERNAL")
		if answer := s.expect(t, token, call, body, 200, "RESULT", "COMPLETED"); strings.Contains(answer, "INTERNAL") {
			t.Errorf("%s shows a starter more than the result: %s", call, answer)
		}
	}
	started := s.latest().Count(0, "")
	s.expect(t, token, wait, `{"executionId":"`+own+`","untilRefs":["v"]}`, 403, "execution.read")
	s.expect(t, token, startAndWait, `{"start":{"name":"echo"},"untilRefs":["v"]}`, 403, "execution.read")
	s.expect(t, token, "POST /api/workflow/execute/echo/1?returnStrategy=BLOCKING_TASK&waitUntilTaskRef=v", `{}`, 403, "execution.read")
	if answer := s.expect(t, token, wait, `{"executionId":"`+foreign+`","timeoutMillis":1}`, 403); strings.Contains(answer, "hold") {
		t.Errorf("the refusal names the definition: %s", answer)
	}
	if t.Failed() {
		// A session's wait for the foreign execution would never end.
		t.FailNow()
	}
	session := openSession(t, s.as(token))
	session.send(&apiv1.SessionRequest{Waits: []*apiv1.SessionWait{{Call: 1, ExecutionId: own}, {Call: 2, ExecutionId: foreign}}})
	session.receive(func() bool { return len(session.ended) == 2 })
	if !strings.Contains(session.ended[1].Output, "RESULT") || session.ended[2].GetError().GetCode() != "permission_denied" {
		t.Errorf("the session got %v, want one result and one refusal", session.ended)
	}
	if n := s.latest().Count(0, ""); n != started {
		t.Errorf("the refused calls started %d executions", n-started)
	}
}

func TestResultIsWithheldWhenItsPatternIsRemovedDuringTheWait(t *testing.T) {
	s := serveEnforced(t)
	session := openSession(t, s.as(s.account("shop", access.RoleStarter, "hold", "greet")))
	session.send(&apiv1.SessionRequest{Starts: []*apiv1.SessionStart{{Call: 1, Wait: true, Start: &apiv1.StartExecutionRequest{Name: "hold"}}}})
	session.receive(func() bool { return len(session.started) == 1 })
	id, _ := fsm.ParseExecID(session.started[1].ExecutionId)
	s.commit(&fsm.PutBinding{Binding: access.Binding{Subject: "account:shop", Role: access.RoleStarter, Patterns: []string{"greet"}}})
	s.commit(&fsm.Signal{Exec: id, Status: fsm.TaskStatusCompleted})
	session.receive(func() bool { return len(session.ended) == 1 })
	if got := session.ended[1]; got.GetError().GetCode() != "permission_denied" || got.Status != 0 {
		t.Errorf("got %v, want only a refusal", got)
	}
}

func TestPublisherPublishesOnlyItsEvents(t *testing.T) {
	s := serveEnforced(t)
	token := s.account("shop", access.RolePublisher, "shop:*")
	for event, want := range map[string]int{"shop:orders": 200, "webhook:github": 403} {
		s.expect(t, token, "POST "+apiv1connect.EventServicePublishProcedure, `{"event":"`+event+`"}`, want)
		s.expect(t, token, "POST /api/event/handleIncomingEvent", `{"event":"`+event+`"}`, want)
	}
}

func TestWorkerReachesOnlyItsQueues(t *testing.T) {
	s := serveEnforced(t)
	mailer, other := s.account("mailer", access.RoleWorker, "mail"), s.account("other", access.RoleWorker, "sms", "mail?")
	id, task := s.run("greet")
	s.run("greet")
	polled, err := s.as(mailer).tasks.Poll(t.Context(), &apiv1.PollTasksRequest{Types: []string{"mail"}})
	if err != nil || len(polled.Tasks) != 1 || polled.Tasks[0].TaskId != task {
		t.Fatalf("poll: got %v and %v, want the task %s", polled, err, task)
	}
	lease := fsm.Lease(polled.Tasks[0].Lease)
	result := `{"workflowInstanceId":"` + id + `","taskId":"` + task + `","status":"COMPLETED"`
	for _, c := range [][2]string{
		{"GET /api/tasks/poll/mail"}, {"GET /api/tasks/poll/batch/mail"}, {"GET /api/tasks/poll/sms?domain=mail"},
		{"POST " + apiv1connect.TaskServicePollProcedure, `{"types":["sms","mail"]}`},
		{"GET /api/tasks/" + task}, {"GET /api/tasks/" + task + "/log"}, {"POST /api/tasks/" + task + "/log", "line"},
		{"POST " + apiv1connect.TaskServiceGetProcedure, `{"taskId":"` + task + `"}`},
		{"POST " + apiv1connect.TaskServiceLogsProcedure, `{"taskId":"` + task + `"}`},
		{"POST " + apiv1connect.TaskServiceCompleteProcedure, `{"taskId":"` + task + `","lease":"` + lease.String() + `"}`},
		{"POST " + apiv1connect.TaskServiceExtendProcedure, `{"taskId":"` + task + `","lease":"1"}`},
		{"POST /api/tasks", result + `}`}, {"POST /api/tasks", result + `,"logs":[{"log":"line"}]}`},
		{"POST /api/tasks/update-v2", result + `,"lease":"` + lease.String() + `"}`},
		{"POST /api/tasks/" + id + "/m/COMPLETED", `{}`},
	} {
		answer := s.expect(t, other, c[0], c[1], 403, "account:other")
		if strings.Contains(answer, `"ann`) || strings.Contains(answer, "ease") {
			t.Errorf("the refusal of %s shows the task: %s", c[0], answer)
		}
	}
	foreign := openDesk(t, s.as(other), &apiv1.WorkRequest{Hello: &apiv1.Hello{Worker: "w", Queues: []string{"sms"}},
		Reports: []*apiv1.Report{{Call: 1, TaskId: task, Lease: uint64(lease), What: &apiv1.Report_Return{}}}})
	foreign.receive(func() bool { return foreign.result[1] != nil })
	if got := foreign.result[1].GetError(); got.GetCode() != "permission_denied" || got.WantLease != 0 {
		t.Errorf("a report on a stream: got %v, want permission_denied", got)
	}
	if t.Failed() {
		return // a stream that is wrongly admitted would wait for a task forever
	}
	greedy := openDesk(t, s.as(other), &apiv1.WorkRequest{Hello: &apiv1.Hello{Worker: "w", Queues: []string{"sms", "mail"}}, Credit: 1})
	wantCode(t, greedy.nextError(), connect.CodePermissionDenied, `task.work for "mail"`)
	if q, _ := s.latest().Queue("mail"); q.Ready != 1 || q.Leased != 1 {
		t.Errorf("got the queue %+v, want one ready and one leased task", q)
	}

	s.expect(t, mailer, "GET /api/tasks/"+task, "", 200, "ann")
	s.expect(t, mailer, "POST /api/tasks/"+id+"/m/COMPLETED/sync", `{}`, 403, "execution.read")
	s.expect(t, mailer, "POST /api/tasks/update-v2", result+`}`, 200, `"taskType":"mail"`)
}

func TestWaitingTasksNeedThePermissionToSignal(t *testing.T) {
	s := serveEnforced(t)
	s.commit(&fsm.PutRole{Role: access.Role{Name: "approver", Permissions: []access.Permission{access.ExecutionSignal}}})
	approver, worker, operator := s.account("approver", "approver"), s.account("worker", access.RoleWorker), s.account("ops", access.RoleOperator)
	held, _ := s.run("hold")
	greeted, task := s.run("greet")
	s.run("greet")
	s.expect(t, worker, "POST /api/tasks/"+held+"/w/COMPLETED", `{}`, 403, "execution.signal")
	s.expect(t, approver, "POST /api/tasks/"+greeted+"/m/COMPLETED", `{}`, 403, "task.work")
	s.expect(t, approver, "POST /api/tasks/"+held+"/w/COMPLETED", `{}`, 200)
	// An operator may finish any task, but does not get the next one.
	s.expect(t, operator, "POST /api/tasks/update-v2", `{"workflowInstanceId":"`+greeted+`","taskId":"`+task+`","status":"COMPLETED"}`, 204)
}

func TestBulkAndItsDryRunNeedThePermissionOfTheOperation(t *testing.T) {
	s := serveEnforced(t)
	s.commit(&fsm.PutRole{Role: access.Role{Name: "janitor", Permissions: []access.Permission{access.ExecutionDelete}}})
	operator, janitor := s.as(s.account("ops", access.RoleOperator)), s.as(s.account("janitor", "janitor"))
	id, _ := s.run("hold")
	bulk := func(c *clients, verb apiv1.BulkExecutionsRequest_Verb, dry bool) error {
		return errorOf(c.executions.Bulk(t.Context(), &apiv1.BulkExecutionsRequest{Verb: verb, ExecutionIds: []string{id}, DryRun: dry}))
	}
	for _, dry := range []bool{true, false} {
		wantCode(t, bulk(operator, apiv1.BulkExecutionsRequest_Verb(fsm.BulkDelete), dry), connect.CodePermissionDenied, "execution.delete")
		wantCode(t, bulk(operator, apiv1.BulkExecutionsRequest_Verb(fsm.BulkTerminateDelete), dry), connect.CodePermissionDenied, "execution.delete")
		wantCode(t, bulk(janitor, apiv1.BulkExecutionsRequest_Verb(fsm.BulkPause), dry), connect.CodePermissionDenied, "execution.operate")
	}
	if err := errors.Join(bulk(operator, apiv1.BulkExecutionsRequest_Verb(fsm.BulkPause), false),
		errorOf(janitor.executions.DeleteTree(t.Context(), &apiv1.DeleteExecutionTreeRequest{ExecutionId: id, Force: true}))); err != nil {
		t.Error(err)
	}
}

func TestCallersNeverSeeReconsider(t *testing.T) {
	s := serveEnforced(t)
	c := s.as(s.account("dev", access.RoleDeveloper))
	var changes atomic.Int64 // the number of proposals that a change of the access rules will precede
	interfere := func() {
		if changes.Add(-1) >= 0 {
			s.commit(&fsm.PutAccount{Account: access.Account{Name: "unrelated"}})
		}
	}
	s.replica.beforePropose.Store(&interfere)
	for _, n := range []int64{1, gate.MaxReconsiderations + 3} {
		changes.Store(n)
		s.start(t, c, "hold")
	}
	changes.Store(2)
	session := openSession(t, c)
	session.send(&apiv1.SessionRequest{Starts: []*apiv1.SessionStart{{Call: 1, Start: &apiv1.StartExecutionRequest{Name: "hold"}}}})
	session.receive(func() bool { return len(session.started) == 1 })
	if err, n := session.started[1].Error, s.latest().Count(0, ""); err != nil || n != 3 {
		t.Errorf("got the error %v and %d executions, want none and 3", err, n)
	}
}

func TestExecutionsAndInterventionsShowTheirCaller(t *testing.T) {
	s := serveEnforced(t)
	token := s.account("ops", access.RoleOperator)
	id := s.start(t, s.as(s.account("shop", access.RoleStarter)), "hold")
	s.expect(t, token, "PUT /api/workflow/"+id+"/pause", "", 200)
	got, err := s.as(token).executions.Inspect(t.Context(), &apiv1.InspectExecutionRequest{ExecutionId: id})
	if err != nil || got.Execution.StartedBy != "account:shop" || len(got.Interventions) != 1 || got.Interventions[0].By != "account:ops" {
		t.Errorf("got %v and %v, want a start by account:shop and a pause by account:ops", got, err)
	}
	records := s.auditRecords(access.ChainWork)
	if len(records) != 1 || records[0].Token != idOf(token) || records[0].Source != "127.0.0.1" || records[0].Operation != "PUT /api/workflow/{workflowId}/pause" {
		t.Errorf("got the audit records %+v, want the pause with its token, source and route", records)
	}
}

func TestOperationsWithoutACommandAreAuditedFirst(t *testing.T) {
	s := serveEnforced(t)
	token := s.account("admin", access.RoleAdmin)
	backup := func(token string) error {
		stream, err := s.as(token).cluster.Backup(t.Context(), &apiv1.BackupRequest{Read: &apiv1.Read{Consistency: apiv1.Read_STALE}})
		if err != nil || stream.Receive() {
			return err
		}
		return stream.Err()
	}
	c, before := s.as(token).cluster, len(s.auditRecords(access.ChainAccess))
	err := errors.Join(backup(token), errorOf(c.CreateToken(t.Context(), &apiv1.CreateTokenRequest{})),
		errorOf(c.Transfer(t.Context(), &apiv1.TransferLeadershipRequest{To: testNode.String()})),
		errorOf(c.ChangeMember(t.Context(), &apiv1.ChangeMemberRequest{Node: testNode.String(), Role: apiv1.MemberRole(fsm.Voter), DryRun: true})),
		errorOf(c.ChangeMember(t.Context(), &apiv1.ChangeMemberRequest{Node: testNode.String(), Role: apiv1.MemberRole(fsm.Voter)})),
		errorOf(c.Resize(t.Context(), &apiv1.ResizeClusterRequest{Size: 3, DryRun: true})),
		errorOf(c.Resize(t.Context(), &apiv1.ResizeClusterRequest{Size: 3})))
	var got []string
	for _, r := range s.auditRecords(access.ChainAccess)[before:] {
		got = append(got, string(r.Subject)+" "+r.Action)
	}
	want := []string{"account:admin cluster.backup", "account:admin cluster.create_join_token", "account:admin cluster.transfer_leader", "account:admin cluster.change_member",
		"account:admin cluster.resize"}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q and %v, want %q", got, err, want)
	}
	s.replica.noQuorum.Store(true)
	wantCode(t, backup(token), connect.CodeUnavailable, "audit record", "--keys")
	if err := backup(s.rootToken()); err != nil || !strings.Contains(s.logged.String(), "continuing without an audit record") {
		t.Errorf("the key holder's backup without a quorum: got %v, want success and a warning in the log", err)
	}
}

func TestRepeatedExportsDoNotFloodTheAuditLog(t *testing.T) {
	s := serveEnforced(t, func(_ *secureSite, d *Deps) { d.History = emptyHistory{} })
	ann, bob := s.as(s.account("ann", access.RoleViewer)), s.as(s.account("bob", access.RoleViewer))
	export := func(c *clients) error {
		return receiveAll(c.executions.Export(t.Context(), &apiv1.ExportExecutionsRequest{}))
	}
	before := len(s.auditRecords(access.ChainAccess))
	s.expect(t, "", listDefinitions, "", 401)
	s.replica.noQuorum.Store(true)
	wantCode(t, export(ann), connect.CodeUnavailable, "audit record")
	s.replica.noQuorum.Store(false)
	err := errors.Join(export(ann), export(ann), export(bob), export(ann))
	if got := s.auditRecords(access.ChainAccess)[before:]; err != nil || len(got) != 2 || got[0].Subject != "account:ann" || got[1].Subject != "account:bob" {
		t.Errorf("got %+v and %v, want one record for each caller", got, err)
	}
}

// emptyHistory has no archived executions.
type emptyHistory struct{ node.History }

func (emptyHistory) Leavings(context.Context, fsm.View, uint64) iter.Seq2[*fsm.Kept, error] {
	return func(func(*fsm.Kept, error) bool) {}
}

func TestCommandsOutsideTheTableAreRefused(t *testing.T) {
	s := serveEnforced(t)
	r := httptest.NewRequest("POST", apiv1connect.ExecutionServiceStartProcedure, nil)
	r.Header.Set("Authorization", "Bearer "+s.rootToken())
	root := gate.NewRequest(nil, r)
	s.server.router.resolve(&root, r)
	if err := s.server.node.Gate.Admit(&root, r); err != nil {
		t.Fatal(err)
	}
	if _, err := s.server.node.Gate.Command(&root, gate.Proposal{Body: &fsm.RaiseIncarnation{}}); err == nil || !strings.Contains(err.Error(), "no requirement") {
		t.Errorf("got %v, want a refusal even for the key holder", err)
	}
	_, credential := randomToken()
	forAccount := &fsm.IssueToken{Token: access.Token{Credential: credential, Subject: "account:admin"}}
	if _, err := s.server.node.Gate.LoginCommand(t.Context(), &access.Caller{Subject: "user:sso/ann"}, httptest.NewRequest("GET", "/", nil), forAccount); err == nil {
		t.Error("a login was issued the token of an account")
	}
}
