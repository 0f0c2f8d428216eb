package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// functionWith returns the definition of a function. members is empty or ends with a comma.
func functionWith(name string, version int32, members string) string {
	return "{" + members + string(def.FunctionDefinition(name, version)[1:])
}

const (
	maskedCard = `"maskedFields":["card"],`
	oneMinute  = `"timeoutSeconds":60,"timeoutPolicy":"TIME_OUT_WF",`
	oneAtATime = `"rateLimitConfig":{"rateLimitKey":"k","concurrentExecLimit":1},`
)

func editOfFunction(version int32, members string) *command.PutDefinition {
	return &command.PutDefinition{Source: []byte(functionWith("f", version, members)), Overwrite: true}
}

func (w *twin) wantSettings(name, members string, versions ...int32) {
	w.t.Helper()
	for _, version := range versions {
		d, _ := view.Snapshot(w.a).Definition(name, version)
		if want := functionWith(name, version, members); !def.ShapeWorkflow.Same(d.Source, []byte(want)) {
			w.t.Fatalf("got %s, want %s", d.Source, want)
		}
	}
}

func TestNewFunctionVersionKeepsTheSettings(t *testing.T) {
	const settings = maskedCard + oneMinute + oneAtATime + `"failureWorkflow":"alarm","restartable":false,
		"outputSchema":{"name":"o","type":"JSON","data":{"type":"object"}},`
	w := newTwin(t)
	w.define(workflow("alarm", plainStep("page")), functionWith("f", 2, settings))
	for _, version := range []int32{3, 1, 2, 1<<31 - 1} {
		w.must(&command.RegisterFunction{Name: "f", Version: version})
		w.wantSettings("f", settings, version)
	}
	id := w.start("f", `{"card":"4242"}`)
	w.tick(61_000)
	if x := w.execution(id); x.Status != types.TimedOut || strings.Contains(string(x.Input), "4242") {
		t.Errorf("got %s with the input %s, want a timeout and a masked card", x.Status, x.Input)
	}
	w.settle()
	w.mustPoll("page")
}

func TestEditOfOneFunctionVersionReachesAll(t *testing.T) {
	w := newTwin(t)
	w.define(workflow("f", plainStep("json")), functionWith("f", 2, ""), functionWith("f", 3, ""), functionWith("g", 1, ""))
	w.must(editOfFunction(2, maskedCard))
	w.must(editOfFunction(3, oneMinute))
	w.wantSettings("f", maskedCard+oneMinute, 2, 3)
	w.wantSettings("g", "", 1)
	if d, _ := view.Snapshot(w.a).Definition("f", 1); string(d.Source) != workflow("f", plainStep("json")) {
		t.Errorf("the JSON version has changed to %s", d.Source)
	}

	wantRejected(t, w.do(&command.PutDefinition{Source: editOfFunction(4, `"maskedFields":[],`).Source}), command.AlreadyExists, "maskedFields")
	w.define(functionWith("f", 4, ""), functionWith("f", 4, ""))
	if !w.must(editOfFunction(4, "")).Repeated {
		t.Error("an overwrite without settings has changed the function")
	}
	w.must(editOfFunction(4, `"maskedFields":null,`))
	w.must(&command.DeleteDefinition{Name: "f", Version: 4})
	w.must(&command.RegisterFunction{Name: "f", Version: 5})
	w.wantSettings("f", oneMinute, 2, 3, 5)
}

func TestUpgradeSharesOnlyTheMasksOfFunctions(t *testing.T) {
	w := newTwin(t)
	w.begin(apply.BlankState(1), apply.BlankState(1))
	w.must(&command.RaiseVersion{To: command.Version13})
	names := strings.Split("abcdefghij", "") // more than one quantum of work
	for _, name := range names {
		w.define(functionWith(name, 1, maskedCard+oneMinute+oneAtATime))
		w.must(&command.RegisterFunction{Name: name, Version: 2})
		w.wantSettings(name, "", 2)
	}
	policyRig{w}.policy(`"workflows":["f"],"concurrency":5`)
	w.must(&command.RaiseVersion{To: command.Version14})
	w.settle()
	for _, name := range names {
		w.wantSettings(name, maskedCard, 2)
	}
	w.must(&command.RegisterFunction{Name: "f", Version: 3})
	w.wantSettings("f", maskedCard+oneMinute, 3)
}

func TestStartWarnsIfOnlyALowerVersionHasWorkers(t *testing.T) {
	for polled, warns := range map[[2]command.Queue]bool{{"eu:f.v1"}: true, {"eu:f.v1", "f.v2"}: true, {"eu:f.v1", "eu:f.v2"}: false, {"f.v1"}: false} {
		t.Run(fmt.Sprint(polled), func(t *testing.T) {
			w := newTwin(t)
			w.define(functionWith("f", 1, ""), functionWith("f", 2, ""))
			w.apply(&command.Entry{Seen: []command.Queue{"eu:f.v2"}})
			w.tick(state.ActiveFor + 1)
			w.apply(&command.Entry{Seen: polled[:]})
			for range 2 { // the second task waits after the first
				start := &command.StartExecution{Name: "f", Domains: []command.Domain{{Type: "*", Domain: "eu"}}}
				res := w.must(start)
				if got := view.StartWarning(start, res); strings.Contains(got, `"f" version 2`) != warns {
					t.Errorf("got the warning %q; want one: %v", got, warns)
				}
				if why, _ := view.Snapshot(w.a).ExplainExecution(res.Exec); strings.Contains(fmt.Sprint(why), "Workers serve version 1") != warns {
					t.Errorf("got the explanation %+v; want advice: %v", why, warns)
				}
			}
		})
	}
}
