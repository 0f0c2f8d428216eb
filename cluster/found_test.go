package cluster

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pawlhq/pawl/cluster/disk"
)

// waits opens a node that cannot come into a cluster, and gives what it says of that.
func (n *node) waits(long time.Duration) (told []string) {
	n.c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), long)
	defer cancel()
	var mu sync.Mutex
	_, err := Open(ctx, n.cfg, Deps{
		Log: n.c.log.With("node", n.name), Listen: n.c.net.listen, Dial: n.c.net.dialer(n.name), Exit: func(int, string) {},
		Waiting: func(what string) {
			if deadline, _ := ctx.Deadline(); !time.Now().Before(deadline) {
				return // nodes that wait together stop at this instant, in any order, and would report each other's shutdown
			}
			mu.Lock()
			defer mu.Unlock()
			if len(told) == 0 || told[len(told)-1] != what {
				told = append(told, what)
			}
		},
	})
	if !errors.Is(err, context.DeadlineExceeded) {
		n.c.t.Errorf("open %s: got %v, want it to wait until its time is over", n.name, err)
	}
	mu.Lock()
	defer mu.Unlock()
	if len(told) == 0 {
		n.c.t.Fatalf("%s waits and does not say for what", n.name)
	}
	return told
}

func TestNodeThatWaitsSaysForWhom(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := &testCluster{t: t, net: newWires(), log: testLog(t)}
		alone := &node{c: c, name: "a", cfg: Config{FS: disk.Mem(), Expect: 3, Join: []string{"a", "b", "c"}, PeerListen: "a"}}
		if told := alone.waits(5 * time.Second); told[0] != "1 of 3 nodes found, no response from b, c" {
			t.Errorf("got %q", told)
		}
		alone.cfg.Join = nil
		if told := alone.waits(5 * time.Second); !strings.Contains(told[0], "no join address was given") {
			t.Errorf("without an address: got %q", told)
		}
	})
}

// A member whose disk is gone comes back as a stranger, for whom there is no place. Who
// knows no other address learns it from the nodes that look for the member.
func TestNodeThatLostItsDiskSaysThatTheClusterHasNoPlaceForIt(t *testing.T) {
	for name, join := range map[string]bool{"with an address to join": true, "as the one that others join": false} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := newCluster(t, 3)
				defer c.stopAll()
				n := c.others(c.leader())[0]
				n.stop()
				n.cfg.FS = disk.Mem()
				if !join {
					n.cfg.Join = nil
				}
				told := n.waits(20 * time.Second)
				last := told[len(told)-1]
				for _, part := range []string{n.p.Cluster, "already exists", "is not a member", "data directory"} {
					if !strings.Contains(last, part) {
						t.Errorf("it says %q, want %q in it", last, part)
					}
				}
				c.mustPropose(c.leader(), "goes on")
			})
		})
	}
}
