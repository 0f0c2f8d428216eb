package meter

import "github.com/prometheus/client_golang/prometheus"

// Part is a section of the table of metrics, with a note that applies to all of them.
type Part struct {
	Title   string
	Note    string
	Figures []*Figure
}

// Parts returns the sections of the table, in reading order.
func Parts() []Part { return parts }

var parts []Part

// part begins a section of the table. The metrics that are declared after it belong to that section.
func part(title, note string) struct{} {
	parts = append(parts, Part{Title: title, Note: note})
	return struct{}{}
}

func figure(kind Kind, name, help string, labels ...string) *Figure {
	f := &Figure{Name: name, Kind: kind, Help: help, Labels: labels, desc: prometheus.NewDesc(name, help, labels, nil)}
	last := &parts[len(parts)-1]
	last.Figures = append(last.Figures, f)
	return f
}

// The metrics of executions and tasks.
var (
	_ = part("Executions and tasks", "The gauges describe the replicated state: read them from one node, or use `max` over all nodes. "+
		"Each event is counted on one node, usually the leader, so use `sum` over all nodes.")

	Workflows      = figure(Gauge, "pawl_workflows", "Workflows by status.", "status")
	OpenExecutions = figure(Gauge, "pawl_open_executions", "Executions that count against the quota of their namespace.")
	OpenQuota      = figure(Gauge, "pawl_open_executions_quota", "Open executions from which a namespace refuses starts. It has no series without a quota.")
	Stalled        = figure(Gauge, "pawl_functions_stalled", "Executions of functions that cannot continue until their code is fixed or a parked call is resolved.", "definition")
	Started        = figure(Counter, "pawl_executions_started_total", "Executions started.")
	Ended          = figure(Counter, "pawl_executions_ended_total", "Executions finished, by status.", "status")
	TaskEnds       = figure(Counter, "pawl_tasks_ended_total", "Task attempts finished, by status.", "status")
	Waiting        = figure(Gauge, "pawl_tasks_waiting", "Tasks waiting for a worker (queue depth).", "queue")
	Leased         = figure(Gauge, "pawl_tasks_leased", "Tasks leased to workers.", "queue")
	Runnable       = figure(Gauge, "pawl_tasks_runnable", "Tasks that a new worker could start now, without those that a limit, a policy or a pause holds.", "queue")
	Demand         = figure(Gauge, "pawl_tasks_demand", "Runnable and leased tasks. Use it to autoscale workers.", "queue")
	Oldest         = figure(Gauge, "pawl_tasks_oldest_waiting_seconds", "Age of the oldest task that is waiting for a worker; 0 if the queue is empty.", "queue")
	Dispatch       = figure(Durations, "pawl_dispatch_seconds", "Dispatch latency: time from when a task is ready until a worker receives it.")
	Expired        = figure(Counter, "pawl_leases_expired_total", "Task leases that expired because the worker did not respond.")
	Lost           = figure(Counter, "pawl_workers_lost_total", "Task attempts that timed out because their worker was lost and did not renew its short lease.")

	CompensationsFailed = figure(Counter, "pawl_compensations_failed_total", "Compensations that failed permanently or did not run. Each left an effect that was not undone.")
	Late                = figure(Counter, "pawl_late_task_updates_total", "Task reports that this node rejected because they arrived too late.")
)

// The metrics of pinned builds.
var (
	_ = part("Builds", "Every node reports the whole cluster. Only builds with a share or with open work have series. "+
		"An application without workers and tasks for 7 days has no series, and counts as `(others)`.")

	BuildShare      = figure(Gauge, "pawl_build_share_percent", "Percentage of the application's new executions that the build receives.", "build")
	BuildExecutions = figure(Gauge, "pawl_build_open_executions", "Open executions that are pinned to the build.", "build")
	BuildStalled    = figure(Gauge, "pawl_build_stalled_executions", "Open executions of the build that are stalled, and have no parked call.", "build")
	BuildParked     = figure(Gauge, "pawl_build_parked_executions", "Open executions of the build that have a parked call.", "build")
	BuildTasks      = figure(Gauge, "pawl_build_open_tasks", "Open tasks in the build's queues.", "build")
	BuildWorkers    = figure(Gauge, "pawl_build_workers", "Connected workers of the build.", "build")
	BuildUnserved   = figure(Gauge, "pawl_build_unserved_queues", "Functions and steps of the build that no connected worker serves.", "build")
	BuildFinished   = figure(Counter, "pawl_build_executions_ended_total", "Executions that finished on the build. The status is COMPLETED or FAILED, which includes timeouts.", "build", "status")

	ApplicationBuilds     = figure(Gauge, "pawl_application_builds", "Registered builds of the application.", "application")
	ApplicationBuildBytes = figure(Gauge, "pawl_application_build_bytes", "Size of the declarations of the application's builds.", "application")
	ApplicationBuildQuota = figure(Gauge, "pawl_application_build_quota_percent", "Use of the application's quota of builds or bytes, which other applications reduce. At 100, its new builds are refused.", "application")
)

// The metrics of definitions.
var (
	_ = part("Definitions", "The leader counts these, so use `sum` over all nodes. See [Cardinality](#cardinality) for the values of `definition`.")

	DefinitionEnded = figure(Counter, "pawl_definition_executions_ended_total", "Executions finished, by definition and status.", "definition", "status")
	DefinitionTimes = figure(Durations, "pawl_definition_execution_seconds", "Time from the start of an execution to its end, including waits and retries. The buckets range from 10 ms to 30 days.", "definition", "status")
)

// The metrics of policies.
var (
	_ = part("Policies", "A policy counts tasks, or executions if it applies to workflows. Its series end when it is deleted. "+
		"Use `max` over all nodes for the gauges, and `sum` for the counters. `pawl policy keys` shows single keys.")

	PolicyRunning      = figure(Gauge, "pawl_policy_running", "Tasks or executions that hold a permit of the policy.", "policy")
	PolicyWaiting      = figure(Gauge, "pawl_policy_waiting", "Tasks or executions that are waiting under the policy.", "policy")
	PolicyKeys         = figure(Gauge, "pawl_policy_keys", "Keys that have open work, a hold, or a recent lease or result.", "policy")
	PolicyOpenBreakers = figure(Gauge, "pawl_policy_open_breakers", "Keys whose circuit breaker is open or half-open.", "policy")
	PolicyOldest       = figure(Gauge, "pawl_policy_oldest_waiting_seconds", "Longest wait among the next tasks or executions of up to 10,000 keys; 0 if none is waiting.", "policy")
	PolicyTrips        = figure(Counter, "pawl_policy_trips_total", "Times that a circuit breaker opened.", "policy")
	PolicySuperseded   = figure(Counter, "pawl_policy_superseded_total", "Executions that a newer start replaced.", "policy")
	PolicyMissingKeys  = figure(Counter, "pawl_policy_missing_keys_total", "Tasks or executions whose key had no value, and which therefore share the empty key.", "policy")
	PolicyCosts        = figure(Counter, "pawl_policy_cost_units_total", "Units that completed tasks have used under a rate with a cost.", "policy")
	PolicyInvalidCosts = figure(Counter, "pawl_policy_invalid_costs_total", "Completed tasks whose cost was missing or not a non-negative number. They count as their reservation.", "policy")
)

// The metrics of clients and workers.
var (
	_ = part("Calls, clients and workers", "Each node reports its own clients.")

	CallTimes   = figure(Durations, "pawl_calls_seconds", "Latency of completed calls to this node, by endpoint and code.", "call", "code")
	Refusals    = figure(Counter, "pawl_refusals_total", "Calls and writes that this node rejected or failed, by reason.", "reason")
	Connections = figure(Gauge, "pawl_connections", "Open client connections, worker streams, long polls, execution watches and peer connections.", "kind")
	Slots       = figure(Gauge, "pawl_worker_slots", "Worker slots: open on this node, leased to this node's workers, being returned, and known to and offered by the leader.", "kind")
	Builtin     = figure(Durations, "pawl_builtin_seconds", "Duration of built-in tasks that this node ran, such as HTTP calls and scripts, by kind and outcome.", "kind", "outcome")

	PortConnections     = figure(Gauge, "pawl_port_connections", "Connections that count towards the limit of a port: `client`, `metrics`, `debug` or `peer`. The peer port counts only handshakes.", "port")
	PortConnectionLimit = figure(Gauge, "pawl_port_connections_limit", "The connection limit of a port.", "port")
	PortDrops           = figure(Counter, "pawl_port_drops_total", "Connections that a port closed at its limit (`unauthenticated`, `idle`), and requests or connections that it refused (`busy`).", "port", "reason")

	CertificateExpiry   = figure(Gauge, "pawl_tls_expiry_timestamp_seconds", "When the TLS certificate of this node (`server`) and the built-in CA (`ca`) expire, in seconds since 1970.", "certificate")
	CertificateLifetime = figure(Gauge, "pawl_tls_lifetime_seconds", "The length of the validity period of the TLS certificate of this node (`server`).", "certificate")
	AccessDenials       = figure(Counter, "pawl_access_denials_total", "Calls that this node refused for a credential, a permission or a rate limit, by reason.", "reason")
)

// The metrics of consensus.
var (
	_ = part("Consensus", "Each node reports its own view of the cluster.")

	ClusterInfo   = figure(Gauge, "pawl_cluster_info", "Always 1; the label is the id of the cluster that this node belongs to.", "cluster")
	NodeReady     = figure(Gauge, "pawl_node_ready", "1 while this node knows the leader and has caught up; 0 while it starts or waits for its cluster.")
	Voters        = figure(Gauge, "pawl_voters", "Voting members of the cluster.")
	VotersSpare   = figure(Gauge, "pawl_voters_spare", "Voters that responded recently, minus the quorum: the number of further failures that the cluster tolerates. Negative without a quorum.")
	Role          = figure(Gauge, "pawl_raft_role", "1 for the current role of this node.", "role")
	LeaderKnown   = figure(Gauge, "pawl_raft_leader_known", "1 while this node knows the leader.")
	Term          = figure(Gauge, "pawl_raft_term", "The current Raft term.")
	Elections     = figure(Counter, "pawl_raft_elections_total", "Raft terms (leader elections) since this node started.")
	LeaderChanges = figure(Counter, "pawl_raft_leader_changes_total", "Leader changes that this node has seen.")
	Outages       = figure(Counter, "pawl_outages_total", "Outages that this node recorded as the leader. Each postpones task timeouts. The cause is election or stall.", "cause")
	OutageTime    = figure(Counter, "pawl_outage_seconds_total", "Estimated length of the outages that this node recorded as the leader.", "cause")
	OutageGrace   = figure(Gauge, "pawl_outage_grace_seconds", "Remaining grace period of the leases that were open during an outage that this node recorded.")
	LastIndex     = figure(Gauge, "pawl_raft_last_index", "Index of the last entry in this node's log.")
	CommitIndex   = figure(Gauge, "pawl_raft_commit_index", "Commit index known to this node.")
	AppliedIndex  = figure(Gauge, "pawl_raft_applied_index", "Index of the last entry that this node applied.")
	Lag           = figure(Gauge, "pawl_raft_lag_entries", "Committed entries that this node has not applied.")
	MemberAlive   = figure(Gauge, "pawl_member_alive", "1 for a member that responded recently.", "node")
	MemberLag     = figure(Gauge, "pawl_member_lag_entries", "Replication lag: committed entries that a member has not applied, as seen by this node.", "node")
	StateVersion  = figure(Gauge, "pawl_state_version", "The version of the replicated state.")
	MemberVersion = figure(Gauge, "pawl_member_supported_state_version", "The highest state version that a member's binary supports; 0 while it is not connected to this node.", "node")
	ClockOffset   = figure(Gauge, "pawl_clock_offset_seconds", "Clock skew: how far this node's clock is ahead of cluster time.")
	Queued        = figure(Gauge, "pawl_commands_waiting", "Commands waiting to be appended to the log by this node.", "queue")
	Commit        = figure(Durations, "pawl_commit_seconds", "Commit latency on the leader: time from appending an entry until it is applied.")
	Apply         = figure(Durations, "pawl_apply_seconds", "Time to apply one entry, including all of its commands.")
	ApplyPanics   = figure(Counter, "pawl_apply_panics_total", "Panics in the state machine that this node rolled back. Each one is a bug in Pawl.")
)

// The metrics of the log and its snapshots.
var (
	_ = part("Log and snapshots", "")

	Storage            = figure(Durations, "pawl_storage_seconds", "Latency of disk operations, including syncs, by kind.", "op")
	LogBytes           = figure(Gauge, "pawl_log_bytes", "Size of the log on disk, in bytes.")
	LogFiles           = figure(Gauge, "pawl_log_files", "Log segment files in use.")
	HistorySize        = figure(Gauge, "pawl_history_executions", "Archived executions: finished executions that are on disk and no longer in memory.")
	HistoryBytes       = figure(Gauge, "pawl_history_bytes", "Disk space used by archived executions, in bytes.")
	HistoryOldest      = figure(Gauge, "pawl_history_oldest_timestamp_seconds", "Finish time of the oldest archived execution, in seconds since 1970; 0 if there is none.")
	HistoryHoles       = figure(Gauge, "pawl_history_missing_entries", "Log entries whose archived executions this node lacks; it falls while the node copies them.")
	HistoryUnavailable = figure(Gauge, "pawl_history_unavailable_entries", "Log entries whose archived executions only a node that is down or behind can have.")
	HistoryLost        = figure(Gauge, "pawl_history_lost_entries", "Log entries whose archived executions no node has, until they expire or the loss is accepted.")
	HistoryScrubbed    = figure(Gauge, "pawl_history_scrub_timestamp_seconds", "When this node last finished verifying all blocks, in seconds since 1970; 0 before that.")
	HistoryDamages     = figure(Counter, "pawl_history_damages_total", "History files and blocks that could not be read.")
	SpillBytes         = figure(Gauge, "pawl_spill_bytes", "Size of the spill files, which hold the idle executions and payloads that this node has moved out of memory.")
	DataKeys           = figure(Gauge, "pawl_data_keys", "Data keys with which this node's files are encrypted; 0 on a node without a cluster key.")
	Unencrypted        = figure(Gauge, "pawl_unencrypted_bytes", "Size of the files that are not encrypted at rest, by store: log, snapshots or history.", "store")
	ReplaySeconds      = figure(Gauge, "pawl_log_replay_seconds", "Estimated time to replay the log at a restart, based on the time that this node took to apply it.")
	SinceSnapshot      = figure(Gauge, "pawl_log_since_snapshot_bytes", "Bytes of log that a restart would replay.")
	SnapshotIndex      = figure(Gauge, "pawl_snapshot_index", "Log index of the newest snapshot; 0 if there is none.")
	SnapshotBytes      = figure(Gauge, "pawl_snapshot_bytes", "Size of the newest snapshot.")
	SnapshotTimes      = figure(Durations, "pawl_snapshot_seconds", "Time to write a snapshot.")
	SnapshotFailures   = figure(Counter, "pawl_snapshot_failures_total", "Snapshots that failed.")
	SnapshotRetries    = figure(Gauge, "pawl_snapshot_consecutive_failures", "Failed attempts to write the snapshot that is due; 0 if none is due.")
	ErasureAge         = figure(Gauge, "pawl_erasure_age_seconds", "Time since the start of the last completed erasure. Executions that were deleted earlier are no longer on the disk of this node.")
)

// The metrics of disk space and memory.
var (
	_ = part("Disk space and memory", "")

	DiskFree      = figure(Gauge, "pawl_disk_free_bytes", "Free disk space for the data directory, in bytes.")
	DiskSize      = figure(Gauge, "pawl_disk_size_bytes", "Size of the disk with the data directory, in bytes.")
	DiskNeeded    = figure(Gauge, "pawl_disk_needed_bytes", "Free disk space below which this node rejects new executions.")
	MemoryLive    = figure(Gauge, "pawl_memory_live_bytes", "Heap memory in use after the last garbage collection.")
	MemoryLimit   = figure(Gauge, "pawl_memory_limit_bytes", "Heap memory limit; 0 if there is no limit.")
	RoomLevel     = figure(Gauge, "pawl_room_level", "Disk space and memory level. 0: sufficient, 1: low, 2: exhausted, so new executions are rejected.", "of")
	StartsRefused = figure(Gauge, "pawl_starts_refused", "1 while new executions are rejected for lack of disk space or memory.")
)

// The metrics of backups.
var (
	_ = part("Backups", "The leader reports them if it runs with `--backup`. If it does not, the followers that run with `--backup` report them.")

	BackupAge     = figure(Gauge, "pawl_backup_age_seconds", "Seconds of changes that a restore from the backup store would lose. `+Inf` if the store has no full backup, or if this node has not been able to read it.")
	BackupIndex   = figure(Gauge, "pawl_backup_index", "The newest log entry that can be restored from the backup store.")
	BackupHealthy = figure(Gauge, "pawl_backup_healthy", "1 while backups are written and the newest one is complete, otherwise 0. `/readyz?verbose` gives the reason.")
)

// The metrics of tracing.
var (
	_ = part("Tracing", "Every node queues spans, and only the leader exports them. Use `max` over all nodes for the gauge, and `sum` for the counters.")

	SpansSent    = figure(Counter, "pawl_spans_sent_total", "Spans that the OTLP receiver accepted.")
	SpansWaiting = figure(Gauge, "pawl_spans_waiting", "Spans in this node's queue that the leader has not yet exported.")
	SpansDropped = figure(Counter, "pawl_spans_dropped_total",
		"Spans that were lost: the queue was full (`overflow`), the receiver refused them permanently (`rejected`), or the leader started from a snapshot that was taken before their export (`snapshot`).", "reason")
)

// The metrics of tokens and the audit log.
var (
	_ = part("Tokens and the audit log", "They describe the replicated state, so use `max` over all nodes.")

	TokensExpiring = figure(Gauge, "pawl_tokens_expiring", "Tokens of accounts that expire within 30 days. Tokens with a lifetime of at most one day are not counted.")
	AuditBacklog   = figure(Gauge, "pawl_audit_backlog_records", "Audit records that the sink has not acknowledged; 0 without a sink.", "chain")
)

// Build reports the version of the binary.
var (
	_ = part("The process", "Nodes also export the standard metrics of the Prometheus Go client: "+
		"`go_*` and `process_*`, such as `process_resident_memory_bytes`.")

	Build = figure(Gauge, "pawl_build_info", "Always 1; the label is the version of the binary.", "version")
)
