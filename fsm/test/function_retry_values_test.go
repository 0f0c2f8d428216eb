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
