package cluster

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/cluster/history"
	"github.com/pawlhq/pawl/fsm"
)

func TestChunkedExecutionIsReadFromPeersBackfilledAndRestarted(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := archivingCluster(t, 3)
		defer c.stopAll()
		away := c.others(c.leader())[0]
		away.stop()
		start := keyedStart("d", "large")
		start.Input = fmt.Appendf(nil, `{"pad":%q}`, strings.Repeat("large ", 200_000))
		id := c.must(start).Exec
		c.archiveSome("none", 0)
		ids := append([]fsm.ExecID{id}, c.archiveSome("small", 1)...)
		check := func(v fsm.View) {
			t.Helper()
			v, err := v.With(id, away.p.Archive.Past(t.Context(), v))
			if e, _ := v.Execution(id); err != nil || !bytes.Equal(e.Input, start.Input) {
				t.Fatalf("got an input of %d bytes and %v, want %d", len(e.Input), err, len(start.Input))
			}
		}
		c.compact()
		away.restart()
		c.wantAlone(ids, away)
		v, store := away.p.Replica.View(), away.p.Archive.Store()
		if k, err := store.Get(id, v.Index()); err != nil || k.Chunks == 0 {
			t.Fatalf("got %v, want a chunked execution", err)
		}
		for _, n := range c.others(away) { // The backfilled copy becomes the only one.
			if err := n.p.Archive.Store().Discard(history.Range{To: v.LastLeft()}); err != nil {
				t.Fatal(err)
			}
		}
		away = c.others(away)[0]
		check(v)
		if res, err := away.call(keyedStart("d", "large")); err != nil || res.Exec != id {
			t.Errorf("got %s and %v for its key, want %s", res.Exec, err, id)
		}
		c.must(&fsm.RestartExecution{Exec: id})
		check(c.leader().p.Replica.View())
	})
}
