# Dangers that users don't notice yet: a disk that fills up, a missing backup, and asynchronous replication.

rule_files: [../recording.yml, ../alerts.yml]
evaluation_interval: 5m

tests:
  # a1 loses 1 GB an hour, and a2 loses 12 MB. a3 has little space from the second hour on.
  - name: StintAllocatorDiskFilling
    interval: 5m
    input_series:
      - {series: 'stint_raft_disk_free_bytes{instance="a1"}', values: '20000000000-83000000x100'}
      - {series: 'stint_raft_disk_free_bytes{instance="a2"}', values: '20000000000-1000000x100'}
      - {series: 'stint_raft_disk_free_bytes{instance="a3"}', values: '900000000x12 150000000x88'}
    promql_expr_test:
      - expr: &filling count by (alertname, severity, instance) (ALERTS{alertname="StintAllocatorDiskFilling",alertstate="firing"})
        eval_time: 1h
        exp_samples: []
      - expr: *filling
        eval_time: 7h
        exp_samples:
          - {labels: '{alertname="StintAllocatorDiskFilling",severity="ticket",instance="a1"}', value: 1}
          - {labels: '{alertname="StintAllocatorDiskFilling",severity="ticket",instance="a3"}', value: 1}

  # The first export is made after 50 hours.
  - name: StintNeverExported
    interval: 5m
    input_series:
      - {series: 'stint_raft_exported_timestamp_seconds{instance="a1"}', values: '0x600 180000x24'}
    promql_expr_test:
      - expr: &never count by (alertname, severity) (ALERTS{alertname="StintNeverExported",alertstate="firing"})
        eval_time: 47h
        exp_samples: []
      - expr: *never
        eval_time: 49h
        exp_samples:
          - {labels: '{alertname="StintNeverExported",severity="ticket"}', value: 1}
      - {expr: *never, eval_time: 51h, exp_samples: []}

  - name: StintNeverExported ignores stint dev
    interval: 5m
    input_series:
      - {series: 'stint_raft_exported_timestamp_seconds{instance="dev"}', values: '0x600'}
      - {series: 'stint_raft_is_embedded{instance="dev"}', values: '1x600'}
    promql_expr_test:
      - {expr: *never, eval_time: 49h, exp_samples: []}

  - name: StintReplicationAsynchronous
    interval: 5m
    input_series:
      - {series: 'up{job="prometheus",replication="synchronous"}', values: '1x30'}
      - {series: 'stint_db_synchronous{instance="s1"}', values: '1x6 0x12 1x10'}
    promql_expr_test:
      - expr: &asynchronous count by (alertname, severity) (ALERTS{alertname="StintReplicationAsynchronous",alertstate="firing"})
        eval_time: 40m
        exp_samples: []
      - expr: *asynchronous
        eval_time: 1h
        exp_samples:
          - {labels: '{alertname="StintReplicationAsynchronous",severity="ticket"}', value: 1}
      - {expr: *asynchronous, eval_time: 2h, exp_samples: []}

  - name: StintReplicationAsynchronous is only for the Compose fleet
    interval: 5m
    input_series:
      - {series: 'up{job="prometheus"}', values: '1x30'}
      - {series: 'stint_db_synchronous{instance="s1"}', values: '0x30'}
    promql_expr_test:
      - {expr: *asynchronous, eval_time: 1h, exp_samples: []}
