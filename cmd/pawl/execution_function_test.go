package main

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/internal/testwait"
	"github.com/pawlhq/pawl/sdk"
)

// until repeats a command until its output contains a text.
func (d *desk) until(line, text string) {
	d.t.Helper()
	testwait.Until(d.t, "pawl "+line+" prints "+text, func() bool { return strings.Contains(d.want(0, line).out, text) })
}

// untilStatus waits for the status of an execution. It ignores the statuses of its tasks, which the same output lists.
func (d *desk) untilStatus(id, status string) {
	d.t.Helper()
	line := regexp.MustCompile(`(?m)^status +` + status)
	testwait.Until(d.t, id+" is "+status, func() bool { return line.MatchString(d.want(0, "execution get "+id).out) })
}

func TestCommandsForFunctions(t *testing.T) {
	type object = map[string]any
	d := newDesk(t)
	var booked, released atomic.Int32
	book := pawl.NewStep("book", func(context.Context, object) (object, error) { return object{"n": booked.Add(1)}, nil })
	release := pawl.NewStep("release", func(context.Context, object) (object, error) { return object{"n": released.Add(1)}, nil })
	trip := pawl.NewFunction("trip", func(c *pawl.Context, in object) (object, error) {
		if in["bug"] != nil {
			return nil, errors.New("index out of range")
		}
		book.Must(c, in)
		pawl.Compensate(c, release, book.Must(c, in))
		pawl.SetState(c, object{"stage": "booked"})
		if _, err := pawl.WaitFor[object](c, "paid"); err != nil {
			return nil, err
		}
		return pawl.WaitFor[object](c, "rated")
	})
	w := pawl.NewWorker(d.cluster.Client, pawl.WithKeepTime(0))
	w.Add(book, release, trip)
	d.cluster.Work(w)
	d.until("definition list", "trip")

	d.document("execution start trip")
	d.until("execution why $executionId", "The function is suspended")
	d.want(0, "execution why $executionId -o json", "pawl execution signal --ref paid $executionId")
	d.want(0, "__complete execution signal $executionId --ref ''", "paid\n")
	d.want(cli.ExitRefused, "execution signal $executionId --dry-run", "receives signals by name")
	d.want(0, "execution signal $executionId --ref rated --dry-run", `keep the signal until the function waits for "rated"`)
	d.want(0, `execution signal $executionId --ref rated --payload '{"stars":5}'`, `kept until the execution waits for "rated"`)
	d.want(0, "execution get $executionId --messages --tasks", "function    trip 1", "is suspended", `state       {"stage":"booked"}`,
		"signals     1 unread", ` rated {"stars":5}`, "SUSPENDED")
	bars := regexp.MustCompile(`(?s)function +SUSPENDED .*│·*░.*\nbook__2 +COMPLETED .*│ *█.*\npaid +IN_PROGRESS .*│ *░`)
	if got := d.want(0, "execution history $executionId --waterfall").out; !bars.MatchString(got) {
		t.Errorf("got the waterfall\n%s", got)
	}
	d.want(0, "execution signal $executionId --ref paid --dry-run", "end paid (task ")
	d.want(0, "execution signal $executionId --ref paid")
	d.until("execution get $executionId", `output      {"stars":5}`)

	d.want(cli.ExitRefused, "execution rerun $executionId --from nothing", `no task with the reference name "nothing"`)
	d.want(0, "execution rerun $executionId --from book__2")
	d.untilStatus("$executionId", "COMPLETED")
	if booked.Load() != 3 {
		t.Errorf("got %d bookings after the rerun, want 3", booked.Load())
	}

	d.document("execution start trip")
	d.until("execution why $executionId", "The function is suspended")
	d.want(0, "execution cancel $executionId --dry-run", "would be canceled")
	d.want(0, "execution cancel --query 'def = trip AND status = RUNNING' --reason 'too expensive'", "$executionId  canceled")
	d.until("execution get $executionId", "TERMINATED\nreason      too expensive")
	if d.document("execution cancel $executionId"); released.Load() != 1 {
		t.Errorf("got %d compensations, want 1", released.Load())
	}

	d.document(`execution start trip --input '{"bug":1}'`)
	d.until("execution get $executionId", "The function is stalled")
	d.want(0, "execution start release --job --dry-run", "start a job that runs the step release")
	d.want(cli.ExitUsage, "execution start release --job --version 2")
	d.want(0, "execution start release --job --wait", `output      {"n":2}`)
}
