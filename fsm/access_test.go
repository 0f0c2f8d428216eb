package fsm

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pawlhq/pawl/fsm/access"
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
func (w *twin) admit(b Body, queues ...string) *Command {
	c := &Command{Body: b, Stamp: AccessStamp{RulesAt: w.a.View().AccessSettings().Revision, Credential: 1, Queues: queues}}
	if NeedsPrincipal(b) {
		c.Principal, c.Stamp.Operation, c.Stamp.Source = "account:a0", "Call", "127.0.0.1"
	}
	return c
}

// submit applies a command, and checks its rejection code, which is empty for success.
func (w *twin) submit(c *Command, want Code) Result {
	w.t.Helper()
	res := w.apply(&Entry{Work: MaxWork, Commands: []*Command{c}}).Results[0]
	if got := res.Rejection; got == nil && want != "" || got != nil && got.Code != want {
		w.t.Fatalf("%T: got the rejection %v, want the code %q", c.Body, got, want)
	}
	return res
}

func TestAccessIsManagedOnlyOnceTheKeyIsRequired(t *testing.T) {
	w := newTwin(t)
	for _, b := range append(accessSetUp()[1:], &SetAccessMode{Enforced: true}, &PutBinding{Binding: access.Binding{Subject: "cert:c", Role: "admin"}}) {
		if rej := w.submit(&Command{Body: b}, Conflict).Rejection; !strings.Contains(rej.Message, "pawl init") {
			t.Errorf("%T: got %q, want a message that names pawl init", b, rej.Message)
		}
	}
	w.must(&RequireKey{})
	w.must(&RequireKey{Enforce: true})
	if got := w.a.View().AccessSettings(); !got.KeyRequired || got.Enforced {
		t.Errorf("got %+v, want an open cluster with a key: a repeated RequireKey must not change the mode", got)
	}
	old := newTwin(t)
	old.a.version, old.b.version = Version8, Version8
	old.submit(&Command{Body: &RequireKey{}}, Conflict)
}

func TestNoWriteTakesEffectAfterItsRevocation(t *testing.T) {
	for name, change := range map[string]Body{
		"token revoked":    &RevokeTokens{ID: 1},
		"token disabled":   &SetTokenStatus{ID: 1, Disabled: true},
		"account disabled": &PutAccount{Account: access.Account{Name: "a0", Disabled: true}},
		"account deleted":  &DeleteAccount{Name: "a0"},
		"binding deleted":  &DeleteBinding{Binding: access.Binding{Subject: "account:a0", Role: "r0"}},
		"role changed":     &PutRole{Role: access.Role{Name: "r0", Permissions: []access.Permission{access.EventPublish}}},
		"role deleted":     &DeleteRole{Name: "r0"},
		"provider deleted": &DeleteProvider{Name: "p0"},
		"mode changed":     &SetAccessMode{},
	} {
		t.Run(name, func(t *testing.T) {
			w := newSecureTwin(t)
			w.define(twoSteps)
			small := w.admit(&StartExecution{Name: "two"})
			large := w.admit(&StartExecution{Name: "two", Input: []byte(`{"x":"` + strings.Repeat("x", pieceBytes) + `"}`)}).Pieces(RequestID{1})
			w.submit(large[0], "")
			out := w.apply(&Entry{Commands: []*Command{{Body: change}, small, large[1]}})
			for _, res := range out.Results[1:] {
				if res.Rejection == nil || res.Rejection.Code != Reconsider {
					t.Errorf("got %+v, want %s", res, Reconsider)
				}
			}
			if !out.AccessChanged || w.a.executions.Len() != 0 {
				t.Errorf("AccessChanged is %v and %d executions exist, want true and 0", out.AccessChanged, w.a.executions.Len())
			}
		})
	}
}

func TestLoginsAndLogoutsLeaveOtherStampsValid(t *testing.T) {
	w := newSecureTwin(t)
	c := w.admit(&PutVariable{Name: "V", Value: "v"})
	w.must(testToken(3, "user:p0/other"))
	w.must(&RevokeTokens{ID: 2})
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
	id := w.must(&StartExecution{Name: "kinds", Domains: []Domain{{Type: "charge", Domain: "email"}}}).Exec
	own, other := w.mustPoll("email"), w.mustPoll("email:charge")
	for _, b := range []Body{
		&CompleteTask{Task: other.Task, Lease: other.Lease}, &CompleteTask{Task: other.Task, Lease: 1}, &FailTask{Task: other.Task, Lease: other.Lease},
		&ProgressTask{Task: other.Task, Lease: other.Lease}, &ReturnLease{Task: other.Task, Lease: other.Lease},
		&ExtendLeases{Items: []Extension{{own.Task, own.Lease}, {other.Task, other.Lease}}}, &AppendLogs{Task: other.Task, Lines: []LogLine{{Text: "x"}}},
		&AppendChunks{Task: other.Task, Lease: other.Lease, Number: 1, Chunks: chunksOf("1")},
		checkpointOf(other, 1, `{}`),
		&UpdateTask{Task: other.Task, Status: TaskStatusCompleted}, &UpdateTask{Exec: id, Ref: "charge", Status: TaskStatusCompleted},
	} {
		if rej := w.submit(w.admit(b, "email*", WaitingTasks), Forbidden).Rejection; rej.Want != 0 || strings.Contains(rej.Message, "charge") {
			t.Errorf("%T: the rejection %+v reveals the task's lease or queue", b, rej)
		}
	}
	w.submit(w.admit(&CompleteTask{Task: own.Task, Lease: own.Lease}, "email*"), "")
	w.submit(w.admit(&CompleteTask{Task: own.Task, Lease: own.Lease}, "email*"), "") // a repeated report
	w.submit(w.admit(&CompleteTask{Task: other.Task, Lease: other.Lease}, "email:*"), "")
}

func TestWorkersCannotFinishWaitingOrBuiltInTasks(t *testing.T) {
	w := newSecureTwin(t)
	w.define(everyKindOfTask)
	id := w.start("kinds", `{}`)
	finish := func(ref string) Body { return &UpdateTask{Exec: id, Ref: ref, Status: TaskStatusCompleted} }
	w.submit(w.admit(finish("human"), access.Everything), Forbidden)
	w.submit(w.admit(finish("http"), access.Everything, WaitingTasks), Forbidden)
	w.submit(w.admit(finish("email"), WaitingTasks), Forbidden)
	w.submit(w.admit(finish("human"), WaitingTasks), "")
	w.submit(w.admit(finish("http")), "")
}

func TestNameThatIsCreatedAgainInheritsNothing(t *testing.T) {
	w := newSecureTwin(t)
	w.must(&PutBinding{Binding: access.Binding{Subject: "group:p0/g", Role: "admin"}})
	w.must(&PutBinding{Binding: access.Binding{Subject: "cert:c", Role: "r0"}})
	for _, b := range []Body{&DeleteAccount{Name: "a0"}, &DeleteProvider{Name: "p0"}, &DeleteRole{Name: "r0"}} {
		w.must(b)
	}
	for _, b := range []access.Binding{{Subject: "account:a0", Role: "viewer"}, {Subject: "user:p0/u", Role: "viewer"}, {Subject: "cert:c", Role: "r0"}} {
		w.submit(&Command{Body: &PutBinding{Binding: b}}, NotFound)
	}
	w.submit(&Command{Body: testToken(5, "account:a0")}, NotFound)
	w.must(&PutAccount{Account: access.Account{Name: "a0"}})
	w.must(accessSetUp()[1])
	w.must(accessSetUp()[3])
	if p := w.a.View().AccessRules(); len(p.Tokens)+len(p.Bindings) > 0 {
		t.Errorf("got the tokens %v and the bindings %v, want none", p.Tokens, p.Bindings)
	}
}

func TestRenamingAnAccountDoesNotEnableIt(t *testing.T) {
	w := newSecureTwin(t)
	w.must(&PutAccount{Account: access.Account{Name: "a0", Disabled: true}})
	w.must(&PutAccount{Account: access.Account{Name: "a0", Description: "renamed"}, KeepStatus: true})
	if a, _ := w.a.View().AccessRules().Account("a0"); !a.Disabled || a.Description != "renamed" {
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
		return w.a.View().AccessRules().Patterns(&access.Caller{Subject: "account:a0"}, access.TaskWork)
	}
	w.submit(&Command{Body: &PutBinding{Binding: bind("developer", "a")}}, Malformed)
	w.submit(&Command{Body: &PutBinding{Binding: bind("worker", WaitingTasks)}}, Malformed)
	w.submit(&Command{Body: &PutRole{Role: access.Role{Name: "r0", Permissions: []access.Permission{access.TaskWork, access.ExecutionRead}}}}, Conflict)
	w.submit(&Command{Body: &PutRole{Role: access.Role{Name: "worker", Permissions: access.Permissions()}}}, Malformed)
	w.must(&PutBinding{Binding: bind("r0", "b"), Add: true})
	if got, want := patterns(), []string{"b", "hot*"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	w.must(&DeleteBinding{Binding: bind("r0", "b")})
	w.must(&DeleteBinding{Binding: bind("r0", "hot*")})
	if got := patterns(); len(got) > 0 {
		t.Errorf("got %v after the last pattern was removed, want no permission", got)
	}
}

func TestTokensExpireByClusterTimeAndStayBounded(t *testing.T) {
	w := newSecureTwin(t)
	for id := range access.TokenID(MaxTokensPerSubject) {
		w.tick(1)
		w.must(testToken(100+id, "user:p0/u"))
		w.do(testToken(200+id, "account:a0"))
	}
	w.submit(&Command{Body: testToken(99, "account:a0")}, Exhausted)
	if _, kept := w.a.apiTokens.Get(2); kept || w.a.apiTokens.Len() != 2*MaxTokensPerSubject {
		t.Errorf("%d tokens exist and the oldest login is kept: %v; want %d and false", w.a.apiTokens.Len(), kept, 2*MaxTokensPerSubject)
	}
	w.tick(60_000)
	w.must(testToken(3, "user:p0/other"))
	p := w.a.View().AccessRules()
	if _, err := p.Authenticate(testToken(1, "").Token.Credential, int64(w.now)); !errors.Is(err, access.ErrExpiredToken) || len(p.Tokens) != MaxTokensPerSubject+1 {
		t.Errorf("got %v and %d tokens, want %v and no expired login", err, len(p.Tokens), access.ErrExpiredToken)
	}
}

func TestReencryptionDoesNotUndoANewValue(t *testing.T) {
	w := newSecureTwin(t)
	w.must(&PutSecret{Name: "S", Value: "changed"})
	w.must(&ReencryptSecret{Name: "S", Old: "old", New: "new"})
	w.must(&ReencryptSecret{Name: "provider/p0", Old: "old", New: "new"})
	var got []string
	for name, value := range w.a.View().Sealed() {
		got = append(got, name+"="+value)
	}
	if want := []string{"S=changed", "provider/p0=new"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func auditLines(v View, chain access.Chain) (lines []string) {
	for r := range v.AuditRecords(chain, 0, false) {
		lines = append(lines, string(r.Subject)+" "+r.Action+" "+r.Target)
	}
	return lines
}

func TestAuditLogRecordsChangesButNoRoutineWork(t *testing.T) {
	w := newSecureTwin(t)
	do := func(b Body) Result { return w.submit(w.admit(b), "") }
	do(&PutDefinition{Source: []byte(everyKindOfTask)})
	do(&PutDefinition{Source: []byte(everyKindOfTask), Overwrite: true}) // unchanged
	do(&PutSecret{Name: "S", Value: "MARK"})
	id := do(&StartExecution{Name: "kinds", Input: []byte(`{"x":"MARK"}`)}).Exec
	l := w.mustPoll("email")
	do(&UpdateTask{Task: l.Task, Status: TaskStatusCompleted, Replace: true}) // the report of a Conductor worker
	human := do(&UpdateTask{Exec: id, Ref: "human", Status: TaskStatusCompleted, Replace: true, Output: []byte(`{"x":"MARK"}`)}).Task
	pause := w.admit(&PauseExecution{Exec: id})
	pause.RequestID = RequestID{1}
	w.submit(pause, "")
	w.submit(pause, "")
	w.submit(w.admit(&RetryExecution{Exec: id}), Conflict)
	do(&Bulk{Verb: BulkTerminate, IDs: []ExecID{id, {Hi: 1, Lo: 1}}, Reason: "MARK"})
	want := []string{
		"account:a0 definition.put kinds version 1", "account:a0 secret.put S", "account:a0 task.update " + human.String(),
		"account:a0 execution.pause " + id.String(), "account:a0 execution.terminate " + id.String(),
	}
	if diff := cmp.Diff(want, auditLines(w.a.View(), access.ChainWork)); diff != "" {
		t.Errorf("chain work (-want +got):\n%s", diff)
	}
	want = []string{
		"cluster key.require enforced", "cluster role.put r0: task.work", "cluster account.put account:a0 as r0 for hot*", "cluster provider.put p0 at https://issuer.test",
		"cluster token.issue 0000000000000001 for account:a0", "cluster login 0000000000000002 for user:p0/u", "cluster audit.sink webhook:w",
	}
	if diff := cmp.Diff(want, auditLines(w.a.View(), access.ChainAccess)); diff != "" {
		t.Errorf("chain access (-want +got):\n%s", diff)
	}
	e, _ := w.a.executions.Get(id)
	for _, i := range e.trace.list() {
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
		IssueCallback CompleteCallback StartReplay
		RecordOperation PutToken ChangeMember SetClusterSize AcceptLoss`) // the API boundary records the last four with a non-empty RecordOperation
	for typ, k := range numbers {
		if name := typ.Elem().Name(); NeedsPrincipal(newBody(uint64(k))) == slices.Contains(exempt, name) {
			t.Errorf("%s must be either audited or exempt", name)
		}
	}
}

func TestEveryRecordOfARandomHistoryNamesItsTarget(t *testing.T) {
	seed.SkipIfShort(t)
	actions := map[string]bool{}
	for seed := range uint64(12) {
		c := newChaos(t, 4*seed+1, &coverage{done: map[string]int{}, refused: map[Code]int{}})
		c.setUp()
		c.must(&RequireKey{})
		for range 150 {
			c.step()
		}
		for r := range c.a.View().AuditRecords(access.ChainWork, 0, false) {
			actions[r.Action] = true
			untargeted := r.Action == "retention.memory" || strings.HasSuffix(r.Action, "_all")
			if !untargeted && (r.Target == "" || r.Target == ExecID{}.String() || r.Target == TaskID{}.String()) {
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
	before := w.a.View().AuditChain(access.ChainAccess)
	flood := slices.Repeat([]*Command{{Body: &RecordDenials{Denials: slices.Repeat([]Denial{{Subject: access.Anonymous, Count: 1}}, MaxDenials)}}}, MaxDeniedRecords/MaxDenials+1)
	w.apply(&Entry{Commands: flood})
	v := w.a.View()
	if got := v.AuditChain(access.ChainDenied); got.First != MaxDenials+1 || got.Last != MaxDeniedRecords+MaxDenials || v.AuditChain(access.ChainAccess) != before {
		t.Errorf("got %+v, want the newest %d denials and an unchanged chain access", got, MaxDeniedRecords)
	}
	if newest := slices.Collect(v.AuditRecords(access.ChainDenied, 0, true)); len(newest) != MaxDeniedRecords || newest[0].Previous != newest[1].Sum() {
		t.Errorf("got %d records in descending order, want %d linked ones", len(newest), MaxDeniedRecords)
	}
	if err := w.a.Verify(Full); err != nil {
		t.Error(err)
	}
}

func TestDescendantsRecordWhoStartedTheirAncestor(t *testing.T) {
	w := newSecureTwin(t)
	w.define(twoSteps, `{"name":"root","version":1,"schemaVersion":2,"failureWorkflow":"two","tasks":[
 {"name":"s","taskReferenceName":"s","type":"START_WORKFLOW","inputParameters":{"startWorkflow":{"name":"two"}}},
 {"name":"c","taskReferenceName":"c","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"two"}}]}`)
	id := w.submit(w.admit(&StartExecution{Name: "root", CreatedBy: "forged"}), "").Exec
	w.tick(1)
	w.must(&TerminateExecution{Exec: id, TriggerFailureWorkflow: true})
	w.tick(1)
	var got []string
	for id := range w.a.executions.All() {
		got = append(got, w.execution(id).StartedBy)
	}
	if want := slices.Repeat([]string{"account:a0"}, 4); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
