package monitoring

import "strings"

// alert is one Prometheus rule with its runbook entry.
type alert struct {
	name    string
	pages   bool
	query   string // PromQL without the job, which the generator adds
	wait    string // the rule's "for"; it must outlast the restart of a node if a restart can satisfy the query
	summary string // may contain label templates
	meaning string // Markdown without links, because it is also an annotation
	check   string // Markdown
	fix     string // Markdown
}

// namespaceText names the namespace in a summary. The series of the default namespace have no such label.
const namespaceText = `namespace {{ or $labels.pawl_namespace "default" }}`

func (a alert) severity() string {
	if a.pages {
		return "critical"
	}
	return "warning"
}

func (a alert) anchor() string { return "#" + strings.ToLower(a.name) }

var alertGroups = []struct {
	name, title string
	alerts      []alert
}{
	{"availability", "Availability", availabilityAlerts},
	{"capacity", "Capacity and latency", capacityAlerts},
	{"data", "History and backups", dataAlerts},
	{"work", "Executions and workers", workAlerts},
	{"security", "Security", securityAlerts},
	{"tracing", "Tracing", tracingAlerts},
}

var availabilityAlerts = []alert{{
	name: "PawlNoLeader", pages: true, wait: "1m",
	query:   "(count by (job) (up) or absent(up))\nunless on (job) pawl_raft_leader_known == 1",
	summary: "The cluster has no leader.",
	meaning: "No node reports a leader, so the cluster accepts no writes and executions make no progress. " +
		"The alert also fires when all nodes are down, or when Prometheus has no targets for the job.",
	check: "Run `pawl cluster status`. If it shows a leader, the scrapes are failing: see the targets page of Prometheus. " +
		"Otherwise read each node's log and [exit code](codes.md#exit-codes), and test the network between the peer ports.",
	fix: "Start nodes until a majority of the voters runs. If a majority has lost its disks, follow " +
		"[disaster recovery](members.md#disaster-recovery-after-quorum-loss).",
}, {
	name: "PawlNoSpareVoter", pages: true, wait: "15m",
	query:   "max by (job) (pawl_voters_spare) < 1\nand on (job) max by (job) (pawl_voters) > 1",
	summary: "One more node failure will stop the cluster.",
	meaning: "The reachable voters are at most a quorum. A single-node cluster does not fire this alert.",
	check:   "`pawl cluster members` shows the voters that are down.",
	fix: "Start them, or [replace them](members.md#replacing-a-failed-node). If you stopped nodes to shrink the cluster, " +
		"[remove them](members.md#adding-and-removing-nodes) or run `pawl cluster resize`. Do not restart another node until the alert resolves.",
}, {
	name: "PawlMultipleClusters", pages: true, wait: "1m",
	// Prometheus renames the label to exported_cluster if the target has a label named cluster.
	query:   "count by (job) (count by (job, cluster, exported_cluster) (pawl_cluster_info)) > 1",
	summary: "The nodes of one job belong to different clusters.",
	meaning: "The nodes report more than one cluster id. Clients that use these addresses may write to either cluster, and Pawl cannot merge their data.",
	check:   "Query `pawl_cluster_info` to see the cluster of each node. Run `pawl cluster status --address ADDRESS` against one node of each cluster.",
	fix: "If the clusters are separate on purpose, give each its own job. Otherwise save the unintended cluster's data with `pawl backup create`, " +
		"stop its nodes, and [add them](members.md#adding-and-removing-nodes) to the correct cluster with empty data directories.",
}, {
	name: "PawlNodeDown", wait: "10m",
	query:   "up == 0",
	summary: "Prometheus cannot scrape {{ $labels.instance }}.",
	meaning: "The node is down or unreachable, or it rejects the scraper's credential. Alerts that need this node's metrics cannot fire.",
	check:   "The targets page of Prometheus shows the error. If the process has exited, look up its [exit code](codes.md#exit-codes).",
	fix: "Start the node. After exit code 65, [rebuild it](members.md#rebuilding-a-node-with-corrupt-data). " +
		"After a 401 or 403, give the scraper a valid token with [the role `monitor`](permissions.md#metrics-without-a-token).",
}, {
	name: "PawlNodeNotReady", wait: "15m",
	query:   "pawl_node_ready == 0",
	summary: "{{ $labels.instance }} is running but not ready.",
	meaning: "The node is waiting for its cluster, loading data or catching up with the leader.",
	check:   "The node logs the reason in the message `not serving yet`. `/readyz?verbose` reports it too.",
	fix:     "Wait if the log shows progress. Otherwise check `--join`, the network between the peer ports, and [the cluster key](keys.md#troubleshooting).",
}, {
	name: "PawlMemberUnreachable", wait: "10m",
	query:   "min by (job, node) (pawl_member_alive) == 0",
	summary: "Member {{ $labels.node }} does not respond to its peers.",
	meaning: "At least one node receives no heartbeats from this member. The alert also covers partial network partitions, and members that Prometheus does not scrape.",
	check:   "`pawl cluster members` maps the id to an address. Query `pawl_member_alive == 0` to see the nodes that cannot reach it.",
	fix:     "Start the member or repair the network. If it has failed permanently, [replace it](members.md#replacing-a-failed-node).",
}, {
	name: "PawlFrequentElections", wait: "5m",
	// pawl_raft_elections_total would count all earlier terms on a node that joins.
	query:   "max by (job) (pawl_raft_term) - max by (job) (pawl_raft_term offset 30m) > 10",
	summary: "The cluster had more than 10 leader elections in 30 minutes.",
	meaning: "Leadership is unstable, and each failover pauses writes. A rolling upgrade causes at most about one election for each node.",
	check:   "Look for restarts, packet loss, CPU throttling, and slow `log_write` operations in `pawl_storage_seconds`. A leader exits if its disk stalls.",
	fix:     "Repair or replace the affected machine, and remove CPU limits. On a network with high latency, choose a slower [`profile`](settings.md).",
}, {
	name: "PawlLeaderStalling", wait: "15m",
	query:   `sum by (job) (rate(pawl_outages_total{cause="stall"}[5m])) > 0`,
	summary: "The leader keeps stalling.",
	meaning: "The leader repeatedly freezes, takes more than a second to commit, or refuses the reports of workers. Each stall postpones the timeouts of dead workers' tasks.",
	check:   "`pawl_outage_seconds_total` shows the lost time. Look for CPU throttling, swapping, and slow `log_write` operations in `pawl_storage_seconds`.",
	fix:     "Use faster disks, remove CPU limits, or reduce the load. See [Cluster outages](workers.md#cluster-outages).",
}, {
	name: "PawlReplicationLag", wait: "15m",
	query:   "max by (job, node) (pawl_member_lag_entries and pawl_member_alive == 1) > 10000",
	summary: "Member {{ $labels.node }} is more than 10,000 log entries behind.",
	meaning: "The member is running but cannot keep up. It serves reads slowly, and would delay a failover.",
	check:   "`pawl top` shows whether the lag is falling. Compare the member's CPU usage, disk latency and network with those of its peers.",
	fix:     "Give the member the same [resources](operations.md#sizing) as the leader.",
}, {
	name: "PawlUpgradeUnfinished", wait: "2h",
	query:   "max by (job) (pawl_member_supported_state_version) > max by (job) (pawl_state_version)",
	summary: "A rolling upgrade has not finished.",
	meaning: "A member runs an older version or is down, so the features of the new version stay disabled.",
	check:   "`pawl cluster status` names the members that [hold the state version back](upgrades.md#mixed-versions-and-the-state-version).",
	fix:     "Upgrade, start or remove those members, or [roll back](upgrades.md#rollback).",
}, {
	name: "PawlClockSkew", wait: "10m",
	query:   "abs(pawl_clock_offset_seconds) > 1",
	summary: "The clock of {{ $labels.instance }} is more than a second off.",
	meaning: "Timers follow the clocks of the majority, and this node's clock differs from them.",
	check:   "Run `timedatectl` or `chronyc tracking` on each machine.",
	fix:     "Synchronise all clocks with NTP.",
}, {
	name: "PawlInternalErrors", wait: "15m",
	query:   `sum by (job, instance) (rate(pawl_refusals_total{reason=~"internal|faulted"}[5m])) > 0`,
	summary: "Calls to {{ $labels.instance }} keep failing with internal errors.",
	meaning: "The node returns the error code `internal` or `faulted`. Invalid, canceled and redirected calls do not count.",
	check:   "Read the errors in the node's log, and run `pawl doctor`.",
	fix:     "Follow the advice of `pawl doctor`. If the log shows a panic or a violated invariant, report a bug with that log and the output of `pawl doctor bundle`.",
}}

var capacityAlerts = []alert{{
	name: "PawlStartsRejected", pages: true, wait: "1m",
	query:   "max by (job) (pawl_starts_refused) == 1",
	summary: "The cluster rejects new executions for lack of disk space or memory.",
	meaning: "A voter is out of memory, or fewer than a majority of the voters have disk space. Starts fail with 429. Running executions continue.",
	check:   "`pawl cluster status` shows the exhausted resource of each node.",
	fix: "For disk space, enlarge the disks or [shorten the retention period](operations.md#low-disk-space). " +
		"For memory, [raise the limit](operations.md#memory-limits), or add workers so that running executions finish.",
}, {
	name: "PawlDiskSpaceLow", wait: "5m",
	query:   `pawl_room_level{of="disk"} > 0`,
	summary: "{{ $labels.instance }} is low on disk space.",
	meaning: "The cluster rejects new executions when too many nodes run out of disk space. A node with a full disk exits with code 73.",
	check:   "Compare `pawl_history_bytes`, `pawl_log_bytes` and `pawl_spill_bytes`. `pawl retention set --age 7d --dry-run` shows how much space that rule would free.",
	fix:     "Enlarge the disk, or [shorten the retention period](operations.md#low-disk-space).",
}, {
	name: "PawlMemoryLow", wait: "10m",
	query:   `pawl_room_level{of="memory"} > 0`,
	summary: "{{ $labels.instance }} is low on memory.",
	meaning: "The live heap is close to its limit. The cluster rejects new executions when one voter runs out of memory.",
	check:   "Look for a growing number of running executions in `pawl_workflows`, and for a backlog in `pawl queue list`.",
	fix:     "[Raise the memory limit](operations.md#memory-limits), add workers, or archive finished executions sooner with `pawl retention memory`.",
}, {
	name: "PawlCommitLatencyHigh", wait: "15m",
	query:   "histogram_quantile(0.99, sum by (job, le) (rate(pawl_commit_seconds_bucket[5m]))) > 0.25",
	summary: "The 99th percentile of the commit latency is above 250 ms.",
	meaning: "Every write waits for a commit, so all workflows are slow.",
	check: "A slow disk shows in `pawl_storage_seconds` with `op=\"log_write\"`, a slow state machine in `pawl_apply_seconds`, " +
		"and overload in `pawl_commands_waiting`. If all three are normal, measure the network latency between the nodes.",
	fix: "Use faster disks or CPUs, or reduce the load. If only the leader is slow, move leadership with `pawl cluster transfer`.",
}, {
	name: "PawlOverloaded", wait: "30m",
	query:   `sum by (job) (rate(pawl_refusals_total{reason="overloaded"}[5m])) > 0`,
	summary: "The cluster keeps rejecting calls because it is overloaded.",
	meaning: "Calls fail with 429 and the code `overloaded`. Worker results have priority, so new work is rejected first.",
	check:   "`pawl top` shows the throughput. `pawl_calls_seconds_count` shows the calls by endpoint, and `pawl_access_denials_total` shows rate limits.",
	fix:     "Make clients [honour `Retry-After`](operations.md#overload-and-backpressure), or use [larger machines](operations.md#sizing). More nodes do not add write throughput.",
}, {
	name:    "PawlApplyPanics",
	query:   "max by (job) (increase(pawl_apply_panics_total[1h])) > 0",
	summary: "The state machine rolled back a panic in the last hour.",
	meaning: "A bug in Pawl interrupted a command or background work. The change was undone, and the affected execution may be paused.",
	check:   "Search a node's log for `panic`. It has the stack and the ids of the executions. `pawl execution why ID` shows the state of each.",
	fix:     "Report the bug with the stack. `pawl execution resume ID` tries the work again. If a policy has stopped dispatching, apply it again.",
}, {
	name:    "PawlSnapshotsFailing",
	query:   "increase(pawl_snapshot_failures_total[1h]) >= 2",
	summary: "{{ $labels.instance }} failed to write several snapshots in the last hour.",
	meaning: "Without snapshots the log is not compacted, and it grows until the disk is full. A single failure does not count, because a shutdown can interrupt a snapshot.",
	check:   "The node's log has the error. If `pawl_snapshot_index` has risen since then, a later snapshot succeeded.",
	fix:     "Free disk space or repair the disk. The node retries automatically.",
}, {
	name: "PawlSlowRestart", wait: "30m",
	query:   "pawl_log_replay_seconds > 120",
	summary: "{{ $labels.instance }} would replay its log for more than 2 minutes after a restart.",
	meaning: "Snapshots are not keeping up with the log, so recovery from a crash would be slow.",
	check:   "Look at `pawl_snapshot_seconds`, `pawl_snapshot_bytes` and `pawl_snapshot_failures_total`.",
	fix:     "Use a faster disk, or reduce the number of executions in memory. See [Startup time and snapshots](operations.md#startup-time-and-snapshots).",
}}

var dataAlerts = []alert{{
	name: "PawlHistoryLost", pages: true, wait: "5m",
	query:   "max by (job) (pawl_history_lost_entries) > 0",
	summary: "Archived executions are lost.",
	meaning: "No node has some of the finished executions. Reads, searches and idempotency checks that depend on them fail with the code `unsearched`.",
	check:   "`pawl cluster accept-loss --dry-run` shows how many executions are affected and when they finished. It changes nothing.",
	fix:     "[Refill the history from a backup](history.md#refilling-from-a-backup), or [accept the loss](history.md#accepting-a-loss), which cannot be undone.",
}, {
	name: "PawlHistoryUnavailable", wait: "15m",
	query:   "max by (job) (pawl_history_unavailable_entries) > 0",
	summary: "Some archived executions exist only on a node that is down.",
	meaning: "Calls that need these executions fail until that node returns. If its disk is erased, they are lost.",
	check:   "`pawl cluster members` shows the node, and the [state of each history](history.md#missing-history).",
	fix:     "Start the node with its data directory. Do not rebuild or replace it until the other nodes have copied its history.",
}, {
	name: "PawlHistoryIncomplete", wait: "30m",
	query:   "pawl_history_missing_entries > 0",
	summary: "{{ $labels.instance }} lacks some archived executions.",
	meaning: "The node is copying history from its peers, which serve those reads meanwhile. These executions have fewer replicas until it finishes.",
	check:   "The column `HISTORY` of `pawl cluster members` shows the progress. A node copies up to 20 MB a second.",
	fix:     "Wait while the metric falls, and keep the other nodes running. Otherwise see [Missing history](history.md#missing-history).",
}, {
	name: "PawlHistoryDamaged",
	// The second clause covers damage that a new target found before its first scrape.
	query:   "increase(pawl_history_damages_total[1d]) > 0\nor (pawl_history_damages_total > 0 unless pawl_history_damages_total offset 1d)",
	summary: "{{ $labels.instance }} found corrupt history in the last day.",
	meaning: "A block or a file failed its checksum or could not be read. The node repairs it from a peer, but its disk may be failing.",
	check:   "Read the node's log, the kernel log and the disk's health data. `pawl cluster members` shows whether the [repair](history.md#damage) is complete.",
	fix:     "If the disk is faulty, [replace the node](members.md#replacing-a-failed-node).",
}, {
	name: "PawlHistoryScrubOverdue", wait: "1h",
	query:   "time() - (pawl_history_scrub_timestamp_seconds > 0\n  or process_start_time_seconds and pawl_history_scrub_timestamp_seconds) > 7 * 86400",
	summary: "{{ $labels.instance }} has not verified its history for a week.",
	meaning: "The background scrub has not finished a pass, so corrupt blocks may go unnoticed.",
	check:   "The [scrub](history.md#damage) reads 4 MiB a second, or about 2.3 TiB a week. Compare that with `pawl_history_bytes`, and check the disk latency.",
	fix:     "Repair a slow disk. For a larger history, shorten the [retention period](retention.md) or raise the threshold.",
}, {
	name: "PawlErasureOverdue", wait: "15m",
	query:   "pawl_erasure_age_seconds > 86400",
	summary: "{{ $labels.instance }} has not erased deleted data for 24 hours.",
	meaning: "The payloads of deleted executions may remain on this node's disk for longer than the 24-hour limit.",
	check:   "The node logs each failed erasure. An [erasure](deletion.md#routine-erasure) needs a leader and free disk space.",
	fix:     "Fix the logged cause, and then [erase at once](deletion.md#erasing-at-once).",
}, {
	name: "PawlBackupStale", pages: true, wait: "10m",
	query:   "max by (job) (pawl_backup_age_seconds) > 300",
	summary: "The newest backup is more than 5 minutes old.",
	meaning: "A restore would lose all changes since that backup. The value is `+Inf` if the store has no full backup or cannot be read.",
	check:   "`pawl doctor` and `/readyz?verbose` on the leader report the cause.",
	fix:     "Fix the store's mount, disk space or credentials, and run every node with `--backup`. The leader then [catches up](backups.md#monitoring).",
}, {
	name: "PawlBackupUnhealthy", wait: "10m",
	query:   "min by (job) (pawl_backup_healthy) == 0",
	summary: "Backups are failing or incomplete.",
	meaning: "The store is failing, the backup lacks history, or the leader runs without `--backup`.",
	check:   "`pawl doctor` reports the cause. [`pawl backup verify`](backups.md#verifying-backups) checks the contents of the store.",
	fix:     "See [the problems and their fixes](backups.md#monitoring).",
}, {
	name: "PawlBackupMissing", wait: "15m",
	query:   "max by (job) (pawl_raft_leader_known) == 1\nunless on (job) pawl_backup_age_seconds",
	summary: "The cluster has no continuous backup.",
	meaning: "The cluster has a leader, but no node reports backup metrics. The other backup alerts cannot fire.",
	check:   "Check that the nodes run with `--backup`, and that Prometheus scrapes the leader.",
	fix:     "Set up [continuous backups](backups.md#continuous-backups) on every node. Silence this alert if the cluster's data is disposable.",
}}

var workAlerts = []alert{{
	name: "PawlQueueBacklog", wait: "10m",
	// Without the build's prefix, a deployment neither duplicates the alert nor invalidates its silences.
	// The label "source" keeps the series distinct until max combines them.
	query:   `max by (job, pawl_namespace, queue) (label_replace(label_replace(pawl_tasks_oldest_waiting_seconds, "source", "$1", "queue", "(.+)"), "queue", "$1", "queue", "[^:/]+/[^:]+:(.+)")) > 300`,
	summary: "A task in queue {{ $labels.queue }} of " + namespaceText + " has waited for more than 5 minutes.",
	meaning: "The queue has too few workers or is paused, or a limit or a policy holds its tasks. The alert combines the queues of all builds.",
	check:   "Run `pawl queue list` and `pawl worker list`. `pawl execution why ID` explains why one execution waits.",
	fix:     "Start more workers, resume the queue with `pawl queue resume`, or raise the limit of the [policy](policies.md).",
}, {
	name: "PawlNamespaceQuotaNearlyFull", wait: "5m",
	query:   "max by (job, pawl_namespace) (pawl_open_executions / pawl_open_executions_quota) >= 0.9",
	summary: "The open executions in " + namespaceText + " have reached 90% of its quota.",
	meaning: "At 100%, starts in this namespace fail with 429 and the code `exhausted`. Open executions, their children, schedules and events continue.",
	check:   "`pawl namespace list` shows the use of each quota. `pawl doctor --namespace NAME` finds missing workers and stalled functions.",
	fix:     "Add workers, end executions that are stuck, or raise the quota with `pawl namespace update NAME --max-open N`.",
}, {
	name: "PawlBuildWithoutWorkers", wait: "10m",
	query:   "min by (job, pawl_namespace, build) (pawl_build_unserved_queues) > 0\nand\nmax by (job, pawl_namespace, build) (pawl_build_open_executions + pawl_build_open_tasks) > 0",
	summary: "Build {{ $labels.build }} in " + namespaceText + " has open work, but lacks workers.",
	meaning: "A function or step of the build has no worker. Its executions wait, because they never fall back to other code.",
	check:   "Run `pawl build list` and `pawl doctor`. A retry or a restore can give a drained build new work.",
	fix:     "Start the build's workers again, or [move its executions](builds.md#old-builds). Run `pawl build wait` before you stop old workers.",
}, {
	// The wait is shorter than the range, so that a short batch of failures also fires the alert.
	name: "PawlExecutionsFailing", wait: "5m",
	query: `sum by (job, pawl_namespace, definition) (increase(pawl_definition_executions_ended_total{status=~"FAILED|TIMED_OUT"}[10m])) >= 5` + "\nand\n" +
		`sum by (job, pawl_namespace, definition) (rate(pawl_definition_executions_ended_total{status=~"FAILED|TIMED_OUT"}[10m]))` + "\n" +
		`  / sum by (job, pawl_namespace, definition) (rate(pawl_definition_executions_ended_total[10m])) > 0.1`,
	summary: "More than 10% of the executions of {{ $labels.definition }} in " + namespaceText + " fail.",
	meaning: "At least 5 executions of this definition, and more than 10% of those that finished, failed or timed out in 10 minutes.",
	check:   "Find the failed executions with `pawl execution list` or in the console. `pawl execution why ID` shows the failed task and its reason.",
	fix:     "Fix the worker or its dependency, or roll back the definition. Then [retry the executions](errors.md). A failed forward-only function needs [a new execution](stuck.md#start-again).",
}, {
	name: "PawlLeasesExpiring", wait: "30m",
	query:   "sum by (job) (rate(pawl_leases_expired_total[5m])) > 0",
	summary: "Task leases keep expiring.",
	meaning: "Workers take tasks and then send no result or heartbeat. These tasks time out, and a retry may repeat their side effects.",
	check:   "Look for crashing workers in `pawl worker list` and in their logs. Compare the duration of the tasks with `responseTimeoutSeconds`.",
	fix:     "Fix the workers, send heartbeats, or raise the timeout. See [Lost workers](workers.md#lost-workers).",
}, {
	name: "PawlCircuitBreakerOpen", wait: "15m",
	query:   "max by (job, pawl_namespace, policy) (pawl_policy_open_breakers) > 0",
	summary: "A circuit breaker of policy {{ $labels.policy }} in " + namespaceText + " is open.",
	meaning: "A dependency keeps failing, so Pawl holds its tasks.",
	check:   "`pawl policy keys NAME` shows the keys whose breaker is open.",
	fix:     "Repair the dependency. The [breaker](policies.md#circuit-breaker) closes when tasks succeed again, or with `pawl policy close --key`.",
}, {
	name: "PawlFunctionsStalled", wait: "15m",
	query:   "max by (job, pawl_namespace, definition) (pawl_functions_stalled) > 0",
	summary: "Executions of function {{ $labels.definition }} in " + namespaceText + " are stalled.",
	meaning: "A step keeps failing or is parked, or the code has a bug or does not fit the recorded calls. By default, the executions wait indefinitely, and nothing is compensated.",
	check:   "`pawl execution list --stalled` lists the executions with their reasons. `pawl execution why ID` shows the stack trace and the commands that apply.",
	fix: "Deploy a fix or roll back. For a [forward-only function](stuck.md), run `pawl execution retry --query 'def = NAME AND stalled = true'`, " +
		"and use `pawl execution resolve` for the calls that it skips. " +
		"For a classic function, run `pawl execution retry-now --query 'stalled = true'`, and resolve [parked calls](stalls.md#parked-calls) with `pawl task parked`. " +
		"To [undo the work](stalls.md#ending-a-stall) instead, run `pawl execution cancel --force ID`.",
}, {
	name:    "PawlCompensationFailed",
	query:   "sum by (job) (increase(pawl_compensations_failed_total[1h])) > 0",
	summary: "A compensation failed permanently in the last hour.",
	meaning: "The effect of a step, such as a payment, was not undone. The alert resolves after an hour even if nobody has acted.",
	check:   "Run `pawl execution list 'failedCompensations > 0'`. The output of each execution lists the [failures](compensation.md#failed-compensations) under `pawl.failed_compensations`.",
	fix: "Fix the cause, and list the compensations with `pawl execution compensate ID --dry-run`. " +
		"Repeat each with `--run NUMBER`, which keeps its idempotency key, or remove it with `--dismiss NUMBER`. " +
		"A forward-only function [parks a failing compensation](stuck.md#failing-compensations) instead, which raises PawlFunctionsStalled.",
}}

var securityAlerts = []alert{{
	name: "PawlCertificateExpiring", wait: "15m",
	// A certificate from the built-in CA always has at least 20 days left. Tools such as cert-manager renew with
	// a third of the lifetime left. "unless" keeps the alert working for older nodes, which report no lifetime.
	query: `pawl_tls_expiry_timestamp_seconds{certificate="server"} - time() < 14 * 86400` + "\nunless\n" +
		`pawl_tls_expiry_timestamp_seconds{certificate="server"} - time() > pawl_tls_lifetime_seconds / 4`,
	summary: "The TLS certificate of {{ $labels.instance }} expires soon.",
	meaning: "The certificate has less than 14 days and at most a quarter of its lifetime left. Clients cannot connect to the node after it expires.",
	check:   "The check `tls` in `/readyz?verbose` shows the date, and reports files that cannot be loaded.",
	fix:     "Replace [the certificate files](tls.md#your-own-certificate); the node reloads them. The built-in CA renews its certificates as long as the node can decrypt `ca.key`.",
}, {
	name: "PawlCAExpiring", wait: "15m",
	query:   `min by (job) (pawl_tls_expiry_timestamp_seconds{certificate="ca"}) - time() < 30 * 86400`,
	summary: "The built-in CA expires within 30 days.",
	meaning: "Clients cannot connect to any node after the CA expires.",
	check:   "`pawl keys list` shows the CAs and their expiry dates.",
	fix:     "[Rotate the CA](tls.md#rotating-the-ca). Start early, because every client needs the new `ca.pem`.",
}, {
	name: "PawlTokensExpiring", wait: "1h",
	query:   "max by (job, pawl_namespace) (pawl_tokens_expiring) > 0",
	summary: "An account's token in " + namespaceText + " expires within 30 days.",
	meaning: "Workers, clients and scrapers that use the token fail after it expires.",
	check:   "`pawl doctor` names the tokens, and `pawl token list` shows all expiry dates.",
	fix:     "[Issue a new token](access.md#token-expiry-and-rotation), deploy it, and revoke the old one.",
}, {
	name: "PawlAccessDenials", wait: "15m",
	query:   `sum by (job, reason) (rate(pawl_access_denials_total{reason!="rate_limit"}[5m])) > 1`,
	summary: "More than one call a second is denied with the reason {{ $labels.reason }}.",
	meaning: "A client has a missing, invalid or expired credential, or lacks a permission. Somebody may also be guessing tokens.",
	check:   "The chain `denied` of [the audit log](audit.md) shows the source address, the subject and the operation.",
	fix:     "Give the client a valid token or [the missing permission](permissions.md). Block unknown sources at the firewall.",
}, {
	name: "PawlAuditBacklog", wait: "10m",
	query:   "max by (job, chain) (pawl_audit_backlog_records) > 5000",
	summary: "More than 5,000 audit records of the chain {{ $labels.chain }} are undelivered.",
	meaning: "The audit sink is down or slow. It misses records once the backlog exceeds the chain's limit: 10,000 for `denied`, and 100,000 for the other chains.",
	check:   "`pawl audit status` shows the sink and the backlog. `pawl integration check NAME` tests the connection.",
	fix:     "Repair the receiver or the integration. The leader [retries automatically](audit.md#the-sink).",
}}

var tracingAlerts = []alert{{
	name: "PawlSpanBacklog", wait: "10m",
	// Followers keep the same spans, but a follower that is catching up says nothing about the receiver.
	query:   `max by (job) (pawl_spans_waiting and on (job, instance) pawl_raft_role{role="leader"} == 1) > 32768`,
	summary: "The span queue of the leader is more than half full.",
	meaning: "The OTLP receiver is down or slow. Spans are dropped once 65,536 are waiting. Executions are not affected.",
	check:   "The leader logs export errors. Compare `pawl_spans_sent_total` with the health of the receiver.",
	fix:     "Repair or scale the receiver, correct the [exporter settings](tracing.md), or lower the sampling ratio.",
}, {
	name: "PawlSpansDropped", wait: "15m",
	query:   `sum by (job, reason) (rate(pawl_spans_dropped_total{reason!="snapshot"}[5m])) > 0`,
	summary: "Spans keep being dropped with the reason {{ $labels.reason }}.",
	meaning: "Traces are incomplete, because the queue is full (`overflow`) or the receiver refuses spans (`rejected`). The reason `snapshot` follows a failover, and does not count.",
	check:   "The leader logs the receiver's response.",
	fix:     "For `rejected`, correct the endpoint, the credentials or the receiver's limits. For `overflow`, see [PawlSpanBacklog](#pawlspanbacklog).",
}}
