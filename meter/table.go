package meter

import "github.com/prometheus/client_golang/prometheus"

// Part is a part of the table, with what its figures have in common.
type Part struct {
	Title   string
	Note    string
	Figures []*Figure
}

// Parts gives the table, in the order in which a person reads it.
func Parts() []Part { return parts }

var parts []Part

// part begins a part of the table; what is declared below it belongs to it.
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

// The figures of executions and tasks.
var (
	_ = part("Executions and tasks", "The gauges are of the state that all nodes have: take them from one, or `max` over all. "+
		"The counters and times are told by the node that leads, so `sum` over all nodes is right at any time.")

	Workflows = figure(Gauge, "pawl_workflows", "Workflows by status.", "status")
	Started   = figure(Counter, "pawl_executions_started_total", "Executions that began.")
	Ended     = figure(Counter, "pawl_executions_ended_total", "Executions that came to an end, by status.", "status")
	TaskEnds  = figure(Counter, "pawl_tasks_ended_total", "Attempts at tasks that came to an end, by status.", "status")
	Waiting   = figure(Gauge, "pawl_tasks_waiting", "Tasks that wait for a worker.", "queue")
	Leased    = figure(Gauge, "pawl_tasks_leased", "Tasks that workers have.", "queue")
	Oldest    = figure(Gauge, "pawl_tasks_oldest_waiting_seconds", "How long ago the task was made that waits longest for a worker; 0 when none waits.", "queue")
	Dispatch  = figure(Durations, "pawl_dispatch_seconds", "How long tasks were ready before a worker was given them.")
	Expired   = figure(Counter, "pawl_leases_expired_total", "Tasks that were taken from a worker that was silent for too long.")
	Late      = figure(Counter, "pawl_late_task_updates_total", "Reports to this node that came too late.")
)

// The figures of clients and workers.
var (
	_ = part("Calls, clients and workers", "Each node tells of its own clients.")

	CallTimes   = figure(Durations, "pawl_calls_seconds", "Calls to this node that have ended, by endpoint and code, with the time they took.", "call", "code")
	Refusals    = figure(Counter, "pawl_refusals_total", "Calls and changes that this node refused or could not do, by reason.", "reason")
	Connections = figure(Gauge, "pawl_connections", "Connections of clients, streams and long polls of workers, clients that watch executions, and other nodes that are connected.", "kind")
	Slots       = figure(Gauge, "pawl_worker_slots", "Room of workers: open at this node, leased to this node's workers, on the way back, and known and offered by the node that leads.", "kind")
	Builtin     = figure(Durations, "pawl_builtin_seconds", "Tasks that this node did itself, such as HTTP calls and scripts, by kind and outcome, with the time they took.", "kind", "outcome")
)

// The figures of consensus.
var (
	_ = part("Consensus", "Each node tells how it sees the cluster.")

	Role          = figure(Gauge, "pawl_raft_role", "1 for the role that this node has.", "role")
	LeaderKnown   = figure(Gauge, "pawl_raft_leader_known", "1 while this node knows who leads.")
	Term          = figure(Gauge, "pawl_raft_term", "The term.")
	Elections     = figure(Counter, "pawl_raft_elections_total", "Terms that began since this node started.")
	LeaderChanges = figure(Counter, "pawl_raft_leader_changes_total", "How often this node saw another node lead than before.")
	LastIndex     = figure(Gauge, "pawl_raft_last_index", "The newest entry of the log here.")
	CommitIndex   = figure(Gauge, "pawl_raft_commit_index", "The newest entry that is known here to be committed.")
	AppliedIndex  = figure(Gauge, "pawl_raft_applied_index", "The newest entry that is applied here.")
	Lag           = figure(Gauge, "pawl_raft_lag_entries", "Committed entries that are not applied here.")
	MemberAlive   = figure(Gauge, "pawl_member_alive", "1 for a member that was heard of lately.", "node")
	MemberLag     = figure(Gauge, "pawl_member_lag_entries", "Committed entries that a member has not applied, as this node knows it.", "node")
	StateVersion  = figure(Gauge, "pawl_state_version", "The version of the replicated state.")
	MemberVersion = figure(Gauge, "pawl_member_supported_state_version", "The highest state version that a member's binary supports; 0 while it is not connected to this node.", "node")
	ClockOffset   = figure(Gauge, "pawl_clock_offset_seconds", "How far this node's clock is ahead of what the nodes agree on.")
	Queued        = figure(Gauge, "pawl_commands_waiting", "Commands that wait to be written to the log by this node.", "queue")
	Commit        = figure(Durations, "pawl_commit_seconds", "Entries of the node that leads, from when they were handed to the log until they were applied.")
	Apply         = figure(Durations, "pawl_apply_seconds", "Applying an entry to the state, its commands together.")
)

// The figures of the log and its snapshots.
var (
	_ = part("Log and snapshots", "")

	Storage            = figure(Durations, "pawl_storage_seconds", "Calls to the disk, syncs included, by kind.", "op")
	LogBytes           = figure(Gauge, "pawl_log_bytes", "Bytes of the log on the disk.")
	LogFiles           = figure(Gauge, "pawl_log_files", "Files of the log that are in use.")
	HistorySize        = figure(Gauge, "pawl_history_executions", "Ended executions that are on the disk and no longer in memory.")
	HistoryBytes       = figure(Gauge, "pawl_history_bytes", "Bytes that they take there.")
	HistoryOldest      = figure(Gauge, "pawl_history_oldest_timestamp_seconds", "When the oldest of them finished, in seconds since 1970; 0 without any.")
	HistoryHoles       = figure(Gauge, "pawl_history_missing_entries", "Log entries whose archived executions this node lacks; it falls while the node copies them.")
	HistoryUnavailable = figure(Gauge, "pawl_history_unavailable_entries", "Log entries whose archived executions only a node that is down or behind can have.")
	HistoryLost        = figure(Gauge, "pawl_history_lost_entries", "Log entries whose archived executions no node has, until they expire or the loss is accepted.")
	HistoryScrubbed    = figure(Gauge, "pawl_history_scrub_timestamp_seconds", "When this node last finished verifying all blocks, in seconds since 1970; 0 before that.")
	HistoryDamages     = figure(Counter, "pawl_history_damages_total", "Files and blocks of ended executions that could not be read.")
	SpillBytes         = figure(Gauge, "pawl_spill_bytes", "Large payloads and old iterations of executions in memory that this node has in files.")
	ReplaySeconds      = figure(Gauge, "pawl_log_replay_seconds", "Time that a start would take to apply the log, as this node took to apply it.")
	SinceSnapshot      = figure(Gauge, "pawl_log_since_snapshot_bytes", "Bytes of log that a start would have to apply.")
	SnapshotIndex      = figure(Gauge, "pawl_snapshot_index", "The entry up to which the newest snapshot reaches; 0 without one.")
	SnapshotBytes      = figure(Gauge, "pawl_snapshot_bytes", "Size of the newest snapshot.")
	SnapshotTimes      = figure(Durations, "pawl_snapshot_seconds", "Snapshots that were written since the start.")
	SnapshotFailures   = figure(Counter, "pawl_snapshot_failures_total", "Snapshots that were not written.")
	ErasureAge         = figure(Gauge, "pawl_erasure_age_seconds", "Time since the start of the last completed erasure. Executions that were deleted earlier are no longer on the disk of this node.")
)

// The figures of room.
var (
	_ = part("Room", "")

	DiskFree      = figure(Gauge, "pawl_disk_free_bytes", "Free bytes of the disk with the data folder.")
	DiskSize      = figure(Gauge, "pawl_disk_size_bytes", "Size of that disk.")
	DiskNeeded    = figure(Gauge, "pawl_disk_needed_bytes", "With less than that, this node has no room for new executions.")
	MemoryLive    = figure(Gauge, "pawl_memory_live_bytes", "Memory that the last collection of garbage left in use.")
	MemoryLimit   = figure(Gauge, "pawl_memory_limit_bytes", "Memory that the heap may take; 0 without a limit.")
	RoomLevel     = figure(Gauge, "pawl_room_level", "0: there is room, 1: it gets scarce, 2: none for new executions.", "of")
	StartsRefused = figure(Gauge, "pawl_starts_refused", "1 while new executions are refused for want of room.")
)

// The figures of backups.
var (
	_ = part("Backups", "The leader reports them if it runs with `--backup`. If it does not, the followers that run with `--backup` report them.")

	BackupAge     = figure(Gauge, "pawl_backup_age_seconds", "Seconds of changes that a restore from the backup store would lose. `+Inf` if the store has no full backup, or if this node has not been able to read it.")
	BackupIndex   = figure(Gauge, "pawl_backup_index", "The newest log entry that can be restored from the backup store.")
	BackupHealthy = figure(Gauge, "pawl_backup_healthy", "1 while backups are written and the newest one is complete, otherwise 0. `/readyz?verbose` gives the reason.")
)

// Build names the program.
var (
	_ = part("The process", "Beside these, all that Prometheus' library for Go tells of a process: "+
		"`go_*` and `process_*`, such as `process_resident_memory_bytes`.")

	Build = figure(Gauge, "pawl_build_info", "1, with the version of the program.", "version")
)
