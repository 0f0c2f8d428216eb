package fsm_test

import (
	"fmt"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/view"
)

// orderWorker describes the reports of an SDK.
type orderWorker struct {
	protocol  uint32
	rules     command.FunctionRules
	codeOrder bool
}

var (
	sdk03Worker     = orderWorker{}
	sdk04Worker     = orderWorker{protocol: 2}
	arrivalWorker   = orderWorker{protocol: 2, rules: command.Rules04}
	codeOrderWorker = orderWorker{protocol: 2, rules: command.Rules04, codeOrder: true}
)

func (w orderWorker) report(f protocol2Run, then command.Then, calls ...command.Call) {
	f.t.Helper()
	for i := range calls {
		calls[i].Branch.Known = w.rules != command.RulesUnspecified
	}
	e, _ := f.a.Find(f.id)
	f.advance(command.AdvanceFunction{Protocol: w.protocol, Known: e.Function.Entries, Rules: w.rules, CodeOrder: w.codeOrder, Calls: calls, Then: then})
}

// begin records a first call.
func (w orderWorker) begin(f protocol2Run) {
	f.t.Helper()
	w.report(f, command.ThenRun, callNamed(def.CallValue, "now"))
}

// race sends "go" and then "stop", and waits for them in the opposite order. It describes the results.
func (w orderWorker) race(f protocol2Run) string {
	f.t.Helper()
	f.signal("go", `{}`)
	f.signal("stop", `{}`)
	w.report(f, command.ThenRun, signalWait("stop"), signalWait("go"))
	stop, proceed, winner := f.recorded("stop"), f.recorded("go"), "stop"
	if proceed.Entry < stop.Entry {
		winner = "go"
	}
	return fmt.Sprintf("%s wins, arrival=%d, overtaken=%t", winner, stop.Arrival, stop.Overtaken)
}

const (
	inCodeOrder    = "stop wins, arrival=0, overtaken=false"
	inArrivalOrder = "go wins, arrival=2, overtaken=true"
)

func TestExecutionKeepsTheMessageOrderOfItsFirstReport(t *testing.T) {
	for name, test := range map[string]struct {
		first, next orderWorker
		want        string
	}{
		"0.3.0":             {sdk03Worker, sdk03Worker, inCodeOrder},
		"0.4.0":             {sdk04Worker, sdk04Worker, inCodeOrder},
		"default":           {arrivalWorker, arrivalWorker, inArrivalOrder},
		"option":            {codeOrderWorker, codeOrderWorker, inCodeOrder},
		"option is added":   {arrivalWorker, codeOrderWorker, inArrivalOrder},
		"option is removed": {codeOrderWorker, arrivalWorker, inCodeOrder},
		"SDK is upgraded":   {sdk04Worker, arrivalWorker, inCodeOrder},
		"SDK is downgraded": {arrivalWorker, sdk04Worker, "stop wins, arrival=2, overtaken=false"},
	} {
		for _, continues := range []bool{false, true} {
			f := newProtocol2Run(t)
			if test.first.begin(f); continues {
				test.first.report(f, command.ThenContinue)
				f.lease = f.mustPoll("f.v1")
			}
			if got := test.next.race(f); got != test.want {
				t.Errorf("%s, continues=%t: got %q, want %q", name, continues, got, test.want)
			}
		}
	}
}

func TestOlderWorkerDoesNotChangeTheMessageOrderOfAnExecution(t *testing.T) {
	f := newProtocol2Run(t)
	arrivalWorker.begin(f)
	sdk04Worker.report(f, command.ThenRun, callNamed(def.CallValue, "uuid"))
	if got := arrivalWorker.race(f); got != inArrivalOrder {
		t.Errorf("got %q, want %q", got, inArrivalOrder)
	}
}

func TestRestartAdoptsTheMessageOrderOfTheCode(t *testing.T) {
	f := newProtocol2Run(t)
	arrivalWorker.begin(f)
	arrivalWorker.report(f, command.ThenFail)
	f.must(&command.RestartExecution{Exec: f.id})
	f.lease = f.mustPoll("f.v1")
	if got := codeOrderWorker.race(f); got != inCodeOrder {
		t.Errorf("got %q, want %q", got, inCodeOrder)
	}
}

func TestOpenExecutionKeepsItsMessageOrderAcrossTheUpgrade(t *testing.T) {
	for name, test := range map[string]struct {
		version     command.Version
		first, next orderWorker
		want        string
	}{
		"server and SDK of 0.4.0":          {command.Version17, sdk04Worker, sdk04Worker, inCodeOrder},
		"both are upgraded":                {command.Version17, sdk04Worker, arrivalWorker, inCodeOrder},
		"SDK of 0.4.0 on the server 0.5.0": {command.Version18, sdk04Worker, codeOrderWorker, inCodeOrder},
		"server and SDK of 0.5.0":          {command.Version18, arrivalWorker, arrivalWorker, inArrivalOrder},
		"option is added":                  {command.Version18, arrivalWorker, codeOrderWorker, inArrivalOrder},
	} {
		w := newTwin(t)
		w.a.Version, w.b.Version, w.restoreEvery = test.version, test.version, 1
		w.must(&command.RegisterFunction{Name: "f", Version: 1, Protocol: 2})
		f := protocol2Run{w.startFunction("f")}
		test.first.begin(f)
		wantRejected(t, f.tryReport(command.AdvanceFunction{CodeOrder: true}), command.Conflict, "until all nodes are upgraded")
		w.a.Version, w.b.Version = command.Version19, command.Version19
		if got := test.next.race(f); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func TestDroppedWaitStaysOvertaken(t *testing.T) {
	f := newProtocol2Run(t)
	arrivalWorker.race(f)
	f.report(command.AdvanceFunction{Rules: command.Rules04, Drops: []string{"stop"}})
	if c := f.recorded("stop"); !c.Overtaken || c.Entry != 0 {
		t.Errorf("got %+v, want an overtaken record without an entry", c)
	}
}

func TestReadReportsTheCodeOrderBeforeAnyMessageArrives(t *testing.T) {
	for worker, want := range map[orderWorker]bool{sdk03Worker: true, sdk04Worker: true, codeOrderWorker: true, arrivalWorker: false} {
		f := newProtocol2Run(t)
		before, _ := view.Snapshot(f.a).Calls(view.CallQuery{Exec: f.id})
		worker.begin(f)
		if page, _ := view.Snapshot(f.a).Calls(view.CallQuery{Exec: f.id}); before.CodeOrder || page.CodeOrder != want {
			t.Errorf("%+v: got %t before the first report and %t after it, want false and %t", worker, before.CodeOrder, page.CodeOrder, want)
		}
	}
}
