package pawl

import (
	"context"
	"errors"
	"net"
	"slices"
	"testing"
	"time"

	"connectrpc.com/connect"

	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// elsewhere is within what time a client has to be served by another node.
const elsewhere = 2 * time.Second

// gone is a host that does not even refuse.
func (n *network) gone(addr string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.nodes[addr] = &fakeNode{addr: addr, accept: make(chan net.Conn), closed: make(chan struct{})}
}

func noLeader() error {
	return apiError(connect.CodeUnavailable, &apiv1.ErrorDetail{Code: "no_leader", Definite: true, RetryAfterMillis: 200})
}

func TestClientWhoseFirstAddressDoesNotServeIsServedByTheNext(t *testing.T) {
	for name, first := range map[string]func(t *testing.T, n *network){
		"connections are taken and never answered": func(t *testing.T, n *network) { n.node(t, "a:1", nil).freeze() },
		"the host is gone":                         func(_ *testing.T, n *network) { n.gone("a:1") },
		"it is cut off from the others": func(t *testing.T, n *network) {
			n.node(t, "a:1", func(f *fakeNode) {
				f.start = func(int, *apiv1.StartExecutionRequest) (*apiv1.StartExecutionResponse, error) { return nil, noLeader() }
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				n := newNetwork()
				first(t, n)
				b := n.node(t, "b:1", func(f *fakeNode) { f.leader = "b:1" })
				began := time.Now()
				c := dialNodes(t, n, "a:1", "b:1")
				for range 3 {
					if _, err := counting.Start(t.Context(), c, stock{}); err != nil {
						t.Fatal(err)
					}
				}
				if took := time.Since(began); took > elsewhere || len(b.started()) != 3 {
					t.Errorf("three starts took %s, and %d came to the other node", took, len(b.started()))
				}
			})
		})
	}
}

func TestClientThatWasToldOneAddressKnowsAllNodes(t *testing.T) {
	bubble(t, func(t *testing.T) {
		n := newNetwork()
		a := n.node(t, "a:1", func(f *fakeNode) {
			f.leader = "a:1"
			f.members = []*apiv1.Member{{ClientAddress: "a:1"}, {ClientAddress: "0.0.0.0:1"}, {ClientAddress: "b:1"}, {}}
		})
		b := n.node(t, "b:1", nil)
		c := dialNodes(t, n, "a:1")
		a.down()
		if _, err := counting.Start(t.Context(), c, stock{}); err != nil || len(b.started()) != 1 {
			t.Errorf("got %v, and %d starts at the other node", err, len(b.started()))
		}
		if slices.Contains(n.dials, "0.0.0.0:1") {
			t.Error("it took its own machine for a node")
		}
	})
}

func TestCallUnderWayLeavesANodeThatFallsSilent(t *testing.T) {
	bubble(t, func(t *testing.T) {
		n := newNetwork()
		a := n.node(t, "a:1", func(f *fakeNode) { f.leader = "a:1" })
		n.node(t, "b:1", func(f *fakeNode) { f.leader = "b:1" })
		c := dialNodes(t, n, "a:1", "b:1")
		if _, err := counting.Start(t.Context(), c, stock{}); err != nil {
			t.Fatal(err)
		}
		a.freeze()
		for i := range 5 {
			began := time.Now()
			if _, err := counting.Start(t.Context(), c, stock{}); err != nil {
				t.Fatal(err)
			}
			if took := time.Since(began); took > elsewhere || i > 0 && took > 50*time.Millisecond {
				t.Errorf("start %d after the node froze took %s", i, took)
			}
			time.Sleep(3 * time.Second) // the node is tried again beside, at nobody's cost
		}
	})
}

func TestLongWaitsAreNotTakenForSilence(t *testing.T) {
	bubble(t, func(t *testing.T) {
		n := newNetwork()
		a := n.node(t, "a:1", func(f *fakeNode) {
			f.leader = "a:1"
			f.wait = func(int, *apiv1.WaitExecutionRequest) (*apiv1.WaitExecutionResponse, error) {
				time.Sleep(25 * time.Second)
				return &apiv1.WaitExecutionResponse{Ended: true, Execution: &apiv1.Execution{Status: apiv1.Execution_COMPLETED}}, nil
			}
		})
		n.node(t, "b:1", nil)
		c := dialNodes(t, n, "a:1", "b:1")
		if _, err := counting.Execution(c, "x").Wait(t.Context()); err != nil || len(a.waits) != 1 {
			t.Errorf("got %v after %d calls", err, len(a.waits))
		}
	})
}

func TestNodeBehindASlowLinkIsGivenTheTimeThatItNeeds(t *testing.T) {
	bubble(t, func(t *testing.T) {
		slow, other := net.Pipe()
		ns, err := newNodes([]string{"a:1"}, security{})
		if err != nil {
			t.Fatal(err)
		}
		c, err := ns.dialNode(t.Context(), func(context.Context, string, string) (net.Conn, error) { return slow, nil }, "tcp", "a:1")
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			b := make([]byte, 1<<10)
			for range 512 { // at 128 KiB a second
				time.Sleep(time.Second / 128)
				if _, err := other.Read(b); err != nil {
					return
				}
			}
			_, _ = other.Write([]byte("taken"))
		}()
		if _, err := c.Write(make([]byte, 512<<10)); err != nil {
			t.Fatal(err)
		}
		b := make([]byte, 10)
		if n, err := c.Read(b); err != nil || string(b[:n]) != "taken" {
			t.Errorf("read %q, %v", b[:n], err)
		}
		go func() { _, _ = other.Read(b) }()
		if _, err := c.Write([]byte("and now?")); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		_, err = c.Read(b)
		var silent *silentError
		if !errors.As(err, &silent) || time.Since(began) > elsewhere {
			t.Errorf("after %s of silence: %v", time.Since(began), err)
		}
	})
}

func TestNodeThatFailsIsAskedBeforeOneThatIsSilent(t *testing.T) {
	ns, err := newNodes([]string{"a:1", "b:1", "c:1"}, security{})
	if err != nil {
		t.Fatal(err)
	}
	ns.silent("a:1", true)
	ns.failed(ns.byHost["b:1"])
	ns.failed(ns.byHost["c:1"])
	ns.failed(ns.byHost["c:1"])
	if n, _ := ns.pick(); n.host == "a:1" {
		t.Error("the silent one is asked, which takes seconds")
	}
}

func TestWorkerLeavesANodeThatAnswersAndHasNoLeader(t *testing.T) {
	bubble(t, func(t *testing.T) {
		ns, err := newNodes([]string{"alone:1", "b:1", "c:1"}, security{})
		if err != nil {
			t.Fatal(err)
		}
		for range 8 { // while all were without a leader
			ns.failed(ns.byHost["b:1"])
			ns.failed(ns.byHost["c:1"])
		}
		var at *node
		for range 2 { // a worker asks for the state of the cluster, and then for work
			at, _ = ns.pick()
			ns.told(at, "", []*apiv1.Member{{Leader: at.host != "alone:1"}})
			at, _ = ns.pick()
			time.Sleep(reconnectFirst)
		}
		if at.host == "alone:1" {
			t.Error("the worker stays at the node that has lost the others")
		}
	})
}

func TestNodeThatWasSlowOnceIsNotGivenMoreTimeForEver(t *testing.T) {
	bubble(t, func(t *testing.T) {
		near, far := net.Pipe()
		ns, err := newNodes([]string{"a:1"}, security{})
		if err != nil {
			t.Fatal(err)
		}
		ns.silent("a:1", false) // as while it was frozen
		ns.silent("a:1", false)
		c, err := ns.dialNode(t.Context(), func(context.Context, string, string) (net.Conn, error) { return near, nil }, "tcp", "a:1")
		if err != nil {
			t.Fatal(err)
		}
		b := make([]byte, 10)
		for _, answer := range []time.Duration{2 * time.Second, time.Millisecond} {
			go func() {
				_, _ = far.Read(make([]byte, 10))
				time.Sleep(answer)
				_, _ = far.Write([]byte("yes"))
			}()
			if _, err := c.Write([]byte("there?")); err != nil {
				t.Fatal(err)
			}
			if _, err := c.Read(b); err != nil {
				t.Fatal(err)
			}
		}
		go func() { _, _ = far.Read(make([]byte, 10)) }()
		if _, err := c.Write([]byte("there?")); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		if _, err := c.Read(b); err == nil || time.Since(began) > patience+time.Second {
			t.Errorf("got %v after %s", err, time.Since(began))
		}
		_ = far.Close()
	})
}
