package transport

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/internal/recording"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/transport/internal/gate"
)

func (s *site) recording(t *testing.T, idAndQuery string) (r *recording.File, text string) {
	t.Helper()
	status, text := s.get(t, "/recordings/"+idAndQuery)
	r, err := recording.Parse([]byte(text))
	if err != nil {
		t.Fatalf("got %d %s: %v", status, text, err)
	}
	return r, text
}

// wantRecorded compares the calls, and then the masked paths.
func wantRecorded(t *testing.T, r *recording.File, want ...string) {
	t.Helper()
	var got []string
	for _, c := range r.Calls {
		got = append(got, fmt.Sprintf("%s digest=%s %s>%s", c.Kind, c.Digest, c.Input, c.Output))
	}
	for _, m := range r.Masked {
		name, _, _ := strings.Cut(m.Ref, "__")
		got = append(got, name+":"+m.Path)
	}
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestRecordingContainsNoSecret(t *testing.T) {
	f := startSecretFunction(t, fsm.Newest)
	input := `{"a":[1,"Bearer ` + secretValue + `"],"b":{"` + secretValue + `":"` + secretValue + `"}}`
	f.record(apiv1.CallKind_CALL_KIND_STEP, "step", input)
	f.complete(f.wantTask("step", input), secretData)
	f.record(apiv1.CallKind_CALL_KIND_STATE, "state", secretData)
	f.record(apiv1.CallKind_CALL_KIND_STEP, "plain", `{"text":"***bold***"}`)
	r, text := f.site.recording(t, f.task.ExecutionId)
	wantRecorded(t, r, `STEP digest= {"a":[1,"Bearer ***"],"b":{"***":"***"}}>{"key":"***"}`, `STATE digest= {"key":"***"}>{}`, `STEP digest=0 {"text":"***bold***"}>`,
		":input.key", ":variables.key", "step:input.a.1", "step:input.b", "step:output.key", "state:input.key")
	if strings.Contains(text, secretMarker) || strings.Contains(text, expr.EncryptedPrefix) {
		t.Errorf("the recording has a secret or its ciphertext: %s", text)
	}
}

func TestRecordingOfAnArchivedFunctionKeepsFieldsMasked(t *testing.T) {
	s := serve(t)
	c := s.clients(s.h2)
	source := `{"name":"f","version":1,"maskedFields":["card"],"tasks":[{"name":"f.v1","taskReferenceName":"$function","type":"$function"}]}`
	if _, err := c.definitions.Apply(t.Context(), &apiv1.ApplyDefinitionRequest{Source: source}); err != nil {
		t.Fatal(err)
	}
	id := s.start(t, c, "f")
	long := `{"n":12345678901234567890,"text":"` + strings.Repeat("<shared> ", 1000) + `"}`
	leaseFunction(t, c, "f.v1").mustAdvance(&apiv1.AdvanceReport{Calls: []*apiv1.NewCall{
		{Ref: "a", Name: "a", Kind: apiv1.CallKind_CALL_KIND_STEP, Digest: 1<<64 - 1, Input: long},
		{Ref: "a__2", Name: "a", Kind: apiv1.CallKind_CALL_KIND_STEP, Digest: 2, Input: long},
		{Ref: "pay", Name: "pay", Kind: apiv1.CallKind_CALL_KIND_STEP, Digest: 3, Input: `{"by":[{"card":{"number":1}}]}`},
		{Ref: "defaults", Name: "defaults", Kind: apiv1.CallKind_CALL_KIND_VALUE, Digest: 4},
	}})
	if _, err := c.executions.Signal(t.Context(), &apiv1.SignalExecutionRequest{ExecutionId: id, Ref: "go", Output: `{"card":1}`}); err != nil {
		t.Fatal(err)
	}
	if r, _ := s.recording(t, id); len(r.Unread) != 1 || string(r.Unread[0].Body) != `{"card":"***"}` || r.Masked[1].Path != "unread.0.body.card" {
		t.Errorf("got the unread messages %s and the paths %v, want a masked signal", r.Unread, r.Masked)
	}
	exec, _ := fsm.ParseExecID(id)
	s.lapAndArchive(exec)
	r, _ := s.recording(t, id)
	wantRecorded(t, r, "STEP digest=18446744073709551615 "+long+">{}", "STEP digest=2 "+long+">{}", `STEP digest= {"by":[{"card":"***"}]}>{}`, "VALUE digest= >{}",
		"pay:input.by.0.card", ":unread.0.body.card")
	if s.archive == nil || r.Execution.Status != "TERMINATED" || len(r.Attempts) != 5 || r.Interventions[len(r.Interventions)-1].Verb != "terminate" {
		t.Errorf("got %s with %d attempts and %v, want an archived, terminated execution with 5", r.Execution.Status, len(r.Attempts), r.Interventions)
	}
}

func TestRecordingListsTheDescendantsThatExist(t *testing.T) {
	f := startSecretFunction(t, fsm.Newest)
	f.record(apiv1.CallKind_CALL_KIND_CHILD, "child", `{"n":1}`)
	leaseFunction(t, f.c, "child.v1").call(apiv1.CallKind_CALL_KIND_CHILD, "child")
	f.record(apiv1.CallKind_CALL_KIND_START, "child", `{"n":2}`)
	r, _ := f.site.recording(t, f.task.ExecutionId)
	if len(r.Children) > 0 || string(r.Calls[0].Input) != `{"n":1}` || string(r.Calls[1].Input) != `{"n":2}` {
		t.Errorf("got %d children and the inputs %s and %s, want no children and the arguments", len(r.Children), r.Calls[0].Input, r.Calls[1].Input)
	}
	if r, _ = f.site.recording(t, f.task.ExecutionId+"?children=true"); len(r.Children) != 2 {
		t.Fatalf("got %d descendants, want 2", len(r.Children))
	}
	deleted := r.Children[1].Execution.ID
	if _, err := f.c.executions.Delete(t.Context(), &apiv1.DeleteExecutionRequest{ExecutionId: deleted, Force: true}); err != nil {
		t.Fatal(err)
	}
	if r, _ = f.site.recording(t, f.task.ExecutionId+"?children=true"); len(r.Children) != 1 || r.OmittedChildren != 1 {
		t.Errorf("got %d descendants and %d omitted ones, want 1 and 1", len(r.Children), r.OmittedChildren)
	}
	for path, want := range map[string]int{deleted: 404, "nonsense": 400, f.task.ExecutionId + "?children=1": 400} {
		if got, text := f.site.get(t, "/recordings/"+path); got != want {
			t.Errorf("%s: got %d %s, want %d", path, got, text, want)
		}
	}
}

func TestRecordingFollowsTheSettingsOfAFunction(t *testing.T) {
	f := startSecretFunction(t, fsm.Newest)
	f.define(t, `{"name":"g","version":1,"maskedFields":["card"],"outputParameters":{"done":true},
 "tasks":[{"name":"g.v1","taskReferenceName":"$function","type":"$function"}]}`)
	id := f.site.start(t, f.c, "g")
	f.functionWorker = leaseFunction(t, f.c, "g.v1")
	f.record(apiv1.CallKind_CALL_KIND_CHILD, "child", `{"card":"visa"}`)
	f.advance(&apiv1.AdvanceReport{Then: &apiv1.AdvanceReport_Return{Return: &apiv1.ReturnFunction{Output: `{"n":1}`}}})
	r, text := f.site.recording(t, id+"?children=true")
	if len(r.Children) != 1 || strings.Contains(text, "visa") || string(r.Attempts[0].Output) != `{"n":1}` {
		t.Errorf("got %s, want a masked child and the function's own result", text)
	}
}

func TestOnlyTheConsoleDownloadsARecordingWithItsCookie(t *testing.T) {
	s := serveEnforced(t)
	id, _ := s.run("greet")
	cookie := gate.SessionCookie + "=" + s.account("person", access.RoleViewer)
	for site, want := range map[string]int{"same-origin": http.StatusOK, "cross-site": http.StatusUnauthorized, "": http.StatusUnauthorized} {
		if got, text := s.visit(t, "GET", "/recordings/"+id, "", "Cookie", cookie, "Sec-Fetch-Site", site); got != want {
			t.Errorf("from %q: got %d %s, want %d", site, got, text, want)
		}
	}
}
