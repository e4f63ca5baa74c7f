//! The allocators' group, as one member sees it.

use stint_ports::metrics::{ConditionMetrics, GaugePer, MemberMetrics, PoolMetrics};

use super::Registry;

/// Registers the metrics of a member.
pub fn member_metrics(registry: &Registry) -> MemberMetrics {
    let gauge = |name, help| registry.plain_gauge(name, help);
    let counter = |name, help| {
        registry.describe_counter(name, help);
        registry.counter(name, &[])
    };
    let histogram = |name, help| {
        registry.describe_histogram(name, help);
        registry.histogram(name, &[])
    };
    registry.describe_gauge(
        "stint_raft_replication_lag_entries",
        "Log entries that the member lacks. Only the leader knows this; other members report NaN.",
    );
    registry.describe_gauge(
        "stint_raft_member_silence_seconds",
        "Time since the member last answered the leader, or took an entry that it lacks. Only the leader knows this; \
         others report NaN.",
    );
    let help = "Used share of the namespace's range or of its quota, whichever is larger. At 1, no IDs are left.";
    registry.describe_gauge("stint_id_namespace_used_ratio", help);
    MemberMetrics {
        is_leader: gauge("stint_raft_is_leader", "1 if this member is the leader, otherwise 0."),
        has_leader: gauge(
            "stint_raft_has_leader",
            "1 if this member knows a leader, and none of its entries has waited for a commit for 3 s. Otherwise 0.",
        ),
        term: gauge("stint_raft_term", "Current Raft term."),
        last_log_index: gauge("stint_raft_last_log_index", "Index of the last log entry."),
        applied_index: gauge("stint_raft_applied_index", "Index of the last applied log entry."),
        snapshot_index: gauge("stint_raft_snapshot_index", "Index of the last entry in the snapshot."),
        voters: gauge("stint_raft_voters", "Number of voters."),
        elections: counter("stint_raft_elections_total", "How often this member has seen the Raft term change."),
        commit_duration: histogram(
            "stint_raft_commit_duration_seconds",
            "Time from proposing a log entry to answering its commands, on the leader.",
        ),
        fsync_duration: histogram(
            "stint_raft_fsync_duration_seconds",
            "Time of one write to the log, including its fsync. All waiting entries share one write.",
        ),
        entries_written: counter("stint_raft_entries_written_total", "Written log entries."),
        commands: counter(
            "stint_raft_commands_total",
            "Commands that this member has committed as the leader. Several commands can share a log entry.",
        ),
        stamps_refused: counter(
            "stint_raft_stamps_refused_total",
            "Timestamps that were limited because the leader's clock had jumped ahead.",
        ),
        audit_violations: counter(
            "stint_id_audit_violations_total",
            "Contradictions that the audit found. Any value except 0 is a defect: IDs may have been granted twice.",
        ),
        worker_leases: gauge("stint_id_worker_leases", "Current leases of worker IDs in the pool `snowflake`."),
        lag: per(registry, "member", "stint_raft_replication_lag_entries"),
        silence: per(registry, "member", "stint_raft_member_silence_seconds"),
        namespace_used: per(registry, "namespace", "stint_id_namespace_used_ratio"),
    }
}

/// Registers the metrics of the pools of worker IDs.
pub fn pool_metrics(registry: &Registry) -> PoolMetrics {
    registry.describe_gauge("stint_id_pool_workers", "Worker IDs that the pool has.");
    registry.describe_gauge(
        "stint_id_pool_blocked_workers",
        "Worker IDs of the pool that are leased, or were released before the end of their lease.",
    );
    PoolMetrics {
        workers: per(registry, "pool", "stint_id_pool_workers"),
        blocked: per(registry, "pool", "stint_id_pool_blocked_workers"),
    }
}

/// Registers the metrics of a member's clock and disk, the group's time and the paused namespaces.
pub fn condition_metrics(registry: &Registry) -> ConditionMetrics {
    ConditionMetrics {
        clock_offset: registry.plain_gauge(
            "stint_raft_clock_offset_seconds",
            "How far this member's clock is ahead of the majority's. It is negative if the clock is behind.",
        ),
        time_ahead: registry.plain_gauge(
            "stint_raft_time_ahead_seconds",
            "How far the group's time is ahead of the majority's clocks. Worker leases begin this much too late.",
        ),
        paused: registry.plain_gauge(
            "stint_id_namespaces_paused",
            "Namespaces that grant no IDs after a restore, until an operator names their floor.",
        ),
        rollback_noticed: registry.plain_gauge(
            "stint_raft_rollback_noticed_timestamp_seconds",
            "When the group noticed that it was rolled back, and recovered. 0 if that wasn't in the last day.",
        ),
        exported: registry.plain_gauge(
            "stint_raft_exported_timestamp_seconds",
            "When `stint cluster export` last saved an export of the group. 0 if it never has.",
        ),
        free_bytes: registry
            .plain_gauge("stint_raft_disk_free_bytes", "The free space on the disk with this member's data."),
    }
}

/// Marks the allocator of `stint dev`, whose backups include its state.
pub fn mark_embedded(registry: &Registry) {
    let help = "1 for the allocator inside `stint dev`, which needs no exports. Other allocators lack this metric.";
    registry.plain_gauge("stint_raft_is_embedded", help).set(1.0);
}

/// Registers the metric of the round trips from this member to the others.
pub fn round_trip_metrics(registry: &Registry) -> GaugePer<u64> {
    registry.describe_gauge(
        "stint_raft_member_round_trip_seconds",
        "Round trip from this member to another one: the fastest of the last ten polls. NaN after some seconds without an answer.",
    );
    per(registry, "member", "stint_raft_member_round_trip_seconds")
}

/// A family of gauges called `name`, with one gauge for each value of `label`.
fn per<K: Ord + ToString>(registry: &Registry, label: &'static str, name: &'static str) -> GaugePer<K> {
    let registry = registry.clone();
    GaugePer::new(move |key: &K| registry.gauge(name, &[(label, &key.to_string())]))
}
