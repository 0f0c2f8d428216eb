package fsm

import "testing"

const (
	defaultsOfVersion1 = `"inputTemplate":{"currency":"EUR"},`
	defaultsOfVersion2 = `"inputTemplate":{"currency":"USD","region":"eu"},`
)

func (w *twin) wantExecutionInput(id ExecID, want string) {
	w.t.Helper()
	if got := string(w.execution(id).Input); got != want {
		w.t.Errorf("State version %d: got the input %s, want %s", w.a.version, got, want)
	}
}

func TestRerunAndRestartFillInputDefaults(t *testing.T) {
	const original, given, filled = `{"currency":"EUR","n":1}`, `{"n":4}`, `{"currency":"EUR","n":4}`
	rerun := func(input string) func(TaskID) Body {
		return func(id TaskID) Body { return &RerunExecution{Exec: id.Exec, WorkflowInput: []byte(input)} }
	}
	for name, c := range map[string]struct {
		command      func(TaskID) Body
		before, want string
	}{
		"rerun":               {rerun(given), given, filled},
		"rerun with override": {rerun(`{"currency":null}`), `{"currency":null}`, `{"currency":null}`},
		"rerun with {}":       {rerun(`{}`), `{}`, `{}`},
		"rerun without input": {rerun(""), original, original},
		"rerun from a task":   {func(id TaskID) Body { return &RerunExecution{Exec: id.Exec, Task: id, WorkflowInput: []byte(given)} }, given, filled},
		"bulk rerun":          {func(id TaskID) Body { return &Bulk{Verb: BulkRerun, IDs: []ExecID{id.Exec}, Input: []byte(given)} }, given, filled},
		"restart":             {func(id TaskID) Body { return &RestartExecution{Exec: id.Exec} }, original, original},
		"restart with latest": {func(id TaskID) Body { return &RestartExecution{Exec: id.Exec, Latest: true} }, original, `{"currency":"EUR","region":"eu","n":1}`},
	} {
		t.Run(name, func(t *testing.T) {
			for version, want := range map[Version]string{Version17: c.before, Newest: c.want} {
				w := newTwin(t)
				w.a.version, w.b.version = version, version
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
	for version, want := range map[Version]string{Version17: `{"n":4}`, Newest: `{"currency":"USD","region":"eu","n":4}`} {
		f := newFunctionRun(t)
		f.a.version, f.b.version = version, version
		f.must(editOfFunction(2, defaultsOfVersion2))
		f.must(&UpgradeExecution{Exec: f.id})
		f.wantExecutionInput(f.id, `{"n":1}`)
		f.must(&UpgradeExecution{Exec: f.id, Input: []byte(`{"n":4}`)})
		f.wantExecutionInput(f.id, want)
		f.lease = f.mustPoll("f.v2")
		f.advance(AdvanceFunction{Then: ThenContinue, Payload: []byte(`{"n":5}`)})
		f.wantExecutionInput(f.id, `{"n":5}`)
	}
}

func TestRerunValidatesItsInputWithTheDefaults(t *testing.T) {
	const schema = `"inputSchema":{"name":"in","type":"JSON","data":{"required":["n"]}},`
	w := newPolicyRig(t)
	w.define(workflowWith("one", schema+`"inputTemplate":{"n":1},`, plainStep("pay")), workflowWith("two", schema+`"inputTemplate":{"n":2},`, plainStep("pay")))
	c := &Bulk{Verb: BulkRerun, Input: []byte(`{"k":2}`)}
	for _, name := range []string{"one", "two"} {
		c.IDs = append(c.IDs, w.doProven(&StartExecution{Name: name, Input: []byte(`{"k":1}`)}).Exec)
		w.failLease(w.mustPoll("pay"), true)
	}
	wantRejected(t, Result{Rejection: w.doProven(c).Items[1].Rejection}, Conflict, "input defaults")
	w.wantExecutionInput(c.IDs[0], `{"n":1,"k":2}`)
	w.doProven(c.one(c.IDs[1]))
	w.wantExecutionInput(c.IDs[1], `{"n":2,"k":2}`)
}
