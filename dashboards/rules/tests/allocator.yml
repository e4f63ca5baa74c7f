# The allocators: leader, quorum, log, clocks, audit.

rule_files: [../recording.yml, ../alerts.yml]
evaluation_interval: 30s

tests:
  # At 5 min, a scrape happens during an election. From 10 min on, there is no majority.
  - name: StintNoLeader
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_raft_has_leader{job="stint-allocator",instance="a1:9464"}', values: '1x20 0 1x19 0x60 1x60'}
      - {series: 'up{job="stint-allocator",instance="a1:9464"}', values: '1x400'}
    promql_expr_test:
      - expr: &firing count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples: []
      - {expr: *firing, eval_time: 10m30s, exp_samples: []}
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="StintNoLeader",severity="page"}', value: 1}
      - {expr: *firing, eval_time: 26m, exp_samples: []}

  - name: StintNoLeader, if all allocators are down
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'up{job="stint-allocator",instance="a1:9464"}', values: '1x40 0x100'}
      - {series: 'up{job="stint-allocator",instance="a2:9464"}', values: '1x40 0x100'}
      - {series: 'up{job="stint-allocator",instance="a3:9464"}', values: '1x40 0x100'}
      - {series: 'stint_raft_has_leader{job="stint-allocator",instance="a1:9464"}', values: '1x40 stale'}
      - {series: 'stint_raft_has_leader{job="stint-allocator",instance="a2:9464"}', values: '1x40 stale'}
      - {series: 'stint_raft_has_leader{job="stint-allocator",instance="a3:9464"}', values: '1x40 stale'}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - expr: *firing
        eval_time: 11m30s
        exp_samples:
          - {labels: '{alertname="StintNoLeader",severity="page"}', value: 1}
      - expr: *firing
        eval_time: 14m
        exp_samples:
          - {labels: '{alertname="StintNoLeader",severity="page"}', value: 1}
          - {labels: '{alertname="StintNodeDown",severity="ticket"}', value: 3}

  - name: StintNoLeader, not if there are no allocators
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
    promql_expr_test:
      - {expr: *firing, eval_time: 30m, exp_samples: []}

  # An allocator is restarted, which takes two minutes. Later it stops permanently.
  - name: StintQuorumAtRisk, three voters
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_raft_has_leader{job="stint-allocator",instance="a1:9464"}', values: '1x400'}
      - {series: 'stint_raft_has_leader{job="stint-allocator",instance="a2:9464"}', values: '1x400'}
      - {series: 'stint_raft_has_leader{job="stint-allocator",instance="a3:9464"}', values: '1x20 stale _x7 1x32 stale'}
      - {series: 'stint_raft_voters{job="stint-allocator",instance="a1:9464"}', values: '3x400'}
      - {series: 'stint_raft_voters{job="stint-allocator",instance="a2:9464"}', values: '3x400'}
    promql_expr_test:
      - {expr: *firing, eval_time: 7m, exp_samples: []}
      - {expr: *firing, eval_time: 15m, exp_samples: []}
      - expr: *firing
        eval_time: 21m
        exp_samples:
          - {labels: '{alertname="StintQuorumAtRisk",severity="ticket"}', value: 1}

  # The third member is running, but can't reach the leader.
  - name: StintQuorumAtRisk, if a member is cut off
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_raft_has_leader{job="stint-allocator",instance="a1:9464"}', values: '1x400'}
      - {series: 'stint_raft_has_leader{job="stint-allocator",instance="a2:9464"}', values: '1x400'}
      - {series: 'stint_raft_has_leader{job="stint-allocator",instance="a3:9464"}', values: '1x20 0x380'}
      - {series: 'stint_raft_voters{job="stint-allocator",instance="a1:9464"}', values: '3x400'}
      - {series: 'stint_raft_voters{job="stint-allocator",instance="a2:9464"}', values: '3x400'}
      - {series: 'stint_raft_voters{job="stint-allocator",instance="a3:9464"}', values: '3x400'}
    promql_expr_test:
      - {expr: *firing, eval_time: 7m, exp_samples: []}
      - expr: *firing
        eval_time: 11m
        exp_samples:
          - {labels: '{alertname="StintQuorumAtRisk",severity="ticket"}', value: 1}
          - {labels: '{alertname="StintMemberCutOff",severity="ticket"}', value: 1}

  - name: StintQuorumAtRisk, not with four of five
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_raft_has_leader{job="stint-allocator",instance="a1:9464"}', values: '1x100'}
      - {series: 'stint_raft_has_leader{job="stint-allocator",instance="a2:9464"}', values: '1x100'}
      - {series: 'stint_raft_has_leader{job="stint-allocator",instance="a3:9464"}', values: '1x100'}
      - {series: 'stint_raft_has_leader{job="stint-allocator",instance="a4:9464"}', values: '1x100'}
      - {series: 'stint_raft_voters{job="stint-allocator",instance="a1:9464"}', values: '5x400'}
      - {series: 'stint_raft_voters{job="stint-allocator",instance="a2:9464"}', values: '5x400'}
      - {series: 'stint_raft_voters{job="stint-allocator",instance="a3:9464"}', values: '5x400'}
      - {series: 'stint_raft_voters{job="stint-allocator",instance="a4:9464"}', values: '5x400'}
    promql_expr_test:
      - {expr: *firing, eval_time: 20m, exp_samples: []}

  - name: StintQuorumAtRisk, not in a group of one
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_raft_has_leader{job="stint-allocator",instance="a1:9464"}', values: '1x100'}
      - {series: 'stint_raft_voters{job="stint-allocator",instance="a1:9464"}', values: '1x400'}
    promql_expr_test:
      - {expr: *firing, eval_time: 20m, exp_samples: []}

  # Only the leader knows the lag, and a former leader reports NaN. Neither a lag of 1,000 entries nor a snapshot that
  # takes three minutes triggers the alert.
  - name: StintMemberBehind
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_raft_replication_lag_entries{job="stint-allocator",instance="a1:9464",member="3"}', values: '0x10 5000x12 1000x17 0+500x40 0x60'}
      - {series: 'stint_raft_replication_lag_entries{job="stint-allocator",instance="a2:9464",member="3"}', values: 'NaN+0x140'}
    promql_expr_test:
      - {expr: *firing, eval_time: 5m30s, exp_samples: []}
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - expr: *firing
        eval_time: 17m
        exp_samples:
          - {labels: '{alertname="StintMemberBehind",severity="ticket"}', value: 1}
      - {expr: *firing, eval_time: 24m, exp_samples: []}

  # Three elections during a rolling restart are normal. One each minute is too many.
  - name: StintElectionsFrequent
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_raft_elections_total{job="stint-allocator",instance="a1:9464"}', values: '0x20 1 1 2 2 3x76 3+0.25x60'}
    promql_expr_test:
      - {expr: *firing, eval_time: 15m, exp_samples: []}
      - expr: *firing
        eval_time: 35m
        exp_samples:
          - {labels: '{alertname="StintElectionsFrequent",severity="ticket"}', value: 1}

  # Two slow writes in ten minutes don't count. Later, each write takes 0.1 to 0.25 s.
  - name: StintAllocatorSlow
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_raft_fsync_duration_seconds_bucket{job="stint-allocator",instance="a1:9464",le="0.05"}', values: '0x40 1x200'}
      - {series: 'stint_raft_fsync_duration_seconds_bucket{job="stint-allocator",instance="a1:9464",le="0.1"}', values: '0x40 1x200'}
      - {series: 'stint_raft_fsync_duration_seconds_bucket{job="stint-allocator",instance="a1:9464",le="0.25"}', values: '0x40 1 2 3x58 3+1x40 43x100'}
      - {series: 'stint_raft_fsync_duration_seconds_bucket{job="stint-allocator",instance="a1:9464",le="+Inf"}', values: '0x40 1 2 3x58 3+1x40 43x100'}
      - {series: 'stint_raft_fsync_duration_seconds_count{job="stint-allocator",instance="a1:9464"}', values: '0x40 1 2 3x58 3+1x40 43x100'}
    promql_expr_test:
      - {expr: *firing, eval_time: 18m, exp_samples: []}
      - expr: *firing
        eval_time: 32m
        exp_samples:
          - {labels: '{alertname="StintAllocatorSlow",severity="ticket"}', value: 1}
      - {expr: *firing, eval_time: 50m, exp_samples: []}

  # Members take a snapshot every 10,000 entries. At 10 min, the second one stops taking snapshots.
  - name: StintSnapshotBehind
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_raft_last_log_index{job="stint-allocator",instance="a1:9464"}', values: '0+10000x100'}
      - {series: 'stint_raft_last_log_index{job="stint-allocator",instance="a2:9464"}', values: '0+10000x100'}
      - {series: 'stint_raft_snapshot_index{job="stint-allocator",instance="a1:9464"}', values: '0+10000x100'}
      - {series: 'stint_raft_snapshot_index{job="stint-allocator",instance="a2:9464"}', values: '0+10000x40 400000x60'}
    promql_expr_test:
      - {expr: *firing, eval_time: 15m, exp_samples: []}
      - expr: *firing
        eval_time: 23m
        exp_samples:
          - {labels: '{alertname="StintSnapshotBehind",severity="ticket"}', value: 1}

  - name: StintStampsRefused
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_raft_stamps_refused_total{job="stint-allocator",instance="a1:9464"}', values: '0x40 1 2 3x200'}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="StintStampsRefused",severity="ticket"}', value: 1}
      - {expr: *firing, eval_time: 30m, exp_samples: []}

  - name: StintClockWrong
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_raft_clock_offset_seconds{job="stint-allocator",instance="a1:9464"}', values: '4x40 -60x40 0x40'}
    promql_expr_test:
      - {expr: *firing, eval_time: 11m, exp_samples: []}
      - expr: *firing
        eval_time: 14m
        exp_samples:
          - {labels: '{alertname="StintClockWrong",severity="ticket"}', value: 1}
      - {expr: *firing, eval_time: 23m, exp_samples: []}

  - name: StintTimeAhead
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_raft_time_ahead_seconds{job="stint-allocator",instance="a1:9464"}', values: '4x40 28800x40 0x40'}
    promql_expr_test:
      - {expr: *firing, eval_time: 11m, exp_samples: []}
      - expr: *firing
        eval_time: 14m
        exp_samples:
          - {labels: '{alertname="StintTimeAhead",severity="ticket"}', value: 1}
      - {expr: *firing, eval_time: 23m, exp_samples: []}

  - name: StintNamespacePaused
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_id_namespaces_paused{job="stint-allocator",instance="a1:9464"}', values: '0x40 2x40 0x40'}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="StintNamespacePaused",severity="page"}', value: 1}
      - {expr: *firing, eval_time: 23m, exp_samples: []}

  - name: StintExportOld
    interval: 30s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x9600'}
      # Never exported for 40 hours. Then the last export is two hours old, and the next one comes 38 hours later.
      - series: 'stint_raft_exported_timestamp_seconds{job="stint-allocator",instance="a1:9464"}'
        values: '0x4800 136800x4559 280800x240'
    promql_expr_test:
      - {expr: *firing, eval_time: 39h, exp_samples: []}
      - {expr: *firing, eval_time: 73h, exp_samples: []}
      - expr: *firing
        eval_time: 75h
        exp_samples:
          - {labels: '{alertname="StintExportOld",severity="ticket"}', value: 1}
      - {expr: *firing, eval_time: 79h, exp_samples: []}

  # A rollback at 10 min, and a second one at 60 min.
  - name: StintRollbackNoticed
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - series: 'stint_raft_rollback_noticed_timestamp_seconds{job="stint-allocator",instance="a1:9464"}'
        values: '0x40 1800000000x200 1800003000x40 0x40'
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="StintRollbackNoticed",severity="page"}', value: 1}
      - expr: *firing
        eval_time: 45m
        exp_samples:
          - {labels: '{alertname="StintRollbackNoticed",severity="ticket"}', value: 1}
      - expr: *firing
        eval_time: 65m
        exp_samples:
          - {labels: '{alertname="StintRollbackNoticed",severity="page"}', value: 1}
      - {expr: *firing, eval_time: 75m, exp_samples: []}

  # The member is restarted at 20 min, which resets its counter. The alert must continue.
  - name: StintAuditViolation
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_id_audit_violations_total{job="stint-allocator",instance="a1:9464"}', values: '0x40 1x40 0x160'}
      - {series: 'stint_id_audit_violations_total{job="stint-allocator",instance="a2:9464"}', values: '0x240'}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - expr: *firing
        eval_time: 10m30s
        exp_samples:
          - {labels: '{alertname="StintAuditViolation",severity="page"}', value: 1}
      - expr: *firing
        eval_time: 55m
        exp_samples:
          - {labels: '{alertname="StintAuditViolation",severity="page"}', value: 1}
