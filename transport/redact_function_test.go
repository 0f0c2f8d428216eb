package transport

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawlhq/pawl/builtin"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/keyring"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
	"github.com/pawlhq/pawl/transport/internal/wire"
)

const (
	secretMarker = "0123456789abcdef" // survives percent-encoding
	secretValue  = "sk/" + secretMarker
	secretData   = `{"key":"` + secretValue + `"}`
)

// secretFunction is a leased function whose input is secretData.
type secretFunction struct {
	*functionWorker
	site *site
	c    *clients
	key  keyring.Key
	log  []byte // all proposed commands; guarded by site.mu
}

func startSecretFunction(t *testing.T, version fsm.Version) *secretFunction {
	t.Helper()
	return startFunctionWithSecret(t, version, secretValue)
}

func startFunctionWithSecret(t *testing.T, version fsm.Version, secret string) *secretFunction {
	t.Helper()
	f, m := &secretFunction{key: keyring.NewKey()}, newMachine()
	m.keys = builtin.NewKeys(nil, secretRing(t, f.key), nil)
	m.state = fsm.Blank(0)
	m.applyLocked(&fsm.Command{Body: &fsm.RaiseVersion{To: version}})
	m.fail = func(c *fsm.Command) error {
		f.log = append(f.log, (&fsm.Entry{Commands: []*fsm.Command{c}}).AppendTo(nil)...)
		return nil
	}
	f.site = serveMachine(t, m)
	f.c = f.site.clients(f.site.h2)
	f.setSecret(t, "KEY", secret)
	f.setSecret(t, "OTHER", "other-value")
	for _, name := range []string{"f", "child"} {
		f.site.post(t, apiv1connect.FunctionServiceRegisterProcedure, `{"name":"`+name+`","version":1}`)
	}
	f.define(t, `{"name":"parent","version":1,"schemaVersion":2,"tasks":[{"name":"f","taskReferenceName":"f","type":"SUB_WORKFLOW",
 "subWorkflowParam":{"name":"f"},"inputParameters":{"key":"${workflow.secrets.KEY}"}}]}`)
	f.site.start(t, f.c, "parent")
	f.functionWorker = leaseFunction(t, f.c, "f.v1")
	return f
}

func secretRing(t *testing.T, keys ...keyring.Key) *keyring.Ring {
	t.Helper()
	ring, err := keyring.New(keys...)
	if err != nil {
		t.Fatal(err)
	}
	return ring
}

func (f *secretFunction) define(t *testing.T, source string) {
	t.Helper()
	if _, err := f.c.definitions.Apply(t.Context(), &apiv1.ApplyDefinitionRequest{Source: source}); err != nil {
		t.Fatal(err)
	}
}

func (f *secretFunction) setSecret(t *testing.T, name, value string) {
	t.Helper()
	if _, err := f.c.settings.PutSecret(t.Context(), &apiv1.PutSecretRequest{Name: name, Value: value}); err != nil {
		t.Fatal(err)
	}
}

func (f *secretFunction) advance(r *apiv1.AdvanceReport) []*apiv1.CallReceipt {
	f.t.Helper()
	r.Protocol = fsm.FunctionProtocol
	result := f.report(&apiv1.Report{What: &apiv1.Report_Advance{Advance: r}})
	if result.Error != nil {
		f.t.Fatal(result.Error)
	}
	return result.Advance.Calls
}

func (f *secretFunction) record(kind apiv1.CallKind, name, input string) *apiv1.CallReceipt {
	f.t.Helper()
	call := &apiv1.NewCall{Ref: fmt.Sprint(name, "__", f.calls), Kind: kind, Name: name, Input: input, Local: name == "local"}
	return f.advance(&apiv1.AdvanceReport{Calls: []*apiv1.NewCall{call}})[0]
}

func (f *secretFunction) wantTask(queue, input string) *apiv1.LeasedTask {
	f.t.Helper()
	polled, err := f.c.tasks.Poll(f.t.Context(), &apiv1.PollTasksRequest{Worker: "remote", Types: []string{queue}, TimeoutMillis: 5000})
	if err != nil || len(polled.Tasks) != 1 || polled.Tasks[0].Input != input {
		f.t.Fatalf("%s: got %v, %v, want the input %s", queue, polled, err, input)
	}
	return polled.Tasks[0]
}

func (f *secretFunction) wantFunction(t *testing.T, queue, input string) *functionWorker {
	t.Helper()
	w := leaseFunction(t, f.c, queue)
	if w.task.Input != input {
		t.Fatalf("%s: got the input %s, want %s", queue, w.task.Input, input)
	}
	return w
}

func (f *secretFunction) complete(l *apiv1.LeasedTask, output string) {
	f.t.Helper()
	if _, err := f.c.tasks.Complete(f.t.Context(), &apiv1.CompleteTaskRequest{TaskId: l.TaskId, Lease: l.Lease, Output: output}); err != nil {
		f.t.Fatal(err)
	}
}

func (f *secretFunction) wantJournal(want ...string) {
	f.t.Helper()
	var got []string
	for _, c := range f.report(&apiv1.Report{What: &apiv1.Report_Read{Read: &apiv1.ReadReport{Protocol: fsm.FunctionProtocol}}}).GetJournal().GetCalls() {
		got = append(got, c.Output)
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		f.t.Errorf("got the results %s, want %s", got, want)
	}
}

// logged returns how often the proposed commands contain a text.
func (f *secretFunction) logged(text string) int {
	f.site.mu.Lock()
	defer f.site.mu.Unlock()
	return bytes.Count(f.log, []byte(text))
}

func (f *secretFunction) wantNoLeak() {
	f.t.Helper()
	if n := f.logged(secretMarker); n > 0 {
		f.t.Errorf("the log contains the secret %d times", n)
	}
}

func TestCalleesReceiveTheExactSecretAfterARotation(t *testing.T) {
	f := startSecretFunction(t, fsm.Newest)
	f.define(t, `{"name":"step","retryCount":1,"retryDelaySeconds":0}`)
	f.define(t, `{"name":"json","version":1,"schemaVersion":2,"tasks":[{"name":"inner","taskReferenceName":"i","inputParameters":{"u":"/${workflow.input.url}"}}]}`)
	data := `{"url":"?k=` + url.QueryEscape(secretValue) + `","` + secretValue + `":"Bearer ` + secretValue + `"}`
	f.setSecret(t, "KEY", "rotated-once")
	f.record(apiv1.CallKind_CALL_KIND_STEP, "step", data)
	f.record(apiv1.CallKind_CALL_KIND_START, "child", data)
	f.record(apiv1.CallKind_CALL_KIND_CHILD, "json", data)
	f.record(apiv1.CallKind_CALL_KIND_COMPENSATION, "undo", data)
	f.setSecret(t, "KEY", "rotated-twice")
	l := f.wantTask("step", data)
	if _, err := f.c.tasks.Fail(t.Context(), &apiv1.FailTaskRequest{TaskId: l.TaskId, Lease: l.Lease, Reason: data, Output: data}); err != nil {
		t.Fatal(err)
	}
	f.complete(f.wantTask("step", data), data)
	f.complete(f.wantTask("inner", `{"u":"/?k=`+url.QueryEscape(secretValue)+`"}`), `{}`)
	f.wantFunction(t, "child.v1", data)
	f.advance(&apiv1.AdvanceReport{Known: 3, Then: &apiv1.AdvanceReport_Fail{Fail: &apiv1.FailFunction{Reason: data}}})
	f.complete(f.wantTask("undo", data), data)
	f.wantNoLeak()
	got, err := f.c.tasks.Get(t.Context(), &apiv1.GetTaskRequest{TaskId: l.TaskId})
	if want := `{"url":"?k=***","***":"Bearer ***"}`; err != nil || got.Task.Input != want || got.Task.Output != want {
		t.Errorf("a reader got %v, %v, want the input and output %s", got, err, want)
	}
}

func TestReplayReceivesTheSecretsOfTheFirstRun(t *testing.T) {
	f := startSecretFunction(t, fsm.Newest)
	f.setSecret(t, "KEY", "rotated")
	f.record(apiv1.CallKind_CALL_KIND_VALUE, "value", secretData)
	local := f.record(apiv1.CallKind_CALL_KIND_STEP, "local", `{}`)
	f.advance(&apiv1.AdvanceReport{Done: &apiv1.StepResult{TaskId: local.TaskId, Lease: local.Lease, Output: secretData}})
	f.record(apiv1.CallKind_CALL_KIND_STEP, "step", secretData)
	f.complete(f.wantTask("step", secretData), secretData)
	if f.await(func() bool { return len(f.journals) > 0 }); len(f.journals[0].Calls) > 0 {
		t.Errorf("got the push %v, want one that makes the worker read", f.journals[0])
	}
	f.report(&apiv1.Report{What: &apiv1.Report_Progress{}})
	f.functionWorker = f.wantFunction(t, "f.v1", secretData)
	f.wantJournal(secretData, secretData, secretData)
	next := &apiv1.AdvanceReport{Known: 2, Then: &apiv1.AdvanceReport_Continue{Continue: &apiv1.ContinueFunction{Input: secretData}}}
	f.advance(next)
	f.report(&apiv1.Report{What: &apiv1.Report_Advance{Advance: next}}) // repeated after its task was deleted
	f.functionWorker = f.wantFunction(t, "f.v1", secretData)
	f.record(apiv1.CallKind_CALL_KIND_STEP, "step", secretData)
	f.wantTask("step", secretData)
	f.wantNoLeak()
}

func TestChildrenReturnTheDataOfTheirParentUnchanged(t *testing.T) {
	f := startSecretFunction(t, fsm.Newest)
	f.define(t, `{"name":"json","version":1,"schemaVersion":2,"tasks":[{"name":"inner","taskReferenceName":"i","inputParameters":{"key":"${workflow.input.key}"}}]}`)
	f.record(apiv1.CallKind_CALL_KIND_CHILD, "json", secretData)
	f.complete(f.wantTask("inner", secretData), secretData)
	f.record(apiv1.CallKind_CALL_KIND_CHILD, "child", secretData)
	child := &secretFunction{functionWorker: f.wantFunction(t, "child.v1", secretData)}
	child.advance(&apiv1.AdvanceReport{Then: &apiv1.AdvanceReport_Return{Return: &apiv1.ReturnFunction{Output: secretData}}})
	f.wantJournal(secretData, secretData)
	f.wantNoLeak()
}

func TestSecretStaysMaskedAfterTheInputIsReplaced(t *testing.T) {
	f := startSecretFunction(t, fsm.Newest)
	f.record(apiv1.CallKind_CALL_KIND_VALUE, "value", secretData)
	f.site.post(t, apiv1connect.ExecutionServiceUpgradeProcedure, `{"executionId":"`+f.task.ExecutionId+`","version":1,"input":"{\"n\":1}"}`)
	f.functionWorker = f.wantFunction(t, "f.v1", `{"n":1}`)
	f.record(apiv1.CallKind_CALL_KIND_STEP, "step", secretData)
	f.wantTask("step", secretData)
	f.wantNoLeak()
}

func TestJSONChildBranchesOnDataThatEqualsAShortSecret(t *testing.T) {
	f := startFunctionWithSecret(t, fsm.Newest, `{"password":"`+secretValue+`","region":"eu-west-1"}`)
	f.define(t, `{"name":"json","version":1,"schemaVersion":2,"tasks":[{"name":"s","taskReferenceName":"s","type":"SWITCH",
 "evaluatorType":"value-param","expression":"region","inputParameters":{"region":"${workflow.input.region}"},
 "decisionCases":{"eu-west-1":[{"name":"eu","taskReferenceName":"eu","inputParameters":{"key":"${workflow.input.key}"}}]}}]}`)
	f.record(apiv1.CallKind_CALL_KIND_CHILD, "json", `{"region":"eu-west-1","key":"`+secretValue+`"}`)
	f.wantTask("eu", secretData)
	f.wantNoLeak()
}

func TestSharedArgumentsKeepTheirSecrets(t *testing.T) {
	f := startSecretFunction(t, fsm.Newest)
	text := strings.Repeat("conversation ", 1000)
	for i := range 3 {
		data := `{"key":"` + secretValue + `","text":"` + text + strings.Repeat(secretValue, i) + `"}`
		f.record(apiv1.CallKind_CALL_KIND_STEP, "step", data)
		f.wantTask("step", data)
	}
	if f.wantNoLeak(); f.logged(text) != 1 {
		t.Errorf("the log has %d copies of the shared text, want 1", f.logged(text))
	}
}

func TestReportCannotObtainAnotherSecret(t *testing.T) {
	f := startSecretFunction(t, fsm.Newest)
	_, encrypt, err := f.site.keys.ReferenceKey(fsm.DefaultNamespace)
	if err != nil {
		t.Fatal(err)
	}
	f.define(t, `{"name":"step","runtimeMetadata":["OTHER"]}`)
	sent := `{"a":"\u0024{workflow.secrets.OTHER\u007d","b":"\u0024{workflow.secrets.` + encrypt("other-value") + `\u007d\\` + secretValue + `"}`
	literal := strings.NewReplacer(`\u0024`, "$", `\u007d`, "}").Replace(sent)
	f.record(apiv1.CallKind_CALL_KIND_VALUE, "value", sent)
	for _, output := range []string{sent, `{"private":"other-value"}`} {
		f.record(apiv1.CallKind_CALL_KIND_STEP, "step", sent)
		f.complete(f.wantTask("step", literal), output)
	}
	f.wantJournal(literal, literal, `{"private":"***"}`)
}

func TestEncryptionStartsWithTheUpgradeAndKeepsIdempotencyKeys(t *testing.T) {
	var keys [2]string
	for i, upgrade := range []bool{false, true} {
		f := startSecretFunction(t, fsm.Version13)
		f.record(apiv1.CallKind_CALL_KIND_STEP, "step", secretData)
		f.complete(f.wantTask("step", secretData), secretData)
		before := f.logged(secretMarker)
		if upgrade {
			if _, err := wire.RejectionAsError(f.site.Propose(t.Context(), &fsm.Command{Body: &fsm.RaiseVersion{To: fsm.Version14}})); err != nil {
				t.Fatal(err)
			}
		}
		f.wantJournal(secretData)
		f.record(apiv1.CallKind_CALL_KIND_STEP, "step", secretData)
		keys[i] = f.wantTask("step", secretData).IdempotencyKey
		if encrypted := f.logged(secretMarker) == before; encrypted != upgrade {
			t.Errorf("got encrypted = %v, want %v", encrypted, upgrade)
		}
	}
	if keys[1] != keys[0] {
		t.Errorf("got the key %s with encryption, want %s", keys[1], keys[0])
	}
}

func TestRotatedAndDeletedSecretsStayMasked(t *testing.T) {
	f := startSecretFunction(t, fsm.Newest)
	f.define(t, secretDefinition)
	f.site.start(t, f.c, "secretive")
	l := f.wantTask("quiet", `{"key":"`+secretValue+`","host":null}`)
	f.setSecret(t, "KEY", "rotated")
	for _, name := range []string{"KEY", "OTHER"} {
		if _, err := f.c.settings.DeleteSecret(t.Context(), &apiv1.DeleteSecretRequest{Name: name}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := f.c.tasks.Update(t.Context(), &apiv1.UpdateTaskRequest{TaskId: l.TaskId, Status: apiv1.Task_IN_PROGRESS, Output: secretData}); err != nil {
		t.Fatal(err)
	}
	f.complete(f.wantTask("quiet", `{"key":null,"host":null}`), secretData)
	f.wantNoLeak()
}

func TestEncryptedReferencesSurviveTheRotationOfALegacyKey(t *testing.T) {
	f, next := startSecretFunction(t, fsm.Newest), keyring.NewKey()
	f.record(apiv1.CallKind_CALL_KIND_STEP, "step", secretData)
	useNodeWith := func(keys ...keyring.Key) {
		f.site.keys = builtin.NewKeys(nil, secretRing(t, keys...), nil)
		s := serveMachine(t, f.site.machine)
		f.c = s.clients(s.h2)
	}
	useNodeWith(next, f.key)
	f.setSecret(t, "KEY", secretValue)
	useNodeWith(next)
	f.wantTask("step", secretData)
}

func TestLeaderReencryptsReferenceKeysAndOldSecrets(t *testing.T) {
	f, next := startSecretFunction(t, fsm.Newest), keyring.NewKey()
	f.record(apiv1.CallKind_CALL_KIND_STEP, "step", secretData)
	f.setSecret(t, "KEY", "rotated")
	v, _ := f.site.Stale()
	synctest.Test(t, func(t *testing.T) {
		m, want := newMachine(), maps.Collect(v.InternalSecrets())
		m.fail = func(c *fsm.Command) error {
			if x := c.Body.(*fsm.ReencryptSecret); want[x.Name] == x.Old && builtin.SecretKeyID(x.New) == next.String() {
				delete(want, x.Name)
			}
			return nil
		}
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		before := len(want)
		(&builtin.Reencryptor{
			Keys:    builtin.NewKeys(keyring.NewSource(secretRing(t, next, f.key)), nil, func() bool { return true }),
			Primary: func() (keyring.ID, bool) { return next.ID(), true },
			View:    func() fsm.View { return v }, Proposer: m, Log: slog.New(slog.DiscardHandler),
		}).Run(ctx)
		if before != 2 || len(want) > 0 {
			t.Errorf("%d of %d values kept their key, want 0 of 2", len(want), before)
		}
	})
}
