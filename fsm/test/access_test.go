package fsm_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/admin"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// newSecureTwin returns state machines that require the key, with the rows of accessSetUp.
func newSecureTwin(t testing.TB) *twin {
	w := newTwin(t)
	for _, b := range accessSetUp() {
		w.must(b)
	}
	return w
}

// admit returns a command as the API boundary would propose it now for token 1.
func (w *twin) admit(b command.Body, queues ...string) *command.Command {
	c := &command.Command{Body: b, Stamp: command.AccessStamp{RulesAt: view.Snapshot(w.a).AccessSettings().Revision, Credential: 1, Queues: queues}}
	if admin.NeedsPrincipal(b) {
		c.Principal, c.Stamp.Operation, c.Stamp.Source = "account:a0", "Call", "127.0.0.1"
	}
	return c
}

// submit applies a command, and checks its rejection code, which is empty for success.
func (w *twin) submit(c *command.Command, want command.Code) command.Result {
	w.t.Helper()
	res := w.apply(&command.Entry{Work: command.MaxWork, Commands: []*command.Command{c}}).Results[0]
	if got := res.Rejection; got == nil && want != "" || got != nil && got.Code != want {
		w.t.Fatalf("%T: got the rejection %v, want the code %q", c.Body, got, want)
	}
	return res
}

func TestAccessIsManagedOnlyOnceTheKeyIsRequired(t *testing.T) {
	w := newTwin(t)
	for _, b := range append(accessSetUp()[1:], &command.SetAccessMode{Enforced: true}, &command.PutBinding{Binding: access.Binding{Subject: "cert:c", Role: "admin"}}) {
		if rej := w.submit(&command.Command{Body: b}, command.Conflict).Rejection; !strings.Contains(rej.Message, "pawl init") {
			t.Errorf("%T: got %q, want a message that names pawl init", b, rej.Message)
		}
	}
	w.must(&command.RequireKey{})
	w.must(&command.RequireKey{Enforce: true})
	if got := view.Snapshot(w.a).AccessSettings(); !got.KeyRequired || got.Enforced {
		t.Errorf("got %+v, want an open cluster with a key: a repeated RequireKey must not change the mode", got)
	}
	old := newTwin(t)
	old.a.Version, old.b.Version = command.Version8, command.Version8
	old.submit(&command.Command{Body: &command.RequireKey{}}, command.Conflict)
}

func TestNoWriteTakesEffectAfterItsRevocation(t *testing.T) {
	for name, change := range map[string]command.Body{
		"token revoked":    &command.RevokeTokens{ID: 1},
		"token disabled":   &command.SetTokenStatus{ID: 1, Disabled: true},
		"account disabled": &command.PutAccount{Account: access.Account{Name: "a0", Disabled: true}},
		"account deleted":  &command.DeleteAccount{Name: "a0"},
		"binding deleted":  &command.DeleteBinding{Binding: access.Binding{Subject: "account:a0", Role: "r0"}},
		"role changed":     &command.PutRole{Role: access.Role{Name: "r0", Permissions: []access.Permission{access.EventPublish}}},
		"role deleted":     &command.DeleteRole{Name: "r0"},
		"provider deleted": &command.DeleteProvider{Name: "p0"},
		"mode changed":     &command.SetAccessMode{},
	} {
		t.Run(name, func(t *testing.T) {
			w := newSecureTwin(t)
			w.define(twoSteps)
			small := w.admit(&command.StartExecution{Name: "two"})
			large := w.admit(&command.StartExecution{Name: "two", Input: []byte(`{"x":"` + strings.Repeat("x", command.PieceBytes) + `"}`)}).Pieces(command.RequestID{1})
			w.submit(large[0], "")
			out := w.apply(&command.Entry{Commands: []*command.Command{{Body: change}, small, large[1]}})
			for _, res := range out.Results[1:] {
				if res.Rejection == nil || res.Rejection.Code != command.Reconsider {
					t.Errorf("got %+v, want %s", res, command.Reconsider)
				}
			}
			if !out.AccessChanged || w.a.Executions.Len() != 0 {
				t.Errorf("AccessChanged is %v and %d executions exist, want true and 0", out.AccessChanged, w.a.Executions.Len())
			}
		})
	}
}

func TestLoginsAndLogoutsLeaveOtherStampsValid(t *testing.T) {
	w := newSecureTwin(t)
	c := w.admit(&command.PutVariable{Name: "V", Value: "v"})
	w.must(testToken(3, "user:p0/other"))
	w.must(&command.RevokeTokens{ID: 2})
	w.submit(c, "")
}

const everyKindOfTask = `{"name":"kinds","version":1,"schemaVersion":2,"tasks":[{"name":"f","taskReferenceName":"f","type":"FORK_JOIN","forkTasks":[
 [{"name":"email","taskReferenceName":"email","type":"SIMPLE"}],[{"name":"charge","taskReferenceName":"charge","type":"SIMPLE"}],
 [{"name":"human","taskReferenceName":"human","type":"HUMAN"}],
 [{"name":"http","taskReferenceName":"http","type":"HTTP","inputParameters":{"uri":"http://192.0.2.1/"}}]]},
 {"name":"j","taskReferenceName":"j","type":"JOIN","joinOn":["email","charge","human","http"]}]}`

func TestRightLeaseOfAWrongQueueIsForbidden(t *testing.T) {
	w := newSecureTwin(t)
	w.define(everyKindOfTask)
	id := w.must(&command.StartExecution{Name: "kinds", Domains: []command.Domain{{Type: "charge", Domain: "email"}}}).Exec
	own, other := w.mustPoll("email"), w.mustPoll("email:charge")
	for _, b := range []command.Body{
		&command.CompleteTask{Task: other.Task, Lease: other.Lease}, &command.CompleteTask{Task: other.Task, Lease: 1}, &command.FailTask{Task: other.Task, Lease: other.Lease},
		&command.ProgressTask{Task: other.Task, Lease: other.Lease}, &command.ReturnLease{Task: other.Task, Lease: other.Lease},
		&command.ExtendLeases{Items: []command.Extension{{Task: own.Task, Lease: own.Lease}, {Task: other.Task, Lease: other.Lease}}}, &command.AppendLogs{Task: other.Task, Lines: []command.LogLine{{Text: "x"}}},
		&command.AppendChunks{Task: other.Task, Lease: other.Lease, Number: 1, Chunks: chunksOf("1")},
		checkpointOf(other, 1, `{}`),
		&command.UpdateTask{Task: other.Task, Status: types.TaskStatusCompleted}, &command.UpdateTask{Exec: id, Ref: "charge", Status: types.TaskStatusCompleted},
	} {
		if rej := w.submit(w.admit(b, "email*", admin.WaitingTasks), command.Forbidden).Rejection; rej.Want != 0 || strings.Contains(rej.Message, "charge") {
			t.Errorf("%T: the rejection %+v reveals the task's lease or queue", b, rej)
		}
	}
	w.submit(w.admit(&command.CompleteTask{Task: own.Task, Lease: own.Lease}, "email*"), "")
	w.submit(w.admit(&command.CompleteTask{Task: own.Task, Lease: own.Lease}, "email*"), "") // a repeated report
	w.submit(w.admit(&command.CompleteTask{Task: other.Task, Lease: other.Lease}, "email:*"), "")
}

func TestWorkersCannotFinishWaitingOrBuiltInTasks(t *testing.T) {
	w := newSecureTwin(t)
	w.define(everyKindOfTask)
	id := w.start("kinds", `{}`)
	finish := func(ref string) command.Body {
		return &command.UpdateTask{Exec: id, Ref: ref, Status: types.TaskStatusCompleted}
	}
	w.submit(w.admit(finish("human"), access.Everything), command.Forbidden)
	w.submit(w.admit(finish("http"), access.Everything, admin.WaitingTasks), command.Forbidden)
	w.submit(w.admit(finish("email"), admin.WaitingTasks), command.Forbidden)
	w.submit(w.admit(finish("human"), admin.WaitingTasks), "")
	w.submit(w.admit(finish("http")), "")
}

func TestNameThatIsCreatedAgainInheritsNothing(t *testing.T) {
	w := newSecureTwin(t)
	w.must(&command.PutBinding{Binding: access.Binding{Subject: "group:p0/g", Role: "admin"}})
	w.must(&command.PutBinding{Binding: access.Binding{Subject: "cert:c", Role: "r0"}})
	for _, b := range []command.Body{&command.DeleteAccount{Name: "a0"}, &command.DeleteProvider{Name: "p0"}, &command.DeleteRole{Name: "r0"}} {
		w.must(b)
	}
	for _, b := range []access.Binding{{Subject: "account:a0", Role: "viewer"}, {Subject: "user:p0/u", Role: "viewer"}, {Subject: "cert:c", Role: "r0"}} {
		w.submit(&command.Command{Body: &command.PutBinding{Binding: b}}, command.NotFound)
	}
	w.submit(&command.Command{Body: testToken(5, "account:a0")}, command.NotFound)
	w.must(&command.PutAccount{Account: access.Account{Name: "a0"}})
	w.must(accessSetUp()[1])
	w.must(accessSetUp()[3])
	if p := view.Snapshot(w.a).AccessRules(); len(p.Tokens)+len(p.Bindings) > 0 {
		t.Errorf("got the tokens %v and the bindings %v, want none", p.Tokens, p.Bindings)
	}
}

func TestRenamingAnAccountDoesNotEnableIt(t *testing.T) {
	w := newSecureTwin(t)
	w.must(&command.PutAccount{Account: access.Account{Name: "a0", Disabled: true}})
	w.must(&command.PutAccount{Account: access.Account{Name: "a0", Description: "renamed"}, KeepStatus: true})
	if a, _ := view.Snapshot(w.a).AccessRules().Account("a0"); !a.Disabled || a.Description != "renamed" {
		t.Errorf("got %+v, want a disabled account with the new description", a)
	}
}

func TestPatternsNeverGrantMoreThanTheyShow(t *testing.T) {
	w := newSecureTwin(t)
	w.lax = true
	bind := func(role string, patterns ...string) access.Binding {
		return access.Binding{Subject: "account:a0", Role: role, Patterns: patterns}
	}
	patterns := func() []string {
		return view.Snapshot(w.a).AccessRules().Patterns(&access.Caller{Subject: "account:a0"}, access.TaskWork)
	}
	w.submit(&command.Command{Body: &command.PutBinding{Binding: bind("developer", "a")}}, command.Malformed)
	w.submit(&command.Command{Body: &command.PutBinding{Binding: bind("worker", admin.WaitingTasks)}}, command.Malformed)
	w.submit(&command.Command{Body: &command.PutRole{Role: access.Role{Name: "r0", Permissions: []access.Permission{access.TaskWork, access.ExecutionRead}}}}, command.Conflict)
	w.submit(&command.Command{Body: &command.PutRole{Role: access.Role{Name: "worker", Permissions: access.Permissions()}}}, command.Malformed)
	w.must(&command.PutBinding{Binding: bind("r0", "b"), Add: true})
	if got, want := patterns(), []string{"b", "hot*"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	w.must(&command.DeleteBinding{Binding: bind("r0", "b")})
	w.must(&command.DeleteBinding{Binding: bind("r0", "hot*")})
	if got := patterns(); len(got) > 0 {
		t.Errorf("got %v after the last pattern was removed, want no permission", got)
	}
}

func TestTokensExpireByClusterTimeAndStayBounded(t *testing.T) {
	w := newSecureTwin(t)
	for id := range access.TokenID(admin.MaxTokensPerSubject) {
		w.tick(1)
		w.must(testToken(100+id, "user:p0/u"))
		w.do(testToken(200+id, "account:a0"))
	}
	w.submit(&command.Command{Body: testToken(99, "account:a0")}, command.Exhausted)
	if _, kept := w.a.APITokens.Get(2); kept || w.a.APITokens.Len() != 2*admin.MaxTokensPerSubject {
		t.Errorf("%d tokens exist and the oldest login is kept: %v; want %d and false", w.a.APITokens.Len(), kept, 2*admin.MaxTokensPerSubject)
	}
	w.tick(60_000)
	w.must(testToken(3, "user:p0/other"))
	p := view.Snapshot(w.a).AccessRules()
	if _, err := p.Authenticate(testToken(1, "").Token.Credential, int64(w.now)); !errors.Is(err, access.ErrExpiredToken) || len(p.Tokens) != admin.MaxTokensPerSubject+1 {
		t.Errorf("got %v and %d tokens, want %v and no expired login", err, len(p.Tokens), access.ErrExpiredToken)
	}
}

func TestReencryptionDoesNotUndoANewValue(t *testing.T) {
	w := newSecureTwin(t)
	w.must(&command.PutSecret{Name: "S", Value: "changed"})
	w.must(&command.ReencryptSecret{Name: "S", Old: "old", New: "new"})
	w.must(&command.ReencryptSecret{Name: "provider/p0", Old: "old", New: "new"})
	var got []string
	for name, value := range view.Snapshot(w.a).Sealed() {
		got = append(got, name+"="+value)
	}
	if want := []string{"S=changed", "provider/p0=new"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func auditLines(v view.View, chain access.Chain) (lines []string) {
	for r := range v.AuditRecords(chain, 0, false) {
		lines = append(lines, string(r.Subject)+" "+r.Action+" "+r.Target)
	}
	return lines
}

func TestAuditLogRecordsChangesButNoRoutineWork(t *testing.T) {
	w := newSecureTwin(t)
	do := func(b command.Body) command.Result { return w.submit(w.admit(b), "") }
	do(&command.PutDefinition{Source: []byte(everyKindOfTask)})
	do(&command.PutDefinition{Source: []byte(everyKindOfTask), Overwrite: true}) // unchanged
	do(&command.PutSecret{Name: "S", Value: "MARK"})
	id := do(&command.StartExecution{Name: "kinds", Input: []byte(`{"x":"MARK"}`)}).Exec
	l := w.mustPoll("email")
	do(&command.UpdateTask{Task: l.Task, Status: types.TaskStatusCompleted, Replace: true}) // the report of a Conductor worker
	human := do(&command.UpdateTask{Exec: id, Ref: "human", Status: types.TaskStatusCompleted, Replace: true, Output: []byte(`{"x":"MARK"}`)}).Task
	pause := w.admit(&command.PauseExecution{Exec: id})
	pause.RequestID = command.RequestID{1}
	w.submit(pause, "")
	w.submit(pause, "")
	w.submit(w.admit(&command.RetryExecution{Exec: id}), command.Conflict)
	do(&command.Bulk{Verb: command.BulkTerminate, IDs: []types.ExecID{id, {Hi: 1, Lo: 1}}, Reason: "MARK"})
	want := []string{
		"account:a0 definition.put kinds version 1", "account:a0 secret.put S", "account:a0 task.update " + human.String(),
		"account:a0 execution.pause " + id.String(), "account:a0 execution.terminate " + id.String(),
	}
	if diff := cmp.Diff(want, auditLines(view.Snapshot(w.a), access.ChainWork)); diff != "" {
		t.Errorf("chain work (-want +got):\n%s", diff)
	}
	want = []string{
		"cluster key.require enforced", "cluster role.put r0: task.work", "cluster account.put account:a0 as r0 for hot*", "cluster provider.put p0 at https://issuer.test",
		"cluster token.issue 0000000000000001 for account:a0", "cluster login 0000000000000002 for user:p0/u", "cluster audit.sink webhook:w",
	}
	if diff := cmp.Diff(want, auditLines(view.Snapshot(w.a), access.ChainAccess)); diff != "" {
		t.Errorf("chain access (-want +got):\n%s", diff)
	}
	e, _ := w.a.Executions.Get(id)
	for _, i := range e.Trace.List() {
		if i.By != "account:a0" {
			t.Errorf("the intervention %+v does not name its author", i)
		}
	}
}

// A new command must either be audited or be listed here.
func TestEveryCommandIsAuditedOrExempt(t *testing.T) {
	exempt := strings.Fields(`CompleteTask FailTask ProgressTask ExtendLeases ReturnLease AppendLogs Signal PushMessage PublishEvent Piece
		BeginTerm RaiseIncarnation RaiseVersion FinishJob PlanSchedule AnswerCondition AnswerSchemaCheck RecallExecution ResolveKeys
		ReencryptSecret RecordDenials AcknowledgeAudit AppendChunks CheckpointTask AdvanceFunction SetTracing MarkSpansSent HashIdleKeys
		IssueCallback CompleteCallback StartReplay RecordProgram RecordBlockedWorker DeclareFields DeclareSteps
		RecordOperation PutToken ChangeMember SetClusterSize AcceptLoss`) // the API boundary records the last four with a non-empty RecordOperation
	for typ, k := range command.KindByType {
		if name := typ.Elem().Name(); admin.NeedsPrincipal(command.NewBody(uint64(k))) == slices.Contains(exempt, name) {
			t.Errorf("%s must be either audited or exempt", name)
		}
	}
}

func TestEveryRecordOfARandomHistoryNamesItsTarget(t *testing.T) {
	seed.SkipIfShort(t)
	actions := map[string]bool{}
	for seed := range uint64(12) {
		c := newChaos(t, 4*seed+1, &coverage{done: map[string]int{}, refused: map[command.Code]int{}})
		c.setUp()
		c.must(&command.RequireKey{})
		for range 150 {
			c.step()
		}
		for r := range view.Snapshot(c.a).AuditRecords(access.ChainWork, 0, false) {
			actions[r.Action] = true
			untargeted := r.Action == "retention.memory" || strings.HasSuffix(r.Action, "_all")
			if !untargeted && (r.Target == "" || r.Target == types.ExecID{}.String() || r.Target == types.TaskID{}.String()) {
				t.Errorf("the record %+v has no target", r)
			}
		}
	}
	if len(actions) < 20 {
		t.Errorf("only %d actions occurred: %v", len(actions), actions)
	}
}

func TestFloodOfDenialsDisplacesNoGrant(t *testing.T) {
	w := newSecureTwin(t)
	before := view.Snapshot(w.a).AuditChain(access.ChainAccess)
	flood := slices.Repeat([]*command.Command{{Body: &command.RecordDenials{Denials: slices.Repeat([]command.Denial{{Subject: access.Anonymous, Count: 1}}, command.MaxDenials)}}}, admin.MaxDeniedRecords/command.MaxDenials+1)
	w.apply(&command.Entry{Commands: flood})
	v := view.Snapshot(w.a)
	if got := v.AuditChain(access.ChainDenied); got.First != command.MaxDenials+1 || got.Last != admin.MaxDeniedRecords+command.MaxDenials || v.AuditChain(access.ChainAccess) != before {
		t.Errorf("got %+v, want the newest %d denials and an unchanged chain access", got, admin.MaxDeniedRecords)
	}
	if newest := slices.Collect(v.AuditRecords(access.ChainDenied, 0, true)); len(newest) != admin.MaxDeniedRecords || newest[0].Previous != newest[1].Sum() {
		t.Errorf("got %d records in descending order, want %d linked ones", len(newest), admin.MaxDeniedRecords)
	}
	if err := verify.State(w.a, verify.Full); err != nil {
		t.Error(err)
	}
}

func TestDescendantsRecordWhoStartedTheirAncestor(t *testing.T) {
	w := newSecureTwin(t)
	w.define(twoSteps, `{"name":"root","version":1,"schemaVersion":2,"failureWorkflow":"two","tasks":[
 {"name":"s","taskReferenceName":"s","type":"START_WORKFLOW","inputParameters":{"startWorkflow":{"name":"two"}}},
 {"name":"c","taskReferenceName":"c","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"two"}}]}`)
	id := w.submit(w.admit(&command.StartExecution{Name: "root", CreatedBy: "forged"}), "").Exec
	w.tick(1)
	w.must(&command.TerminateExecution{Exec: id, TriggerFailureWorkflow: true})
	w.tick(1)
	var got []string
	for id := range w.a.Executions.All() {
		got = append(got, w.execution(id).StartedBy)
	}
	if want := slices.Repeat([]string{"account:a0"}, 4); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
