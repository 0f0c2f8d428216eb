package fsm_test

import (
	"fmt"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
)

// uuidBefore returns a UUID in the branch of a call.
func uuidBefore(c command.Call, number int) command.Call {
	value := callNamed(def.CallValue, fmt.Sprint("uuid__", number))
	value.Name, value.Branch = "uuid", c.Branch
	return value
}

func TestRetryMarksTheValuesOfCallsThatTheFailureHasPrevented(t *testing.T) {
	for version, want := range map[command.Version][]string{
		command.Version19: {"ship__1 retried"},
		command.Version20: {"ship__1 retried", "uuid__3 orphaned", "uuid__4 orphaned", "uuid__5 orphaned"},
	} {
		t.Run(fmt.Sprint(version), func(t *testing.T) {
			f := newCallerRunAt(t, version)
			f.record(uuidBefore(batchStep("pay", 5), 1)) // This value precedes the failure.
			f.failCall(batchStep("ship", 1))
			// The SDK has canceled items 3 and 4, so it reports their UUIDs without their payments.
			pay := batchStep("pay", 2)
			f.finish(f.record(uuidBefore(pay, 2), pay)[1], `{}`)
			f.record(uuidBefore(batchStep("pay", 3), 3), uuidBefore(batchStep("pay", 4), 4))
			// The payment of item 6 is recorded as canceled, and the retry deletes it.
			unstarted := throughQueue(batchStep("pay", 6))
			unstarted.Interrupted = true
			f.record(uuidBefore(unstarted, 5), unstarted)
			f.failBy("ship__1")
			f.must(&command.RetryExecution{Exec: f.id})
			f.wantMarks(want...)
		})
	}
}

func TestRerunMarksTheValueBeforeItsCallIfItDeletesAnotherValue(t *testing.T) {
	for name, x := range map[string]struct {
		version      command.Version
		deletesValue bool
		want         []string
	}{
		"no later value": {command.Version20, false, []string{"pay__2 retried"}},
		"a later value":  {command.Version20, true, []string{"uuid__1 orphaned", "pay__2 retried"}},
		"an older State": {command.Version19, true, []string{"pay__2 retried"}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newCallerRunAt(t, x.version)
			target := distinctStep("pay", 1)
			calls := f.record(uuidBefore(target, 1), target, distinctStep("pay", 2))
			f.finish(calls[1], `{}`)
			f.finish(calls[2], `{}`)
			if x.deletesValue {
				f.record(uuidBefore(target, 2))
			}
			f.report(command.AdvanceFunction{Then: command.ThenFail})
			f.must(f.correction("pay__1", `{"account":2}`))
			f.wantMarks(x.want...)
		})
	}
}
