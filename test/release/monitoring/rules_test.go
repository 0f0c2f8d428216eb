package monitoring

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"testing"
)

// alertCase changes a healthy three-node cluster in two similar ways. Only the first must fire the alert.
type alertCase struct {
	fires, quiet func(*simulation)
	minutes      int // 45 by default
}

// onset is the minute in which a fault begins.
const onset = 5

// gauge returns the case of a lasting value on one node that is just beyond the threshold, or just within it.
func gauge(name string, fires, quiet float64) alertCase {
	return alertCase{
		fires: func(s *simulation) { s.set(1, name, onset, end, fires) },
		quiet: func(s *simulation) { s.set(1, name, onset, end, quiet) },
	}
}

// lasting returns the case of a fault that lasts one minute longer than the rule waits, or just not that long.
func lasting(minutes int, fault func(s *simulation, from, to int)) alertCase {
	return alertCase{
		fires:   func(s *simulation) { fault(s, onset, onset+minutes+1) },
		quiet:   func(s *simulation) { fault(s, onset, onset+minutes) },
		minutes: onset + minutes + 5,
	}
}

// lastingValue is lasting for the value of one gauge.
func lastingValue(minutes, node int, name string, value float64) alertCase {
	return lasting(minutes, func(s *simulation, from, to int) { s.set(node, name, from, to, value) })
}

// sustained returns the case of a counter that keeps rising, or has only a large burst.
func sustained(name string, perMinute float64) alertCase {
	return alertCase{
		fires: func(s *simulation) { s.count(1, name, onset, end, perMinute) },
		quiet: func(s *simulation) { s.count(1, name, onset, onset+2, 100*perMinute) },
	}
}

func (c alertCase) over(minutes int) alertCase {
	c.minutes = minutes
	return c
}

var alertCases = map[string]alertCase{
	"PawlNoLeader":         lastingValue(1, allNodes, "pawl_raft_leader_known", 0),
	"PawlNoSpareVoter":     lastingValue(15, allNodes, "pawl_voters_spare", 0),
	"PawlMultipleClusters": lastingValue(1, 3, `pawl_cluster_info{cluster="b"}`, 1),
	"PawlNodeDown":         lasting(10, func(s *simulation, from, to int) { s.unscraped(3, from, to) }),
	"PawlNodeNotReady":     lastingValue(15, 3, "pawl_node_ready", 0),

	"PawlMemberUnreachable": lastingValue(10, 2, member("pawl_member_alive", 3), 0),
	"PawlFrequentElections": {
		fires: func(s *simulation) { s.count(allNodes, "pawl_raft_term", onset, end, 1) },
		quiet: func(s *simulation) { s.count(allNodes, "pawl_raft_term", onset, onset+10, 1) },
	},
	"PawlLeaderStalling":    sustained(`pawl_outages_total{cause="stall"}`, 1),
	"PawlReplicationLag":    gauge(member("pawl_member_lag_entries", 3), 10_001, 10_000),
	"PawlUpgradeUnfinished": lastingValue(120, allNodes, member("pawl_member_supported_state_version", 3), 13),
	"PawlClockSkew":         gauge("pawl_clock_offset_seconds", -1.5, -0.9),
	"PawlInternalErrors": {
		fires: func(s *simulation) { s.count(1, `pawl_refusals_total{reason="internal"}`, onset, end, 1) },
		quiet: func(s *simulation) {
			for _, reason := range []string{"canceled", "draining", "not_leader", "not_found"} {
				s.count(1, `pawl_refusals_total{reason="`+reason+`"}`, onset, end, 1000)
			}
		},
	},

	"PawlStartsRejected": lastingValue(1, 1, "pawl_starts_refused", 1),
	"PawlDiskSpaceLow":   lastingValue(5, 2, `pawl_room_level{of="disk"}`, 1),
	"PawlMemoryLow":      lastingValue(10, 2, `pawl_room_level{of="memory"}`, 1),
	"PawlCommitLatencyHigh": {
		fires: func(s *simulation) { s.commits(1, onset, end, 0, 20) },
		quiet: func(s *simulation) { s.commits(1, onset, end, 0, 5) },
	},
	"PawlOverloaded": sustained(`pawl_refusals_total{reason="overloaded"}`, 10),
	"PawlApplyPanics": {
		fires: func(s *simulation) { s.count(2, "pawl_apply_panics_total", onset, onset+1, 1) },
		quiet: func(s *simulation) { s.set(2, "pawl_apply_panics_total", 0, end, 3) },
	},
	"PawlSnapshotsFailing": {
		fires: func(s *simulation) { s.count(2, "pawl_snapshot_failures_total", onset, onset+2, 1) },
		quiet: func(s *simulation) { s.count(2, "pawl_snapshot_failures_total", onset, onset+1, 1) },
	},
	"PawlSlowRestart": gauge("pawl_log_replay_seconds", 121, 120),

	"PawlHistoryLost":        lastingValue(5, 2, "pawl_history_lost_entries", 1),
	"PawlHistoryUnavailable": lastingValue(15, 2, "pawl_history_unavailable_entries", 1),
	"PawlHistoryIncomplete":  lastingValue(30, 2, "pawl_history_missing_entries", 1),
	"PawlHistoryDamaged": {
		fires: func(s *simulation) { s.set(2, "pawl_history_damages_total", 0, end, 1) }, // before the first scrape
		quiet: func(s *simulation) { s.restarted(2, onset, onset+2) },
	},
	"PawlHistoryScrubOverdue": {
		fires: func(s *simulation) { s.set(2, "pawl_history_scrub_timestamp_seconds", 0, end, 0) },
		quiet: func(s *simulation) {
			s.set(2, "pawl_history_scrub_timestamp_seconds", 0, end, 0)
			s.set(2, "process_start_time_seconds", 0, end, -6*day)
		},
		minutes: 65,
	},
	"PawlErasureOverdue":  gauge("pawl_erasure_age_seconds", day+1, day),
	"PawlBackupStale":     lastingValue(10, 1, "pawl_backup_age_seconds", math.Inf(1)),
	"PawlBackupUnhealthy": lastingValue(10, 1, "pawl_backup_healthy", 0),
	"PawlBackupMissing":   lastingValue(15, 1, "pawl_backup_age_seconds", missing),

	"PawlQueueBacklog": {
		fires: func(s *simulation) {
			for _, queue := range []string{"charge", "shop/a:charge", "shop/b:charge"} {
				s.set(1, `pawl_tasks_oldest_waiting_seconds{queue="`+queue+`"}`, onset, end, 301)
			}
		},
		quiet: func(s *simulation) { s.set(1, `pawl_tasks_oldest_waiting_seconds{queue="charge"}`, onset, end, 300) },
	},
	"PawlNamespaceQuotaNearlyFull": {
		fires: func(s *simulation) { openExecutions(s, 90) },
		quiet: func(s *simulation) { openExecutions(s, 89) },
	},
	"PawlBuildWithoutWorkers": lasting(10, func(s *simulation, from, to int) {
		s.set(allNodes, `pawl_build_open_executions{build="shop/a"}`, 0, end, 1)
		s.set(allNodes, `pawl_build_open_tasks{build="shop/a"}`, 0, end, 0)
		s.set(allNodes, `pawl_build_unserved_queues{build="shop/a"}`, 0, end, 0)
		s.set(allNodes, `pawl_build_unserved_queues{build="shop/a"}`, from, to, 2)
	}),
	"PawlExecutionsFailing": {
		fires: func(s *simulation) { s.count(1, ended("TIMED_OUT"), onset, end, 15) },
		quiet: func(s *simulation) {
			s.count(1, ended("FAILED"), onset, end, 10)
			s.count(1, ended("TERMINATED"), onset, end, 50)
			s.count(1, `pawl_definition_executions_ended_total{definition="rare",status="FAILED"}`, onset, end, 0.25)
		},
	},
	"PawlLeasesExpiring":     sustained("pawl_leases_expired_total", 1),
	"PawlCircuitBreakerOpen": lastingValue(15, allNodes, `pawl_policy_open_breakers{policy="sms"}`, 1),
	"PawlFunctionsStalled":   lastingValue(15, allNodes, `pawl_functions_stalled{definition="order"}`, 1),
	"PawlCompensationFailed": {
		fires: func(s *simulation) { s.count(1, "pawl_compensations_failed_total", onset, onset+1, 1) },
		quiet: func(s *simulation) {
			s.set(1, "pawl_compensations_failed_total", 0, end, 7) // long ago
			s.restarted(1, onset, onset+2)
		},
	},

	"PawlCertificateExpiring": gauge(serverExpiry, 14*day, 15*day),
	"PawlCAExpiring":          gauge(caExpiry, 30*day, 31*day),
	"PawlTokensExpiring":      gauge("pawl_tokens_expiring", 1, 0).over(70),
	"PawlAccessDenials":       sustained(`pawl_access_denials_total{reason="expired_credential"}`, 100),
	"PawlAuditBacklog":        gauge(`pawl_audit_backlog_records{chain="work"}`, 5001, 5000),

	"PawlSpanBacklog": {
		fires: func(s *simulation) { s.set(1, "pawl_spans_waiting", onset, end, 32_769) },
		quiet: func(s *simulation) {
			s.set(1, "pawl_spans_waiting", onset, end, 32_768)
			s.set(2, "pawl_spans_waiting", onset, end, 65_536)
		},
	},
	"PawlSpansDropped": sustained(`pawl_spans_dropped_total{reason="rejected"}`, 1),
}

// openExecutions simulates a namespace with a quota of 100, next to a busy default namespace without a quota.
func openExecutions(s *simulation, open float64) {
	s.set(allNodes, "pawl_open_executions", 0, end, 5000)
	s.set(allNodes, `pawl_open_executions{pawl_namespace="billing"}`, onset, end, open)
	s.set(allNodes, `pawl_open_executions_quota{pawl_namespace="billing"}`, 0, end, 100)
}

func TestEveryAlertHasACase(t *testing.T) {
	var alerts []string
	for _, r := range shippedRules(t) {
		alerts = append(alerts, r.Alert)
	}
	slices.Sort(alerts)
	if cases := slices.Sorted(maps.Keys(alertCases)); !slices.Equal(cases, alerts) {
		t.Errorf("got cases for\n%q, want them for\n%q", cases, alerts)
	}
}

func TestPromtoolAcceptsTheRules(t *testing.T) {
	mustSucceed(t, promtoolCommand(t, "check", "rules", "--lint=all", "--lint-fatal", shipped(t, "alerts.yaml")))
}

func TestEachFaultFiresOnlyItsAlert(t *testing.T) {
	promtoolCommand(t)
	for alert, c := range alertCases {
		run := func(name string, fault func(*simulation), firing ...string) {
			t.Run(alert+"/"+name, func(t *testing.T) {
				t.Parallel()
				s := healthyCluster(3, cmp.Or(c.minutes, 45))
				fault(s)
				s.verify(t, expectation{"firing", firing})
			})
		}
		run("fires", c.fires, alert)
		run("quiet", c.quiet)
	}
}

func TestShortBatchThatFailsFiresAnAlert(t *testing.T) {
	s := healthyCluster(1, 30)
	s.count(1, `pawl_definition_executions_ended_total{definition="nightly",status="FAILED"}`, onset, onset+1, 50)
	s.verify(t, expectation{"firing", []string{"PawlExecutionsFailing"}})
}

func TestHealthyNamespaceDoesNotHideTheFailuresOfAnother(t *testing.T) {
	s := healthyCluster(1, 30)
	s.count(1, `pawl_definition_executions_ended_total{definition="sync",status="COMPLETED"}`, 0, end, 1000)
	s.count(1, `pawl_definition_executions_ended_total{definition="sync",pawl_namespace="billing",status="FAILED"}`, onset, end, 5)
	s.verify(t, expectation{"firing", []string{"PawlExecutionsFailing"}})
}

// The case in alertCases covers a node of an older version, which does not report the lifetime.
func TestCertificateAlertIsRelativeToTheLifetime(t *testing.T) {
	firing := []string{"PawlCertificateExpiring"}
	for _, c := range []struct {
		lifetime, left float64
		want           []string
	}{{day, day / 3, nil}, {day, day / 4, firing}, {365 * day, 15 * day, nil}, {365 * day, 14 * day, firing}} {
		s := healthyCluster(1, 20)
		s.set(1, `pawl_tls_lifetime_seconds{certificate="server"}`, 0, end, c.lifetime)
		s.set(1, serverExpiry, 0, end, c.left)
		s.verify(t, expectation{"firing", c.want})
	}
}

func TestNoLeaderFiresWithoutAnyAnswer(t *testing.T) {
	t.Run("all nodes are down", func(t *testing.T) {
		s := healthyCluster(3, 10)
		s.unscraped(allNodes, onset, end)
		s.verify(t, expectation{"firing", []string{"PawlNoLeader"}})
	})
	t.Run("the targets are gone", func(t *testing.T) {
		s := healthyCluster(3, 10)
		s.unscraped(allNodes, onset, end)
		s.set(allNodes, "up", onset, end, missing)
		s.verify(t, expectation{"firing", []string{"PawlNoLeader"}})
	})
}

func TestMultipleClustersFiresWhenTargetsHaveAClusterLabel(t *testing.T) {
	s := healthyCluster(3, 10)
	s.set(allNodes, `pawl_cluster_info{cluster="a"}`, 0, end, missing)
	for node, id := range []string{"a", "a", "b"} {
		s.set(node+1, `pawl_cluster_info{cluster="production",exported_cluster="`+id+`"}`, 0, end, 1)
	}
	s.verify(t, expectation{"firing", []string{"PawlMultipleClusters"}})
}

func TestHealthyClustersHaveNoPendingAlert(t *testing.T) {
	for _, nodes := range []int{1, 3, 5} {
		healthyCluster(nodes, 45).verify(t, expectation{state: "pending"}, expectation{state: "firing"})
	}
}

// restartSymptoms are the alerts whose conditions a rolling restart may meet for a while. The simulated upgrades meet
// all of them without firing any, and the real cluster must meet no others.
var restartSymptoms = []string{
	"PawlNoLeader", "PawlNoSpareVoter", "PawlNodeDown", "PawlNodeNotReady", "PawlMemberUnreachable", "PawlReplicationLag",
	"PawlUpgradeUnfinished", "PawlClockSkew", "PawlCommitLatencyHigh", "PawlOverloaded", "PawlLeasesExpiring",
	"PawlHistoryIncomplete", "PawlHistoryUnavailable", "PawlBackupStale", "PawlBackupUnhealthy", "PawlBackupMissing",
}

// pace is the time, in minutes, that an upgrade spends on each phase of each node.
type pace struct{ nodes, down, loading, catchingUp, pause int }

func TestSlowRollingUpgradesFireNothing(t *testing.T) {
	for _, p := range []pace{{3, 6, 3, 5, 1}, {3, 1, 1, 1, 1}, {5, 6, 3, 5, 8}, {5, 1, 1, 1, 2}} {
		t.Run(fmt.Sprintf("%+v", p), func(t *testing.T) {
			pending := restartSymptoms
			if p.nodes == 5 {
				pending = slices.DeleteFunc(slices.Clone(pending), func(alert string) bool { return alert == "PawlNoSpareVoter" })
			}
			rollingUpgrade(p).verify(t, expectation{"pending", pending}, expectation{state: "firing"})
		})
	}
}

// rollingUpgrade simulates the worst order, in which each node is the leader when it stops.
func rollingUpgrade(p pace) *simulation {
	const first = 35 // after the longest offset in a rule
	perNode := p.down + p.loading + p.catchingUp + p.pause
	finished := first + p.nodes*perNode
	s := healthyCluster(p.nodes, finished+35)
	for node := 1; node <= p.nodes; node++ {
		stopped, next := first+(node-1)*perNode, node%p.nodes+1
		joined := stopped + p.down + p.loading
		ready := joined + p.catchingUp

		// The failover takes two elections and is visible in one scrape. Clients cancel their streams and retry.
		s.count(allNodes, "pawl_raft_term", stopped, stopped+1, 2)
		s.set(allNodes, "pawl_raft_leader_known", stopped, stopped+1, 0)
		for _, reason := range []string{"canceled", "draining", "no_leader", "unknown_outcome", "overloaded"} {
			s.count(next, `pawl_refusals_total{reason="`+reason+`"}`, stopped, stopped+1, 500)
		}
		s.count(next, `pawl_spans_dropped_total{reason="snapshot"}`, stopped, stopped+1, 1000)
		s.count(next, "pawl_leases_expired_total", stopped+1, stopped+2, 20)
		s.commits(next, stopped, stopped+1, 0, 20)
		if node == 1 {
			s.commits(next, stopped, stopped+2, 0, 500) // the new leader has a cold disk
		}

		// The new leader needs two minutes to read the backup store.
		s.set(allNodes, "pawl_backup_age_seconds", stopped, end, missing)
		s.set(allNodes, "pawl_backup_healthy", stopped, end, missing)
		s.set(next, "pawl_backup_age_seconds", stopped+2, stopped+3, math.Inf(1))
		s.set(next, "pawl_backup_age_seconds", stopped+3, end, 2)
		s.set(next, "pawl_backup_healthy", stopped+2, stopped+3, 0)
		s.set(next, "pawl_backup_healthy", stopped+3, end, 1)

		s.set(allNodes, "pawl_voters_spare", stopped, joined, float64(p.nodes/2-1))
		s.set(allNodes, member("pawl_member_alive", node), stopped, joined, 0)
		s.set(allNodes, member("pawl_member_lag_entries", node), stopped, ready, 500_000)
		s.set(allNodes, member("pawl_member_supported_state_version", node), joined, end, 13)
		s.set(next, "pawl_history_unavailable_entries", stopped, joined, 100)
		s.set(node, "pawl_history_missing_entries", joined, ready+10, 100)
		s.set(node, "pawl_clock_offset_seconds", joined, ready, 60)
		s.set(node, "pawl_node_ready", joined, ready, 0)
		s.set(node, "pawl_history_scrub_timestamp_seconds", joined, ready+10, 0)
		s.set(node, "process_start_time_seconds", joined, end, float64(60*joined))
	}
	s.set(allNodes, "pawl_state_version", finished, end, 13)
	for node := 1; node <= p.nodes; node++ {
		stopped := first + (node-1)*perNode
		started, joined := stopped+p.down, stopped+p.down+p.loading
		s.restarted(node, stopped, joined)
		s.set(node, "up", started, joined, 1)
		s.set(node, "pawl_node_ready", started, joined, 0)
		s.set(node, "pawl_raft_leader_known", started, joined, 0)
	}
	return s
}
