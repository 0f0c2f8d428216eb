package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pawlhq/pawl/fsm/command"
	"github.com/pawlhq/pawl/fsm/internal/build"
	"github.com/pawlhq/pawl/fsm/internal/deploy"
	"github.com/pawlhq/pawl/fsm/internal/state"
	"github.com/pawlhq/pawl/fsm/internal/view"
	"github.com/pawlhq/pawl/fsm/types"
)

const (
	oneDay   types.Millis = 86_400_000
	oneMonth              = 31 * oneDay

	payThenWait = `{"name":"order","version":1,"tasks":[{"name":"pay","taskReferenceName":"pay"},{"name":"w","taskReferenceName":"w","type":"WAIT"}]}`
)

func (w *twin) see(queues ...command.Queue) {
	w.t.Helper()
	w.apply(&command.Entry{Seen: queues})
}

// wantQueues compares the names of all queues, except the server's own.
func (w *twin) wantQueues(want string) {
	w.t.Helper()
	var got []string
	for _, q := range w.a.Queues.All() {
		if q.Name[0] != '$' {
			got = append(got, string(q.Name))
		}
	}
	if slices.Sort(got); strings.Join(got, " ") != want {
		w.t.Fatalf("got the queues %q, want %s", got, want)
	}
}

func (w *twin) startInDomain(name, domain string) types.ExecID {
	w.t.Helper()
	return w.must(&command.StartExecution{Name: name, Domains: []command.Domain{{Type: "*", Domain: domain}}}).Exec
}

func (w *twin) wantQueueOfFirstTask(id types.ExecID, want string) {
	w.t.Helper()
	task, _ := w.a.Tasks.Get(types.TaskID{Exec: id, Serial: 1})
	if q, ok := w.a.Queues.Get(task.Queue); !ok || string(q.Name) != want {
		w.t.Fatalf("got the queue %+v, want %s", q, want)
	}
}

func TestUnusedQueuesOfDomainsAreCollected(t *testing.T) {
	w := newTwin(t)
	w.define(payThenWait, `{"name":"odd","version":1,"tasks":[{"name":"odd:name","taskReferenceName":"a"}]}`)
	w.start("odd", `{}`)
	w.succeed("odd:name")
	w.see("f.v1", "dead:pay", "polled:pay", "paused:pay")
	w.must(&command.PauseQueue{Queue: "paused:pay"})
	w.startInDomain("order", "backlog")
	waiting := w.startInDomain("order", "done")
	w.succeed("done:pay")
	w.tick(6 * oneDay)
	w.see("polled:pay")
	w.wantQueues("backlog:pay dead:pay done:pay f.v1 odd:name paused:pay polled:pay")
	w.tick(2 * oneDay)
	w.wantQueues("backlog:pay done:pay f.v1 odd:name paused:pay polled:pay")
	w.tick(oneMonth)
	w.wantQueueOfFirstTask(waiting, "done:pay")
	w.must(&command.TerminateExecution{Exec: waiting})
	w.must(&command.ResumeQueue{Queue: "paused:pay"})
	w.tick(oneMonth)
	w.wantQueues("backlog:pay f.v1 odd:name")

	w.startInDomain("order", "dead,polled,NO_DOMAIN")
	w.see("polled:pay")
	w.startInDomain("order", "dead,polled,NO_DOMAIN")
	w.startInDomain("order", "dead")
	w.succeed("pay", "polled:pay", "dead:pay", "backlog:pay")
}

func TestCollectedQueueCanBePausedByName(t *testing.T) {
	w := newBuildRig(t)
	w.define(payThenWait)
	w.deploy("shop/1", "f.v1")
	w.see("eu:pay", "us:pay", "shop/1@eu:f.v1", "shop/1@us:f.v1")
	w.tick(oneMonth)
	w.wantQueues("")
	wantRejected(t, w.do(&command.PauseQueue{Queue: "ue:pay"}), command.NotFound, "not found")
	if info, ok := view.Snapshot(w.a).Queue("eu:pay"); !ok || info.Ready != 0 || info.Paused {
		t.Fatalf("got %+v and %t, want an empty queue", info, ok)
	}
	w.must(&command.ResumeQueue{Queue: "us:pay"})
	for _, name := range []command.Queue{"eu:pay", "eu:f.v1", "shop/1@us:f.v1"} {
		w.must(&command.PauseQueue{Queue: name})
	}
	w.see("shop/1@eu:f.v1")
	for _, name := range []command.Queue{"shop/1@eu:f.v1", "shop/1@us:f.v1"} {
		if q, ok := w.a.FindQueue(name); !ok || !q.Paused || q.Build != "shop/1" {
			t.Fatalf("got %+v, want the paused queue %s of shop/1", q, name)
		}
	}
	w.startInDomain("order", "eu")
	w.wantEmptyQueue("eu:pay")
	w.must(&command.ResumeQueue{Queue: "eu:pay"})
	w.succeed("eu:pay")
}

func TestQueuesOfDomainsStayBeforeStateVersion19(t *testing.T) {
	w := newTwin(t)
	w.a.Version, w.b.Version = command.Version18, command.Version18
	w.see("dead:pay")
	w.tick(oneMonth)
	if q, ok := w.a.FindQueue("dead:pay"); !ok || q.Used != 0 {
		t.Fatalf("got %+v, want a queue without the field Used", q)
	}
	w.a.Version, w.b.Version = command.Version19, command.Version19
	w.tick(oneDay)
	w.wantQueues("")
}

func TestCollectionKeepsTheEffectOfEveryPause(t *testing.T) {
	w := newBuildRig(t)
	w.define(payThenWait)
	w.see("inherits:pay", "exempt:pay", "shop/1:f.v1", "shop/1:g.v1")
	w.deploy("shop/1", "f.v1", "g.v1")
	w.must(&command.PauseQueue{Queue: "f.v1"})
	w.must(&command.PauseQueue{Queue: "shop/1:g.v1"})
	w.deploy("shop/2", "f.v1")
	w.deploy("shop/3", "f.v1")
	w.must(&command.PauseDispatch{})
	w.must(&command.ResumeQueue{Queue: "exempt:pay"})
	w.tick(oneMonth)
	w.wantQueues("exempt:pay f.v1 shop/1:g.v1")
	w.startInDomain("order", "inherits")
	w.startInDomain("order", "exempt")
	w.wantEmptyQueue("inherits:pay")
	w.succeed("exempt:pay")
	w.must(&command.PauseDispatch{Resume: true})
	w.succeed("inherits:pay")
	w.deploy("shop/1", "f.v1", "g.v1")
	w.start("f", `{}`)
	w.start("g", `{}`)
	w.wantEmptyQueue("shop/1:f.v1")
	w.wantEmptyQueue("shop/1:g.v1")
}

// A domain that scales to zero must still get the version that its workers have polled.
func TestCollectionKeepsTheVersionOfADomain(t *testing.T) {
	w := newBuildRig(t)
	w.must(&command.RegisterFunction{Name: "f", Version: 1, Protocol: 2})
	w.must(&command.RegisterFunction{Name: "f", Version: 2, Protocol: 2, Domain: "laptop"})
	w.must(&command.RegisterFunction{Name: "g", Version: 1, Protocol: 2, Domain: "pod-1"})
	w.deploy("shop/1", "h.v1")
	w.see("laptop:f.v2", "us:f.v1", "us:f.v2", "eu:f.v1", "pod-1:g.v1", "pod-2:g.v1", "pod-2:h.v1")
	w.tick(oneMonth)
	w.wantQueues("us:f.v2")
	for _, q := range []command.Queue{"laptop:f.v2", "us:f.v2", "eu:f.v1", "pod-2:g.v1", "pod-2:h.v1"} {
		domain, name, _ := strings.Cut(string(q), ":")
		w.startInDomain(name[:1], domain)
		w.mustPoll(q)
	}
}

func TestCollectedBuildKeepsTheQueuesOfUnarchivedTasks(t *testing.T) {
	w := newBuildRig(t)
	w.define(payThenWait)
	w.deploy("shop/1", "pay", "other")
	w.see("shop/1:other")
	id := w.start("order", `{}`)
	w.succeed("shop/1:pay")
	w.deploy("shop/2", "pay")
	w.deploy("shop/3", "pay")
	w.see("shop/2:pay", "shop/3:pay", "shop/3@host-1:pay")
	if w.tick(oneMonth); w.a.Builds.Has("shop/1") {
		t.Fatal("the build was not collected")
	}
	w.wantQueues("shop/1:pay shop/2:pay shop/3:pay")
	w.wantQueueOfFirstTask(id, "shop/1:pay")
}

func TestQueueThatIsUsedDuringACollectionStays(t *testing.T) {
	w, archive := leavers(t)
	w.define(payThenWait)
	var ids []types.ExecID
	for _, domain := range []string{"loaded", "started", "dead"} {
		ids = append(ids, w.startInDomain("order", domain))
		w.succeed(command.Queue(domain + ":pay"))
		w.must(&command.TerminateExecution{Exec: ids[len(ids)-1]})
	}
	for range 20 {
		w.startInDomain("order", "open")
		w.succeed("open:pay")
	}
	w.tick(oneDay)
	w.now += oneMonth
	entries := 0
	for ; entries < 100; entries++ { // With this budget, each entry reads only a few tasks.
		w.apply(&command.Entry{Work: 1})
		if _, item, _ := w.a.Agenda.Min(); item != nil && item.Kind == deploy.ItemSweepQueues {
			break
		}
	}
	if entries < 5 || entries == 100 {
		t.Fatalf("the mark phase took %d entries, want several", entries)
	}
	v := view.Snapshot(w.a)
	commands := []*command.Command{{Body: &command.StartExecution{Name: "order", Domains: []command.Domain{{Type: "*", Domain: "started"}}}}}
	for c, err := range v.RecallFrom(archive.kept[ids[0]], v.Recalled(ids[0])) {
		if err != nil {
			t.Fatal(err)
		}
		commands = append(commands, c)
	}
	w.apply(&command.Entry{Commands: commands})
	w.succeed("started:pay")
	w.tick(0)
	w.wantQueues("loaded:pay open:pay started:pay")
	w.wantQueueOfFirstTask(ids[0], "loaded:pay")
	w.recall(archive.kept[ids[2]])
	w.wantQueueOfFirstTask(ids[2], "dead:pay")
}

// registerUntilRefused registers builds with a step whose options have a given size, and returns their number.
func (w buildRig) registerUntilRefused(app string, size int, refusal string) int {
	w.t.Helper()
	source := fmt.Appendf(nil, `{"name":"pay","description":%q}`, strings.Repeat("x", size))
	for n := 0; ; n++ {
		c := buildWith(fmt.Sprint(app, "/", n), "pay")
		c.Steps[0].Source = source
		if r := w.do(c); r.Rejection != nil || n > deploy.MaxBuilds {
			wantRejected(w.t, r, command.Conflict, refusal)
			return n
		}
	}
}

func TestApplicationCannotUseUpTheBuildsOfOthers(t *testing.T) {
	for name, c := range map[string]struct {
		size int
		unit string
	}{"count": {0, " builds;"}, "bytes": {900 << 10, " bytes"}} {
		t.Run(name, func(t *testing.T) {
			old, w := newBuildRig(t), newBuildRig(t)
			old.b, w.b, old.a.Version = nil, nil, command.Version18
			before := old.registerUntilRefused("tools", c.size, "reached the limit")
			if got := w.registerUntilRefused("tools", c.size, c.unit); got != before {
				t.Errorf("one application has registered %d builds, want %d as before", got, before)
			}
			if u := view.Snapshot(w.a).BuildUsage(); len(u) != 1 || u[0].Builds != int64(before) || u[0].Percent < 98 || u[0].Bytes < int64(before*c.size) {
				t.Errorf("got %+v, want a full quota with %d builds", u, before)
			}
			if got := w.registerUntilRefused("ci", c.size, `of which "tools" has`); got < before/2 || got > before/2+1 {
				t.Errorf("the second application has registered %d builds, want half of %d", got, before)
			}
			w.deploy("shop/1", "f.v1", "pay")
		})
	}
}

func snapshotBytes(s *state.State) (size int) {
	for t := range view.Snapshot(s).Tables() {
		for row := range t.Rows {
			size += len(row)
		}
	}
	return size
}

func TestSnapshotReturnsToItsBaseAfterAThousandDeployments(t *testing.T) {
	w := newBuildRig(t)
	w.b = nil
	w.must(&command.SetRetention{Retain: command.Retain{Age: oneDay}})
	sizeAfter := func(from, to int) int {
		for n := from; n < to; n++ {
			name := fmt.Sprint("shop/", n)
			w.deploy(name, "f.v1", "pay")
			w.must(buildWith(fmt.Sprint("preview-", n, "/1"), "pay"))
			w.see(build.BuildQueue(name, "pay"), build.QueueName(name, fmt.Sprint("host-", n), "pay"), command.Queue(fmt.Sprint("pod-", n, ":pay")),
				command.Queue(fmt.Sprint("preview-", n, "/1:pay")))
			f := w.run(build.BuildQueue(name, "f.v1"))
			f.completeCall(localStep("pay"))
			f.then(command.ThenReturn)
			w.tick(1000)
		}
		w.tick(oneMonth)
		return snapshotBytes(w.a)
	}
	base := sizeAfter(1000, 1003)
	if got := sizeAfter(1003, 2003); got > base+200 { // Counters, times and the manifest of the archive are longer.
		t.Errorf("got a snapshot of %d bytes, want about %d", got, base)
	}
	w.wantQueues("shop/2001:f.v1 shop/2001:pay shop/2002:f.v1 shop/2002:pay")
	if got := len(w.a.QueueIDs); got != w.a.Queues.Len() {
		t.Errorf("got %d names in the index of queues, want %d", got, w.a.Queues.Len())
	}
	w.wantDrained("shop/2001", true)
}
