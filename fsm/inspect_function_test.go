package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/def"
)

// recordValues records n values, in commands of the largest size. name returns the name of the i-th value.
func (f *functionRun) recordValues(n int, name func(i int) string) {
	var calls []Call
	for i := range n {
		if calls = append(calls, Call{Ref: fmt.Sprint("v", i), Kind: def.CallValue, Name: name(i)}); len(calls) == 256 || i == n-1 {
			f.call(calls...)
			calls = nil
		}
	}
}

func TestInspectFoldsRepeatedCalls(t *testing.T) {
	f := newFunctionRun(t)
	f.finish(f.call(localStep("validate"))[0], `{}`)
	for i := 1; i <= 50; i++ {
		switch r := f.call(Call{Ref: fmt.Sprint("charge__", i), Kind: def.CallStep, Name: "charge", Local: true})[0]; i {
		case 2:
			f.failStep(r, true)
		case 3: // stays open
		case 50:
			f.failStep(r, false)
		default:
			f.finish(r, `{}`)
		}
	}
	in, _ := f.a.View().Inspect(f.id)
	var refs []string
	for _, task := range in.Tasks {
		refs = append(refs, task.Ref)
	}
	got := strings.Join(refs, " ")
	if !strings.HasPrefix(got, "$function validate charge__2 charge__3 charge__31 ") || !strings.HasSuffix(got, " charge__50 charge__50") || len(refs) != 25 {
		t.Errorf("got the tasks %s, want the function, the failed and the open call, and the last 20", got)
	}
	want := Fold{Serial: in.Tasks[2].ID.Serial, Hidden: 28}
	want.Counts[TaskStatusCompleted], want.Counts[TaskStatusFailedTerminal], want.Counts[TaskStatusInProgress], want.Counts[TaskStatusScheduled] = 47, 1, 1, 1
	if len(in.Folds) != 1 || in.Folds[0] != want || in.More {
		t.Errorf("got the folds %+v and more=%t, want %+v", in.Folds, in.More, want)
	}
	if len(in.Reasons) != 3 {
		t.Errorf("got %+v, want a reason for the function and each open call", in.Reasons)
	}
}

func TestInspectOfAFunctionIsBounded(t *testing.T) {
	const calls = 2 * MaxInspected
	f := newFunctionRun(t)
	f.blind = true
	f.recordValues(calls, func(i int) string { return fmt.Sprint("name", i) })
	in, _ := f.a.View().Inspect(f.id)
	if n := len(in.Tasks); n != MaxInspected || !in.More || in.Tasks[0].Ref != def.FunctionRef || in.Tasks[n-1].Ref != fmt.Sprint("v", calls-1) {
		t.Errorf("distinct names: got %d tasks and more=%t, want the function and the newest calls", n, in.More)
	}

	f = f.startFunction("f")
	f.recordValues(calls, func(int) string { return "now" })
	e, _ := f.a.find(f.id)
	folder := taskFolder{s: f.a, e: e, groups: map[uint32]*group{}}
	folder.walkFunction(100)
	counted := folder.groups[folder.shown[1].id.Serial].Counts[TaskStatusCompleted]
	if len(folder.shown) != 1+unfolded || !folder.more || counted != 99+MaxInspected {
		t.Errorf("one name: got %d tasks, %d counted and more=%t, want only the oldest and the newest tasks counted", len(folder.shown), counted, folder.more)
	}
}
