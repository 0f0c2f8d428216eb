package fsm_test

import (
	"reflect"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/repair"
	"github.com/pawlhq/pawl/fsm/internal/state"
)

func TestEveryOperationDecidesEveryFeature(t *testing.T) {
	for op := range state.OpCount {
		if op.String() == "" {
			t.Errorf("operation %d has no name", op)
		}
		var handled, ignored state.LifecycleFeature
		runs := false
		for i, r := range apply.LifecycleTable[op] {
			runs = runs || r.Action.Apply != nil
			switch {
			case r.Action.Apply != nil, reflect.ValueOf(r.Action.Delegate).Kind() == reflect.Func:
				handled |= r.Features
			case r.Action.Reason != "":
				ignored |= r.Features
			default:
				t.Errorf("%s: rule %d has neither a function nor a reason", op, i)
			}
		}
		if !runs {
			t.Errorf("%s has no check or update in lifecycleTable", op)
			continue
		}
		for f := apply.FeatFirst; f < apply.FeatEnd; f <<= 1 {
			switch name := f.String(); {
			case (handled|ignored)&f == 0:
				t.Errorf("%s omits the feature %q; add a rule, or unaffected with a reason", op, name)
			case handled&ignored&f != 0:
				t.Errorf("%s has a rule for the feature %q, but also declares it unaffected", op, name)
			}
		}
	}
}

// commandsWithoutChange lists the commands that act on an execution, but are not in repair.CommandChange.
var commandsWithoutChange = map[string]string{
	"StartExecution":     "applies opStart through State.start, which triggers and steps also call",
	"StartReplay":        "applies opStart to a new job, and leaves the named execution unchanged",
	"RunSchedule":        "applies opStart through State.start",
	"PublishEvent":       "applies opStart through State.start",
	"TerminateExecution": "applies opEnd through State.end",
	"CancelExecution":    "applies opEnd through State.end, possibly after the function has stopped",
	"Bulk":               "runs another command for each execution",
	"RecallExecution":    "restores an archived execution unchanged",
	"PauseExecution":     "keeps the execution open, with its data and tasks",
	"ResumeExecution":    "keeps the execution open, with its data and tasks",
	"ResetCallbacks":     "only ends delays",
	"Decide":             "only continues the ordinary control flow",
	"Signal":             "completes a task, like a worker's report",
	"ResolveCall":        "ends or continues one task, or records its outcome",
}

func TestEveryLifecycleCommandHasAnOperation(t *testing.T) {
	exempted := 0
	for _, d := range command.Table {
		if d.Empty == nil {
			continue
		}
		b := d.Empty()
		name := reflect.TypeOf(b).Elem().Name()
		changes := repair.CommandChange(b).Op != state.OpCount
		_, reopens := b.(command.Reopener)
		switch {
		case changes, !reopens && d.Growth != command.StartsWork && d.Growth != command.ReopensWork && d.Audit.Scope != command.OfExecution:
		case commandsWithoutChange[name] == "":
			t.Errorf("%s has no lifecycle operation; add it to commandChange, or list it in commandsWithoutChange", name)
		default:
			exempted++
		}
	}
	if exempted != len(commandsWithoutChange) {
		t.Errorf("%d commands need an exemption, but commandsWithoutChange has %d", exempted, len(commandsWithoutChange))
	}
}
