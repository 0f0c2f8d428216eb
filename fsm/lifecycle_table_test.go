package fsm

import (
	"reflect"
	"testing"
)

func TestEveryOperationDecidesEveryFeature(t *testing.T) {
	for op := range opCount {
		if op.String() == "" {
			t.Errorf("operation %d has no name", op)
		}
		var handled, ignored lifecycleFeature
		runs := false
		for i, r := range lifecycleTable[op] {
			runs = runs || r.action.apply != nil
			switch {
			case r.action.apply != nil, reflect.ValueOf(r.action.delegate).Kind() == reflect.Func:
				handled |= r.features
			case r.action.reason != "":
				ignored |= r.features
			default:
				t.Errorf("%s: rule %d has neither a function nor a reason", op, i)
			}
		}
		if !runs {
			t.Errorf("%s has no check or update in lifecycleTable", op)
			continue
		}
		for f := featFirst; f < featEnd; f <<= 1 {
			switch name := f.String(); {
			case (handled|ignored)&f == 0:
				t.Errorf("%s omits the feature %q; add a rule, or unaffected with a reason", op, name)
			case handled&ignored&f != 0:
				t.Errorf("%s has a rule for the feature %q, but also declares it unaffected", op, name)
			}
		}
	}
}

// commandsWithoutChange lists the commands that act on an execution, but are not in commandChange.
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
}

func TestEveryLifecycleCommandHasAnOperation(t *testing.T) {
	exempted := 0
	for _, d := range commands {
		if d.empty == nil {
			continue
		}
		b := d.empty()
		name := reflect.TypeOf(b).Elem().Name()
		changes := commandChange(b).op != opCount
		_, reopens := b.(reopener)
		switch {
		case changes, !reopens && d.growth != StartsWork && d.growth != ReopensWork && d.audit.scope != ofExecution:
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
