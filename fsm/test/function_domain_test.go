package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
)

func (w *twin) deployTriggers(domain, want string, triggers ...command.Trigger) {
	w.t.Helper()
	w.must(&command.RegisterFunction{Name: "f", Version: 1, Protocol: 2, Domain: domain})
	c := declare(1, triggers...)
	c.Domain = domain
	w.must(c)
	w.wantDocuments(want)
}

func TestDomainChangesOnlyItsOwnTriggers(t *testing.T) {
	w := newTwin(t)
	w.a.Version, w.b.Version = command.Version18, command.Version18
	w.deployTriggers("", "2", cronAt(2))
	w.deployTriggers("laptop", "2")
	w.deployTriggers("laptop", "2 webhook:a", cronAt(3), onEvent("webhook:a"))
	w.deployTriggers("eu", "2 webhook:a")
	w.deployTriggers("laptop", "2 webhook:b", onEvent("webhook:b"))
	w.deployTriggers("", "2 webhook:b", cronAt(2), onEvent("webhook:b"))
	w.deployTriggers("laptop", "2 webhook:b")
}

func TestDomainAddsNoTriggerToTheFunctionOfOthers(t *testing.T) {
	w := newTwin(t)
	w.deployTriggers("laptop", "webhook:a", onEvent("webhook:a"))
	w.deployTriggers("eu", "webhook:a", cronAt(3))
	w.deployTriggers("", "2", cronAt(2))
	w.deployTriggers("laptop", "2", cronAt(2), onEvent("webhook:a"))
}

func TestDomainRemovesATriggerThatItAddedBeforeTheUpgrade(t *testing.T) {
	w := newTwin(t)
	w.a.Version, w.b.Version = command.Version18, command.Version18
	w.deployTriggers("", "2", cronAt(2))
	w.deployTriggers("laptop", "2 webhook:a", onEvent("webhook:a"))
	w.a.Version, w.b.Version = command.Version19, command.Version19
	w.deployTriggers("laptop", "2 webhook:a", onEvent("webhook:b"))
	w.deployTriggers("laptop", "2")
}

func TestOnlyDomainTakesOverTheDeclarationsOfAnOlderSDK(t *testing.T) {
	const old, next = `{"name":"a","retryCount":3}`, `{"name":"a","retryCount":0}`
	for other, takesOver := range map[string]bool{"eu:": true, "": false, "us:": false} {
		w := newTwin(t)
		w.deployTriggers("", "2", cronAt(2))
		w.must(&command.SetStepDefaults{Name: "a", Source: []byte(old)})
		w.deployTriggers("eu", "2") // It has not served the function yet.
		w.apply(&command.Entry{Seen: []command.Queue{"eu:f.v1", "eu:a", command.Queue(other + "f.v1"), command.Queue(other + "a")}})
		w.deployTriggers("laptop", "2")
		w.deployTriggers("eu", map[bool]string{true: "", false: "2"}[takesOver])
		w.must(&command.SetStepDefaults{Name: "a", Source: []byte(next), Domain: "eu"})
		if got := string(verify.RegisteredSource(w.a, state.DocumentTaskType, "a")); (got == next) != takesOver {
			t.Errorf("with workers of %q, got the options %s", other, got)
		}
	}
}

func TestDomainChangesOnlyItsOwnStepDefaults(t *testing.T) {
	const one, two = `{"name":"a","retryCount":1}`, `{"name":"a","retryCount":2}`
	f := newFunctionRun(t)
	deploy := func(domain, source, want string) {
		t.Helper()
		f.must(&command.SetStepDefaults{Name: "a", Source: []byte(source), Domain: domain})
		if got := string(verify.RegisteredSource(f.a, state.DocumentTaskType, "a")); got != want {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
	deploy("laptop", one, one)
	deploy("laptop", two, two)
	deploy("eu", one, two)
	deploy("", two, two)
	deploy("laptop", "", two)
	deploy("", "", "")
	f.call(localStep("a"))
	deploy("laptop", one, "")
}

func TestDomainChangesOnlyItsOwnFunctionSettings(t *testing.T) {
	w := newTwin(t)
	deploy := func(domain string, version int32, on, want bool, wantSkipped int) {
		t.Helper()
		tool := &command.ToolDeclaration{Enabled: on}
		c := &command.RegisterFunction{Name: "f", Version: version, Protocol: 2, Domain: domain, Strict: on, Tool: tool,
			Requests: []command.RequestDeclaration{{Name: "ask", Starts: on, Tool: tool}}}
		w.must(c)
		first, _ := build.LookupDefinition(w.a, "f", 1)
		highest, _ := build.LookupDefinition(w.a, "f", 0)
		request, _ := build.LookupDefinition(w.a, "f.ask", 0)
		got := [4]bool{first.Strict, highest.Tool != nil, request.Tool != nil, render.PlanNamed(w.a, "f.ask", 0).RequestStarts}
		if _, skipped := view.Snapshot(w.a).RestrictToDomain(c); got != [4]bool{want, want, want, want} || len(skipped) != wantSkipped {
			t.Fatalf("got the settings %v and skipped %q, want %v and %d skipped", got, skipped, want, wantSkipped)
		}
	}
	w.must(&command.RegisterFunction{Name: "f", Version: 1}) // from a client
	deploy("laptop", 1, true, true, 0)
	deploy("laptop", 1, false, false, 0)
	deploy("eu", 1, true, false, 3)
	deploy("", 1, true, true, 0)
	deploy("laptop", 1, false, true, 3)
	deploy("laptop", 2, false, true, 2)
}

func TestVersionOfADomainReceivesOnlyItsStarts(t *testing.T) {
	for _, withBuilds := range []bool{false, true} {
		w := newBuildRig(t)
		if withBuilds {
			w.deploy("hr/1", "g.v1")
		}
		w.must(&command.RegisterFunction{Name: "f", Version: 1, Protocol: 2})
		w.must(&command.RegisterFunction{Name: "f", Version: 2, Protocol: 2, Domain: "laptop"})
		w.must(declare(1, cronAt(2)))
		w.wantDocuments("2")
		w.define(`{"name":"parent","version":1,"tasks":[{"name":"c","taskReferenceName":"c","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"f"}}]}`)
		w.apply(&command.Entry{Seen: []command.Queue{"us:f.v2"}})
		for _, name := range []string{"f", "parent"} {
			w.start(name, `{}`)
			w.mustPoll("f.v1")
			for _, q := range []command.Queue{"laptop:f.v2", "us:f.v2", "eu:f.v1"} {
				w.must(&command.StartExecution{Name: name, Domains: []command.Domain{{Type: "*", Domain: q.BuildPrefix()}}})
				w.mustPoll(q)
			}
		}
		w.must(&command.RegisterFunction{Name: "f", Version: 2, Protocol: 2})
		w.run("f.v2")
	}
}
