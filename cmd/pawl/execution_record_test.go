package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/sdk"
)

const recordedWorkflow = `{"name":"review","version":1,"schemaVersion":2,"maskedFields":["card"],
"outputParameters":{"last":"${rate.output.n}","child":"${child.output.n}","id":"${workflow.input.id}"},"tasks":[
{"name":"loop","taskReferenceName":"loop","type":"DO_WHILE","loopCondition":"$.loop.iteration < 2","loopOver":[{"name":"count","taskReferenceName":"rate"}]},
{"name":"broken","taskReferenceName":"broken","optional":true},
{"name":"child","taskReferenceName":"child","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"counted"}}]}`

func TestRecordingsAndRerunsWithAResult(t *testing.T) {
	type object = map[string]any
	d := newDesk(t)
	save := func(name, text string) {
		d.vars[name] = filepath.Join(t.TempDir(), name+".json")
		if err := os.WriteFile(d.vars[name], []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var runs atomic.Int32
	count := pawl.NewStep("count", func(context.Context, object) (object, error) { return object{"n": runs.Add(1)}, nil })
	broken := pawl.NewStep("broken", func(context.Context, object) (object, error) { return nil, pawl.Terminal(errors.New("down")) })
	w := pawl.NewWorker(d.cluster.Client)
	w.Add(count, broken, pawl.NewFunction("counted", func(c *pawl.Context, _ object) (object, error) { return count.Call(c, object{}) }))
	d.cluster.Work(w)
	d.until("definition list", "counted")
	save("flow", recordedWorkflow)
	d.want(0, "definition apply $flow")
	d.document(`execution start review --input '{"id":7,"card":"4242"}'`)
	d.until("execution get $executionId", `"child":3`)

	const test = "definition test $flow --recording $run"
	save("run", d.want(0, "execution record $executionId", `"card":"***"`).out)
	d.want(cli.ExitFailed, test, "record it with --children")
	save("run", d.want(0, "execution record $executionId --children").out)
	d.want(0, test, "match the recording", "masked values, such as input.card")
	save("mocks", `{"rate":[{"n":8},{"n":9}]}`)
	d.want(0, test+` --mocks $mocks --input '{"id":1}'`, `{"last":9,"child":3,"id":1}`, "The output differs")
	d.want(cli.ExitRefused, "execution rerun $executionId --from broken --result {}", "of a function")
	d.want(cli.ExitNotFound, "execution record 00000000-0000-8000-8000-000000000000")

	d.document("execution start counted")
	d.until("execution get $executionId", `output      {"n":4}`)
	for text, want := range map[string]string{
		d.want(0, "execution record $executionId").out: "recording of a function", recordedWorkflow: "not a recording",
		`{"format":"pawl.recording","calls":{},"formatVersion":3}`: "upgrade Pawl", `{"format":"pawl.recording"`: "not a valid recording",
	} {
		save("run", text)
		d.want(cli.ExitUsage, test, want)
	}
	const rerun = `execution rerun $executionId --result '{"n":0}'`
	d.want(cli.ExitUsage, rerun, "requires --from")
	d.want(cli.ExitRefused, rerun+" --from count --task-input {}", "cannot be combined")
	d.want(0, rerun+" --from count --dry-run", "would be rerun")
	d.want(0, rerun+" --from count")
	d.until("execution get $executionId", `output      {"n":0}`)
	if d.want(0, "execution trace $executionId", "rerun-with-result"); runs.Load() != 4 {
		t.Errorf("the step has run %d times, want 4", runs.Load())
	}
}
