package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/admin"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

const waitThenCharge = `{"name":"order","schemaVersion":2,"timeoutSeconds":9,"timeoutPolicy":"TIME_OUT_WF","tasks":[
	{"name":"wait","taskReferenceName":"wait","type":"WAIT","inputParameters":{"duration":"1s"}},
	{"name":"charge","taskReferenceName":"charge","type":"SIMPLE"}]}`

func activeNamespaces(s *state.State) (list []types.Namespace) {
	for x := range s.ActiveNamespaces {
		list = append(list, x.Namespace)
	}
	return list
}

func commandIn(n types.Namespace, b command.Body) *command.Command {
	return &command.Command{Body: b, Stamp: command.AccessStamp{Namespace: n}}
}

func TestEntriesVisitOnlyTheNamespacesThatHaveWork(t *testing.T) {
	w := newTwin(t)
	var last types.Namespace
	for i := range admin.MaxNamespaces - 1 {
		last = w.createNamespace(fmt.Sprint("team", i))
	}
	w.apply(&command.Entry{Commands: []*command.Command{
		commandIn(last, &command.PutDefinition{Source: []byte(waitThenCharge)}), commandIn(last, &command.StartExecution{Name: "order"}),
	}})
	for _, step := range []struct {
		after types.Millis
		want  []types.Namespace
	}{
		{10, []types.Namespace{types.DefaultNamespace, last}},
		{3_000, []types.Namespace{types.DefaultNamespace}},
		{10, []types.Namespace{types.DefaultNamespace}},
	} {
		if w.tick(step.after); !slices.Equal(activeNamespaces(w.a), step.want) {
			t.Errorf("at %d: got the active namespaces %v, want %v", w.now, activeNamespaces(w.a), step.want)
		}
	}
}

// idleRig applies entries to a State that skips idle namespaces, and to one that visits all of them.
type idleRig struct {
	*twin
	r          *rand.Rand
	namespaces []types.Namespace
	leases     []command.Leased
	skipped    int
}

func TestSkippingIdleNamespacesChangesNoResult(t *testing.T) {
	first := seed.Of(t)
	for i := range seed.Runs(t, 20) {
		x := &idleRig{twin: newTwin(t), r: rand.New(rand.NewPCG(first+i, 0)), namespaces: []types.Namespace{types.DefaultNamespace}}
		for n := range 5 {
			x.namespaces = append(x.namespaces, x.createNamespace(fmt.Sprint("team", n)))
		}
		for _, n := range x.namespaces {
			x.apply(&command.Entry{Commands: []*command.Command{commandIn(n, &command.PutDefinition{Source: []byte(waitThenCharge)})}})
		}
		for range 1_000 {
			if problem := x.compare(x.randomEntry()); problem != "" {
				t.Fatalf("PAWL_SEED=%d, entry %d: %s", first+i, x.index, problem)
			}
		}
		if x.skipped == 0 {
			t.Errorf("PAWL_SEED=%d: no namespace was idle", first+i)
		}
	}
}

func (x *idleRig) randomEntry() *command.Entry {
	x.now += types.Millis(x.r.IntN(200))
	if x.r.IntN(100) == 0 { // A secret or a message expires within the next second.
		x.now += [...]types.Millis{admin.OldSecretRetention, 24 * 3_600_000}[x.r.IntN(2)] - types.Millis(x.r.IntN(3_000))
	}
	e := &command.Entry{Time: x.now, Work: [...]uint32{0, 2, command.MaxWork, command.MaxWork}[x.r.IntN(4)]}
	n := x.namespaces[x.r.IntN(len(x.namespaces))]
	queue := types.Scope(n, command.Queue("charge"))
	add := func(n types.Namespace, b command.Body) { e.Commands = append(e.Commands, commandIn(n, b)) }
	switch x.r.IntN(24) {
	case 0, 1, 2:
		add(n, &command.StartExecution{Name: "order"})
	case 3, 4, 5:
		x.slot++
		e.Offers = []command.Offer{{Slot: command.Slot{Node: testNode, Boot: 1, N: x.slot}, Queue: queue, Worker: "w"}}
	case 6, 7:
		if len(x.leases) > 0 {
			l := x.leases[0]
			x.leases = x.leases[1:]
			add(l.Task.Exec.Namespace(), &command.CompleteTask{Task: l.Task, Lease: l.Lease, Output: []byte(`{}`)})
		}
	case 8:
		e.Seen = []command.Queue{queue}
	case 9:
		e.Polls = []command.Poll{{Queue: queue, At: x.now}}
	case 10:
		add(types.DefaultNamespace, &command.SetStay{For: command.MinStay * types.Millis(1+x.r.IntN(4))})
	case 11:
		add(n, &command.PublishEvent{Event: "conductor:shipped", ID: fmt.Sprint(x.index), Payload: []byte(`{}`)})
	case 12:
		add(n, &command.PutSecret{Name: "key", Value: fmt.Sprint("encrypted", x.index)})
	}
	return e
}

// compare applies an entry to both States, and describes the first difference.
func (x *idleRig) compare(e *command.Entry) string {
	x.index++
	x.b.ActivateAll()
	got, want := x.applyTo(x.a, e.AppendTo(nil)), x.applyTo(x.b, e.AppendTo(nil))
	x.b.ActivateAll()
	x.leases, x.skipped = append(x.leases, got.Grants...), x.skipped+len(x.namespaces)-len(activeNamespaces(x.a))
	var withSecrets []types.Namespace
	for _, n := range x.namespaces {
		if view.Of(x.a).In(n).HasSecrets() {
			withSecrets = append(withSecrets, n)
		}
	}
	for name, pair := range map[string][2]any{
		"digest": {x.a.Digest(), x.b.Digest()}, "events": {got.Events, want.Events}, "unused offers": {got.Unused, want.Unused},
		"ready queues": {got.Ready, want.Ready}, "next due time": {got.NextDue, apply.NextDue(x.b)}, "hints": {got.DueHints, apply.DueHints(x.b)},
		"more work": {got.More, want.More}, "namespaces with secrets": {fmt.Sprint(x.a.WithSecrets), fmt.Sprint(withSecrets)},
	} {
		if !reflect.DeepEqual(pair[0], pair[1]) {
			return fmt.Sprintf("%s: got %v, want %v", name, pair[0], pair[1])
		}
	}
	return ""
}

func TestLoadedStateKnowsTheNamespacesWithSecrets(t *testing.T) {
	w := newTwin(t)
	w.createNamespace("other")
	own := w.createNamespace("own")
	w.in(own).must(&command.PutSecret{Name: "key", Value: "encrypted"})
	v := view.Snapshot(w.in(types.DefaultNamespace).a)
	loaded, err := apply.LoadState(copyTables(v), v.Digest(), store.Loading{Spill: aside})
	if err != nil || !slices.Equal(loaded.WithSecrets, []types.Namespace{own}) {
		t.Errorf("got %v and %v, want namespace %d", loaded.WithSecrets, err, own)
	}
}
