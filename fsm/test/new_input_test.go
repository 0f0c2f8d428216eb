package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/view"
)

// These are arguments of wantOrigins, for a function whose declaration has changed from "a" to "b".
const (
	olderInputOrigins = `"b","a"`
	newInputOrigins   = `"b","a"],"current":["b"`
)

// newCallerRig defines the workflows "calls" and "starts", which run the function f.
func newCallerRig(t *testing.T, version command.Version) buildRig {
	w := newBuildRig(t)
	w.a.Version, w.b.Version = version, version
	w.declareInput(`"a"`)
	w.taskType(`{"name":"child","retryCount":1,"retryDelaySeconds":60}`)
	w.define(`{"name":"calls","tasks":[{"name":"child","taskReferenceName":"child","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"f"}}]}`)
	w.define(`{"name":"starts","tasks":[{"name":"start","taskReferenceName":"start","type":"START_WORKFLOW","inputParameters":{"startWorkflow":{"name":"f"}}}]}`)
	return w
}

// declareInput starts a worker after all others have stopped.
func (w buildRig) declareInput(fields string) {
	w.startWorker(fields, w.a.Since(command.NewInputsAreMarked))
}

func (w buildRig) startWorker(fields string, alone bool) {
	w.tick(1)
	w.must(&command.RegisterFunction{Name: "f", Version: 1, Protocol: 2, InputFields: fields, Alone: alone})
}

// connect records a worker of f if its node would.
func (w buildRig) connect(worker string) {
	p := command.Program{Functions: []string{"f.v1"}, Worker: worker}
	if view.Of(w.a).ProgramStatus(&p, w.now).Due {
		w.must(&command.RecordProgram{Program: p, Connects: true})
	}
}

func (w buildRig) callFrom(workflow string) protocol2Run {
	w.start(workflow, `{}`)
	return w.leaseFrom("f.v1")
}

func TestInputOfACallAfterTheDeploymentIsNew(t *testing.T) {
	for _, workflow := range []string{"calls", "starts"} {
		w := newCallerRig(t, command.Newest)
		w.declareInput(`"b"`)
		w.connect("new")
		w.connect("new")
		f := w.callFrom(workflow)
		wantOrigins(f, newInputOrigins)
		f.then(command.ThenContinue)
		wantOrigins(w.leaseFrom("f.v1"), olderInputOrigins)
	}
}

func TestNewInputKeepsItsDeclarationAfterARollbackAndARestart(t *testing.T) {
	w := newCallerRig(t, command.Newest)
	w.declareInput(`"b"`)
	f := w.callFrom("starts")
	w.declareInput(`"a"`)
	w.must(&command.TerminateExecution{Exec: f.id})
	w.must(&command.RestartExecution{Exec: f.id})
	wantOrigins(w.leaseFrom("f.v1"), newInputOrigins)
}

func TestNoInputIsNewWhileWorkersWithOtherCodeMayRun(t *testing.T) {
	for name, c := range map[string]struct {
		version command.Version
		deploy  func(w buildRig)
	}{
		"a rolling restart": {command.Newest, func(w buildRig) { w.startWorker(`"b"`, false) }},
		"an old worker that restarts": {command.Newest, func(w buildRig) {
			w.declareInput(`"b"`)
			w.declareInput(`"a"`)
			w.declareInput(`"b"`)
		}},
		"an old worker that reconnects": {command.Newest, func(w buildRig) {
			w.declareInput(`"b"`)
			w.connect("new")
			w.connect("old")
		}},
		"an upgrade of the cluster": {command.Version19, func(w buildRig) {
			w.declareInput(`"b"`)
			w.must(&command.RaiseVersion{To: command.Version20})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newCallerRig(t, c.version)
			c.deploy(w)
			w.tick(build.MaxOverlap - 1)
			wantOrigins(w.callFrom("calls"), olderInputOrigins)
			w.tick(1)
			wantOrigins(w.callFrom("calls"), newInputOrigins)
		})
	}
}

func TestLaterDeploymentDoesNotEndAnOverlapEarly(t *testing.T) {
	w := newCallerRig(t, command.Newest)
	w.startWorker(`"b"`, false)
	w.declareInput(`"c"`)
	wantOrigins(w.callFrom("calls"), `"c","b","a"`)
}

func TestAcceptedInputIsNoLongerNew(t *testing.T) {
	w := newCallerRig(t, command.Newest)
	w.declareInput(`"b"`)
	f := w.callFrom("calls")
	f.record(remoteCall("pay"))
	w.must(&command.ReturnLease{Task: f.lease.Task, Lease: f.lease.Lease})
	wantOrigins(w.leaseFrom("f.v1"), olderInputOrigins)
}

func TestInputOfAForwardOnlyFunctionIsNeverNew(t *testing.T) {
	w := newCallerRig(t, command.Newest)
	c := registerDurable("f")
	c.InputFields = `"b"`
	w.must(c)
	wantOrigins(w.callFrom("calls"), olderInputOrigins)
}

func TestRetriedChildKeepsTheAgeOfItsInput(t *testing.T) {
	for _, version := range []command.Version{command.Version19, command.Version20} {
		w := newCallerRig(t, version)
		w.callFrom("calls").then(command.ThenFail)
		w.declareInput(`"b"`)
		if version == command.Version19 {
			wantOrigins(w.callFrom("starts"), olderInputOrigins)
			w.must(&command.RaiseVersion{To: command.Version20})
		}
		w.tick(60_000)
		wantOrigins(w.leaseFrom("f.v1"), olderInputOrigins)
	}
}
