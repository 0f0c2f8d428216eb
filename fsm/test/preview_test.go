package fsm_test

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/verify"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// previewShop has a running task of tenant a, 3 ready tasks of a, 2 of b, and 1 without a tenant.
func previewShop(t *testing.T, step string) *twin {
	w := newTwin(t)
	w.taskType(`{"name":"pay","retryDelaySeconds":300}`)
	w.define(`{"name":"bill","tasks":[{"name":"pay","taskReferenceName":"pay"`+step+`}]}`,
		`{"name":"other","tasks":[{"name":"audit","taskReferenceName":"audit"}]}`)
	w.start("other", `{}`)
	for _, input := range []string{`"a"`, `"a"`, `"a"`, `"a"`, `"b"`, `"b"`, `null`} {
		w.start("bill", `{"tenant":`+input+`}`)
		w.tick(1000)
	}
	return w
}

// wantPreview compares the counts of a preview, and checks that the preview has changed nothing.
func (w *twin) wantPreview(b command.Body, want view.Preview) []view.KeyInfo {
	w.t.Helper()
	got, rej := view.PreviewChange(view.Snapshot(w.a), b)
	keys := got.Keys
	if got.Keys = nil; rej != nil || !reflect.DeepEqual(got, want) {
		w.t.Fatalf("got %+v, %v; want %+v", got, rej, want)
	}
	w.tick(0)
	if err := verify.State(w.a, verify.Full); err != nil {
		w.t.Fatal(err)
	}
	return keys
}

func (w *twin) leaseAll(q command.Queue) (n int) {
	for w.tick(0); ; n++ {
		if _, ok := w.poll(q); !ok {
			return n
		}
	}
}

func tenantPolicy(targets string, concurrency int) *command.PutPolicy {
	return &command.PutPolicy{Source: fmt.Appendf(nil, `{"policy":"tenants",%s,"key":"${workflow.input.tenant}","concurrency":%d}`, targets, concurrency)}
}

func TestPreviewOfAPolicyMatchesItsEffect(t *testing.T) {
	for q, step := range map[command.Queue]string{"pay": ``, "$http": `,"type":"HTTP","inputParameters":{"uri":"http://127.0.0.1:1","method":"GET"}`} {
		w := previewShop(t, step)
		w.mustPoll(q)
		put := tenantPolicy(`"taskTypes":["pay"]`, 1)
		keys := w.wantPreview(put, view.Preview{Tasks: 7, Held: 4, MissingKey: 1})
		if len(keys) != 3 || keys[0].Key != "a" || keys[0].Running != 1 || keys[0].Waiting != 3 || keys[0].Blocked != state.WhyLimit {
			t.Errorf("got the keys %+v, want a first, at its limit", keys)
		}
		w.must(put)
		if got := w.leaseAll(q); got != 6-4 {
			t.Errorf("got %d leases, want 2", got)
		}
		w.wantPreview(put, view.Preview{Tasks: 7, MissingKey: 1})
		w.wantPreview(&command.DeletePolicy{Name: "tenants"}, view.Preview{Tasks: 7, Released: 4})
		put = tenantPolicy(`"taskTypes":["pay"]`, 3)
		w.wantPreview(put, view.Preview{Tasks: 7, Released: 3, MissingKey: 1})
		w.must(put)
		if got := w.leaseAll(q); got != 3 {
			t.Errorf("got %d leases, want 3", got)
		}
	}
}

func TestPreviewOfATaskTypeMatchesItsEffect(t *testing.T) {
	w := previewShop(t, ``)
	w.failTask(w.mustPoll("pay"))
	put := func(settings string) command.Body {
		return &command.PutTaskType{Source: []byte(`{"name":"pay"` + settings + `}`)}
	}
	w.wantPreview(put(`,"retryDelaySeconds":0`), view.Preview{Tasks: 7, Released: 1})
	w.wantPreview(put(`,"concurrentExecLimit":2`), view.Preview{Tasks: 7, Held: 4})
	w.wantPreview(&command.DeleteTaskType{Name: "pay"}, view.Preview{Tasks: 7})
	change := put(`,"retryDelaySeconds":300,"pollTimeoutSeconds":4`)
	w.wantPreview(change, view.Preview{Tasks: 7, TimedOut: 3})
	w.must(change)
	if w.tick(0); view.Snapshot(w.a).Count(types.TimedOut, "") != 3 {
		t.Errorf("got %d timeouts, want 3", view.Snapshot(w.a).Count(types.TimedOut, ""))
	}
}

func TestPreviewOfAPolicyForStarts(t *testing.T) {
	w := previewShop(t, ``)
	put := tenantPolicy(`"workflows":["bill"]`, 2)
	if keys := w.wantPreview(put, view.Preview{Tasks: 7, MissingKey: 1}); len(keys) != 3 || keys[0].Key != "a" || keys[0].Running != 4 {
		t.Errorf("got the keys %+v, want a first, with 4 executions", keys)
	}
	w.must(put)
	for _, tenant := range []string{"a", "b", "b"} {
		w.start("bill", `{"tenant":"`+tenant+`"}`)
	}
	w.wantPreview(tenantPolicy(`"workflows":["bill"]`, 3), view.Preview{Tasks: 10, Released: 1, MissingKey: 1})
	w.wantPreview(&command.DeletePolicy{Name: "tenants"}, view.Preview{Tasks: 10, Released: 3})
}

func TestPreviewReturnsTheRejectionOfTheCommand(t *testing.T) {
	w := previewShop(t, ``)
	for b, want := range map[command.Body]command.Code{
		&command.DeletePolicy{Name: "none"}:                                         command.NotFound,
		&command.DeleteTaskType{Name: "pay", Change: command.Change{IfRevision: 7}}: command.Conflict,
		&command.PutPolicy{Source: []byte(`{"policy":"p","limit":1}`)}:              command.InvalidDefinition,
		&command.DeleteTaskType{}:                                                   command.Malformed,
	} {
		if _, rej := view.PreviewChange(view.Snapshot(w.a), b); rej == nil || rej.Code != want {
			t.Errorf("%+v: got %v, want %s", b, rej, want)
		}
	}
}

func TestPreviewExaminesABoundedNumberOfTasks(t *testing.T) {
	seed.SkipIfShort(t)
	s := apply.NewState(1)
	apply := func(bodies ...command.Body) {
		e := &command.Entry{Time: 1000, Work: command.MaxWork}
		for _, b := range bodies {
			e.Commands = append(e.Commands, &command.Command{Body: b})
		}
		apply.Entry(s, s.Index+1, e)
	}
	apply(&command.PutDefinition{Source: []byte(`{"name":"bill","tasks":[{"name":"pay","taskReferenceName":"pay"}]}`)})
	for range view.MaxPreviewed/500 + 1 {
		starts := make([]command.Body, 500)
		for i := range starts {
			starts[i] = &command.StartExecution{Name: "bill", Input: fmt.Appendf(nil, `{"tenant":%d}`, i)}
		}
		apply(starts...)
	}
	got, rej := view.PreviewChange(view.Snapshot(s), tenantPolicy(`"taskTypes":["pay"]`, 10))
	if rej != nil || !got.Truncated || got.Tasks != view.MaxPreviewed || got.Held != view.MaxPreviewed-500*10 || len(got.Keys) != view.PreviewKeys {
		t.Errorf("got %+v, %v", got, rej)
	}
}
