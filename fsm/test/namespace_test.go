package fsm_test

import (
	"encoding/hex"
	"reflect"
	"slices"
	"testing"

	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/apply"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
	"github.com/pawlhq/pawl/jepsen/seed"
)

// createNamespace returns the number of a new namespace.
func (w *twin) createNamespace(name string) types.Namespace {
	w.t.Helper()
	w.must(&command.CreateNamespace{Settings: access.NamespaceSettings{Name: name}})
	n, _, _ := w.a.Namespaces.Max()
	return n
}

// in makes the following commands, offers and reads use a namespace.
func (w *twin) in(n types.Namespace) *twin {
	w.namespace = n
	w.enter(n)
	return w
}

func (w *twin) enter(n types.Namespace) {
	if w.a.Enter(n); w.b != nil {
		w.b.Enter(n)
	}
}

// scoped returns an entry as the gate and the scheduler would write it for the current namespace.
func (w *twin) scoped(e *command.Entry) *command.Entry {
	if w.namespace == types.DefaultNamespace {
		return e
	}
	own := *e
	own.Commands, own.Offers, own.Polls, own.Seen = nil, slices.Clone(e.Offers), slices.Clone(e.Polls), types.ScopeAll(w.namespace, e.Seen)
	for _, c := range e.Commands {
		stamped := *c
		issue, issues := c.Body.(*command.IssueToken)
		isLogin := issues && issue.Token.IsLogin()
		if command.DeclarationOf(c.Body).Reach == command.InNamespace && !isLogin {
			stamped.Stamp.Namespace = w.namespace
		}
		own.Commands = append(own.Commands, &stamped)
	}
	for i := range own.Offers {
		own.Offers[i].Queue = types.Scope(w.namespace, own.Offers[i].Queue)
	}
	for i := range own.Polls {
		own.Polls[i].Queue = types.Scope(w.namespace, own.Polls[i].Queue)
	}
	return &own
}

func TestRandomHistoriesInANamespaceLeaveTheOthersEmpty(t *testing.T) {
	first := seed.Of(t)
	for i := range seed.Runs(t, 20) {
		c := newChaos(t, (first+i)*4+1+i%3, &coverage{done: map[string]int{}, refused: map[command.Code]int{}})
		c.signs = true
		other := c.createNamespace("other")
		c.in(c.createNamespace("own"))
		c.setUp()
		c.startFailingSaga()
		for range 60 + c.r.IntN(120) {
			c.step()
		}
		c.rest()
		for _, n := range []types.Namespace{types.DefaultNamespace, other} {
			for _, x := range reflectedTables() {
				if _, shared := reflect.TypeFor[state.ClusterTables]().FieldByName(x.Name); shared {
					continue
				}
				if rows := x.in(c.a.In(n)).MethodByName("Len").Call(nil)[0].Int(); rows > 0 {
					t.Fatalf("PAWL_SEED=%d: got %d rows in %s of namespace %d, want none", first, rows, x.Name, n)
				}
			}
		}
	}
}

func TestEveryTableBelongsToTheClusterOrToANamespace(t *testing.T) {
	s, tables := apply.NewState(1), 0
	for range s.Rows(store.Stored) {
		tables++
	}
	declared := len(tableFormats(reflect.ValueOf(&s.Tables).Elem())) + len(tableFormats(reflect.ValueOf(&s.ClusterTables).Elem()))
	if declared != tables {
		t.Errorf("got %d tables in Tables and ClusterTables, want all %d", declared, tables)
	}
}

func TestTwinNamespacesShareNoNameKeyOrRequestID(t *testing.T) {
	w := newTwinWithSecret(t, 1)
	namespaces := []types.Namespace{types.DefaultNamespace, w.createNamespace("a"), w.createNamespace("b")}
	ids, keys := map[types.Namespace]types.ExecID{}, map[string]bool{}
	for _, n := range namespaces {
		w.in(n).define(workflowWith("pay", "", plainStep("charge")))
		start := &command.Command{RequestID: command.RequestID{1}, Body: &command.StartExecution{Name: "pay", Key: "order-1", Strategy: command.ReturnExisting}}
		r := w.apply(&command.Entry{Commands: []*command.Command{start}}).Results[0]
		if ids[n] = r.Exec; r.Rejection != nil || r.Repeated || r.Exec.Namespace() != n {
			t.Fatalf("namespace %d: got %+v, want a new execution", n, r)
		}
		if again := w.apply(&command.Entry{Commands: []*command.Command{start}}).Results[0]; again.Exec != r.Exec || !again.Repeated {
			t.Errorf("namespace %d: got %+v for the repeated request, want %s", n, again, r.Exec)
		}
	}
	for _, n := range namespaces {
		l := w.in(n).mustPoll("charge")
		if _, more := w.poll("charge"); more || l.Task.Exec != ids[n] || l.Queue != "charge" || keys[l.Key.String()] {
			t.Errorf("namespace %d: got %+v and more = %v, want only its own task with a new key", n, l, more)
		}
		keys[l.Key.String()] = true
		for _, other := range slices.DeleteFunc(slices.Clone(namespaces), func(x types.Namespace) bool { return x == n }) {
			wantRejected(t, w.in(other).do(&command.CompleteTask{Task: l.Task, Lease: l.Lease}), command.NotFound, "not found")
			wantRejected(t, w.do(&command.TerminateExecution{Exec: l.Task.Exec}), command.NotFound, "not found")
		}
		w.in(n).complete(l, "{}")
	}
}

func TestKeysOfANamespaceSurviveARestoreButNotItsDeletion(t *testing.T) {
	firstKey := func(prepare func(w *twin)) string {
		w := newTwinWithSecret(t, 1)
		prepare(w)
		w.in(w.createNamespace("billing")).define(workflowWith("pay", "", plainStep("charge")))
		w.must(&command.StartExecution{Name: "pay", Key: "order-1", Strategy: command.ReturnExisting})
		return w.mustPoll("charge").Key.String()
	}
	original := firstKey(func(*twin) {})
	if got := firstKey(func(w *twin) { w.createNamespace("earlier") }); got != original {
		t.Errorf("got the key %s under another number, want %s", got, original)
	}
	if got := firstKey(func(w *twin) { w.createNamespace("billing"); w.must(&command.DeleteNamespace{Name: "billing"}) }); got == original {
		t.Errorf("got the key %s of the deleted namespace, want a new one", got)
	}
}

func TestSchedulerGetsScopedNames(t *testing.T) {
	w := newTwin(t)
	n := w.createNamespace("a")
	w.in(n).define(workflowWith("pay", "", plainStep("charge")))
	out := w.apply(&command.Entry{Commands: []*command.Command{{Body: &command.StartExecution{Name: "pay"}}}, Offers: []command.Offer{{Queue: "idle"}}})
	charge := types.Scope(n, command.Queue("charge"))
	if len(out.Ready) != 1 || out.Ready[0].Queue != charge || len(out.Unused) != 1 || out.Unused[0].Queue != types.Scope(n, command.Queue("idle")) {
		t.Errorf("got the ready queues %+v and the unused offers %+v, want scoped names", out.Ready, out.Unused)
	}
	if ready := slices.Collect(view.Snapshot(w.a).In(types.DefaultNamespace).Ready()); len(ready) != 1 || ready[0].Queue != charge {
		t.Errorf("got %+v for a new leader, want %q", ready, charge)
	}
	missing := []command.Offer{{Queue: types.Scope(n+1, command.Queue("charge"))}, {Queue: "charge"}}
	if out := w.in(types.DefaultNamespace).apply(&command.Entry{Offers: missing}); len(out.Grants) > 0 || len(out.Unused) != 2 {
		t.Errorf("got %d leases and %d unused offers of other namespaces, want 0 and 2", len(out.Grants), len(out.Unused))
	}
}

func TestQuotaRefusesOnlyNewStarts(t *testing.T) {
	w := newTwin(t)
	n := w.createNamespace("a")
	w.must(&command.UpdateNamespace{Settings: access.NamespaceSettings{Name: "a", MaxOpen: 1}, SetsMaxOpen: true})
	child := `{"name":"c","taskReferenceName":"c","type":"SUB_WORKFLOW","subWorkflowParam":{"name":"pay"}}`
	w.in(n).define(workflowWith("pay", "", plainStep("charge")), workflowWith("order", "", plainStep("reserve")+","+child))
	start := &command.StartExecution{Name: "order", Key: "k", Strategy: command.ReturnExisting}
	id := w.must(start).Exec
	wantRejected(t, w.do(&command.StartExecution{Name: "pay"}), command.Exhausted, "pawl namespace update a --max-open")
	if again := w.must(start).Exec; again != id {
		t.Errorf("got %s for the same key, want %s", again, id)
	}
	w.in(types.DefaultNamespace).define(workflowWith("pay", "", plainStep("charge")))
	w.start("pay", "{}")
	w.in(n).complete(w.mustPoll("reserve"), "{}")
	w.complete(w.mustPoll("charge"), "{}")
	if got := w.execution(id).Status; got != types.Completed {
		t.Errorf("got the status %v after its child, want COMPLETED", got)
	}
	w.start("pay", "{}")
}

func TestOnlyAnEmptyNamespaceIsDeleted(t *testing.T) {
	w := newTwin(t)
	n := w.createNamespace("a")
	w.in(n).define(workflowWith("pay", "", plainStep("charge")))
	w.start("pay", "{}")
	wantRejected(t, w.do(&command.DeleteNamespace{Name: "a"}), command.Conflict, "first delete its executions (1), definitions (1)")
	w.complete(w.mustPoll("charge"), "{}")
	w.must(&command.DeleteDefinition{Name: "pay", Version: 1})
	checked := w.index
	w.tick(2 * state.UsualStay)
	wantRejected(t, w.do(&command.DeleteNamespace{Name: "a", CheckedAt: checked}), command.Conflict, "was in use a moment ago")
	wantRejected(t, w.do(&command.DeleteNamespace{Name: "default"}), command.Malformed, "cannot be deleted")

	late := command.NewCommand(n, &command.PutVariable{Name: "A", Value: "v"})
	out := w.in(types.DefaultNamespace).apply(&command.Entry{Commands: []*command.Command{{Body: &command.DeleteNamespace{Name: "a", CheckedAt: w.index}}, late}})
	wantRejected(t, out.Results[1], command.NotFound, "has been deleted")
	if next := w.createNamespace("a"); next == n || len(w.a.AllNamespaces()) != 2 || w.a.In(next).Queues.Len() > 0 {
		t.Errorf("got the number %d again, or the old tables", next)
	}
}

func TestClusterCommandIsRefusedInANamespace(t *testing.T) {
	w := newTwin(t)
	c := command.NewCommand(w.createNamespace("a"), &command.DeleteNamespace{Name: "a"})
	wantRejected(t, w.apply(&command.Entry{Commands: []*command.Command{c}}).Results[0], command.Malformed, "must be default")
}

func TestGrantsAndAccountsStayInTheirNamespace(t *testing.T) {
	w := newTwin(t)
	w.must(&command.RequireKey{Enforce: true})
	w.must(&command.PutAccount{Account: access.Account{Name: "root"}, Roles: []string{"admin"}})
	w.must(&command.PutAccount{Account: access.Account{Name: "ci"}, Roles: []string{"developer"}})
	w.must(testToken(1, "account:ci"))
	a, b := w.createNamespace("a"), w.createNamespace("b")
	w.in(b).must(&command.PutAccount{Account: access.Account{Name: "ci"}})
	w.in(a).must(&command.PutAccount{Account: access.Account{Name: "ci"}, Roles: []string{"admin"}})
	w.must(&command.PutBinding{Binding: access.Binding{Subject: "account:default/ci", Role: "viewer"}})
	wantRejected(t, w.do(&command.PutBinding{Binding: access.Binding{Subject: "account:b/ci", Role: "viewer"}}), command.Malformed, "only in that namespace")
	wantRejected(t, w.do(testToken(2, "account:default/root")), command.Malformed, "must be an account of the namespace")
	wantRejected(t, w.do(&command.RevokeTokens{ID: 1}), command.NotFound, "not found")
	wantRejected(t, w.do(&command.DeleteAccount{Name: "default/ci"}), command.NotFound, "not found")

	rules := view.Snapshot(w.a).AccessRules()
	for _, x := range []struct {
		subject    access.Subject
		namespace  types.Namespace
		permission access.Permission
		want       bool
	}{
		{"account:a/ci", a, access.AccessManage, true}, {"account:a/ci", a, access.ClusterRead, false},
		{"account:a/ci", b, access.ExecutionRead, false}, {"account:a/ci", 0, access.ExecutionRead, false},
		{"account:ci", a, access.ExecutionRead, true}, {"account:ci", a, access.ExecutionStart, false},
		{"account:ci", b, access.ExecutionRead, false}, {"account:root", b, access.SecretWrite, true},
	} {
		if got := rules.In(x.namespace).Allows(&access.Caller{Subject: x.subject}, x.permission); got != x.want {
			t.Errorf("%s in namespace %d: got %v for %s, want %v", x.subject, x.namespace, got, x.permission, x.want)
		}
	}

	w.in(types.DefaultNamespace).must(&command.DeleteNamespace{Name: "a"})
	if accounts, bindings := w.a.Accounts.Len(), w.a.Bindings.Len(); accounts != 3 || bindings != 2 {
		t.Errorf("got %d accounts and %d bindings after the deletion, want 3 and 2", accounts, bindings)
	}
}

func TestBytesOfNamespacesAreForEver(t *testing.T) {
	w := newTwinWithSecret(t, 1)
	w.a.Version, w.b.Version = command.Namespaces, command.Namespaces // The recorded rows include the version.
	w.in(w.createNamespace("a")).define(workflowWith("pay", "", plainStep("charge")))
	w.must(&command.StartExecution{Name: "pay", Key: "order-1"})
	lines := []string{"key " + w.mustPoll("charge").Key.String(), "digest " + w.a.Digest().String()}
	for table := range view.Snapshot(w.a).Tables() {
		for row := range table.Rows {
			lines = append(lines, hex.EncodeToString(row))
		}
	}
	golden(t, "namespaces.golden", lines)
}
