package transport

import (
	"reflect"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/internal/recording"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

func TestKeysRulesAndUncertainCallsReachClientsAndRecordings(t *testing.T) {
	s := serve(t)
	c := s.clients(s.h2)
	if _, err := c.definitions.Apply(t.Context(), &apiv1.ApplyDefinitionRequest{Source: string(def.FunctionDefinition("f", 1))}); err != nil {
		t.Fatal(err)
	}
	id := s.start(t, c, "f")
	f := leaseFunction(t, c, "f.v1")
	if _, err := c.executions.Start(t.Context(), &apiv1.StartExecutionRequest{Name: "f", Key: "k"}); err != nil {
		t.Fatal(err)
	}
	const child = apiv1.CallKind_CALL_KIND_CHILD
	f.mustAdvance(&apiv1.AdvanceReport{Protocol: 2, Rules: apiv1.FunctionRules_FUNCTION_RULES_V0_3, Drops: []string{"pay"}, Calls: []*apiv1.NewCall{
		{Ref: "pay", Name: "pay", Kind: apiv1.CallKind_CALL_KIND_STEP, Local: true, Key: "a", BranchKnown: true, Branch: []*apiv1.BranchLevel{{Id: 1, Item: 2, Items: 3}}},
		{Ref: "refused", Name: "f", Kind: child, Key: "k", Input: `{"n":2}`, Strict: true},
		{Ref: "joined", Name: "f", Kind: child, Key: "k", Input: `{"n":2}`},
		{Ref: "failed", Name: "f", Kind: child, Key: "k", Conflict: apiv1.NewCall_FAIL},
	}})
	r, text := s.recording(t, id)
	if pay := r.Calls[0]; r.Rules != "0.3" || pay.Key != "a" || !pay.UnknownOutcome || pay.Branch[0] != (recording.BranchLevel{ID: 1, Item: 2, Items: 3}) ||
		!r.Calls[1].Refused || !r.Calls[1].Strict || !strings.Contains(r.Calls[3].Reason, "AlreadyExists") {
		t.Errorf("got the recording %s", text)
	}
	res, err := c.executions.Get(t.Context(), &apiv1.GetExecutionRequest{ExecutionId: id})
	e := res.GetExecution()
	if err != nil || e.UnknownOutcomes != 1 || e.DifferentInputs != 1 || len(e.UncertainCalls) != 2 || e.UncertainCalls[1].Kind != apiv1.UncertainCall_DIFFERENT_INPUT {
		t.Errorf("got %v (%v), want one unknown outcome and one different input", e, err)
	}
}

func TestStrictJoinAcceptsAnEqualInputWithASecret(t *testing.T) {
	f := startSecretFunction(t, fsm.Newest)
	for _, ref := range []string{"first", "second"} {
		f.mustAdvance(&apiv1.AdvanceReport{Protocol: 2, Calls: []*apiv1.NewCall{
			{Ref: ref, Name: "child", Kind: apiv1.CallKind_CALL_KIND_CHILD, Key: "k", Input: secretData, Strict: true},
		}})
	}
	if r, text := f.site.recording(t, f.task.ExecutionId); r.Calls[1].Outcome != "OPEN" || r.Attempts[1].Child != r.Attempts[2].Child {
		t.Errorf("got the recording %s, want two calls that wait for one child", text)
	}
}

func TestRecordingHasEveryFieldOfARecordedCall(t *testing.T) {
	members := map[string]bool{"childKey": true, "argumentHistories": true} // The former is the member key, and a playback runs no step.
	for _, field := range reflect.VisibleFields(reflect.TypeFor[recording.Call]()) {
		members[strings.TrimSuffix(field.Tag.Get("json"), ",omitempty")] = true
	}
	fields := (&apiv1.RecordedCall{}).ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		if name := fields.Get(i).JSONName(); !members[name] {
			t.Errorf("a recording lacks the field %s", name)
		}
	}
}

func TestShortTotalTimeoutGetsAWarning(t *testing.T) {
	s := serveEnforced(t)
	token := s.account("developer", access.RoleDeveloper)
	for options, want := range map[string]bool{
		`"totalTimeoutSeconds":10`: true, `"totalTimeoutSeconds":11`: false, `"timeoutSeconds":5`: false,
		`"totalTimeoutSeconds":5,"retries":0`: false, `"totalTimeoutSeconds":5,"timeoutSeconds":1,"retryDelaySeconds":1`: false,
	} {
		got := s.expect(t, token, registerStepsCall, `{"steps":[{"name":"pay",`+options+`}]}`, 200, "ACTIVE")
		if strings.Contains(got, "lost worker") != want {
			t.Errorf("%s: got %s, want a warning: %t", options, got, want)
		}
	}
}
