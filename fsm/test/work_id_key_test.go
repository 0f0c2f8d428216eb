package fsm_test

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

// newKeyedCluster returns a caller in a cluster that derives identities from keys.
func newKeyedCluster(t *testing.T, secret string) callerRun {
	f := newCallerRun(t)
	f.a.ValueSecret, f.b.ValueSecret = secret, secret
	return f
}

// paysOnce runs the next execution of a function to its end, and returns the lease of its payment.
func (w *twin) paysOnce(name string) command.Leased {
	w.t.Helper()
	l := w.mustPoll(command.Queue(name + ".v1"))
	f := protocol2Run{&functionRun{twin: w, id: l.Task.Exec, lease: l}}
	if name == "cart" { // an unread request would start another execution
		f.record(callNamed(def.CallRequest, "add"))
	}
	pay := f.pays(payIn("pay"))
	w.complete(pay, `{}`)
	f.then(command.ThenReturn)
	return pay
}

// in returns the same run in another cluster.
func (f callerRun) in(w *twin) protocol2Run {
	return protocol2Run{&functionRun{twin: w, id: f.id, lease: f.lease}}
}

func livedKeys(t *testing.T) *state.State {
	f := newCallerRunAt(t, command.Version18)
	f.a.ValueSecret, f.b.ValueSecret = "a", "a"
	f.must(&command.StartExecution{Name: "cart", Key: "k"})
	f.record(keyedCall(def.CallChild, "cart", "k", `{"n":1}`))
	return f.a
}

func TestKeyedWorkKeepsItsKeysInRestoresWhoeverStartsIt(t *testing.T) {
	for name, input := range map[string]string{"cart": `{}`, "Account.withdraw": accountInput("a", 1)} {
		keys := newKeyLog(t)
		for _, cluster := range []string{"a", "b"} {
			f := newKeyedCluster(t, cluster)
			for i, w := range f.withRestores() {
				for _, key := range []string{"k1", "k2", "k1"}[i%2:][:2] {
					if kind := []def.CallKind{def.CallChild, def.CallStart, 0}[i]; kind != 0 {
						f.in(w).record(keyedCall(kind, name+"__"+key, key, input))
					} else {
						w.must(&command.StartExecution{Name: name, Key: key, Input: []byte(input)})
					}
					keys.want(cluster+key, w.paysOnce(name))
				}
			}
		}
	}
}

func TestTargetOfARequestKeepsItsKeysUnlessItsSenderIsNew(t *testing.T) {
	a, keys := newKeyedCluster(t, "a"), newKeyLog(t)
	a.start("f", `{}`)
	b := a.leased("f")
	const input = `{"key":"k","start":{},"payload":1}`
	clusters := a.withRestores()
	for i, senders := range [][]callerRun{{a, b}, {b, a}} {
		for n, use := range []string{"first use", "second use"} {
			senders[n].in(clusters[i]).record(keyedCall(def.CallChild, "cart.add", "", input))
			keys.want(use, clusters[i].paysOnce("cart"))
		}
	}
	clusters[2].start("cart.add", input)
	keys.want("new sender", clusters[2].paysOnce("cart"))
}

func TestFreedKeyIsNewWork(t *testing.T) {
	for name, free := range map[string]func(f callerRun, id types.ExecID, next *command.StartExecution){
		"ended": func(_ callerRun, _ types.ExecID, next *command.StartExecution) { next.Strategy = command.FailOnRunning },
		"deleted": func(f callerRun, id types.ExecID, _ *command.StartExecution) {
			f.must(&command.DeleteExecution{Exec: id})
		},
		"deleted from the archive": func(f callerRun, id types.ExecID, _ *command.StartExecution) {
			f.archiveAll()
			evidence, _ := view.Snapshot(f.a).CopyEvidence(f.past.kept[id])
			f.send(&command.Command{Body: &command.DeleteExecution{Exec: id}, Outside: evidence})
		},
		"expired": func(f callerRun, _ types.ExecID, _ *command.StartExecution) {
			f.archiveAll()
			f.tick(state.UsualRetention)
		},
		"expired under a removed rule": func(f callerRun, _ types.ExecID, _ *command.StartExecution) {
			f.archiveAll()
			f.must(&command.SetRetention{Retain: command.Retain{Age: 1}})
			f.must(&command.SetRetention{Remove: true})
		},
		"lost": func(f callerRun, _ types.ExecID, _ *command.StartExecution) {
			f.archiveAll()
			f.must(&command.AcceptLoss{To: f.index})
		},
	} {
		t.Run(name, func(t *testing.T) {
			f, keys, start := newKeyedCluster(t, "a"), newKeyLog(t), command.StartExecution{Name: "cart", Key: "k"}
			for _, use := range []string{"first", "second", "third"} {
				id := f.propose(f.past, &start).Exec
				keys.want(use, f.paysOnce("cart"))
				free(f, id, &start)
				clear(f.past.kept)
			}
		})
	}
}

func TestRestoreNeverGivesAnOldKeyToAKeyThatMayBeFree(t *testing.T) {
	for name, c := range map[string]struct {
		retain   command.Retain
		strategy command.Strategy
		wait     types.Millis
	}{
		"free at the end": {strategy: command.FailOnRunning},
		"expired since":   {retain: command.Retain{Age: state.UsualRetention}, wait: state.UsualRetention},
		"count limit":     {retain: command.Retain{Number: 1}},
	} {
		f, keys := newKeyedCluster(t, "a"), newKeyLog(t)
		f.must(&command.SetRetention{Retain: c.retain})
		for i, w := range f.withRestores()[:2] {
			w.tick(types.Millis(i) * c.wait)
			w.must(&command.StartExecution{Name: "cart", Key: "k", Strategy: c.strategy})
			keys.want(name+command.Itoa(int64(i)), w.paysOnce("cart"))
		}
	}
}

func TestKeyedChildKeepsItsKeysIfOnlyTheRestoreIsUpgraded(t *testing.T) {
	f, keys := newKeyedCluster(t, "a"), newKeyLog(t)
	f.a.Version, f.b.Version = command.Version17, command.Version17
	for i, w := range f.withRestores()[:2] {
		if i > 0 {
			w.must(&command.RaiseVersion{To: command.Newest})
		}
		f.in(w).record(keyedCall(def.CallChild, "cart", "k", `{}`))
		keys.want("pay", w.paysOnce("cart"))
	}
}
