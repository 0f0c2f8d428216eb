package fsm

import "testing"

func TestDomainChangesOnlyItsOwnTriggers(t *testing.T) {
	w := newTwin(t)
	deploy := func(domain, want string, triggers ...Trigger) {
		t.Helper()
		w.must(&RegisterFunction{Name: "f", Version: 1, Protocol: 2, Domain: domain})
		c := declare(1, triggers...)
		c.Domain = domain
		w.must(c)
		w.wantDocuments(want)
	}
	deploy("", "2", cronAt(2))
	deploy("laptop", "2")
	deploy("laptop", "2 webhook:a", cronAt(3), onEvent("webhook:a"))
	deploy("eu", "2 webhook:a")
	deploy("laptop", "2 webhook:b", onEvent("webhook:b"))
	deploy("", "2 webhook:b", cronAt(2), onEvent("webhook:b"))
	deploy("laptop", "2 webhook:b")
}

func TestDomainChangesOnlyItsOwnStepDefaults(t *testing.T) {
	const one, two = `{"name":"a","retryCount":1}`, `{"name":"a","retryCount":2}`
	f := newFunctionRun(t)
	deploy := func(domain, source, want string) {
		t.Helper()
		f.must(&SetStepDefaults{Name: "a", Source: []byte(source), Domain: domain})
		if got := string(f.a.registeredSource(DocumentTaskType, "a")); got != want {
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
		tool := &ToolDeclaration{Enabled: on}
		c := &RegisterFunction{Name: "f", Version: version, Protocol: 2, Domain: domain, Strict: on, Tool: tool,
			Requests: []RequestDeclaration{{Name: "ask", Starts: on, Tool: tool}}}
		w.must(c)
		first, _ := w.a.lookup("f", 1)
		highest, _ := w.a.lookup("f", 0)
		request, _ := w.a.lookup("f.ask", 0)
		got := [4]bool{first.strict, highest.tool != nil, request.tool != nil, w.a.planNamed("f.ask", 0).RequestStarts}
		if _, skipped := w.a.View().RestrictToDomain(c); got != [4]bool{want, want, want, want} || len(skipped) != wantSkipped {
			t.Fatalf("got the settings %v and skipped %q, want %v and %d skipped", got, skipped, want, wantSkipped)
		}
	}
	w.must(&RegisterFunction{Name: "f", Version: 1}) // from a client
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
		w.must(&RegisterFunction{Name: "f", Version: 1, Protocol: 2})
		w.must(&RegisterFunction{Name: "f", Version: 2, Protocol: 2, Domain: "laptop"})
		w.must(declare(1, cronAt(2)))
		w.wantDocuments("2")
		w.define(`{"name":"parent","version":1,"tasks":[{"name":"c","taskReferenceName":"c","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"f"}}]}`)
		w.apply(&Entry{Seen: []Queue{"us:f.v2"}})
		for _, name := range []string{"f", "parent"} {
			w.start(name, `{}`)
			w.mustPoll("f.v1")
			for _, q := range []Queue{"laptop:f.v2", "us:f.v2", "eu:f.v1"} {
				w.must(&StartExecution{Name: name, Domains: []Domain{{"*", q.buildPrefix()}}})
				w.mustPoll(q)
			}
		}
		w.must(&RegisterFunction{Name: "f", Version: 2, Protocol: 2})
		w.run("f.v2")
	}
}
