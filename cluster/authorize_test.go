package cluster

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pawlhq/pawl/cluster/peer"
	"github.com/pawlhq/pawl/cluster/raftadapter"
	"github.com/pawlhq/pawl/fsm"
)

// nonMember connects to a node as a process that knows the cluster's ids, as any probe reveals them,
// but was never admitted. The caller calls stop.
func (c *testCluster) nonMember(to *node) (net *peer.Net, stop func()) {
	c.t.Helper()
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		c.t.Fatal(err)
	}
	id := to.p.Members.store.id
	book := &peer.Book{}
	book.Seed(to.name)
	net, err = peer.New(peer.Config{
		Identity: peer.Identity{ClusterID: id.ClusterID(), Genesis: id.Genesis, Node: fsm.NodeID{7}, Key: key, Boot: 1, Nonce: [16]byte{7}},
		Book:     book, Log: c.log, Addr: "other", Listen: c.net.listen, Dial: c.net.dialer("other"), MaxVersion: uint16(fsm.Newest),
	})
	if err != nil {
		c.t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	done := make(chan error)
	go func() { done <- net.Run(ctx) }()
	if err := errors.Join(net.Hold(to.p.Node), net.Await(ctx, to.p.Node)); err != nil {
		c.t.Error(err)
	}
	return net, func() { cancel(); <-done }
}

func TestNonMemberMaySendAdmissionMessagesOnly(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stopAll()
		c.agree()
		time.Sleep(10 * time.Second)
		for _, n := range []*node{c.leader(), c.others(c.leader())[0]} {
			net, stop := c.nonMember(n)
			for k := peer.Propose; k < peer.Promise; k++ {
				if _, err := net.Call(t.Context(), n.p.Node, k, nil); !errors.Is(err, peer.ErrNotSent) {
					t.Errorf("message kind %d: got %v, want it turned away", k, err)
				}
			}
			if _, err := net.Call(t.Context(), n.p.Node, peer.Join, nil); errors.Is(err, peer.ErrNotSent) {
				t.Errorf("a request to join: got %v, want it handled", err)
			}
			for _, class := range []peer.Class{peer.ClassRaft, peer.ClassBeat} {
				_, err := net.Stream(class).Dial(raft.ServerAddress(n.p.Node.String()), time.Second)
				if no, ok := errors.AsType[*peer.RefusedError](err); !ok || no.Reason != peer.RefusedNotMember {
					t.Errorf("%s: got %v, want a refusal", class, err)
				}
			}
			stop()
		}
	})
}

func TestRaftConnectionOfANonMemberEndsOnceThereIsALeader(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.stopAll()
		n := c.others(c.leader())[0]
		n.isolate(true)
		time.Sleep(10 * time.Second)
		net, stop := c.nonMember(n)
		defer stop()
		trans := net.Transport(peer.TransportConfig{Logger: raftadapter.Logger(c.log)})
		defer trans.Close()
		ask := func() error {
			id := n.p.Node.String()
			return trans.RequestPreVote(raft.ServerID(id), raft.ServerAddress(id),
				&raft.RequestPreVoteRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}, &raft.RequestPreVoteResponse{})
		}
		if err := ask(); err != nil {
			t.Fatalf("without a leader: got %v, want an answer", err)
		}
		n.isolate(false)
		c.agree()
		if ask() == nil {
			t.Error("the open connection was still served")
		}
	})
}

func TestNodeCatchesUpAfterAllOtherMembersWereReplaced(t *testing.T) {
	for _, bySnapshot := range []bool{false, true} {
		t.Run(fmt.Sprint("by snapshot ", bySnapshot), func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := newCluster(t, 3, fastMaintenance)
				defer func() { c.stopAll() }()
				c.agree()
				away := c.others(c.leader())[0]
				old := c.others(away)
				away.stop()
				for i, n := range old {
					name := fmt.Sprint("x", i)
					c.join(name, withToken(c.token()))
					// With the new node there are four members, so the old one can go.
					c.until(20*time.Second, "replacement of "+n.name, func() bool {
						_, _, _ = c.leader().p.Members.Change(t.Context(), &fsm.ChangeMember{ID: c.nodes[len(c.nodes)-1].p.Node, Role: fsm.Voter, Replaces: n.p.Node}, false)
						return strings.Contains(c.voting(), name)
					})
					c.until(20*time.Second, "exit of "+n.name, func() bool { c.mu.Lock(); defer c.mu.Unlock(); return len(n.exits) > 0 })
					c.leave(n)
					n.stop()
				}
				if bySnapshot {
					c.compactLog()
				}
				away.restart()
				c.until(20*time.Second, "readiness", func() bool { return Ready(away.p) == nil })
				if got, want := away.p.Leadership.nodeOf(away.p.Raft.CurrentTerm()), c.leader().p.Node; got != want {
					t.Errorf("slots go to %s, want the leader %s", got, want)
				}
				c.mustPropose(away, "back")
				c.agree()
			})
		})
	}
}

func TestFollowerAcceptsANewMemberOnceItHasTheEntryThatAdmitsIt(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer func() { c.stopAll() }()
		token := c.token()
		behind := c.others(c.leader())[0]
		behind.isolate(true)
		x := c.join("x", withToken(token), func(c *Config) { c.Standby = true })
		c.mustPropose(x, "from the new member")
		c.until(10*time.Second, "link", func() bool { return x.p.Net.Connected(behind.p.Node) })
		refused := func() bool {
			_, err := x.p.Net.Call(t.Context(), behind.p.Node, peer.Pulses, nil)
			return errors.Is(err, peer.ErrNotSent)
		}
		if !refused() {
			t.Error("the follower served a node that it does not know")
		}
		behind.isolate(false)
		c.until(20*time.Second, "acceptance", func() bool { return !refused() })
		c.agree()
	})
}
