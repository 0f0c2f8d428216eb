package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/view"
)

// buildWithFields returns a build whose function f declares fields.
func buildWithFields(name, fields string) *command.RegisterBuild {
	c := buildWith(name, "f.v1")
	c.Functions[0].InputFields = fields
	return c
}

func wantOrigins(f protocol2Run, origins string) {
	f.t.Helper()
	want := ""
	if origins != "" {
		want = `{"input":[` + origins + `],"state":[]}`
	}
	if got := f.lease.FieldOrigins; got != want {
		f.t.Fatalf("got the origins %s, want %s", got, want)
	}
}

func TestRoundHasTheFieldsOfTheBuildThatContinued(t *testing.T) {
	for fields, want := range map[string]string{`"old"`: `"old"`, "": `"*"`} {
		w := newBuildRig(t)
		w.release(buildWithFields("shop/1", fields))
		f := w.run("shop/1:f.v1")
		wantOrigins(f, "")
		w.release(buildWithFields("shop/2", `"new"`))
		f.then(command.ThenContinue)
		wantOrigins(w.leaseFrom("shop/2:f.v1"), want)
	}
}

func TestInputWithoutBuildsHasTheFieldsOfRecentWorkers(t *testing.T) {
	w := newBuildRig(t)
	register := func(fields string, protocol uint32) {
		w.must(&command.RegisterFunction{Name: "f", Version: 1, Protocol: protocol, InputFields: fields})
	}
	register(`"old"`, 2)
	w.start("f", `{}`)
	register(`"new"`, 2)
	register(`"client"`, 0)
	f := w.leaseFrom("f.v1")
	wantOrigins(f, `"old"`)
	f.then(command.ThenContinue)
	wantOrigins(w.leaseFrom("f.v1"), `"new","old"`)
	wantOrigins(w.run("f.v1"), `"new"`)
}

func TestInputOfAScheduleMayBeOlderThanManyDeployments(t *testing.T) {
	w := newBuildRig(t)
	for i := range 5 {
		w.release(buildWithFields(fmt.Sprint("shop/", i), fmt.Sprintf(`"%d"`, i)))
	}
	w.start("f", `{"_startedByScheduler":"monthly"}`)
	wantOrigins(w.leaseFrom("shop/4:f.v1"), `"4","3","2","1","0"`)
}

func TestForwardOnlyInputThatIsOlderThanTheHistoryIsStillChecked(t *testing.T) {
	w := newBuildRig(t)
	for i := range 40 {
		c := registerDurable("f")
		c.InputFields = fmt.Sprintf(`"%d"`, i)
		if w.must(c); i == 0 {
			w.start("f", `{}`)
		}
	}
	wantOrigins(w.leaseFrom("f.v1"), `"*"`)
	wantOrigins(w.run("f.v1"), `"39","38","37","36","35","34","33","32"`) // A client may be outdated too.
	w.start("f", `{"_startedByScheduler":"monthly"}`)
	if got := w.leaseFrom("f.v1").lease.FieldOrigins; !strings.Contains(got, `"8","*"]`) {
		t.Errorf("got the origins %s, want the whole history and an unknown one", got)
	}
}

func TestBuildFromBeforeFieldDeclarationsCanRegisterAgain(t *testing.T) {
	w := newBuildRig(t)
	w.release(buildWithFields("shop/1", ""))
	w.must(buildWithFields("shop/1", `"old"`))
	if got := command.RequiredFeature(buildWithFields("shop/1", `"old"`)).Since; got != command.FieldsAreDeclared {
		t.Errorf("got State version %d, want %d", got, command.FieldsAreDeclared)
	}
}

func TestOnlyAMismatchBeforeTheFirstCallFollowsARollback(t *testing.T) {
	for _, test := range []struct {
		version                    command.Version
		mismatch, calls, stallLate bool
		want                       string
	}{
		{command.FieldsAreDeclared, true, false, false, "shop/1"},
		{command.FieldsAreDeclared, true, false, true, "shop/1"},
		{command.FieldsAreDeclared, true, true, false, "shop/2"},
		{command.FieldsAreDeclared, false, false, false, "shop/2"},
		{command.Version18, true, false, false, "shop/2"},
	} {
		t.Run(fmt.Sprint(test), func(t *testing.T) {
			w := newBuildRig(t)
			w.a.Version, w.b.Version = test.version, test.version
			w.deploy("shop/1", "f.v1")
			w.deploy("shop/2", "f.v1")
			f := w.run("shop/2:f.v1")
			if test.calls {
				f.call(localStep("pay"))
			}
			if test.stallLate {
				w.promote("shop/1", 100)
			}
			w.must(&command.FailTask{Task: f.lease.Task, Lease: f.lease.Lease, Reason: "stalled", CodeMismatch: test.mismatch})
			if !test.stallLate {
				w.promote("shop/1", 100)
			}
			w.wantBuild(f.lease.Task.Exec, test.want)
		})
	}
}

// The builds declare no state version, like those of the SDKs of 0.5.0.
func TestCommittedStatesRevealTheStateVersionOfABuild(t *testing.T) {
	w := newBuildRig(t)
	commit := func(queue command.Queue, key, state string) {
		w.start("E.m", `{"entityKey":"`+key+`"}`)
		w.leaseFrom(queue).advance(command.AdvanceFunction{Protocol: 2, Then: command.ThenReturn, EntityState: []byte(state)})
	}
	w.deploy("shop/1", "E.m.v1")
	commit("shop/1:E.m.v1", "a", `{"balance":1}`)
	w.deploy("shop/2", "E.m.v1")
	commit("shop/2:E.m.v1", "a", `{"cents":1,"pawl.version":2}`)
	warnings := view.Snapshot(w.a).MigrationWarnings(&command.PromoteBuild{Build: "shop/1", Percent: 100})
	if len(warnings) != 1 || !strings.Contains(warnings[0], "those calls run on build shop/2") {
		t.Errorf("got the warnings %q, want one about shop/2", warnings)
	}
	w.promote("shop/1", 100)
	commit("shop/2:E.m.v1", "a", `{"cents":2,"pawl.version":2}`)
	commit("shop/1:E.m.v1", "b", `{"balance":1}`)
	w.wantDrained("shop/2", false)
	w.must(&command.DeleteEntity{EntityTarget: command.EntityTarget{Type: "E", Key: "a"}})
	w.wantDrained("shop/2", true)
}
