package transport

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/proto/gen/pawl/api/v1/apiv1connect"
)

type applyRequest = apiv1.ApplyDefinitionRequest

// policySite is a served machine with the definition "send", whose only task has the type "sms".
type policySite struct {
	*site
	*clients
	t        *testing.T
	policies apiv1connect.PolicyServiceClient
}

func servePolicies(t *testing.T, version fsm.Version) *policySite {
	m := newMachine()
	m.state = fsm.Blank(0)
	m.applyLocked(&fsm.Command{Body: &fsm.RaiseVersion{To: version, Seed: 1}})
	s := serveMachine(t, m)
	p := &policySite{site: s, clients: s.clients(s.h2), t: t, policies: apiv1connect.NewPolicyServiceClient(s.h2, s.url)}
	p.mustApply(&applyRequest{Source: `{"name":"send","version":1,"tasks":[{"name":"sms","taskReferenceName":"sms"}]}`})
	return p
}

func smsPolicy(concurrency int) string {
	return fmt.Sprintf(`{"policy":"customers","taskTypes":["sms"],"key":"${workflow.input.to}","concurrency":%d}`, concurrency)
}

func (p *policySite) mustApply(req *applyRequest) *apiv1.ApplyDefinitionResponse {
	p.t.Helper()
	resp, err := p.definitions.Apply(p.t.Context(), req)
	if err != nil {
		p.t.Fatalf("apply %s: %v", req.Source, err)
	}
	return resp
}

func (p *policySite) send(inputs ...string) (lastID string) {
	p.t.Helper()
	for _, input := range inputs {
		resp, err := p.executions.Start(p.t.Context(), &apiv1.StartExecutionRequest{Name: "send", Input: input})
		if err != nil {
			p.t.Fatal(err)
		}
		lastID = resp.ExecutionId
	}
	return lastID
}

func (p *policySite) history(kind apiv1.DefinitionKind, name string) string {
	p.t.Helper()
	resp, err := p.definitions.History(p.t.Context(), &apiv1.DefinitionHistoryRequest{Kind: kind, Name: name})
	if err != nil {
		p.t.Fatal(err)
	}
	var lines []string
	for _, r := range resp.Revisions {
		lines = append(lines, fmt.Sprintf("%d %q default=%v deleted=%v %s", r.Revision, r.Reason, r.AsDefault, r.Deleted, diffText(r.Diff)))
	}
	return strings.Join(lines, "\n")
}

// wantRejection checks the code and the field of the error that a call returns.
func wantRejection[T any](t *testing.T, code, field string) func(T, error) {
	return func(_ T, err error) {
		t.Helper()
		if d, _ := detail(t, err); d.Code != code || d.Field != field || !d.Definite {
			t.Errorf("got %v, want a definite %s of the field %q", d, code, field)
		}
	}
}

func TestApplyHonoursItsConditions(t *testing.T) {
	taskType := func(retries int) string { return fmt.Sprintf(`{"name":"sms","retryCount":%d}`, retries) }
	for kind, source := range map[apiv1.DefinitionKind]func(int) string{apiv1.DefinitionKind_POLICY: smsPolicy, apiv1.DefinitionKind_TASK_TYPE: taskType} {
		p := servePolicies(t, fsm.Newest)
		for i, c := range []struct {
			req                *applyRequest
			revision           int32
			unchanged, skipped bool
		}{
			{&applyRequest{Source: source(1), IfAbsent: true, AsDefault: true}, 1, false, false},
			{&applyRequest{Source: source(1)}, 1, true, false},
			{&applyRequest{Source: source(2), IfAbsent: true}, 1, false, true},
			{&applyRequest{Source: source(2), AsDefault: true}, 2, false, false},
			{&applyRequest{Source: "[" + source(4) + "]", IfRevision: 2}, 3, false, false},
			{&applyRequest{Source: source(2), AsDefault: true}, 3, false, true},
			{&applyRequest{Source: source(2), AsDefault: true, IfRevision: 3}, 4, false, false},
		} {
			c.req.DryRun = true
			before := p.state.Index()
			if got := p.mustApply(c.req); got.Unchanged != c.unchanged || got.Skipped != c.skipped || got.Preview == nil || p.state.Index() != before {
				t.Errorf("%s, dry run %d: got %v, want the outcome of the real change and no entry", kind, i, got)
			}
			c.req.DryRun = false
			if got := p.mustApply(c.req); got.Kind != kind || got.Revision != c.revision || got.Unchanged != c.unchanged || got.Skipped != c.skipped || got.Version != 0 {
				t.Errorf("%s, change %d: got %v, want %+v", kind, i, got, c)
			}
		}
		type response = *apiv1.ApplyDefinitionResponse
		for _, dryRun := range []bool{true, false} {
			wantRejection[response](t, "conflict", "")(p.definitions.Apply(t.Context(), &applyRequest{Source: source(9), IfRevision: 3, DryRun: dryRun}))
			wantRejection[response](t, "malformed", "ifRevision")(p.definitions.Apply(t.Context(), &applyRequest{Source: source(9), IfRevision: -1, DryRun: dryRun}))
			wantRejection[response](t, "malformed", "ifRevision")(p.definitions.Apply(t.Context(), &applyRequest{Source: source(9), IfRevision: 4, IfAbsent: true, DryRun: dryRun}))
		}
	}
}

func TestApplyListsAllSkippedDocuments(t *testing.T) {
	p := servePolicies(t, fsm.Newest)
	p.mustApply(&applyRequest{Source: "[" + smsPolicy(1) + `,{"name":"sms"}]`})
	got := p.mustApply(&applyRequest{Source: "[" + smsPolicy(2) + `,{"name":"sms","retryCount":9},{"name":"fax"}]`, AsDefault: true}).SkippedDocuments
	if want := "task type sms, policy customers"; strings.Join(got, ", ") != want {
		t.Errorf("got %q, want %s", got, want)
	}
}

func TestDryRunOfOtherDocumentsIsRefused(t *testing.T) {
	p := servePolicies(t, fsm.Newest)
	before := p.state.Index()
	for _, source := range []string{waitDefinition, "[" + smsPolicy(1) + "," + mailType + "]", `{"name":"any","version":1,"type":"JSON","data":{}}`} {
		wantRejection[*apiv1.ApplyDefinitionResponse](t, "malformed", "dryRun")(p.definitions.Apply(t.Context(), &applyRequest{Source: source, DryRun: true}))
		wantRejection[*apiv1.ApplyDefinitionResponse](t, "malformed", "ifRevision")(p.definitions.Apply(t.Context(), &applyRequest{Source: source, IfRevision: 1}))
	}
	if p.state.Index() != before {
		t.Error("a refused request has changed the state")
	}
}

func TestRollbackCreatesARevision(t *testing.T) {
	p := servePolicies(t, fsm.Newest)
	p.mustApply(&applyRequest{Source: smsPolicy(1), AsDefault: true})
	p.mustApply(&applyRequest{Source: smsPolicy(5), Reason: "launch"})
	if _, err := p.policies.Delete(t.Context(), &apiv1.DeletePolicyRequest{Name: "customers", IfRevision: 2, Reason: "unused"}); err != nil {
		t.Fatal(err)
	}
	request := func(to int32) *apiv1.RollbackDefinitionRequest {
		return &apiv1.RollbackDefinitionRequest{Kind: apiv1.DefinitionKind_POLICY, Name: "customers", ToRevision: to}
	}
	for i, c := range []struct {
		to, revision int32
		id, reason   string
		unchanged    bool
	}{{3, 3, "", "", true}, {2, 4, "once", "needed", false}, {2, 4, "once", "needed", false}, {2, 4, "", "", true}, {1, 5, "", "", false}, {3, 6, "", "", false}} {
		req := request(c.to)
		req.RequestId, req.Reason = c.id, c.reason
		if got, err := p.definitions.Rollback(t.Context(), req); err != nil || got.Revision != c.revision || c.id == "" && got.Unchanged != c.unchanged {
			t.Errorf("rollback %d: got %v, %v; want %+v", i, got, err, c)
		}
	}
	want := `6 "rollback to revision 3" default=false deleted=true concurrency 1>; key "${workflow.input.to}">; taskTypes ["sms"]>
5 "rollback to revision 1" default=false deleted=false concurrency 5>1
4 "rollback to revision 2: needed" default=false deleted=false concurrency >5; key >"${workflow.input.to}"; taskTypes >["sms"]
3 "unused" default=false deleted=true concurrency 5>; key "${workflow.input.to}">; taskTypes ["sms"]>
2 "launch" default=false deleted=false concurrency 1>5
1 "" default=true deleted=false concurrency >1; key >"${workflow.input.to}"; taskTypes >["sms"]`
	if got := p.history(apiv1.DefinitionKind_POLICY, "customers"); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	type response = *apiv1.RollbackDefinitionResponse
	wantRejection[response](t, "not_found", "toRevision")(p.definitions.Rollback(t.Context(), request(7)))
	wantRejection[response](t, "malformed", "toRevision")(p.definitions.Rollback(t.Context(), request(0)))
	for _, to := range []int32{1, 3} {
		stale := request(to)
		stale.IfRevision = 5
		wantRejection[response](t, "conflict", "")(p.definitions.Rollback(t.Context(), stale))
	}
	wantRejection[*apiv1.DefinitionHistoryResponse](t, "malformed", "kind")(
		p.definitions.History(t.Context(), &apiv1.DefinitionHistoryRequest{Kind: apiv1.DefinitionKind_WORKFLOW, Name: "send"}))
}

func TestKeysAndHoldsAreVisible(t *testing.T) {
	p := servePolicies(t, fsm.Newest)
	p.mustApply(&applyRequest{Source: smsPolicy(1)})
	id := p.send(`{}`, `{"to":"bob"}`, `{"to":"bob"}`, `{"to":"ann"}`)
	keys := func(req *apiv1.ListPolicyKeysRequest) string {
		req.Name = "customers"
		resp, err := p.policies.ListKeys(t.Context(), req)
		if err != nil {
			t.Fatal(err)
		}
		var list []string
		for _, k := range resp.Keys {
			list = append(list, fmt.Sprintf("%q %d %s %s", k.Key, k.Waiting, k.Blocked, k.Hold.GetReason()))
		}
		return fmt.Sprintf("%q %v", list, resp.More)
	}
	if _, err := p.policies.Open(t.Context(), &apiv1.OpenPolicyRequest{Name: "customers", Key: new("ann"), HoldMillis: 60_000, Reason: "unpaid"}); err != nil {
		t.Fatal(err)
	}
	if got, want := keys(&apiv1.ListPolicyKeysRequest{Limit: 2}), `["\"ann\" 1 hold unpaid" "\"bob\" 2  "] true`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if got, want := keys(&apiv1.ListPolicyKeysRequest{Key: new("")}), `["\"\" 1  "] false`; got != want {
		t.Errorf("the empty key: got %s, want %s", got, want)
	}
	why, err := p.executions.Explain(t.Context(), &apiv1.ExplainExecutionRequest{Id: id})
	if r := why.GetReasons(); err != nil || len(r) == 0 || r[0].Kind != fsm.WhyHold || r[0].Policy != "customers" || r[0].Key != "ann" || r[0].Until == nil {
		t.Errorf("got %v, %v; want the hold with its policy, key and end", why, err)
	}
	list, err := p.policies.List(t.Context(), &apiv1.ListPoliciesRequest{})
	if l := list.GetPolicies(); err != nil || len(l) != 1 || l[0].Usage.Waiting != 4 || l[0].Usage.Keys != 3 || l[0].Source != "" || l[0].Key != "${workflow.input.to}" {
		t.Errorf("got %v, %v; want one policy with 4 waiting tasks of 3 keys", list, err)
	}
	wantRejection[*apiv1.ListPolicyKeysResponse](t, "malformed", "limit")(p.policies.ListKeys(t.Context(), &apiv1.ListPolicyKeysRequest{Name: "customers", Limit: 1001}))
	wantRejection[*apiv1.OpenPolicyResponse](t, "malformed", "holdMillis")(p.policies.Open(t.Context(), &apiv1.OpenPolicyRequest{Name: "customers", HoldMillis: -1}))
	wantRejection[*apiv1.ClosePolicyResponse](t, "not_found", "")(p.policies.Close(t.Context(), &apiv1.ClosePolicyRequest{Name: "unknown"}))

	preview := p.mustApply(&applyRequest{Source: smsPolicy(0), DryRun: true}).Preview
	if diffText(preview.Diff) != "concurrency 1>0" || preview.Tasks != 4 || preview.Held != 2 || preview.MissingKey != 1 || len(preview.Keys) != 3 {
		t.Errorf("got %v, want 4 tasks of 3 keys, of which 2 more are held and 1 has no key", preview)
	}
}

func TestPolicyProblemsAndWarningsHavePaths(t *testing.T) {
	p := servePolicies(t, fsm.Newest)
	p.mustApply(&applyRequest{Source: `{"policy":"first","taskTypes":["sms"],"key":"${input.to}","fair":true}`})
	for source, want := range map[string]string{
		`{"policy":"p","taskTypes":["sms"],"concurency":1}`:                      "problem concurency",
		`{"policy":"p","taskTypes":["sms"],"key":"${workflow.variables.v}"}`:     "problem key",
		`{"policy":"p","taskTypes":["sms"],"key":"${input.from}","fair":true}`:   "problem fair",
		"policy: p\ntaskTypes: [sms, fax]\nconcurrency: 1":                       "warning taskTypes[1]",
		`{"policy":"q","workflows":["send"],"concurrency":1,"onLimit":"REJECT"}`: "",
	} {
		paths := func(problems, warnings []*apiv1.Problem) (text string) {
			for _, x := range problems {
				text += "problem " + x.Path
			}
			for _, x := range warnings {
				text += "warning " + x.Path
			}
			return text
		}
		checked, err := p.definitions.Validate(t.Context(), &apiv1.ValidateDefinitionRequest{Source: source})
		if got := paths(checked.GetProblems(), checked.GetWarnings()); err != nil || got != want || checked.Kind != apiv1.DefinitionKind_POLICY {
			t.Errorf("validate %s: got %v, %v; want %q", source, checked, err, want)
		}
		applied, err := p.definitions.Apply(t.Context(), &applyRequest{Source: source})
		var problems []*apiv1.Problem
		if err != nil {
			d, _ := detail(t, err)
			problems = d.Problems
		}
		if got := paths(problems, applied.GetWarnings()); got != want {
			t.Errorf("apply %s: got %q, %v; want %q", source, got, err, want)
		}
	}
}

func TestRevisionsWaitUntilAllNodesAreUpgraded(t *testing.T) {
	p := servePolicies(t, fsm.Policies-1)
	p.fail = func(c *fsm.Command) error {
		if put, ok := c.Body.(*fsm.PutTaskType); !ok || put.Change != (fsm.Change{}) {
			t.Errorf("proposed %+v, which an earlier version cannot read", c.Body)
		}
		return nil
	}
	const taskType = `{"name":"sms","retryCount":1}`
	if got := p.mustApply(&applyRequest{Source: taskType, AsDefault: true, Reason: "deployment"}); got.Revision != 0 {
		t.Errorf("got %v, want no revision", got)
	}
	if got, err := p.definitions.GetTaskType(t.Context(), &apiv1.GetTaskTypeRequest{Name: "sms"}); err != nil || got.TaskType.Revision != 0 {
		t.Errorf("got %v, %v; want the task type without a revision", got, err)
	}
	for procedure, bodies := range map[string][]string{
		apiv1connect.DefinitionServiceApplyProcedure: {
			fmt.Sprintf(`{"source":%q}`, smsPolicy(1)), fmt.Sprintf(`{"source":%q,"dryRun":true}`, smsPolicy(1)),
			fmt.Sprintf(`{"source":%q,"reason":"r"}`, taskType), fmt.Sprintf(`{"source":%q,"ifAbsent":true,"asDefault":true}`, taskType),
		},
		apiv1connect.DefinitionServiceDeleteTaskTypeProcedure: {`{"name":"sms","ifRevision":1}`},
		apiv1connect.DefinitionServiceHistoryProcedure:        {`{"kind":"TASK_TYPE","name":"sms"}`},
		apiv1connect.DefinitionServiceRollbackProcedure:       {`{"kind":"TASK_TYPE","name":"sms","toRevision":1}`},
		apiv1connect.PolicyServiceDeleteProcedure:             {`{"name":"p"}`},
		apiv1connect.PolicyServiceOpenProcedure:               {`{"name":"p"}`},
		apiv1connect.DefinitionServiceValidateProcedure:       {fmt.Sprintf(`{"source":%q}`, smsPolicy(1))},
	} {
		for _, body := range bodies {
			if _, _, answer := p.post(t, procedure, body); !strings.Contains(fmt.Sprint(answer), "policies and revisions are unavailable until all nodes are upgraded") {
				t.Errorf("%s %s: got %v, want the reason for the refusal", procedure, body, answer)
			}
		}
	}
	if status, _, answer := p.post(t, apiv1connect.PolicyServiceListProcedure, `{}`); status != http.StatusOK {
		t.Errorf("got %d %v, want an empty list of policies", status, answer)
	}
}

func diffText(changes []*apiv1.FieldChange) string {
	var lines []string
	for _, c := range changes {
		lines = append(lines, c.Path+" "+c.OldValue+">"+c.NewValue)
	}
	return strings.Join(lines, "; ")
}
