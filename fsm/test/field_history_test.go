package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/deploy"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
)

func declareStep(program, step, input string) *command.DeclareFields {
	return &command.DeclareFields{Program: program, Payloads: []command.PayloadFields{{Name: step, Input: input}}}
}

// objectWith returns the declaration of optional integers with the default 0.
func objectWith(names ...string) string {
	var members []string
	for _, name := range names {
		members = append(members, fmt.Sprintf(`"?%s":"int","=%[1]s":0`, name))
	}
	return "{" + strings.Join(members, ",") + "}"
}

func livedFields(t *testing.T) *state.State {
	w := newTwin(t)
	w.a.Version, w.b.Version = command.Version20, command.Version20
	w.must(declareStep("shop", "pay", objectWith("cents")))
	w.must(declareStep("shop", "pay", objectWith("amount")))
	return w.a
}

// changesOf describes the history of a site, as in "+a|+b-a".
func changesOf(s *state.State, site state.PayloadSite) string {
	h, _ := s.FieldHistories.Get(site)
	var changes []string
	for _, c := range h.Changes {
		changes = append(changes, strings.TrimSuffix("+"+strings.Join(c.Added, "")+"-"+strings.Join(c.Removed, ""), "-"))
	}
	return strings.Join(changes, "|")
}

var payInput = state.PayloadSite{Role: state.StepInput, Name: "pay"}

func TestFieldHistoryHasOneChangeForEachDeployment(t *testing.T) {
	for name, x := range map[string]struct{ declarations, want string }{
		"restart":         {"shop:a shop:a", "+a"},
		"rollback":        {"shop:a shop:b shop:a", "+a|+b-a"},
		"after rollback":  {"shop:a shop:x shop:a shop:b", "+a|+x-a|+a-x|+b-a"},
		"another program": {"shop:a mail:x shop:b", "+a|+x-a|+a-x|+b-a"},
	} {
		w := newTwin(t)
		w.a.Version, w.b.Version = command.Version20, command.Version20
		for declaration := range strings.FieldsSeq(x.declarations) {
			program, field, _ := strings.Cut(declaration, ":")
			c := declareStep(program, "pay", objectWith(field))
			if w.must(c); view.Snapshot(w.a).ChangesFields(c) {
				t.Errorf("%s: %s would be proposed again", name, declaration)
			}
		}
		if got := changesOf(w.a, payInput); got != x.want {
			t.Errorf("%s: got %s, want %s", name, got, x.want)
		}
	}
}

func TestFieldsOfAnOwnerStayRelatedToAllCallers(t *testing.T) {
	w := newTwin(t)
	w.a.Version, w.b.Version = command.Version20, command.Version20
	for _, app := range []string{"shop", "mail"} {
		declare := declareStep("", "pay", objectWith(app))
		declare.Build = app + "/1"
		w.must(&command.RegisterBuild{Build: declare.Build, Steps: []command.SetStepDefaults{{Name: "pay"}}})
		w.must(declare)
		w.must(&command.PromoteBuild{Build: declare.Build, Percent: command.FullShare, Take: app == "mail"})
	}
	h, _ := w.a.FieldHistories.Get(payInput)
	if got := fmt.Sprint(h.Changes[0].Sources, h.Changes[1].Sources); got != "[{ shop true}] [{ mail true}]" {
		t.Errorf("got the sources %s, want both applications as owners", got)
	}
}

func TestFieldHistoryIsBounded(t *testing.T) {
	w := newTwin(t)
	w.a.Version, w.b.Version = command.Version20, command.Version20
	for i := range 40 {
		w.must(declareStep("", "pay", objectWith(fmt.Sprint(strings.Repeat("x", 500), i))))
	}
	if h, _ := w.a.FieldHistories.Get(payInput); len(h.Changes) != 16 || len(h.Changes[0].Removed) != 0 || len(h.Defaults) > 32 {
		t.Errorf("got %d changes and %d defaults, want 16 and at most 32", len(h.Changes), len(h.Defaults))
	}
}

func TestFieldHistoryStartsWithTheInputsOfVersion19(t *testing.T) {
	w := newTwin(t)
	w.a.Version, w.b.Version = command.Version19, command.Version19
	old := registerDurable("f")
	old.InputFields = `{"?a":"int"}`
	w.must(old)
	declare := &command.DeclareFields{Payloads: []command.PayloadFields{{Name: "f", Version: 1, Input: objectWith("b")}}}
	w.wantRefused(command.Conflict, declare)
	w.must(&command.RaiseVersion{To: command.Version20})
	w.must(declare)
	site := state.PayloadSite{Role: state.FunctionInput, Name: "f", Version: 1}
	if got := changesOf(w.a, site); got != "+a|+b-a" {
		t.Errorf("got %s, want the rename", got)
	}
	if w.must(&command.DeleteDefinition{Name: "f", Version: 1}); w.a.FieldHistories.Has(site) {
		t.Error("the history has outlived its function")
	}
}

func TestFieldsOfABuildCountFromItsPromotion(t *testing.T) {
	w := newTwin(t)
	w.a.Version, w.b.Version = command.Version20, command.Version20
	for _, field := range []string{"a", "x", "b"} {
		declare := declareStep("", "pay", objectWith(field))
		declare.Build = "shop/" + field
		w.must(&command.RegisterBuild{Build: declare.Build, Steps: []command.SetStepDefaults{{Name: "pay"}}})
		if w.must(declare); field != "x" {
			w.must(&command.PromoteBuild{Build: declare.Build, Percent: command.FullShare})
		}
	}
	if got := changesOf(w.a, payInput); got != "+a|+b-a" {
		t.Errorf("got %s, want only the promoted builds", got)
	}
}

func TestDeletedFunctionOfABuildIsFound(t *testing.T) {
	f := newDurableRun(t)
	code := &command.RegisterBuild{Build: "shop/1"}
	for _, name := range []string{"cart", "checkout", "refund"} {
		code.Functions = append(code.Functions, command.BuildFunction{RegisterFunction: *registerDurable(name)})
	}
	f.must(code)
	f.must(&command.PromoteBuild{Build: "shop/1", Percent: 100})
	if _, got := deploy.RemovedFunctions(f.a, command.Program{Functions: []string{"cart", "checkout"}}, nil); fmt.Sprint(got) != "[refund]" {
		t.Errorf("got %q, want refund", got)
	}
}
