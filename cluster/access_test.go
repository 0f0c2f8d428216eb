package cluster

import (
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pawlhq/pawl/cluster/journal"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/access"
	"github.com/pawlhq/pawl/internal/keyring"
)

func TestLeaseDoesNotOvertakeAnAccessChange(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3, withRing(keyring.Generate()))
		defer c.stopAll()
		c.wantEnforced(true)
		leader := c.leader()
		follower := c.others(leader)[0]
		deliver := func(want []fsm.Lease, leases ...fsm.Lease) {
			t.Helper()
			time.Sleep(time.Second)
			for _, lease := range leases {
				if err := leader.p.Slots.Deliver(follower.p.Node, fsm.Leased{Lease: lease}); err != nil {
					t.Error(err)
				}
			}
			time.Sleep(time.Second)
			follower.host.mu.Lock()
			defer follower.host.mu.Unlock()
			var got []fsm.Lease
			for _, l := range follower.host.leased {
				got = append(got, l.Lease)
			}
			if !slices.Equal(got, want) {
				t.Errorf("the follower has received the leases %v, want %v", got, want)
			}
		}
		time.Sleep(time.Second)
		synctest.Wait()
		resume, onCommit := make(chan struct{}), follower.p.Replica.onCommit
		follower.p.Replica.onCommit = func(index, term uint64) { <-resume; onCommit(index, term) }

		c.mustPropose(leader, "work")
		deliver([]fsm.Lease{1}, 1) // The follower lags, but its rules are current.
		if err := leader.p.Members.decide(t.Context(), &fsm.Command{Body: &fsm.PutAccount{Account: access.Account{Name: "a"}}}); err != nil {
			t.Error(err)
		}
		deliver([]fsm.Lease{1, 0}, 2, 0) // 0 is a note about a slot
		close(resume)
		deliver([]fsm.Lease{1, 0, 3}, 3)
	})
}

// The readers of the journal run while the rest of a batch is applied.
func TestAccessChangeIsPublishedBeforeLaterResultsReachTheJournal(t *testing.T) {
	r := newReplica(fsm.NewMachine(0), 0, journal.New(0, 0), nil, slog.New(slog.DiscardHandler), nil)
	finishes := `{"name":"d","tasks":[{"name":"v","taskReferenceName":"v","type":"SET_VARIABLE","inputParameters":{"k":1}}]}`
	var last landed
	for i, body := range []fsm.Body{&fsm.RequireKey{Enforce: true}, &fsm.StartExecution{Definition: []byte(finishes)}} {
		entry := &fsm.Entry{Work: fsm.MaxWork, Commands: []*fsm.Command{{Body: body}}}
		var err error
		last, err = r.one(&raft.Log{Index: uint64(i + 1), Term: 1, Data: entry.AppendTo(appendHead(nil, Nonce{}, 1, make([]origin, 1)))})
		if err != nil || last.results[0].Rejection != nil {
			t.Fatalf("%T: got %+v and %v", body, last.results, err)
		}
	}
	if rules, _, _ := r.Access(); len(last.applied.Ends) != 1 || !rules.Enforced {
		t.Errorf("the journal has %d results under the rules %+v, want one under the enforced rules", len(last.applied.Ends), rules.Settings)
	}
}

func TestReplicaPublishesWhichNamespacesHaveSecrets(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1)
		defer c.stopAll()
		n := c.settled()
		if n.p.Replica.MayHaveSecrets(fsm.DefaultNamespace) {
			t.Error("a new cluster may have secrets")
		}
		if out, err := n.p.Proposer.Propose(t.Context(), &fsm.Command{Body: &fsm.PutSecret{Name: "key", Value: "encrypted"}}); err != nil || out.Result.Rejection != nil {
			t.Fatal(err, out.Result.Rejection)
		}
		for _, when := range []string{"after the entry", "after a restart from a snapshot"} {
			if r := n.p.Replica; !r.MayHaveSecrets(fsm.DefaultNamespace) || r.MayHaveSecrets(fsm.DefaultNamespace+9) {
				t.Errorf("%s: want secrets only in the default namespace", when)
			}
			c.snapshots()
			n.stop()
			n.restart()
			c.leader()
		}
	})
}
