# Database and cache: primary, replicas, changes, Redis, connections.

rule_files: [../recording.yml, ../alerts.yml]
evaluation_interval: 30s

tests:
  # A failover that takes 30 s. Later the primary is down permanently.
  - name: StintNoPrimary
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_db_primary_timeline{job="stint-shortener",instance="s1:9464"}', values: '1x20 0x2 2x20 0x60'}
      - {series: 'stint_db_primary_timeline{job="stint-shortener",instance="s2:9464"}', values: '1x20 0x2 2x20 0x60'}
    promql_expr_test:
      - expr: &firing count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 5m45s
        exp_samples: []
      - {expr: *firing, eval_time: 10m30s, exp_samples: []}
      - expr: *firing
        eval_time: 13m
        exp_samples:
          - {labels: '{alertname="StintNoPrimary",severity="page"}', value: 1}

  # The allocators are down, so nodes can't confirm the primary. After ten minutes, the primary dies too.
  - name: StintNoPrimary isn't caused by dead allocators
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x80'}
      - {series: 'stint_db_primary_timeline{job="stint-shortener",instance="s1:9464"}', values: '0x80'}
      - {series: 'stint_db_writes_blocked{job="stint-shortener",instance="s1:9464",cause="primary-unconfirmed"}', values: '1x40 0x40'}
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="StintWritesBlocked",severity="page"}', value: 1}
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="StintNoPrimary",severity="page"}', value: 1}

  - name: StintNodeWithoutPrimary
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_db_primary_timeline{job="stint-shortener",instance="s1:9464"}', values: '1x20 0x40 1x60'}
      - {series: 'stint_db_primary_timeline{job="stint-shortener",instance="s2:9464"}', values: '1x200'}
    promql_expr_test:
      - {expr: *firing, eval_time: 6m, exp_samples: []}
      - expr: *firing
        eval_time: 8m
        exp_samples:
          - {labels: '{alertname="StintNodeWithoutPrimary",severity="ticket"}', value: 1}
      - {expr: *firing, eval_time: 16m, exp_samples: []}

  # After a failover, both nodes use the new timeline within seconds. After the next one, a node stays on the old
  # timeline.
  - name: StintPrimariesDiffer
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_db_primary_timeline{job="stint-shortener",instance="s1:9464"}', values: '1x20 2x20 3x60'}
      - {series: 'stint_db_primary_timeline{job="stint-shortener",instance="s2:9464"}', values: '1x20 1 2x80'}
    promql_expr_test:
      - {expr: *firing, eval_time: 6m, exp_samples: []}
      - {expr: *firing, eval_time: 10m30s, exp_samples: []}
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="StintPrimariesDiffer",severity="page"}', value: 1}

  - name: StintPrimaryChanged
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_db_primary_changes_total{job="stint-shortener",instance="s1:9464"}', values: '0x40 1x200'}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="StintPrimaryChanged",severity="info"}', value: 1}
      - {expr: *firing, eval_time: 30m, exp_samples: []}

  # Replica 1 is behind for a minute, and later permanently. Replica 3 was down, and is now the primary.
  - name: StintReplicaLag
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_db_replica_lag_seconds{job="stint-shortener",instance="s1:9464",replica="1"}', values: '0.1x20 25x4 0.1x36 12x60'}
      - {series: 'stint_db_replica_lag_seconds{job="stint-shortener",instance="s1:9464",replica="2"}', values: '9x200'}
      - {series: 'stint_db_replica_lag_seconds{job="stint-shortener",instance="s1:9464",replica="3"}', values: '400x200'}
      - {series: 'stint_db_replica_in_rotation{job="stint-shortener",instance="s1:9464",replica="1"}', values: '1x200'}
      - {series: 'stint_db_replica_in_rotation{job="stint-shortener",instance="s1:9464",replica="2"}', values: '1x200'}
      - {series: 'stint_db_replica_in_rotation{job="stint-shortener",instance="s1:9464",replica="3"}', values: '0x16 1x3 NaN+0x180'}
    promql_expr_test:
      - {expr: *firing, eval_time: 6m, exp_samples: []}
      - expr: *firing
        eval_time: 18m
        exp_samples:
          - {labels: '{alertname="StintReplicaLag",severity="ticket"}', value: 1}

  # Replica 2 is restarted, which takes two minutes. Later one of two nodes can't reach it, then neither can. Replica 3
  # was promoted, so its value is NaN.
  - name: StintReplicaOut
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_db_replica_in_rotation{job="stint-shortener",instance="s1:9464",replica="2"}', values: '1x20 0x8 1x12 0x120'}
      - {series: 'stint_db_replica_in_rotation{job="stint-shortener",instance="s2:9464",replica="2"}', values: '1x20 0x8 1x72 0x60'}
      - {series: 'stint_db_replica_in_rotation{job="stint-shortener",instance="s1:9464",replica="3"}', values: '1x20 NaN+0x140'}
    promql_expr_test:
      - {expr: *firing, eval_time: 7m, exp_samples: []}
      - {expr: *firing, eval_time: 24m, exp_samples: []}
      - expr: *firing
        eval_time: 32m
        exp_samples:
          - {labels: '{alertname="StintReplicaOut",severity="ticket"}', value: 1}

  - name: StintChangesBehind
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_changes_lag_seconds{job="stint-shortener",instance="s1:9464"}', values: '0.004x20 8 8 0.004x18 0+15x40 0.004x60'}
    promql_expr_test:
      - {expr: *firing, eval_time: 5m30s, exp_samples: []}
      - {expr: *firing, eval_time: 10m30s, exp_samples: []}
      - expr: *firing
        eval_time: 13m
        exp_samples:
          - {labels: '{alertname="StintChangesBehind",severity="ticket"}', value: 1}
      - {expr: *firing, eval_time: 25m, exp_samples: []}

  # Redis is restarted. Later it is down permanently.
  - name: StintRedisNotTrusted
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_cache_trusted{job="stint-shortener",instance="s1:9464"}', values: '1x20 0x4 1x36 0x60'}
    promql_expr_test:
      - {expr: *firing, eval_time: 6m, exp_samples: []}
      - {expr: *firing, eval_time: 18m, exp_samples: []}
      - expr: *firing
        eval_time: 22m
        exp_samples:
          - {labels: '{alertname="StintRedisNotTrusted",severity="ticket"}', value: 1}

  - name: StintRedisNotTrusted, not if Redis is not configured
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_cache_trusted{job="stint-shortener",instance="s1:9464"}', values: '0x200'}
    promql_expr_test:
      - {expr: *firing, eval_time: 45m, exp_samples: []}

  - name: StintRedisDown
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'redis_up{job="redis",instance="r:9121"}', values: '1x20 0x4 1x36 0x60'}
    promql_expr_test:
      - {expr: *firing, eval_time: 6m, exp_samples: []}
      - {expr: *firing, eval_time: 16m, exp_samples: []}
      - expr: *firing
        eval_time: 18m
        exp_samples:
          - {labels: '{alertname="StintRedisDown",severity="ticket"}', value: 1}

  # First 85 of 100 connections are in use, then 95.
  - name: StintDatabaseConnectionsLow
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'pg_stat_activity_count{job="postgres",instance="p:9187",server="db:5432",datname="links",state="idle"}', values: '80x40 85x60'}
      - {series: 'pg_stat_activity_count{job="postgres",instance="p:9187",server="db:5432",datname="links",state="active"}', values: '5x40 10x60'}
      - {series: 'pg_settings_max_connections{job="postgres",instance="p:9187",server="db:5432"}', values: '100x100'}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - expr: *firing
        eval_time: 17m
        exp_samples:
          - {labels: '{alertname="StintDatabaseConnectionsLow",severity="ticket"}', value: 1}

  # The replicas restart within 30 s. Later they stay down.
  - name: StintWritesBlocked
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_db_writes_blocked{instance="s1:9464",cause="no-synchronous-replica"}', values: '0x20 1x2 0x20 1x60'}
      - {series: 'stint_db_writes_blocked{instance="s2:9464",cause="no-primary"}', values: '1x200'}
    promql_expr_test:
      - {expr: *firing, eval_time: 5m45s, exp_samples: []}
      - expr: *firing
        eval_time: 13m
        exp_samples:
          - {labels: '{alertname="StintWritesBlocked",severity="page"}', value: 1}

  # One task fails during an outage, and another one every hour.
  - name: StintTaskFailing
    interval: 30s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_task_failures_total{instance="s1:9464",task="search-index"}', values: '0+30x20 600x400'}
      - {series: 'stint_task_failures_total{instance="s1:9464",task="bin-cleanup"}', values: '0 1x119 2x119 3x119 4x119'}
    promql_expr_test:
      - {expr: *firing, eval_time: 1h, exp_samples: []}
      - expr: *firing
        eval_time: 3h10m
        exp_samples:
          - {labels: '{alertname="StintTaskFailing",severity="ticket"}', value: 1}
