package cluster

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/pawlhq/pawl/cluster/archive"
	"github.com/pawlhq/pawl/cluster/disk"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/internal/pipeline"
)

// recalling returns a cluster with history, and a function that sends a command to a node as a client would.
func recalling(t *testing.T) (*testCluster, func(*node, fsm.Body) fsm.Result) {
	c := newCluster(t, 3, func(_ int, n *node) { n.cfg.history = t.TempDir() })
	c.token() // waits until all nodes are upgraded
	host := c.leader().host
	host.mu.Lock()
	host.work = 1000
	host.mu.Unlock()
	return c, func(n *node, b fsm.Body) fsm.Result {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		out, err := pipeline.New(n.p.Proposer, archive.NewLoader(n.p.Archive).Step()).Propose(ctx, &fsm.Command{Body: b})
		if err != nil {
			t.Fatal(err)
		}
		return out.Result
	}
}

func TestRecallThatWasBrokenOffIsFinishedByTheNextVerb(t *testing.T) {
	start := &fsm.StartExecution{Input: []byte(`{"p":"` + strings.Repeat("x", 300<<10) + `"}`), Definition: []byte(`{"name":"d","schemaVersion":2,"tasks":[
		{"name":"a","taskReferenceName":"a","type":"NOOP","inputParameters":{"p":"${workflow.input.p}"}},
		{"name":"b","taskReferenceName":"b","type":"NOOP","inputParameters":{"p":"${workflow.input.p}"}}]}`)}
	for name, verb := range map[string]func(fsm.ExecID) fsm.Body{
		"restart": func(id fsm.ExecID) fsm.Body { return &fsm.RestartExecution{Exec: id} },
		"delete":  func(id fsm.ExecID) fsm.Body { return &fsm.DeleteExecution{Exec: id} },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c, do := recalling(t)
				defer c.stopAll()
				n := c.leader()
				id := do(n, start).Exec
				time.Sleep(2 * time.Second)
				do(n, &fsm.SetStay{For: fsm.MinStay})
				c.until(time.Second, "its leaving", func() bool { return n.p.Replica.View().LastLeft() > 0 })
				k, err := n.p.Archive.Past(t.Context(), n.p.Replica.View()).Kept(id)
				if err != nil {
					t.Fatal(err)
				}
				parts, err := n.p.Replica.View().Recall(k)
				if len(parts) != 2 {
					t.Fatalf("got %d parts and %v, want 2", len(parts), err)
				}
				if out, err := n.p.Proposer.Propose(t.Context(), parts[0]); err != nil || out.Result.Rejection != nil {
					t.Fatal(out.Result.Rejection, err)
				}
				if rej := do(n, verb(id)).Rejection; rej != nil {
					t.Errorf("got %v, want it done", rej)
				}
			})
		})
	}
}

// A follower receives the leader's rejection before it has applied the entry that archived the execution.
func TestNodeThatIsBehindFindsWhatHasJustLeft(t *testing.T) {
	start := &fsm.StartExecution{Key: "k", Definition: []byte(`{"name":"d","schemaVersion":2,"tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`)}
	for name, x := range map[string]struct {
		ask  func(fsm.ExecID) fsm.Body
		want fsm.Code
	}{
		"its key":   {func(fsm.ExecID) fsm.Body { return start }, fsm.AlreadyExists},
		"a restart": {func(id fsm.ExecID) fsm.Body { return &fsm.RestartExecution{Exec: id} }, ""},
		"many":      {func(id fsm.ExecID) fsm.Body { return &fsm.Bulk{Verb: fsm.BulkRestart, IDs: []fsm.ExecID{id}} }, fsm.Busy},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c, do := recalling(t)
				defer c.stopAll()
				leader := c.leader()
				behind := c.others(leader)[0]
				id := do(leader, start).Exec
				time.Sleep(6 * time.Second)
				behind.fs.Add(disk.Rule{Ops: disk.OpSync | disk.OpWrite, Do: disk.Hang})
				defer behind.fs.Clear()
				do(leader, &fsm.SetStay{For: fsm.MinStay})
				c.until(time.Second, "its leaving", func() bool {
					c.mustPropose(leader, "tick")
					return leader.p.Replica.View().LastLeft() > 0
				})
				time.AfterFunc(200*time.Millisecond, behind.fs.Clear)
				var got fsm.Code
				res := do(behind, x.ask(id))
				if len(res.Items) > 0 {
					res.Rejection = res.Items[0].Rejection
				}
				if res.Rejection != nil {
					got = res.Rejection.Code
				}
				if got != x.want {
					t.Errorf("got %q, want %q", got, x.want)
				}
			})
		})
	}
}

func TestRepeatedBulkAsksAgainForWhatItHadMissed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, do := recalling(t)
		defer c.stopAll()
		n := c.leader()
		id := do(n, &fsm.StartExecution{Definition: []byte(`{"name":"d","schemaVersion":2,"tasks":[{"name":"n","taskReferenceName":"n","type":"NOOP"}]}`)}).Exec
		time.Sleep(2 * time.Second)
		do(n, &fsm.SetStay{For: fsm.MinStay})
		bulk := &fsm.Command{RequestID: fsm.RequestID{1}, Body: &fsm.Bulk{Verb: fsm.BulkRestart, IDs: []fsm.ExecID{id}}}
		// As if the execution had just been archived.
		if _, err := n.p.Proposer.Propose(t.Context(), bulk); err != nil {
			t.Fatal(err)
		}
		out, err := pipeline.New(n.p.Proposer, archive.NewLoader(n.p.Archive).Step()).Propose(t.Context(), bulk)
		if err != nil || !out.Result.Repeated || out.Result.Items[0].Rejection.Code != fsm.Busy {
			t.Errorf("got %+v and %v, want it busy", out.Result, err)
		}
	})
}
