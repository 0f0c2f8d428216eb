package scheduler

import (
	"log/slog"
	"testing"
	"time"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
)

func TestLeaseIsExtendedInEveryNamespace(t *testing.T) {
	m, index := fsm.NewMachine(0), uint64(0)
	apply := func(offers []fsm.Offer, commands ...*fsm.Command) *fsm.Applied {
		index++
		return m.Apply(index, &fsm.Entry{Time: 1_000_000, Work: fsm.MaxWork, Commands: commands, Offers: offers})
	}
	apply(nil, &fsm.Command{Body: &fsm.CreateNamespace{Settings: access.NamespaceSettings{Name: "team"}}})
	r := &rig{t: t, begun: time.Now()}
	s, err := New(Config{Node: self, Boot: 1, Proposer: r, Deliverer: r, Registrar: r, Clock: r, View: m.View, Log: slog.New(slog.DiscardHandler),
		Open: func(uint64) (Events, error) { return r, nil }})
	if err != nil {
		t.Fatal(err)
	}
	extended := 0
	for v := range m.View().EachNamespace() {
		n := v.Namespace()
		apply(nil, fsm.NewCommand(n, &fsm.StartExecution{Definition: []byte(`{"name":"w","tasks":[{"name":"a","taskReferenceName":"a"}]}`)}))
		for _, l := range apply([]fsm.Offer{{Slot: fsm.Slot{Node: self, Boot: 1, N: index}, Queue: fsm.Scope(n, fsm.Queue("a")), Worker: "w"}}).Grants {
			if extended++; s.Extend(t.Context(), l.Task, l.Lease) != nil {
				t.Errorf("namespace %v: the running lease counts as ended", n)
			}
		}
	}
	if extended != 2 {
		t.Fatalf("got %d leases, want one in each namespace", extended)
	}
}
