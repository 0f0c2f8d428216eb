package cluster

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/fsm"
)

// A follower hears the leader's refusal before it has applied that the execution has left.
func TestNodeThatIsBehindFindsWhatHasJustLeft(t *testing.T) {
	start := &fsm.StartExecution{Key: "k", Definition: []byte(`{"name":"d","schemaVersion":2,"tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`)}
	for name, x := range map[string]struct {
		ask  func(fsm.ExecID) fsm.Body
		want fsm.Code
	}{
		"its key":   {func(fsm.ExecID) fsm.Body { return start }, fsm.AlreadyExists},
		"a restart": {func(id fsm.ExecID) fsm.Body { return &fsm.RestartExecution{Exec: id} }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := newCluster(t, 3, func(_ int, n *node) { n.cfg.history = t.TempDir() })
				defer c.stopAll()
				c.token() // so all are upgraded
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				do := func(n *node, b fsm.Body) fsm.Result {
					out, err := NewRecaller(n.p, slog.New(slog.DiscardHandler)).Propose(ctx, &fsm.Command{Body: b})
					if err != nil {
						t.Fatal(err)
					}
					return out.Result
				}
				leader := c.leader()
				behind := c.others(leader)[0]
				leader.host.mu.Lock()
				leader.host.work = 1000
				leader.host.mu.Unlock()
				id := do(leader, start).Exec
				time.Sleep(2 * time.Second)
				behind.fs.Add(disk.Rule{Ops: disk.OpSync | disk.OpWrite, Do: disk.Hang})
				defer behind.fs.Clear()
				do(leader, &fsm.SetStay{For: fsm.MinStay})
				c.until(time.Second, "its leaving", func() bool {
					c.mustPropose(leader, "tick")
					return leader.p.Replica.View().LastLeft() > 0
				})
				time.AfterFunc(200*time.Millisecond, behind.fs.Clear)
				var got fsm.Code
				if rej := do(behind, x.ask(id)).Rejection; rej != nil {
					got = rej.Code
				}
				if got != x.want {
					t.Errorf("got %q, want %q", got, x.want)
				}
			})
		})
	}
}
