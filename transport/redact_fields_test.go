package transport

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/pawlhq/pawl/fsm"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// callReferences are the fields that only refer to a recorded call. They cannot hold a secret, because the name of a
// call cannot.
var callReferences = map[string]bool{
	"advance.calls.replaces": true, "advance.drops": true, "advance.interrupts": true, "advance.notes.ref": true, "advance.fail.cause": true,
	"advance.fail.unhandled": true, "advance.calls.repeats": true, "advance.calls.may_repeat": true,
}

// refusedFields are the fields in which a secret makes the report invalid.
var refusedFields = map[string]bool{
	"task_id": true, "advance.done.task_id": true, "advance.calls.ref": true, "advance.calls.name": true, "advance.calls.compensated_by": true,
	"advance.calls.key": true, "advance.calls.domain": true, "advance.calls.request": true,
}

// visitTextFields calls visit for every string and bytes field below a message type, with a function that sets the field to secretData.
func visitTextFields(d protoreflect.MessageDescriptor, visit func(path string, set func(protoreflect.Message))) {
	for i := range d.Fields().Len() {
		field, value := d.Fields().Get(i), protoreflect.ValueOfString(secretData)
		switch field.Kind() {
		case protoreflect.MessageKind:
			visitTextFields(field.Message(), func(path string, set func(protoreflect.Message)) {
				visit(string(field.Name())+"."+path, func(m protoreflect.Message) {
					if field.IsList() { // the test's valid report must have an element
						set(m.Mutable(field).List().Get(0).Message())
					} else {
						set(m.Mutable(field).Message())
					}
				})
			})
		case protoreflect.BytesKind:
			value = protoreflect.ValueOfBytes([]byte(secretData))
			fallthrough
		case protoreflect.StringKind:
			visit(string(field.Name()), func(m protoreflect.Message) {
				if field.IsList() {
					m.Mutable(field).List().Append(value)
				} else {
					m.Set(field, value)
				}
			})
		}
	}
}

// Unary and REST reports become the same commands, whose fields TestEveryTextOfAReportIsMaskedOrExempt walks in package fsm.
func TestNoFieldOfAReportPutsASecretIntoTheLog(t *testing.T) {
	f := startSecretFunction(t, fsm.Newest)
	step := f.record(apiv1.CallKind_CALL_KIND_STEP, "local", `{}`)
	f.site.mu.Lock()
	f.site.instead = func(*fsm.Command) (fsm.Outcome, bool) { return fsm.Outcome{}, true } // both leases stay valid
	f.site.mu.Unlock()
	check := func(path string, set func(protoreflect.Message), task string, lease uint64, kind apiv1.CallKind) {
		r := &apiv1.Report{}
		if err := protojson.Unmarshal([]byte(`{"advance":{"protocol":2,"done":{"taskId":"`+step.TaskId+`","lease":1},
 "calls":[{"ref":"a","name":"a","kind":"`+kind.String()+`"}],"notes":[{"ref":"a","kind":"REJECTED_SIGNAL"}]}}`), r); err != nil {
			t.Fatal(err)
		}
		f.calls++
		r.Call, r.TaskId, r.Lease = f.calls, task, lease
		set(r.ProtoReflect())
		if path == "advance.calls.location" { // Only a forward-only function may send it.
			r.GetAdvance().Rules, r.GetAdvance().Strict = apiv1.FunctionRules_FUNCTION_RULES_V0_6, true
		}
		before := f.logged(secretMarker)
		f.send(&apiv1.WorkRequest{Reports: []*apiv1.Report{r}})
		f.await(func() bool { return f.result[r.Call] != nil })
		if err := f.result[r.Call].Error; (err != nil) != refusedFields[path] {
			t.Errorf("%s, %v: got the error %v, want refused = %v", path, kind, err, refusedFields[path])
		}
		if f.logged(secretMarker) > before {
			t.Errorf("%s, %v: the log contains the secret", path, kind)
		}
	}
	visitTextFields((&apiv1.Report{}).ProtoReflect().Descriptor(), func(path string, set func(protoreflect.Message)) {
		if callReferences[path] {
			return
		}
		for kind := apiv1.CallKind_CALL_KIND_STEP; kind < apiv1.CallKind_CALL_KIND_CANCELLATION; kind++ {
			check(path, set, f.task.TaskId, f.task.Lease, kind)
		}
		if !strings.HasPrefix(path, "advance.") {
			check(path, set, step.TaskId, step.Lease, apiv1.CallKind_CALL_KIND_STEP)
		}
	})
}
