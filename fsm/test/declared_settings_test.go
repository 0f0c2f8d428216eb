package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// declaring returns a worker's registration of the forward-only function f.
func declaring(version int32, x command.FunctionSettings) *command.RegisterFunction {
	return &command.RegisterFunction{Name: "f", Version: version, Protocol: 2, Strict: true, ForwardOnly: true, Settings: &x}
}

func buildDeclaring(name string, x command.FunctionSettings) *command.RegisterBuild {
	return &command.RegisterBuild{Build: name, Functions: []command.BuildFunction{{RegisterFunction: *declaring(1, x)}}}
}

// numberedSettings returns settings in which every value depends on n.
func numberedSettings(n int64) command.FunctionSettings {
	return command.FunctionSettings{TimeLimitSeconds: n, Description: fmt.Sprint("d", n), MaskedFields: []string{fmt.Sprint("m", n)}, InputSchema: fmt.Sprintf(`{"title":"%d"}`, n)}
}

// wantDeclared compares the time limit, the description and the masked fields of a version of f.
func (w *twin) wantDeclared(version int32, want string) {
	w.t.Helper()
	d, _ := view.Snapshot(w.a).Definition("f", version)
	p, _ := def.Compile(d.Source)
	if got := fmt.Sprint(p.TimeoutSeconds, " ", def.DescriptionOf(d.Source), " ", def.ListedMasks(d.Source)); got != want || !p.HasTimeLimit(p.TimeoutSeconds) {
		w.t.Fatalf("got %q from %s, want %q", got, d.Source, want)
	}
}

// wantCheckedBy checks that a start of f uses the schema of numberedSettings(n), or none if n is 0.
func (w *twin) wantCheckedBy(c command.StartExecution, n int64) {
	w.t.Helper()
	c.Name = "f"
	if check, needed := view.Snapshot(w.a).SchemaCheckOf(&c); needed != (n != 0) || needed && string(check.Schema.Data) != numberedSettings(n).InputSchema {
		w.t.Fatalf("got the check %+v, want schema %d", check.Schema, n)
	}
}

func TestDeclaredSettingsFollowDeployments(t *testing.T) {
	w := newTwin(t)
	w.restoreEvery = 1
	w.must(declaring(1, command.FunctionSettings{TimeLimitSeconds: 60, MaskedFields: []string{"card"}}))
	id := w.start("f", `{"card":"4242"}`)
	w.must(declaring(1, numberedSettings(2)))
	w.wantDeclared(1, "2 d2 [m2]")
	w.wantCheckedBy(command.StartExecution{}, 2)
	w.must(declaring(1, command.FunctionSettings{}))
	w.wantSettings("f", "", 1)
	w.wantCheckedBy(command.StartExecution{}, 0)
	w.tick(61_000)
	if x := w.execution(id); x.Status != types.TimedOut || strings.Contains(string(x.Input), "4242") {
		t.Errorf("got %s with the input %s, want the settings from the time of the start", x.Status, x.Input)
	}

	w.must(declaring(1, numberedSettings(3)))
	w.must(&command.RegisterFunction{Name: "f", Version: 1, Protocol: 2}) // a rollback to classic code
	w.wantDeclared(1, "0  [m3]")
	w.wantCheckedBy(command.StartExecution{}, 0)
}

func TestDeclaredSettingsBelongToOneVersionExceptMasks(t *testing.T) {
	w := newTwin(t)
	w.must(declaring(1, numberedSettings(1)))
	w.must(declaring(2, command.FunctionSettings{MaskedFields: []string{"m2"}}))
	w.wantDeclared(1, "1 d1 [m1 m2]")
	w.wantDeclared(2, "0  [m1 m2]")
	first, _ := view.Snapshot(w.a).Definition("f", 1)
	second, _ := view.Snapshot(w.a).Definition("f", 2)
	if got := def.VersionDifferences(def.WithDeclaredSchema(first.Source, first.DeclaredSchema), second.Source); len(got) > 0 {
		t.Errorf("got the differences %q, want none", got)
	}
	w.must(editOfFunction(1, oneMinute))
	w.wantDeclared(2, "60  [m1 m2]")
}

func TestDeclaredSettingsKeepTheEditsOfOperators(t *testing.T) {
	for _, operatorFirst := range []bool{true, false} {
		w := newTwin(t)
		if !operatorFirst {
			w.must(declaring(1, numberedSettings(1)))
		}
		w.must(editOfFunction(1, oneMinute+`"description":"edited","maskedFields":["m1"],`))
		w.must(declaring(1, numberedSettings(1)))
		w.must(declaring(2, numberedSettings(1)))
		w.must(declaring(2, command.FunctionSettings{}))
		w.must(declaring(1, numberedSettings(2)))
		w.wantDeclared(1, "60 edited [m1 m2]")
		w.wantDeclared(2, "60  [m1 m2]")
		w.must(editOfFunction(1, `"maskedFields":null,"enforceSchema":false,`))
		w.wantDeclared(1, "60 edited [m2]")
		w.wantCheckedBy(command.StartExecution{Version: 1}, 0)
	}
}

func TestDeclaredSettingsOfClientsAndOtherDomainsOnlyAddMasks(t *testing.T) {
	for name, change := range map[string]func(*command.RegisterFunction){
		"client":              func(c *command.RegisterFunction) { c.Protocol = 0 },
		"client of a request": func(c *command.RegisterFunction) { c.Requests = []command.RequestDeclaration{{Name: "r"}} },
		"domain":              func(c *command.RegisterFunction) { c.Domain = "laptop" },
	} {
		t.Run(name, func(t *testing.T) {
			w, other := newTwin(t), declaring(1, numberedSettings(1))
			change(other)
			w.must(other)
			w.wantDeclared(1, "1 d1 [m1]")
			w.must(declaring(1, numberedSettings(2)))
			w.wantDeclared(1, "2 d2 [m2]")
			w.must(other)
			w.wantDeclared(1, "2 d2 [m1 m2]")
			w.wantCheckedBy(command.StartExecution{}, 2)
			w.wantCheckedBy(command.StartExecution{Domains: []command.Domain{{Type: "*", Domain: "laptop"}}}, 0)
		})
	}
}

func TestDeclaredSettingsFollowTheCurrentBuild(t *testing.T) {
	w := newBuildRig(t)
	w.must(declaring(1, numberedSettings(9)))
	w.release(buildDeclaring("shop/1", numberedSettings(1)))
	w.must(buildDeclaring("shop/2", numberedSettings(2)))
	w.promote("shop/1", 100)
	w.wantDeclared(1, "1 d1 [m1 m2]")
	w.wantCheckedBy(command.StartExecution{}, 1)
	w.wantCheckedBy(command.StartExecution{Build: "shop/2"}, 2)
	w.promote("shop/2", 10)
	w.wantCheckedBy(command.StartExecution{}, 0)
	w.promote("shop/2", 100)
	w.wantDeclared(1, "2 d2 [m2]")
	w.wantCheckedBy(command.StartExecution{}, 2)
	w.promote("shop/1", 100)
	w.wantDeclared(1, "1 d1 [m1]")
	w.promote("shop/none", 100)
	w.wantDeclared(1, "9 d9 [m1 m9]")
}

func TestDeclaredSettingsAreValidated(t *testing.T) {
	w := newTwin(t)
	w.lax = true
	for field, x := range map[string]command.FunctionSettings{
		"settings.time_limit_seconds": {TimeLimitSeconds: -1},
		"settings.masked_fields[0]":   {MaskedFields: []string{""}},
		"settings.masked_fields":      {MaskedFields: make([]string, 101)},
		"settings.description":        {Description: "\xff"},
		"settings.input_schema":       {InputSchema: "["},
	} {
		if err := command.Validate(&command.Command{Body: declaring(1, x)}); err == nil || !strings.HasPrefix(err.Error(), field+":") {
			t.Errorf("got %v, want a rejection of %s", err, field)
		}
	}
	wantRejected(t, w.do(&command.RegisterFunction{Name: "f", Version: 1, Settings: &command.FunctionSettings{}}), command.Malformed, "requires forward_only")
}

func TestDeclaredSchemaIgnoresChildrenAndLaterRounds(t *testing.T) {
	w := newAncestorRig(t)
	c := declaring(1, command.FunctionSettings{InputSchema: `{"required":["missing"]}`})
	c.Name = "pay"
	w.must(c)
	wantRejected(t, w.do(&command.StartExecution{Name: "pay"}), command.Unproven, "")
	for _, step := range []string{childStepOf("pay"), detachedStepOf("pay")} {
		w.startWorkflow(step)
		w.send(w.leaseFrom("pay.v1"), command.AdvanceFunction{Then: command.ThenContinue, OnContinue: command.HoldCompensations})
		w.settle()
		w.endPayment("completed").wantEnd(types.Completed, "")
	}
}

func TestSearchFindsExecutionsByStalledAt(t *testing.T) {
	code := newFunctionRun(t)
	code.taskType(`{"name":"ship","retryCount":0,"park":true}`)
	step := protocol2Run{code.startFunction("f")}
	step.failStep(step.record(localStep("ship__2"))[0], false)
	code.reportStall(code.lease, "bug", true)
	code.start("f", `{}`)
	if a, b := code.execution(code.id).StalledAt, code.execution(step.id).StalledAt; a != "$function" || b != "ship" {
		t.Fatalf("got %q and %q, want $function and ship", a, b)
	}
	for where, want := range map[string]int{
		`stalledAt = "ship"`: 1, `stalledAt = "$function" AND def = f`: 1, `stalledAt = "pay"`: 0, `stalledAt != "ship"`: 2,
		`stalledAt IS NULL`: 1, `stalledAt IS NOT NULL`: 2, `stalledAt IN ("ship", "$function")`: 2,
	} {
		v := view.Snapshot(code.a)
		if page, err := v.Search(view.Query{Where: where}); err != nil || len(page.Items) != want {
			t.Errorf("%s: got %d executions and %v, want %d", where, len(page.Items), err, want)
		}
		if count, err := v.Tally(view.Query{Where: where}); err != nil || count.Of[types.Running] != want {
			t.Errorf("%s: got the count %+v and %v, want %d", where, count, err, want)
		}
	}
}
