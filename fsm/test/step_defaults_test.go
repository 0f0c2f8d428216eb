package fsm_test

import (
	"fmt"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/view"
)

func retriesInCode(n int) *command.SetStepDefaults {
	return &command.SetStepDefaults{Name: "pay", Source: fmt.Appendf(nil, `{"name":"pay","retryCount":%d}`, n)}
}

func TestStepDefaultsFollowTheCode(t *testing.T) {
	f := newFunctionRun(t)
	f.must(retriesInCode(3))
	if f.must(retriesInCode(0)); !f.must(retriesInCode(0)).Repeated {
		t.Error("unchanged defaults were written again")
	}
	f.failStep(f.call(localStep("pay"))[0], false)
	f.must(&command.SetStepDefaults{Name: "pay"})
	f.failStep(f.call(localStep("pay__2"))[0], false)
	f.wantCalls("pay failed 1", "pay__2 open")
}

func TestStepDefaultsNeverReplaceADocument(t *testing.T) {
	const document = `{"name":"pay","concurrentExecLimit":1}`
	w := newTwinAtVersion14(t)
	wantRejected(t, w.do(retriesInCode(0)), command.Conflict, "until all nodes")
	w.must(&command.PutTaskType{Source: []byte(document), Change: command.Change{Default: true}})
	w.must(&command.RaiseVersion{To: command.StepDefaults})
	for range 2 { // first a program's document, and then an operator's edit
		w.must(&command.SetStepDefaults{Name: "pay"})
		ignored := w.must(retriesInCode(0)).Ignored
		if got, _ := view.Snapshot(w.a).TaskType("pay"); !ignored || string(got.Source) != document {
			t.Fatalf("got the task type %s, want %s", got.Source, document)
		}
		w.must(&command.DeleteTaskType{Name: "pay"})
		if w.must(retriesInCode(0)).Version == 0 {
			t.Fatal("the defaults were not applied after the deletion")
		}
		w.taskType(document)
	}
}
