package doctor

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pawlhq/pawl/meter"
	apiv1 "github.com/pawlhq/pawl/proto/gen/pawl/api/v1"
)

// told returns the findings of a report without their suggested fixes.
func told(r *Report) (all []string) {
	r.sort()
	for _, f := range r.Findings {
		all = append(all, string(f.Level)+" "+f.Node+": "+f.What)
	}
	return all
}

func expect(t *testing.T, r *Report, want ...string) {
	t.Helper()
	got := told(r)
	if !slices.EqualFunc(got, want, func(got, want string) bool { return strings.HasPrefix(got, want) }) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestMetricsOfANodeRevealItsProblems(t *testing.T) {
	var disk meter.Histogram
	for range fewWrites + 1 {
		disk.Observe(2 * slowSync)
	}
	text, err := meter.Text([]meter.Sample{
		meter.ClockOffset.Is(-3), meter.Storage.Took(&disk, "log_write"), meter.LeaderChanges.Is(1000), meter.SnapshotFailures.Is(2),
		meter.Outages.Is(1000, "stall"),
	})
	if err != nil {
		t.Fatal(err)
	}
	n := &node{addr: "a", checks: []string{"[-] secrets: the key of x is missing", "[!] room: the disk has 3 MiB free"}}
	if n.metrics, err = meter.Read(strings.NewReader(text)); err != nil {
		t.Fatal(err)
	}
	r := &Report{}
	r.examine(n)
	expect(t, r, "broken a: the key of x is missing", "warning a: the disk has 3 MiB free", "warning a: the node's clock differs from the other nodes by 3s", "warning a: the node's disk write latency is 100 ms",
		"warning a: the node saw 1000 leader changes", "warning a: the node stalled 1000 times", "warning a: 2 snapshots failed")
	sound := &Report{}
	sound.examine(&node{addr: "a", metrics: meter.Reading{}})
	expect(t, sound)
}

func TestSnapshotFailuresAreAWarningOnlyWhileTheyRepeat(t *testing.T) {
	for retries, want := range map[float64][]string{0: nil, 1: nil, 3: {"warning a: 3 snapshots failed"}} {
		text, err := meter.Text([]meter.Sample{meter.SnapshotFailures.Is(5), meter.SnapshotRetries.Is(retries)})
		if err != nil {
			t.Fatal(err)
		}
		n, r := &node{addr: "a"}, &Report{}
		if n.metrics, err = meter.Read(strings.NewReader(text)); err != nil {
			t.Fatal(err)
		}
		r.examine(n)
		expect(t, r, want...)
	}
}

func TestMembersTellWhatIsWrongWithTheOthers(t *testing.T) {
	member := func(id string, alive bool, applied uint64, version string) *apiv1.Member {
		return &apiv1.Member{NodeId: id, ClientAddress: id, Voter: true, Alive: alive, Applied: applied, Version: version, Self: id == "a"}
	}
	a := &node{addr: "a", status: &apiv1.ClusterStatusResponse{LeaderId: "a", Applied: 50_000, Committed: 50_000, Members: []*apiv1.Member{
		member("a", true, 50_000, "1.0"), member("b", true, 100, "1.0"), member("c", false, 0, "")}}}
	b := &node{addr: "b", status: &apiv1.ClusterStatusResponse{Applied: 100, Members: []*apiv1.Member{{NodeId: "b", Self: true}}}}
	c := &node{addr: "c", silent: errors.New("refused")}
	if got := furthest([]*node{c, b, a}); got != a {
		t.Errorf("%+v knows most", got)
	}
	r := &Report{}
	r.members(a, []*node{a, b, c}, true)
	r.versions(a)
	expect(t, r, "broken c: the node is unreachable from the other nodes; one more failure would lose the quorum", "warning b: the node lags 49900 log entries behind")

	a.status.LeaderId, r = "", &Report{}
	r.members(a, []*node{a, {addr: "b", silent: errors.New("refused")}, c}, true)
	expect(t, r, "broken b: the node does not respond", "broken c:", "broken : there is no leader, so writes fail: 1 of 3 voters are up")

	a.status.Members[1].Alive, a.status.Members[1].Version = false, "0.9"
	r = &Report{}
	r.members(a, []*node{a, {addr: "b", silent: errors.New("refused")}, c}, true)
	r.versions(a)
	expect(t, r, "broken b: the node is unreachable from the other nodes", "broken c: the node is unreachable from the other nodes",
		"broken : there is no leader, so writes fail: 1 of 3 voters are up, and a quorum needs 2", "warning : nodes run different versions: 0.9 at b; 1.0 at a")

	b.checks = []string{"[-] cluster: there is no leader"}
	a.status.LeaderId, a.status.Members[2] = "a", &apiv1.Member{NodeId: "c", ClientAddress: "c", Voter: true, Alive: true, Applied: 50_000, Warnings: []string{"its disk is full"}}
	r = &Report{}
	r.members(a, []*node{a, b, c}, true)
	expect(t, r, "broken b: the node responds to clients, but is unreachable from the other nodes", "warning c: the node is unreachable from this machine, but the other nodes have not reported a failure", "warning c: its disk is full")
}

func TestNodeThatIsUpForLongMaySeeLeadersChange(t *testing.T) {
	long := float64(time.Now().Add(-1000 * time.Hour).Unix())
	text := "# TYPE pawl_raft_leader_changes_total counter\npawl_raft_leader_changes_total 40\n# TYPE process_start_time_seconds gauge\n"
	for start, want := range map[float64][]string{long: nil, float64(time.Now().Add(-time.Hour).Unix()): {"warning a: the node saw 40 leader changes in 1h"}} {
		metrics, err := meter.Read(strings.NewReader(text + "process_start_time_seconds " + strconv.FormatFloat(start, 'f', 0, 64) + "\n"))
		if err != nil {
			t.Fatal(err)
		}
		r := &Report{}
		r.examine(&node{addr: "a", metrics: metrics})
		expect(t, r, want...)
	}
}

func TestEvenNumberOfVotersIsAWarning(t *testing.T) {
	st := &apiv1.ClusterStatusResponse{LeaderId: "a"}
	var nodes []*node
	for _, id := range []string{"a", "b", "c", "d"} {
		st.Members = append(st.Members, &apiv1.Member{NodeId: id, ClientAddress: id, Voter: true, Alive: true})
		nodes = append(nodes, &node{addr: id, status: st})
	}
	r := &Report{}
	r.members(nodes[0], nodes, true)
	expect(t, r, "warning : the cluster has 4 voters, which tolerate no more failures than 3")
	st.Members[3].Voter = false
	r = &Report{}
	r.members(nodes[0], nodes, true)
	expect(t, r)
}

func TestUnfinishedUpgradeIsFoundWhileAnOldBinaryLeads(t *testing.T) {
	// The first release reports no versions at all.
	for state, old := range map[uint32]*apiv1.ClusterStatusResponse{1: {ClusterId: "x"}, 7: {ClusterId: "x", StateVersion: 7, NewestVersion: 7}} {
		upgraded := &apiv1.ClusterStatusResponse{ClusterId: "x", StateVersion: state, NewestVersion: 8, Members: []*apiv1.Member{
			{NodeId: "a", PeerAddress: "a:1", Voter: true, NewestVersion: state}, {NodeId: "b", Voter: true, NewestVersion: 8}, {NodeId: "s", PeerAddress: "s:1"},
		}}
		nodes := []*node{{status: old}, {silent: errors.New("refused")}, {status: upgraded}, {status: &apiv1.ClusterStatusResponse{ClusterId: "other", NewestVersion: 9}}}
		r := &Report{}
		r.upgrade(nodes[0], nodes)
		v := strconv.Itoa(int(state))
		expect(t, r, "warning : the upgrade is not finished: the state version is "+v+", and the newest is 8; node a (a:1) supports state versions up to "+v+
			"; non-voting node s (s:1) is not connected")
		upgraded.StateVersion = 8
		r = &Report{}
		r.upgrade(nodes[2], nodes)
		expect(t, r)
	}
}

func TestSilentWorkerIsAWarning(t *testing.T) {
	r, now := &Report{}, time.Now()
	earlier := timestamppb.New(now.Add(-5 * time.Second))
	r.silentWorkers([]*apiv1.Worker{{Name: "frozen", Queues: []string{"mail"}, Seen: earlier},
		{Name: "busy", Seen: timestamppb.New(now)}, {Name: "poller", Polls: true, Seen: earlier}}, now)
	expect(t, r, `warning : worker "frozen" has not responded for 5s, so it gets no tasks from mail`)
}

func TestStuckWorkerIsAWarningAndBusyWorkerIsAdvice(t *testing.T) {
	r, queues := &Report{}, []string{"mail"}
	for _, w := range []*apiv1.Worker{
		{Name: "full", Leased: 4},
		{Name: "computing", Leased: 1, BlockedMillis: 3_600_000, BlockedQueues: queues},
		{Name: "late", Free: 3, Overdue: 1},
		{Name: "blocked", Overdue: 1, BlockedMillis: 12_000, BlockedQueues: queues},
		{Name: "exhausted", Overdue: 2},
	} {
		r.stuckWorker(w)
	}
	expect(t, r, `warning : worker "blocked" still holds 1 timed-out or canceled task, and has been blocked for 12s, so it gets no tasks from mail`)
	if len(r.Advice) != 3 || !strings.Contains(r.Advice[0].What, `"computing"`) || !strings.Contains(r.Advice[1].What, `"late"`) ||
		r.Advice[2].What != `worker "exhausted" still holds 2 timed-out or canceled tasks, and has no free slot` {
		t.Errorf("got the advice %v, want it to name the workers computing, late and exhausted", r.Advice)
	}
}

func TestConnectionLimitIsReportedOnce(t *testing.T) {
	r, err := &Report{}, connect.NewError(connect.CodeResourceExhausted, errors.New("see the setting max_connections"))
	r.addUnchecked(&node{addr: "a"}, "queues", err, "pawl queue list")
	r.addUnchecked(&node{addr: "a"}, "policies", err, "pawl policy list")
	expect(t, r, "warning a: the node is at its connection limit")
}
