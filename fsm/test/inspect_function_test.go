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

// recordValues records n values, in commands of the largest size. name returns the name of the i-th value.
func (f *functionRun) recordValues(n int, name func(i int) string) {
	var calls []command.Call
	for i := range n {
		if calls = append(calls, command.Call{Ref: fmt.Sprint("v", i), Kind: def.CallValue, Name: name(i)}); len(calls) == 256 || i == n-1 {
			f.call(calls...)
			calls = nil
		}
	}
}

func TestInspectFoldsRepeatedCalls(t *testing.T) {
	f := newFunctionRun(t)
	f.finish(f.call(localStep("validate"))[0], `{}`)
	for i := 1; i <= 50; i++ {
		switch r := f.call(command.Call{Ref: fmt.Sprint("charge__", i), Kind: def.CallStep, Name: "charge", Local: true})[0]; i {
		case 2:
			f.failStep(r, true)
		case 3: // stays open
		case 50:
			f.failStep(r, false)
		default:
			f.finish(r, `{}`)
		}
	}
	in, _ := view.Snapshot(f.a).Inspect(f.id)
	var refs []string
	for _, task := range in.Tasks {
		refs = append(refs, task.Ref)
	}
	got := strings.Join(refs, " ")
	if !strings.HasPrefix(got, "$function validate charge__2 charge__3 charge__31 ") || !strings.HasSuffix(got, " charge__50 charge__50") || len(refs) != 25 {
		t.Errorf("got the tasks %s, want the function, the failed and the open call, and the last 20", got)
	}
	want := view.Fold{Serial: in.Tasks[2].ID.Serial, Hidden: 28}
	want.Counts[types.TaskStatusCompleted], want.Counts[types.TaskStatusFailedTerminal], want.Counts[types.TaskStatusInProgress], want.Counts[types.TaskStatusScheduled] = 47, 1, 1, 1
	if len(in.Folds) != 1 || in.Folds[0] != want || in.More {
		t.Errorf("got the folds %+v and more=%t, want %+v", in.Folds, in.More, want)
	}
	if len(in.Reasons) != 3 {
		t.Errorf("got %+v, want a reason for the function and each open call", in.Reasons)
	}
}

func TestInspectOfAFunctionIsBounded(t *testing.T) {
	const calls = 2 * view.MaxInspected
	f := newFunctionRun(t)
	f.blind = true
	f.recordValues(calls, func(i int) string { return fmt.Sprint("name", i) })
	in, _ := view.Snapshot(f.a).Inspect(f.id)
	if n := len(in.Tasks); n != view.MaxInspected || !in.More || in.Tasks[0].Ref != def.FunctionRef || in.Tasks[n-1].Ref != fmt.Sprint("v", calls-1) {
		t.Errorf("distinct names: got %d tasks and more=%t, want the function and the newest calls", n, in.More)
	}

	f = f.startFunction("f")
	f.recordValues(calls, func(int) string { return "now" })
	e, _ := f.a.Find(f.id)
	folder := view.TaskFolder{S: f.a, E: e, Groups: map[uint32]*view.TaskGroup{}}
	folder.WalkFunction(100)
	counted := folder.Groups[folder.Shown[1].ID.Serial].Counts[types.TaskStatusCompleted]
	if len(folder.Shown) != 1+view.Unfolded || !folder.More || counted != 99+view.MaxInspected {
		t.Errorf("one name: got %d tasks, %d counted and more=%t, want only the oldest and the newest tasks counted", len(folder.Shown), counted, folder.More)
	}
}
