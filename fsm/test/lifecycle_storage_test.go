package fsm_test

import (
	"errors"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// lifecycleDriver performs an operation on a fixture.
type lifecycleDriver struct {
	op   state.LifecycleOp
	name string // as the manual shows it
	// run reports whether the operation took effect.
	run func(*lifecycleRig) bool
	// nested gives the fixture a child, and asChild gives it a parent.
	nested, asChild bool
	only            types.Status // if set, the driver applies only to this status
	// refused lists the statuses that rule out the operation for every feature. To save time, they get only two fixtures.
	refused  []types.Status
	unlisted bool // the manual omits this sequence of operations
}

const newFixtureInput = `{"entityKey":"x","password":"battery staple"}`

func lifecycleDrivers() []lifecycleDriver {
	type rig = *lifecycleRig
	input := []byte(newFixtureInput)
	running, finished, unfailed := []types.Status{types.Running}, []types.Status{types.Failed, types.Completed}, []types.Status{types.Running, types.Completed}
	deployAnd := func(w rig, b command.Body) bool {
		w.must(w.fixture.definition(2))
		return w.operate(b)
	}
	resumesWith := func(w rig, relative types.ExecID) bool {
		id := w.id
		w.operate(&command.RetryExecution{Exec: relative})
		w.work(types.Running)
		e, ok := w.a.Find(id)
		return ok && !e.Status.Terminal()
	}
	return []lifecycleDriver{
		{op: state.OpStart, name: "An identical start creates another execution", run: func(w rig) bool { return w.start(false) }},
		{op: state.OpStartChild, name: "An identical child call creates another execution", run: func(w rig) bool { return w.start(true) }},
		{op: state.OpEnd, name: "`cancel`", refused: finished, run: func(w rig) bool { return w.operate(&command.CancelExecution{Exec: w.id}) }},
		{op: state.OpEnd, name: "`terminate`", refused: []types.Status{types.Completed}, run: func(w rig) bool { return w.operate(&command.TerminateExecution{Exec: w.id}) }},
		{op: state.OpDelete, name: "`delete --force`", run: func(w rig) bool { return w.operate(&command.DeleteExecution{Exec: w.id, Force: true}) }},
		{op: state.OpRetry, name: "`retry`", refused: unfailed, run: func(w rig) bool { return w.operate(&command.RetryExecution{Exec: w.id}) }},
		{op: state.OpRetry, name: "retry after an identical start", unlisted: true, only: types.Failed, run: func(w rig) bool {
			retry := &command.RetryExecution{Exec: w.id}
			w.fixture.start.Strategy = command.FailOnRunning // The new execution takes over the key.
			w.start(false)
			return w.operate(retry)
		}},
		{op: state.OpRetry, name: "retry after its failed child was deleted", unlisted: true, nested: true, only: types.Failed, run: func(w rig) bool {
			w.operate(&command.DeleteExecution{Exec: w.leaf})
			return w.operate(&command.RetryExecution{Exec: w.id})
		}},
		{op: state.OpRetry, name: "retry after its failed child was retried successfully", unlisted: true, nested: true, only: types.Failed, run: func(w rig) bool {
			w.operate(&command.RetryExecution{Exec: w.leaf})
			w.work(types.Completed)
			w.store()
			return w.operate(&command.RetryExecution{Exec: w.id})
		}},
		{op: state.OpRerun, name: "`rerun --input`", refused: running, run: func(w rig) bool { return w.operate(&command.RerunExecution{Exec: w.id, WorkflowInput: input}) }},
		{op: state.OpRerun, name: "`rerun --from`", refused: running, run: func(w rig) bool { return w.operate(&command.RerunExecution{Exec: w.id, Task: w.first}) }},
		{op: state.OpRestart, name: "`restart --latest`", refused: running, run: func(w rig) bool { return deployAnd(w, &command.RestartExecution{Exec: w.id, Latest: true}) }},
		{op: state.OpUpgrade, name: "`upgrade`", refused: finished, run: func(w rig) bool { return deployAnd(w, &command.UpgradeExecution{Exec: w.id}) }},
		{op: state.OpSkip, name: "`skip`", refused: finished, run: func(w rig) bool { return w.operate(&command.SkipTask{Exec: w.id, Ref: "last"}) }},
		{op: state.OpJump, name: "`jump`", refused: finished, run: func(w rig) bool { return w.operate(&command.JumpTo{Exec: w.id, Ref: "last"}) }},
		{op: state.OpSetVariables, name: "Set variables", refused: finished, run: func(w rig) bool { return w.operate(&command.SetVariables{Exec: w.id, Variables: input}) }},
		{op: state.OpCompensate, name: "`compensate`", refused: unfailed, run: func(w rig) bool { return w.operate(&command.CompensateExecution{Exec: w.id}) }},
		{op: state.OpContinue, name: "The code continues with new input", only: types.Running, run: func(w rig) bool {
			w.continues = true
			w.work(types.Completed)
			e, _ := w.a.Find(w.id)
			return string(e.Input.Bytes()) == newFixtureInput
		}},
		{op: state.OpSelectVersion, name: "a start on a build without the highest version", unlisted: true, only: types.Completed, run: func(w rig) bool {
			w.must(w.fixture.definition(2))
			if w.do(buildWith("older/1", w.fixture.definitionName()+".v1")).Rejection != nil { // It is not a function.
				return false
			}
			w.must(&command.PromoteBuild{Build: "older/1", Percent: 100, Take: true})
			return w.start(false)
		}},
		{op: state.OpReviveParent, name: "A retry of its child resumes it", nested: true, only: types.Failed, run: func(w rig) bool { return resumesWith(w, w.leaf) }},
		{op: state.OpReviveChild, name: "A retry of its parent function resumes it", asChild: true, only: types.Failed, run: func(w rig) bool { return resumesWith(w, w.parent) }},
	}
}

func TestEveryOperationHasADriver(t *testing.T) {
	for op := range state.OpCount {
		if !slices.ContainsFunc(lifecycleDrivers(), func(d lifecycleDriver) bool { return d.op == op }) {
			t.Errorf("the operation %q has no driver in lifecycleDrivers", op)
		}
	}
}

func TestEveryFeatureHasAFixture(t *testing.T) {
	var covered state.LifecycleFeature
	for _, f := range lifecycleFixtures() {
		covered |= f.feature
		w := newLifecycleRig(t, f, formMemory)
		w.start(false)
		w.work(types.Failed)
		w.inspect()
		if text := fmt.Sprintf("%s", w.log); !strings.Contains(text, f.evidence) {
			t.Errorf("the fixture %q does not use its feature: its log lacks %s", f.name, f.evidence)
		}
	}
	for f := apply.FeatFirst; f < apply.FeatEnd; f <<= 1 {
		if covered&f == 0 {
			t.Errorf("the feature %q has no fixture in lifecycleFixtures", f)
		}
	}
}

// outcome brings a fixture into a status and a form, performs the operation, and lets the workers finish. A running
// execution cannot be archived, so it fails first, and is restarted from its form.
func (d lifecycleDriver) outcome(t *testing.T, f lifecycleFixture, status types.Status, form storageForm) (applied bool, log []any) {
	f.nested = f.nested || d.nested
	w := newLifecycleRig(t, f, form)
	w.start(d.asChild)
	if status == types.Running {
		w.work(types.Failed)
		w.store()
		w.operate(&command.RestartExecution{Exec: w.id})
		w.begin()
	}
	w.work(status)
	if x, _ := view.Of(w.a).Execution(w.id); x.Status != status {
		t.Fatalf("%s: the fixture is %s (%s), want %s", form, x.Status, x.Reason, status)
	}
	w.store()
	w.fixture.failing = ""
	applied = d.run(w)
	w.work(types.Completed)
	w.inspect()
	if err := errors.Join(verify.State(w.a, verify.Full), w.archive.checkAgainst(w.a)); err != nil {
		t.Errorf("%s: %v", form, err)
	}
	return applied, append(w.log, applied)
}

// compareForms requires the same outcome in every form, and reports whether the operation took effect.
func (d lifecycleDriver) compareForms(t *testing.T, f lifecycleFixture, status types.Status) bool {
	applied, want := d.outcome(t, f, status, formMemory)
	for _, form := range []storageForm{formSpilled, formArchived, formRestored} {
		if _, got := d.outcome(t, f, status, form); !reflect.DeepEqual(got, want) {
			t.Errorf("the outcomes differ (-%s +%s):\n%s", formMemory, form, gocmp.Diff(want, got, gocmp.Exporter(func(reflect.Type) bool { return true })))
		}
	}
	return applied
}

// TestEveryOperationIsIndependentOfStorage also checks the table of operations in docs/internals/repair.md.
// The flag -rewrite updates it.
func TestEveryOperationIsIndependentOfStorage(t *testing.T) {
	const header = "| Operation | Running | Failed | Completed |\n"
	table, complete := header+"|---|---|---|---|", true
	for _, d := range lifecycleDrivers() {
		row := "\n| " + d.name + " |"
		for _, status := range []types.Status{types.Running, types.Failed, types.Completed} {
			if d.only != 0 && d.only != status {
				row += " |"
				continue
			}
			fixtures, applied := lifecycleFixtures(), map[string]bool{}
			if slices.Contains(d.refused, status) {
				fixtures = slices.DeleteFunc(fixtures, func(f lifecycleFixture) bool { return f.feature != apply.FeatChildren })
			}
			for _, f := range fixtures {
				t.Run(fmt.Sprintf("%s/%s/%s", strings.Trim(d.name, "`"), status, f.name), func(t *testing.T) { applied[f.name] = d.compareForms(t, f, status) })
			}
			complete = complete && len(applied) == len(fixtures)
			row += " " + summarizeOutcomes(applied) + " |"
		}
		if !d.unlisted {
			table += row
		}
	}
	if t.Failed() || !complete { // The flag -run can select some of the cases.
		return
	}
	const path = "../../docs/internals/repair.md"
	page, err := os.ReadFile(path)
	before, rest, found := strings.Cut(string(page), header)
	if !found {
		t.Fatalf("found no table of operations in %s: %v", path, err)
	}
	rows, after, _ := strings.Cut(rest, "\n\n")
	if *rewrite {
		if err := os.WriteFile(path, []byte(before+table+"\n\n"+after), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if diff := gocmp.Diff(header+rows, table); diff != "" {
		t.Errorf("%s is out of date; run this test with -rewrite (-manual +observed):\n%s", path, diff)
	}
}

// summarizeOutcomes returns a cell of the manual's table: the usual outcome for each kind of execution, and its exceptions.
func summarizeOutcomes(applied map[string]bool) string {
	votes := map[bool]int{} // by lifecycleFixture.function
	for _, f := range lifecycleFixtures() {
		if applied[f.name] {
			votes[f.function]++
		} else {
			votes[f.function]--
		}
	}
	var exceptions []string
	for _, f := range lifecycleFixtures() {
		if applied[f.name] != (votes[f.function] > 0) {
			exceptions = append(exceptions, f.name)
		}
	}
	text := map[[2]bool]string{
		{true, true}: "Yes", {true, false}: "Only JSON workflows", {false, true}: "Only functions", {false, false}: "No",
	}[[2]bool{votes[false] > 0, votes[true] > 0}]
	if len(exceptions) > 0 {
		text += ", except: " + strings.Join(exceptions, "; ")
	}
	return text
}
