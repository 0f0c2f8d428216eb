package main

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/pawlhq/pawl/cmd/pawl/internal/cli"
	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
	"github.com/pawlhq/pawl/fsm/expr"
	"github.com/pawlhq/pawl/jepsen/seed"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
	"github.com/pawlhq/pawl/sdk"
	"github.com/pawlhq/pawl/sdk/sdktest"
)

type counterState struct {
	N int `json:"n"`
}

// counterCluster has three nodes, and a worker on a follower that serves the entity type Counter.
type counterCluster struct {
	*sdktest.Cluster
	add, hold *pawl.Method[counterState, int]
	// A call of hold reports on held, and returns after a value on release.
	held, release chan struct{}
}

func TestEntities(t *testing.T) {
	seed.SkipIfShort(t)
	c := &counterCluster{Cluster: sdktest.Start(t, 3), held: make(chan struct{}, 1), release: make(chan struct{})}
	defer close(c.release)
	counter := pawl.NewEntity[counterState]("Counter")
	c.add = pawl.NewMethod(counter, "add", func(_ *pawl.Context, s *counterState, in counterState) (int, error) {
		s.N += in.N
		return s.N, nil
	})
	c.hold = pawl.NewMethod(counter, "hold", func(*pawl.Context, *counterState, counterState) (int, error) {
		c.held <- struct{}{}
		<-c.release
		return 0, nil
	})
	follower := c.Address((c.Leader() + 1) % 3)
	client, err := pawl.Dial(t.Context(), pawl.WithAddresses(follower), pawl.WithDiscovery(false))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	w := pawl.NewWorker(client)
	w.Add(c.add, c.hold)
	c.Work(w)
	t.Setenv("PAWL_ADDR", follower)
	d := &desk{reader{t: t, cluster: c.Cluster, node: follower, vars: map[string]string{}}}
	d.until("entity list", "add, hold")
	c.checkCommands(d)
	c.checkCommits(t)
	d.document(`entity set Counter b --state '{"n":1,"pawl.version":2}'`)
	d.want(2, `entity set Counter b --state '{"n":40}'`, `add "pawl.version": 2`)
	d.want(2, `entity set Counter b --state '{"n":40}' --dry-run`, `add "pawl.version": 2`)
	d.document(`entity set Counter b --state '{"n":40,"pawl.version":1}'`)
	c.KillLeader()
	d.want(0, `entity call Counter b add -i '{"n":2}'`, `{"result":42}`)
}

func (c *counterCluster) checkCommands(d *desk) {
	for _, line := range []string{`entity set Counter a --state '{"n":5}'`, `entity call Counter a add -i '{"n":1}' --key k`, "entity delete Counter b"} {
		d.dryRun(line)
		d.document(line)
	}
	for _, line := range []string{"entity list", "entity list Counter", "entity get Counter a", `entity call Counter ab add -i '{"n":1}' --key k`} {
		d.document(line)
	}
	d.want(0, `entity call Counter a add -i '{"n":1}' --key k`, `{"result":6}`)
	d.want(0, "entity list Counter --limit 1", `{"n":6}`, "--cursor=ab")
	d.lacks("entity list Counter --cursor ab", `{"n":6}`)
	d.lacks("entity list Counter --prefix ab", `{"n":6}`)
	d.want(cli.ExitUsage, "entity call Counter a add -i 5", "must be a JSON object")
	d.want(cli.ExitNotFound, "entity get Nope a", "pawl entity list")

	d.vars["masked"] = write(d.t, "hold.json", string(expr.SetKey(def.MethodDefinition("Counter", "Counter.hold", 1), "maskedFields", []byte(`["pin"]`))))
	if r := d.want(0, "definition apply $masked --overwrite"); r.errs != "" {
		d.t.Errorf("editing a method: got %q, want no warning", r.errs)
	}
	d.document("entity call Counter busy hold --wait=false")
	<-c.held
	d.document("entity call Counter busy add --wait=false")
	d.want(0, "entity get Counter busy", "hold\nwaiting     $executionId")
	d.want(0, "execution get $executionId", "holds the lock", "entity      Counter busy")
	for _, flag := range []string{"", " --dry-run"} {
		d.want(cli.ExitRefused, "entity delete Counter busy"+flag, "holds its lock")
		d.want(cli.ExitRefused, "entity set Counter a --state {} --if-revision 0"+flag, "its revision is")
		d.want(cli.ExitRefused, `entity set Counter a --state '{"pin": "***"}'`+flag, `masked field "pin"`)
	}
	c.release <- struct{}{}

	d.want(0, "entity delete Counter a", "Past calls keep copies", "pawl execution delete --query")
	d.want(0, "entity get Counter a", "none is stored")
	d.want(0, `execution start Counter.add --wait -i '{"entityKey":7}'`)
	for _, key := range []string{"a", "7"} {
		calls, err := c.Client.Executions().List(d.t.Context(), &apiv1.ListExecutionsRequest{Query: cli.EntityCallsQuery("Counter", key)})
		if len(calls.GetExecutions()) != 1 {
			d.t.Errorf("the calls of %s: got %v and %v, want one", key, calls, err)
		}
	}
}

// checkCommits counts log entries. It compares the minimum of several rounds, because background jobs append entries too.
func (c *counterCluster) checkCommits(t *testing.T) {
	const waiters = 5
	ctx := t.Context()
	index := func() uint64 {
		res, err := c.Client.Entities().Types(ctx, &apiv1.ListEntityTypesRequest{})
		at, invalid := fsm.ParsePosition(res.GetPosition())
		if err = errors.Join(err, invalid); err != nil {
			t.Fatal(err)
		}
		return at.Index
	}
	begin := func(m *pawl.Method[counterState, int], key string) *pawl.Execution[int] {
		call, err := m.On(key).Start(ctx, c.Client, counterState{1})
		if err != nil {
			t.Fatal(err)
		}
		return call
	}
	finish := func(call *pawl.Execution[int], want int) uint64 {
		if got, err := call.Wait(ctx); got != want || err != nil {
			t.Fatalf("got %d and %v, want %d", got, err, want)
		}
		return index()
	}
	var single, queued []uint64
	for round := range 8 {
		key, before := fmt.Sprint("round", round), index()
		single = append(single, finish(begin(c.add, key), 1)-before)
		last := begin(c.hold, key)
		<-c.held
		for range waiters {
			last = begin(c.add, key)
		}
		before = index()
		c.release <- struct{}{}
		queued = append(queued, finish(last, 1+waiters)-before)
	}
	if t.Logf("entries of a call: %v; to finish a queue: %v", single, queued); slices.Min(single) != 2 || slices.Min(queued) != 1+waiters {
		t.Errorf("got %v and %v entries, want 2 and %d", single, queued, 1+waiters)
	}
}
