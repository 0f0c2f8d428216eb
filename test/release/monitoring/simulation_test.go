package monitoring

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"testing"
)

// simulation holds the series of a cluster, with one sample for each minute. NaN marks a missing sample.
type simulation struct {
	nodes, minutes int
	series         map[seriesKey][]float64
}

type seriesKey struct {
	node int    // from 1
	name string // with its own labels, such as a{b="c"}
}

const (
	allNodes = 0
	end      = math.MaxInt // the last minute
	day      = 86400
)

var missing = math.NaN()

func member(metric string, node int) string { return fmt.Sprintf(`%s{node="m%d"}`, metric, node) }

// healthyCluster returns a secure cluster with backups under load. Node 1 is the leader.
func healthyCluster(nodes, minutes int) *simulation {
	s := &simulation{nodes: nodes, minutes: minutes, series: map[seriesKey][]float64{}}
	for name, value := range map[string]float64{
		"up": 1, "pawl_node_ready": 1, "pawl_raft_leader_known": 1, "pawl_raft_term": 40, `pawl_cluster_info{cluster="a"}`: 1,
		"pawl_voters": float64(nodes), "pawl_voters_spare": float64(nodes / 2), "pawl_state_version": 12, "pawl_starts_refused": 0,
		"pawl_history_damages_total": 0, "pawl_history_scrub_timestamp_seconds": 1, "process_start_time_seconds": -30 * day,
		"pawl_snapshot_failures_total": 0, "pawl_compensations_failed_total": 0, "pawl_leases_expired_total": 0, "pawl_apply_panics_total": 0,
		serverExpiry: 20 * day, caExpiry: 3000 * day,
	} {
		s.set(allNodes, name, 0, end, value)
	}
	for node := 1; node <= nodes; node++ {
		s.set(allNodes, member("pawl_member_alive", node), 0, end, 1)
		s.set(allNodes, member("pawl_member_supported_state_version", node), 0, end, 12)
	}
	s.set(1, `pawl_raft_role{role="leader"}`, 0, end, 1)
	s.set(1, "pawl_backup_age_seconds", 0, end, 2)
	s.set(1, "pawl_backup_healthy", 0, end, 1)
	s.commits(1, 0, end, 1000, 0)
	s.count(1, ended("COMPLETED"), 0, end, 100)
	return s
}

const (
	serverExpiry = `pawl_tls_expiry_timestamp_seconds{certificate="server"}`
	caExpiry     = `pawl_tls_expiry_timestamp_seconds{certificate="ca"}`
)

func ended(status string) string {
	return `pawl_definition_executions_ended_total{definition="order",status="` + status + `"}`
}

// update calls change with the samples of a series on one node or on all. A new series has only the initial value.
func (s *simulation) update(node int, name string, initial float64, change func(samples []float64)) {
	for n := 1; n <= s.nodes; n++ {
		if node != allNodes && node != n {
			continue
		}
		key := seriesKey{n, name}
		for len(s.series[key]) <= s.minutes {
			s.series[key] = append(s.series[key], initial)
		}
		change(s.series[key])
	}
}

// set gives a gauge a value from one minute until just before another.
func (s *simulation) set(node int, name string, from, to int, value float64) {
	s.update(node, name, missing, func(samples []float64) {
		for m := from; m < min(to, len(samples)); m++ {
			samples[m] = value
		}
	})
}

// count raises a counter in each minute from one until just before another.
func (s *simulation) count(node int, name string, from, to int, perMinute float64) {
	s.update(node, name, 0, func(samples []float64) {
		for m := from; m < len(samples); m++ {
			samples[m] += perMinute * float64(min(m+1, to)-from)
		}
	})
}

// commits adds commits of up to 10 ms and commits of up to a second.
func (s *simulation) commits(node, from, to int, fast, slow float64) {
	for le, perMinute := range map[string]float64{"0.01": fast, "0.25": fast, "1": fast + slow, "+Inf": fast + slow} {
		s.count(node, `pawl_commit_seconds_bucket{le="`+le+`"}`, from, to, perMinute)
	}
}

// unscraped removes the samples of a node. Call it after the changes to that node's series.
func (s *simulation) unscraped(node, from, to int) {
	for key := range s.series {
		if node == allNodes || key.node == node {
			s.set(key.node, key.name, from, to, missing)
		}
	}
	s.set(node, "up", from, to, 0)
}

// restarted is unscraped for a process that starts again with its counters at 0.
func (s *simulation) restarted(node, from, to int) {
	for key, samples := range s.series {
		if name, _, _ := strings.Cut(key.name, "{"); key.node == node && (strings.HasSuffix(name, "_total") || strings.HasSuffix(name, "_bucket")) {
			for m, before := to, samples[to]; m < len(samples); m++ {
				samples[m] -= before
			}
		}
	}
	s.unscraped(node, from, to)
}

func (s *simulation) inputSeries() (input []map[string]string) {
	for key, samples := range s.series {
		name, labels, _ := strings.Cut(strings.TrimSuffix(key.name, "}"), "{")
		var values []string
		for _, v := range samples {
			if math.IsNaN(v) {
				values = append(values, "stale")
			} else {
				values = append(values, strings.TrimPrefix(strconv.FormatFloat(v, 'f', -1, 64), "+"))
			}
		}
		input = append(input, map[string]string{
			"series": fmt.Sprintf(`%s{job="pawl",instance="n%d",%s}`, name, key.node, labels), "values": strings.Join(values, " "),
		})
	}
	return input
}

// expectation says that exactly these alerts are in a state at some time. The state is firing or pending.
type expectation struct {
	state  string
	alerts []string
}

// verify has promtool evaluate all shipped rules over the whole simulation.
func (s *simulation) verify(t *testing.T, expectations ...expectation) {
	t.Helper()
	var checks []map[string]any
	for _, e := range expectations {
		samples := []map[string]any{}
		for _, alert := range e.alerts {
			samples = append(samples, map[string]any{"labels": `{alertname="` + alert + `",job="pawl"}`, "value": 1})
		}
		checks = append(checks, map[string]any{
			"expr":      fmt.Sprintf(`max by (alertname, job) (max_over_time(ALERTS{alertstate=%q}[%dm]))`, e.state, s.minutes+1),
			"eval_time": fmt.Sprint(s.minutes, "m"), "exp_samples": samples,
		})
	}
	mustSucceed(t, promtoolCommand(t, "test", "rules", writeYAML(t, map[string]any{
		"rule_files": []string{shipped(t, "alerts.yaml")}, "evaluation_interval": "1m",
		"tests": []map[string]any{{"interval": "1m", "input_series": s.inputSeries(), "promql_expr_test": checks}},
	})))
}
