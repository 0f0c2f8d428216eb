package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/render"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// callOfItem returns a call in nested batches, each of which has 200 items.
func callOfItem(kind def.CallKind, name string, items ...uint32) command.Call {
	c := callNamed(kind, fmt.Sprint(name, "__", items))
	c.Input = fmt.Appendf(nil, `{"n":%d,"card":"4242","note":"%s"}`, items[0], strings.Repeat("é", 100))
	for _, item := range items {
		c.Branch.Path = append(c.Branch.Path, types.BranchLevel{ID: 1, Item: item, Items: 200})
	}
	return c
}

func TestInspectGroupsABatchByItem(t *testing.T) {
	w := newTwin(t)
	w.blind = true
	w.define(functionWith("f", 1, maskedCard))
	w.taskType(payParks)
	f := protocol2Run{w.startFunction("f")}
	for item := uint32(1); item <= 150; item++ {
		loser := callOfItem(def.CallSignal, "abort", item)
		r := f.report(command.AdvanceFunction{Calls: []command.Call{loser, callOfItem(def.CallStep, "pay", item)}, Drops: []string{loser.Ref}}).Receipts[1]
		switch item {
		case 110, 120:
			f.failStep(r, item == 110)
		case 105:
		default:
			f.finish(r, `{}`)
		}
	}
	canceled := callOfItem(def.CallStep, "mail", 104)
	canceled.Interrupted = true
	f.failStep(f.record(callOfItem(def.CallStep, "mail", 115, 1), callOfItem(def.CallStep, "mail", 115, 2), canceled)[1], true)

	in, _ := view.Snapshot(w.b).Inspect(f.id)
	var got []string
	for _, b := range in.Batches {
		got = append(got, fmt.Sprint(b.Branch, b.Failed, b.Open, b.Canceled, b.Completed, len(b.Items)))
		for _, x := range b.Items[:min(6, len(b.Items))] {
			got = append(got, fmt.Sprint(x.Item, x.Status))
		}
	}
	want := []string{
		"[{1 0 0 200 0}] 3 1 1 145 100", "110 FAILED", "115 FAILED", "120 FAILED", "105 IN_PROGRESS", "104 CANCELED", "1 COMPLETED",
		"[{1 0 115 200 0} {1 0 0 200 0}] 1 1 0 0 2", "2 FAILED", "1 IN_PROGRESS",
	}
	if !slices.Equal(got, want) || in.More {
		t.Fatalf("got %q and more %t, want %q", got, in.More, want)
	}
	for _, x := range in.Batches[0].Items {
		if a := x.Arguments; !strings.HasPrefix(a, fmt.Sprintf(`{"n":%d,"card":"***"`, x.Item)) || len(a) > view.MaxItemArguments+len("…") || !utf8.ValidString(a) {
			t.Errorf("item %d: got %q, want masked and shortened arguments", x.Item, a)
		}
		for _, name := range []string{"abort", "pay"} {
			if ref := callOfItem(0, name, x.Item).Ref; !slices.ContainsFunc(in.Tasks, func(k render.TaskInfo) bool { return k.Ref == ref }) {
				t.Errorf("the call %s of a listed item is missing", ref)
			}
		}
	}
	total := len(in.Tasks)
	for _, fold := range in.Folds {
		total += int(fold.Hidden)
	}
	if total != in.Execution.Tasks {
		t.Errorf("got %d shown and hidden tasks, want %d", total, in.Execution.Tasks)
	}
}

func TestInspectKeepsFailedItemsWithinItsLimits(t *testing.T) {
	f := newProtocol2Run(t)
	f.blind = true
	f.failStep(f.record(callOfItem(def.CallStep, "pay", 1, 1))[0], true)
	for id := uint32(1); id <= 2*view.MaxInspectedBatches; id++ {
		var calls []command.Call
		for item := uint32(1); item <= 60; item++ {
			c := callOfItem(def.CallValue, fmt.Sprint("now__", id), 1+id%2, item)
			c.Branch.Path[1].ID, c.Input = id, nil
			calls = append(calls, c)
		}
		f.record(calls...)
	}
	in, _ := view.Snapshot(f.a).Inspect(f.id)
	if len(in.Batches) != view.MaxInspectedBatches || len(in.Tasks) > view.MaxInspected || !in.More {
		t.Fatalf("got %d batches, %d tasks and more %t, want the limits", len(in.Batches), len(in.Tasks), in.More)
	}
	for _, b := range in.Batches[:2] {
		if b.Failed != 1 || b.Items[0].Status != types.TaskStatusFailed {
			t.Errorf("got %+v, want the failed item first", b)
		}
	}
}
