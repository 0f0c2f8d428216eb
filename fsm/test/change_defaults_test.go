package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/types"
)

const (
	defaultsOfVersion1 = `"inputTemplate":{"currency":"EUR"},`
	defaultsOfVersion2 = `"inputTemplate":{"currency":"USD","region":"eu"},`
)

func (w *twin) wantExecutionInput(id types.ExecID, want string) {
	w.t.Helper()
	if got := string(w.execution(id).Input); got != want {
		w.t.Errorf("State version %d: got the input %s, want %s", w.a.Version, got, want)
	}
}

func TestRerunAndRestartFillInputDefaults(t *testing.T) {
	const original, given, filled = `{"currency":"EUR","n":1}`, `{"n":4}`, `{"currency":"EUR","n":4}`
	rerun := func(input string) func(types.TaskID) command.Body {
		return func(id types.TaskID) command.Body {
			return &command.RerunExecution{Exec: id.Exec, WorkflowInput: []byte(input)}
		}
	}
	for name, c := range map[string]struct {
		command      func(types.TaskID) command.Body
		before, want string
	}{
		"rerun":               {rerun(given), given, filled},
		"rerun with override": {rerun(`{"currency":null}`), `{"currency":null}`, `{"currency":null}`},
		"rerun with {}":       {rerun(`{}`), `{}`, `{}`},
		"rerun without input": {rerun(""), original, original},
		"rerun from a task": {func(id types.TaskID) command.Body {
			return &command.RerunExecution{Exec: id.Exec, Task: id, WorkflowInput: []byte(given)}
		}, given, filled},
		"bulk rerun": {func(id types.TaskID) command.Body {
			return &command.Bulk{Verb: command.BulkRerun, IDs: []types.ExecID{id.Exec}, Input: []byte(given)}
		}, given, filled},
		"restart":             {func(id types.TaskID) command.Body { return &command.RestartExecution{Exec: id.Exec} }, original, original},
		"restart with latest": {func(id types.TaskID) command.Body { return &command.RestartExecution{Exec: id.Exec, Latest: true} }, original, `{"currency":"EUR","region":"eu","n":1}`},
	} {
		t.Run(name, func(t *testing.T) {
			for version, want := range map[command.Version]string{command.Version17: c.before, command.Newest: c.want} {
				w := newTwin(t)
				w.a.Version, w.b.Version = version, version
				w.define(workflowWith("w", defaultsOfVersion1, plainStep("pay")))
				id, l := w.start("w", `{"n":1}`), w.mustPoll("pay")
				w.failLease(l, true)
				w.define(workflowWith("w", `"version":2,`+defaultsOfVersion2, plainStep("pay")))
				w.must(c.command(l.Task))
				w.wantExecutionInput(id, want)
			}
		})
	}
}

func TestOpenFunctionGetsDefaultsOnlyWithAnOperatorsInput(t *testing.T) {
	for version, want := range map[command.Version]string{command.Version17: `{"n":4}`, command.Newest: `{"currency":"USD","region":"eu","n":4}`} {
		f := newFunctionRun(t)
		f.a.Version, f.b.Version = version, version
		f.must(editOfFunction(2, defaultsOfVersion2))
		f.must(&command.UpgradeExecution{Exec: f.id})
		f.wantExecutionInput(f.id, `{"n":1}`)
		f.must(&command.UpgradeExecution{Exec: f.id, Input: []byte(`{"n":4}`)})
		f.wantExecutionInput(f.id, want)
		f.lease = f.mustPoll("f.v2")
		f.advance(command.AdvanceFunction{Then: command.ThenContinue, Payload: []byte(`{"n":5}`)})
		f.wantExecutionInput(f.id, `{"n":5}`)
	}
}

func TestRerunValidatesItsInputWithTheDefaults(t *testing.T) {
	const schema = `"inputSchema":{"name":"in","type":"JSON","data":{"required":["n"]}},`
	w := newPolicyRig(t)
	w.define(workflowWith("one", schema+`"inputTemplate":{"n":1,"m":1},`, plainStep("pay")), workflowWith("two", schema+`"inputTemplate":{"n":2},`, plainStep("pay")))
	c := &command.Bulk{Verb: command.BulkRerun, Input: []byte(`{"n":3}`)}
	for _, name := range []string{"one", "two"} {
		c.IDs = append(c.IDs, w.doProven(&command.StartExecution{Name: name, Input: []byte(`{"k":1}`)}).Exec)
		w.failLease(w.mustPoll("pay"), true)
	}
	w.doProven(c) // different defaults do not need separate requests
	for i, want := range []string{`{"n":3,"m":1}`, `{"n":3}`} {
		w.wantExecutionInput(c.IDs[i], want)
		w.failLease(w.mustPoll("pay"), true)
	}
	w.doProven(&command.RerunExecution{Exec: c.IDs[1], WorkflowInput: []byte(`{"k":2}`)})
	w.wantExecutionInput(c.IDs[1], `{"n":2,"k":2}`)
}

func TestRerunThatOnlyAddsDefaultsKeepsSignals(t *testing.T) {
	w := newTwin(t)
	w.a.Version, w.b.Version = command.Version17, command.Version17
	w.define(workflowWith("w", defaultsOfVersion1, plainStep("a"), approvalStep))
	rerun := &command.RerunExecution{Exec: w.start("w", `{"n":1}`), WorkflowInput: []byte(`{"n":2}`)}
	w.failLease(w.mustPoll("a"), true)
	w.must(rerun) // stores the input without defaults
	w.a.Version, w.b.Version = command.Newest, command.Newest
	w.must(&command.Signal{Exec: rerun.Exec, Ref: "ok"})
	w.failLease(w.mustPoll("a"), true)
	w.must(rerun)
	w.complete(w.mustPoll("a"), `{}`)
	if got := w.execution(rerun.Exec).Status; got != types.Completed {
		t.Errorf("got the status %s, want the kept signal to complete the execution", got)
	}
}

func TestRerunFromASkippedStepEvaluatesItsInput(t *testing.T) {
	for _, c := range []struct {
		version           command.Version
		skip, rerun, want string
	}{{command.Version17, "", "", `{}`}, {command.Newest, "", "", `{"n":1}`}, {command.Newest, `{"n":2}`, "", `{"n":2}`}, {command.Newest, "", `{}`, `{}`}} {
		w := newTwin(t)
		w.a.Version, w.b.Version = c.version, c.version
		w.define(workflow("w", plainStep("a"), stepWith("b", `"inputParameters":{"n":"${workflow.input.n}"}`)))
		skipped := w.must(&command.SkipTask{Exec: w.start("w", `{"n":1}`), Ref: "b", Input: []byte(c.skip)}).Task
		w.complete(w.mustPoll("a"), `{}`)
		w.must(&command.RerunExecution{Exec: skipped.Exec, Task: skipped, TaskInput: []byte(c.rerun)})
		wantWorkerInput(t, w.mustPoll("b").Input, c.want)
	}
}
