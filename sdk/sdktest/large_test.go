package sdktest_test

import (
	"context"
	"strings"
	"testing"

	pawl "github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

func TestPayloadOfTenMiBGoesToAWorkerAndBack(t *testing.T) {
	c := sdktest.Start(t, 3, `{"name":"large","version":1,"schemaVersion":2,"tasks":[
		{"name":"shout","taskReferenceName":"shout","type":"SIMPLE","inputParameters":{"p":"${workflow.input.p}"}}]}`)
	w := pawl.NewWorker(c.Client)
	pawl.Handle(w, "shout", func(_ context.Context, task *pawl.Task[map[string]string]) (values, error) {
		return values{"p": strings.ToUpper(task.Input["p"])}, nil
	})
	c.Work(w)
	text := strings.Repeat("x", 10<<20-len(`{"p":""}`))
	e, err := pawl.Definition[values, map[string]string]{Name: "large"}.Start(t.Context(), c.Client, values{"p": text})
	if err != nil {
		t.Fatal(err)
	}
	if out, err := e.Wait(t.Context()); err != nil || out["p"] != strings.ToUpper(text) {
		t.Errorf("got %d letters and %v, want %d", len(out["p"]), err, len(text))
	}
}
