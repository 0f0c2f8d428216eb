package fsm_test

import (
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
)

func TestPolicyKeyIsNotScannedForEachTask(t *testing.T) {
	const members = 200
	for _, key := range []string{"${workflow.input.tenant}", "${workflow.input.tenant}/${input.region}"} {
		w := newTwin(t)
		w.restoreEvery = 1 << 40
		w.must(&command.PutPolicy{Source: []byte(`{"policy":"p","taskTypes":["a"],"concurrency":1,"key":"` + key + `"}`)})
		w.define(workflow("fan", `{"name":"f","taskReferenceName":"f","type":"FORK_JOIN_DYNAMIC","inputParameters":{"forkTaskName":"a","forkTaskInputs":"${workflow.input.i}"}}`,
			`{"name":"j","taskReferenceName":"j","type":"JOIN"}`))
		w.blind = true // Verify evaluates the keys too
		for _, tenant := range []string{"x", "y"} {
			w.start("fan", `{"i":[`+strings.Repeat(`,{"region":"europe-north-1"}`, members)[1:]+`],"tenant":"`+tenant+`"}`)
		}
		if got := w.a.KeyLookups.Scans; got != 2 {
			t.Errorf("%s: got %d scans of the input, want one for each execution", key, got)
		}
		w.blind = false
		if a, b := w.mustPoll("a"), w.mustPoll("a"); a.Task.Exec == b.Task.Exec {
			t.Errorf("%s: one tenant got both leases", key)
		}
		w.wantEmptyQueue("a")
	}
}
