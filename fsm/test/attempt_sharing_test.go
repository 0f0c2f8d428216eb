package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/flow"
	"github.com/pawlhq/pawl/fsm/internal/stream"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

var orderOf1KB = fmt.Sprintf(`{"items":"%s"}`, strings.Repeat("x", 1012))

// failureWithStack returns the output of a failed attempt whose stack trace has 2 KB.
func failureWithStack(frame string, request int) string {
	return fmt.Sprintf(`{"error":{"type":"Outage","message":"request %d failed","stack":"%s","data":{"request":%[1]d}}}`,
		request, strings.Repeat(fmt.Sprintf(`%-30s\n`, frame), 64))
}

// paysAndShips starts an order with 1 KB of input, passes that to three steps, and leaves the last one open.
func (f durableRun) paysAndShips() durableRun {
	f.start("order", orderOf1KB)
	f = f.next("order")
	for _, name := range []string{"reserve", "charge", "ship"} {
		c := localStep(name)
		if c.Input = []byte(orderOf1KB); name == "charge" {
			c.CompensatedBy = "refund"
		}
		if f.makes(c); name != "ship" {
			f.complete(f.mustPoll(command.Queue(name)), `{}`)
		}
	}
	return f
}

// failsShipping fails the next attempts of ship with the given outputs.
func (f durableRun) failsShipping(outputs ...string) {
	f.t.Helper()
	for _, output := range outputs {
		f.tick(480_000)
		l := f.mustPoll("ship")
		if string(l.Input) != orderOf1KB {
			f.t.Fatalf("got the input %.40q, want that of the first attempt", l.Input)
		}
		f.must(&command.FailTask{Task: l.Task, Lease: l.Lease, Reason: "down", Output: []byte(output)})
	}
}

func failures(frames ...string) (outputs []string) {
	for i, frame := range frames {
		outputs = append(outputs, failureWithStack(frame, i))
	}
	return outputs
}

func TestStalledExecutionIsSmall(t *testing.T) {
	f := newDurableRun(t)
	before := snapshotBytes(f.a)
	f.paysAndShips().failsShipping(failures(slices.Repeat([]string{"carrier.go:7"}, flow.StallingFailures+2)...)...)
	size := snapshotBytes(f.a) - before
	if t.Logf("a stalled execution takes %d bytes of a snapshot", size); size > 10_000 {
		t.Errorf("got %d bytes, want at most 10,000", size)
	}
}

func TestAttemptsKeepTheirOwnErrors(t *testing.T) {
	f := newDurableRun(t).paysAndShips()
	outputs := failures("dial", "dial", "read", "read", "read", "read", "write", "read")
	for i, output := range outputs {
		f.failsShipping(output)
		x, _ := view.Snapshot(f.b).Execution(f.id)
		if got := `{"error":` + string(x.StallError) + `}`; i+1 >= flow.StallingFailures && got != output {
			t.Fatalf("after %d failures: got the stall error %.120s, want %.120s", i+1, got, output)
		}
	}
	if got := stream.ArgumentBytes(f.a, f.id); got > 1024+2*2100 {
		t.Errorf("got %d shared bytes, want one input and two stack traces", got)
	}
	check := func(v view.View) {
		t.Helper()
		var got []string
		for task := range v.Tasks(f.id, 0) {
			if task.Status == types.TaskStatusFailed && string(task.Input) == orderOf1KB {
				got = append(got, string(task.Output))
			}
		}
		if want := outputs[:flow.StallingFailures-1]; !slices.Equal(got, want) {
			t.Errorf("got the failed attempts %.120q, want %.120q", got, want)
		}
		if page, err := v.SearchTasks(view.Query{Text: "dial", Payloads: true, Past: f.past}); err != nil || len(page.Items) != 2 || string(page.Items[1].Output) != outputs[1] {
			t.Errorf("got %d attempts with a word of their stack trace, and the error %v; want 2", len(page.Items), err)
		}
	}
	check(view.Snapshot(f.a))
	f.must(&command.TerminateExecution{Exec: f.id})
	f.archiveAll()
	f.load(f.id)
	check(view.Snapshot(f.b))
}

func TestParkedCallFailsWithItsWholeError(t *testing.T) {
	f := newDurableRun(t)
	f.taskType(`{"name":"ship","retryCount":1}`)
	f = f.paysAndShips()
	outputs := failures("dial", "dial")
	f.failsShipping(outputs...)
	f.resolves("ship", command.ResolveError)
	id, _ := view.Snapshot(f.a).NewestTask(f.id, "ship")
	if task, _ := view.Snapshot(f.a).Task(id); string(task.Output) != outputs[1] {
		t.Errorf("got %.120s, want %.120s", task.Output, outputs[1])
	}
}
