package cluster

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pawlhq/pawl/fsm"
)

// During a rolling upgrade, the leader selects the lease encoding by the version of each peer.
func TestLeaseKeepsEveryFieldThatThePeerSupports(t *testing.T) {
	for version := fsm.Version1; version <= fsm.Newest; version++ {
		t.Run(fmt.Sprint("version ", version), func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := newCluster(t, 3, func(i int, n *node) {
					if i == 2 {
						n.cfg.speaks = version
					}
				})
				defer c.stopAll()
				leader, follower := c.nodes[0], c.nodes[2]
				c.transferTo(leader)
				c.until(time.Minute, "a link", func() bool { return leader.p.Slots.Deliver(follower.p.Node, leaseOfVersion(fsm.Newest)) == nil })
				var got []fsm.Leased
				c.until(time.Minute, "a lease", func() bool {
					follower.host.mu.Lock()
					defer follower.host.mu.Unlock()
					got = follower.host.leased
					return len(got) > 0
				})
				if diff := cmp.Diff(got[0], leaseOfVersion(version)); diff != "" {
					t.Errorf("the lease differs (-got +want):\n%s", diff)
				}
			})
		})
	}
}

// leaseOfVersion returns a lease with a value in every field that a node of this version receives.
func leaseOfVersion(version fsm.Version) (l fsm.Leased) {
	fill(reflect.ValueOf(&l).Elem(), new(int))
	l.Told, l.Secrets, l.SecretNames, l.Schema.Source = nil, nil, nil, nil // never sent
	l.Stalled = false                                                      // only the leader reads it
	l.Key.First.Exec = l.Task.Exec
	if version < fsm.ForwardOnly {
		l.Rules, l.FieldOrigins = 0, ""
	}
	if version < fsm.InlineSteps {
		l.Inline = false
	}
	if version < fsm.Interaction {
		l.EntityState = nil
	}
	if version < fsm.Checkpoints {
		l.Checkpoint, l.RequestContext = nil, ""
	}
	if version < fsm.KeysSurviveRestores {
		l.Key.Work, l.ValueSeed, l.CompensatedKey = fsm.WorkID{}, fsm.WorkID{}, ""
	}
	if version < fsm.Tracing {
		l.Context = fsm.SpanContext{}
	}
	if version < fsm.Version10 {
		l.Key, l.Replay, l.Step = fsm.TaskKey{}, false, false
	}
	if version < fsm.Version2 {
		l.Schema = nil
	}
	return l
}
