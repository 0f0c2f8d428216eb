package fsm

import (
	"testing"

	"github.com/pawlhq/pawl/fsm/def"
)

// newKeyedCluster returns a caller in a cluster that derives identities from keys.
func newKeyedCluster(t *testing.T, secret string) callerRun {
	f := newCallerRun(t)
	f.a.valueSecret, f.b.valueSecret = secret, secret
	return f
}

// paysOnce runs the next execution of a function to its end, and returns the lease of its payment.
func (w *twin) paysOnce(name string) Leased {
	w.t.Helper()
	l := w.mustPoll(Queue(name + ".v1"))
	f := protocol2Run{&functionRun{twin: w, id: l.Task.Exec, lease: l}}
	if name == "cart" { // an unread request would start another execution
		f.record(callNamed(def.CallRequest, "add"))
	}
	pay := f.pays(payIn("pay"))
	w.complete(pay, `{}`)
	f.then(ThenReturn)
	return pay
}

// in returns the same run in another cluster.
func (f callerRun) in(w *twin) protocol2Run {
	return protocol2Run{&functionRun{twin: w, id: f.id, lease: f.lease}}
}

func livedKeys(t *testing.T) *State {
	f := newKeyedCluster(t, "a")
	f.must(&StartExecution{Name: "cart", Key: "k"})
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
						w.must(&StartExecution{Name: name, Key: key, Input: []byte(input)})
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
	for name, free := range map[string]func(f callerRun, id ExecID, next *StartExecution){
		"ended":   func(_ callerRun, _ ExecID, next *StartExecution) { next.Strategy = FailOnRunning },
		"deleted": func(f callerRun, id ExecID, _ *StartExecution) { f.must(&DeleteExecution{Exec: id}) },
		"deleted from the archive": func(f callerRun, id ExecID, _ *StartExecution) {
			f.archiveAll()
			evidence, _ := f.a.View().CopyEvidence(f.past.kept[id])
			f.send(&Command{Body: &DeleteExecution{Exec: id}, Outside: evidence})
		},
		"expired": func(f callerRun, _ ExecID, _ *StartExecution) {
			f.archiveAll()
			f.tick(usualRetention)
		},
		"expired under a removed rule": func(f callerRun, _ ExecID, _ *StartExecution) {
			f.archiveAll()
			f.must(&SetRetention{Retain: Retain{Age: 1}})
			f.must(&SetRetention{Remove: true})
		},
		"lost": func(f callerRun, _ ExecID, _ *StartExecution) {
			f.archiveAll()
			f.must(&AcceptLoss{To: f.index})
		},
	} {
		t.Run(name, func(t *testing.T) {
			f, keys, start := newKeyedCluster(t, "a"), newKeyLog(t), StartExecution{Name: "cart", Key: "k"}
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
		retain   Retain
		strategy Strategy
		wait     Millis
	}{
		"free at the end": {strategy: FailOnRunning},
		"expired since":   {retain: Retain{Age: usualRetention}, wait: usualRetention},
		"count limit":     {retain: Retain{Number: 1}},
	} {
		f, keys := newKeyedCluster(t, "a"), newKeyLog(t)
		f.must(&SetRetention{Retain: c.retain})
		for i, w := range f.withRestores()[:2] {
			w.tick(Millis(i) * c.wait)
			w.must(&StartExecution{Name: "cart", Key: "k", Strategy: c.strategy})
			keys.want(name+itoa(int64(i)), w.paysOnce("cart"))
		}
	}
}

func TestKeyedChildKeepsItsKeysIfOnlyTheRestoreIsUpgraded(t *testing.T) {
	f, keys := newKeyedCluster(t, "a"), newKeyLog(t)
	f.a.version, f.b.version = Version17, Version17
	for i, w := range f.withRestores()[:2] {
		if i > 0 {
			w.must(&RaiseVersion{To: Newest})
		}
		f.in(w).record(keyedCall(def.CallChild, "cart", "k", `{}`))
		keys.want("pay", w.paysOnce("cart"))
	}
}
