package monitoring

import (
	"fmt"
	"slices"
)

var dashboards = []dashboard{clusterDashboard, workDashboard}

// The matchers for the variables of the dashboards.
const (
	ofNodes       = `{instance=~"$instance"}`
	ofDefinitions = `{definition=~"$definition"}`
	ofQueues      = `{queue=~"$queue"}`
)

// scopedLabels are the labels whose values are names in a namespace.
var scopedLabels = []string{"application", "build", "definition", "policy", "queue"}

// groupBy returns the legend and the grouping labels for one series per value of a label. Equal names in two namespaces
// get separate series.
func groupBy(label string) (legend, labels string) {
	if slices.Contains(scopedLabels, label) {
		return "{{pawl_namespace}} {{" + label + "}}", "pawl_namespace, " + label
	}
	return "{{" + label + "}}", label
}

// perNode returns one series for each selected node.
func perNode(expr string) query { return query{"{{instance}}", scoped(expr, `instance=~"$instance"`)} }

// perSecond returns the rate of a counter, summed by a label, or in total if the label is empty.
func perSecond(counter, by string) string {
	if by == "" {
		return fmt.Sprintf("sum(rate(%s[$__rate_interval]))", counter)
	}
	return fmt.Sprintf("sum by (%s) (rate(%s[$__rate_interval]))", by, counter)
}

// rateBy returns the rate of a counter with one series for each value of a label.
func rateBy(label, counter string) query {
	legend, labels := groupBy(label)
	return query{legend, perSecond(counter, labels)}
}

// maxBy returns a gauge of the replicated state, which every node reports, once for each value of a label.
func maxBy(label, gauge string) query {
	legend, labels := groupBy(label)
	return query{legend, fmt.Sprintf("max by (%s) (%s)", labels, gauge)}
}

// quantileBy returns a quantile of a histogram for each value of a label.
func quantileBy(label string, quantile float64, buckets string) query {
	legend, labels := groupBy(label)
	return query{legend, fmt.Sprintf("histogram_quantile(%v, %s)", quantile, perSecond(buckets, labels+", le"))}
}

// percentiles returns the median and the 99th percentile of a histogram.
func percentiles(buckets string) []query {
	return []query{
		{"median", fmt.Sprintf("histogram_quantile(0.5, %s)", perSecond(buckets, "le"))},
		{"p99", fmt.Sprintf("histogram_quantile(0.99, %s)", perSecond(buckets, "le"))},
	}
}

var clusterDashboard = dashboard{
	name: "cluster", title: "Pawl / Cluster", description: "Quorum, replication, latency, storage, backups and security of a Pawl cluster.",
	filters: []filter{{"instance", "Node", "up"}},
	rows: []row{{"Overview", []panel{
		stat("Leader", "bool_yes_no", "Whether any node knows a leader. Without one, the cluster accepts no writes.",
			"max(pawl_raft_leader_known) or vector(0)", badBelow(1)),
		stat("Ready nodes", "none", "Nodes that know the leader and have caught up.", "sum(pawl_node_ready) or vector(0)", neutral),
		stat("Spare voters", "none", "Further node failures that the cluster tolerates. It is 0 for a single node.", "max(pawl_voters_spare)", badBelow(1)),
		stat("Accepting starts", "bool_yes_no", "The cluster rejects new executions when disk space or memory is exhausted.", "1 - max(pawl_starts_refused)", badBelow(1)),
		stat("Backup age", "s", "The changes that a restore would lose. There is no data without --backup.", "max(pawl_backup_age_seconds)", badFrom(300)),
		stat("Lowest free disk space", "percentunit", "Free space on the fullest data disk.", "min(pawl_disk_free_bytes / pawl_disk_size_bytes)", badBelow(0.1)),
	}}, {"Consensus", []panel{
		graph("Leader", "none", "1 for the node that is the leader.", perNode(`pawl_raft_role{role="leader"}`)),
		graph("Readiness", "none", "1 while a node is ready, and 0 while it starts, catches up or cannot be scraped.", perNode("pawl_node_ready or up")),
		graph("Raft term", "none", "Each leader election raises the term by one.", perNode("pawl_raft_term")),
		graph("Replication lag", "short", "Committed log entries that a member has not applied, by member id.", maxBy("node", "pawl_member_lag_entries")),
		graph("Clock skew", "s", "How far each node's clock is ahead of cluster time.", perNode("pawl_clock_offset_seconds")),
		graph("Nodes by version", "none", "More than one version means that an upgrade is in progress.", query{"{{version}}", "count by (version) (pawl_build_info)"}),
	}}, {"Write latency", []panel{
		graph("Commit latency", "s", "Time from appending a log entry until the leader has applied it. Every write waits for a commit.", percentiles("pawl_commit_seconds_bucket")...),
		graph("Log write latency, p99", "s", "Time to write and sync the log. High values indicate a slow disk.",
			quantileBy("instance", 0.99, `pawl_storage_seconds_bucket{instance=~"$instance", op="log_write"}`)),
		graph("State machine utilisation", "percentunit", "Share of the time spent applying log entries. One core does this work, so 100% is the limit.",
			rateBy("instance", "pawl_apply_seconds_sum"+ofNodes)),
		graph("Commands waiting", "short", "Commands that wait to be appended to the log. A lasting backlog indicates overload.", perNode("sum by (instance) (pawl_commands_waiting)")),
	}}, {"API", []panel{
		graph("Calls", "reqps", "Completed calls by endpoint.", rateBy("call", "pawl_calls_seconds_count"+ofNodes)),
		graph("Call latency, p99", "s", "Latency by endpoint. Long polls, waits and streams are slow by design.", quantileBy("call", 0.99, "pawl_calls_seconds_bucket"+ofNodes)),
		graph("Rejected calls", "reqps", "Rejected and failed calls by error code.", rateBy("reason", "pawl_refusals_total"+ofNodes)),
		graph("Connections", "short", "Open connections and streams by kind.", query{"{{kind}}", "sum by (kind) (pawl_connections" + ofNodes + ")"}),
	}}, {"Resources", []panel{
		graph("CPU", "short", "Cores that the server process uses, without its script processes.", rateBy("instance", "process_cpu_seconds_total"+ofNodes)),
		graph("Resident memory", "bytes", "Physical memory of the server process.", perNode("process_resident_memory_bytes")),
		graph("Heap usage", "percentunit", "Live heap as a share of its limit. There is no data without a limit.", perNode("pawl_memory_live_bytes / (pawl_memory_limit_bytes > 0)")),
		graph("Free disk space", "bytes", "A node rejects new executions below the required amount.",
			perNode("pawl_disk_free_bytes"), query{"required", "max(pawl_disk_needed_bytes" + ofNodes + ")"}),
		graph("Disk usage", "bytes", "The largest size of each store among the selected nodes.",
			query{"history", "max(pawl_history_bytes" + ofNodes + ")"}, query{"log", "max(pawl_log_bytes" + ofNodes + ")"},
			query{"newest snapshot", "max(pawl_snapshot_bytes" + ofNodes + ")"}, query{"spill files", "max(pawl_spill_bytes" + ofNodes + ")"}),
		graph("Log replay time", "s", "Estimated time to replay the log after a restart. Each snapshot resets it.", perNode("pawl_log_replay_seconds")),
	}}, {"History and backups", []panel{
		graph("Archived executions", "short", "Finished executions on each node's disk.", perNode("pawl_history_executions")),
		graph("Missing history", "short", "Log entries whose archived executions a node lacks. Unavailable history is only on a node that is down. No node has lost history.",
			perNode("pawl_history_missing_entries"), query{"unavailable", "max(pawl_history_unavailable_entries)"}, query{"lost", "max(pawl_history_lost_entries)"}),
		graph("Storage errors", "none", "Errors in the previous hour.",
			query{"corrupt history", "sum(increase(pawl_history_damages_total" + ofNodes + "[1h]))"},
			query{"failed snapshots", "sum(increase(pawl_snapshot_failures_total" + ofNodes + "[1h]))"}),
		graph("Backup age", "s", "The changes that a restore would lose.", query{"age", "max(pawl_backup_age_seconds)"}),
		graph("Backup health", "none", "1 while backups are written and complete. pawl doctor reports the cause of a 0.", query{"healthy", "min(pawl_backup_healthy)"}),
		graph("Time since erasure", "s", "Deleted data can remain on a node's disk for this long. It should stay below 24 hours.", perNode("pawl_erasure_age_seconds")),
	}}, {"Tracing", []panel{
		graph("Span export", "ops", "Spans that the OTLP receiver accepted, and dropped spans by reason.",
			query{"sent", perSecond("pawl_spans_sent_total", "")}, query{"dropped: {{reason}}", perSecond("pawl_spans_dropped_total", "reason")}),
		graph("Spans waiting", "short", "Spans that the leader has not exported yet. Each node queues up to 65,536.", perNode("pawl_spans_waiting")),
	}}, {"Security", []panel{
		graph("Access denials", "reqps", "Calls denied for a credential, a permission or a rate limit.", rateBy("reason", "pawl_access_denials_total"+ofNodes)),
		graph("Audit backlog", "short", "Audit records that the sink has not acknowledged.", maxBy("chain", "pawl_audit_backlog_records")),
	}}, {"Expiry", []panel{
		stat("Server certificate", "s", "Time until the first node certificate expires. There is no data without TLS.",
			`min(pawl_tls_expiry_timestamp_seconds{certificate="server"}) - time()`, badBelow(14*86400)),
		stat("Built-in CA", "s", "Time until the built-in CA expires. There is no data with your own certificates.",
			`min(pawl_tls_expiry_timestamp_seconds{certificate="ca"}) - time()`, badBelow(30*86400)),
		stat("Expiring tokens", "none", "Tokens of accounts that expire within 30 days.", "sum(max by (pawl_namespace) (pawl_tokens_expiring))", badFrom(1)),
	}}},
}

const (
	endedByDefinition  = "pawl_definition_executions_ended_total" + ofDefinitions
	failedByDefinition = `pawl_definition_executions_ended_total{definition=~"$definition", status=~"FAILED|TIMED_OUT"}`
	completedDurations = `pawl_definition_execution_seconds_bucket{definition=~"$definition", status="COMPLETED"}`
	failedExecutions   = `pawl_executions_ended_total{status=~"FAILED|TIMED_OUT"}`
)

var workDashboard = dashboard{
	name: "work", title: "Pawl / Work", description: "Executions, queues, workers and policies of a Pawl cluster.",
	filters: []filter{{"definition", "Definition", "pawl_definition_executions_ended_total"}, {"queue", "Queue", "pawl_tasks_waiting"}},
	rows: []row{{"Overview", []panel{
		stat("Running", "short", "Executions with the status RUNNING.", `sum(max by (pawl_namespace) (pawl_workflows{status="RUNNING"}))`, neutral),
		stat("Stalled", "short", "Functions that cannot continue until their code is fixed or a parked call is resolved.", "sum(max by (pawl_namespace, definition) (pawl_functions_stalled))", badFrom(1)),
		stat("Started", "ops", "Executions started per second.", perSecond("pawl_executions_started_total", ""), neutral),
		stat("Completed", "ops", "Executions completed per second.", perSecond(`pawl_executions_ended_total{status="COMPLETED"}`, ""), neutral),
		stat("Failure ratio", "percentunit", "Share of the finished executions that failed or timed out. There is no data while none finish.",
			perSecond(failedExecutions, "")+" / ("+perSecond("pawl_executions_ended_total", "")+" > 0)", badFrom(0.1)),
		stat("Tasks waiting", "short", "Tasks that wait for a worker in the selected queues.", "sum(max by (pawl_namespace, queue) (pawl_tasks_waiting"+ofQueues+"))", neutral),
		stat("Longest wait", "s", "Age of the oldest waiting task in the selected queues.", "max(pawl_tasks_oldest_waiting_seconds"+ofQueues+")", badFrom(300)),
	}}, {"Executions", []panel{
		graph("Throughput", "ops", "Executions started and finished per second, for all definitions.",
			query{"started", perSecond("pawl_executions_started_total", "")}, rateBy("status", "pawl_executions_ended_total")),
		graph("Open executions", "short", "Executions that have not finished.",
			query{"{{pawl_namespace}} {{status}}", `max by (pawl_namespace, status) (pawl_workflows{status=~"RUNNING|PAUSED"})`}),
		graph("Quota usage", "percentunit", "Open executions as a share of the quota of their namespace. At 100%, starts are refused. There is no data without a quota.",
			query{"{{pawl_namespace}} quota", "max by (pawl_namespace) (pawl_open_executions / pawl_open_executions_quota)"}),
		graph("Failed compensations", "none", "Compensations that failed permanently in the previous hour. Each needs a manual fix.",
			query{"failed", "sum(increase(pawl_compensations_failed_total[1h]))"}),
	}}, {"Definitions", []panel{
		graph("Finished executions", "ops", "Throughput by definition. Names beyond the first 200 are combined as (others).", rateBy("definition", endedByDefinition)),
		graph("Failure ratio", "percentunit", "Share of the finished executions that failed or timed out.",
			query{"{{pawl_namespace}} {{definition}}", rateBy("definition", failedByDefinition).expr + " / (" + rateBy("definition", endedByDefinition).expr + " > 0)"}),
		graph("Duration, median", "s", "Time from start to completion, including waits and retries. It is estimated from wide buckets.", quantileBy("definition", 0.5, completedDurations)),
		graph("Duration, p99", "s", "Time from start to completion, including waits and retries. It is estimated from wide buckets.", quantileBy("definition", 0.99, completedDurations)),
	}}, {"Queues", []panel{
		graph("Queue depth", "short", "Tasks that wait for a worker.", maxBy("queue", "pawl_tasks_waiting"+ofQueues)),
		graph("Oldest waiting task", "s", "A rising age means that the queue has too few workers, or that a limit holds its tasks.", maxBy("queue", "pawl_tasks_oldest_waiting_seconds"+ofQueues)),
		graph("Leased tasks", "short", "Tasks that workers are running.", maxBy("queue", "pawl_tasks_leased"+ofQueues)),
	}}, {"Tasks and workers", []panel{
		graph("Task attempts", "ops", "Finished attempts by status, for all queues.", rateBy("status", "pawl_tasks_ended_total")),
		graph("Dispatch latency", "s", "Time from when a task is ready until a worker receives it.", percentiles("pawl_dispatch_seconds_bucket")...),
		graph("Worker slots", "short", "Open slots can take a task, and leased slots are running one.", query{"{{kind}}", `sum by (kind) (pawl_worker_slots{kind=~"open|leased"})`}),
		graph("Worker failures", "ops", "Leases that expired, attempts whose worker was lost, and results that arrived too late.",
			query{"expired leases", perSecond("pawl_leases_expired_total", "")}, query{"lost workers", perSecond("pawl_workers_lost_total", "")},
			query{"late results", perSecond("pawl_late_task_updates_total", "")}),
		graph("Built-in tasks", "ops", "HTTP calls, scripts and other tasks that the nodes run.", query{"{{kind}} {{outcome}}", perSecond("pawl_builtin_seconds_count", "kind, outcome")}),
		graph("Built-in task duration, p99", "s", "Duration by kind of task.", quantileBy("kind", 0.99, "pawl_builtin_seconds_bucket")),
	}}, {"Policies", []panel{
		graph("Running under a policy", "short", "Tasks or executions that hold a permit.", maxBy("policy", "pawl_policy_running")),
		graph("Waiting under a policy", "short", "Tasks or executions that wait for a permit or a worker.", maxBy("policy", "pawl_policy_waiting")),
		graph("Longest wait under a policy", "s", "pawl policy keys shows the wait of each key.", maxBy("policy", "pawl_policy_oldest_waiting_seconds")),
		graph("Open circuit breakers", "none", "Keys whose breaker is open or half-open.", maxBy("policy", "pawl_policy_open_breakers")),
	}}},
}
