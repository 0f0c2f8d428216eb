package pawl

import (
	"testing"
	"time"
)

func TestSilentNodeIsProbedEarlyWhenNoOtherNodeIsUp(t *testing.T) {
	ns, err := newNodes([]string{"http://127.0.0.1:1", "http://127.0.0.1:2"}, security{})
	if err != nil {
		t.Fatal(err)
	}
	leader, frozen := ns.all[0], ns.all[1]
	fail := func(n *node) {
		for range 20 { // each concurrent call doubles the backoff
			ns.failed(n)
		}
	}
	ns.silent(frozen.host, true)
	fail(frozen)
	frozen.failed = time.Now().Add(-time.Second)
	if _, probe := ns.pick(); probe != nil {
		t.Errorf("got a probe of %s, want none while the leader is up", probe.host)
	}
	fail(leader)
	if _, probe := ns.pick(); probe != frozen {
		t.Error("got no probe of the silent node, although no other node is up")
	}
	if _, probe := ns.pick(); probe != nil {
		t.Errorf("got a second probe of %s, want one at a time", probe.host)
	}
}
