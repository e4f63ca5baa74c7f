# IDs: headroom, stalls, sources, lanes, Snowflake.

rule_files: [../recording.yml, ../alerts.yml]
evaluation_interval: 30s

tests:
  # The request rate rises fourfold, which lowers the headroom for a minute. The allocators are down from 5 to 15 min,
  # and the node has reserved IDs for 600 s.
  - name: StintIdHeadroomLow, links
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_id_headroom_seconds{job="stint-shortener",instance="s1:9464",namespace="links",source="raft"}', values: '600x12 100x4 600x2 600-15x40 600x340'}
    promql_expr_test:
      - expr: &firing count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples: []
      - {expr: *firing, eval_time: 12m, exp_samples: []}
      - expr: *firing
        eval_time: 14m45s
        exp_samples:
          - {labels: '{alertname="StintIdHeadroomLow",severity="page"}', value: 1}
      - {expr: *firing, eval_time: 20m, exp_samples: []}

  - name: StintIdHeadroomLow, not while another source has IDs
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_id_headroom_seconds{job="stint-shortener",instance="s1:9464",namespace="links",source="raft"}', values: '0x200'}
      - {series: 'stint_id_headroom_seconds{job="stint-shortener",instance="s1:9464",namespace="links",source="redis"}', values: '700x200'}
    promql_expr_test:
      - {expr: *firing, eval_time: 30m, exp_samples: []}

  # The headroom is low for a minute because the request rate rises. Later the quota is used up.
  - name: StintIdHeadroomLow, other namespaces
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_id_headroom_seconds{job="stint-shortener",instance="s1:9464",namespace="orders",source="raft"}', values: '800x20 20x4 800x60 0x100'}
    promql_expr_test:
      - {expr: *firing, eval_time: 6m, exp_samples: []}
      - {expr: *firing, eval_time: 21m, exp_samples: []}
      - expr: *firing
        eval_time: 28m
        exp_samples:
          - {labels: '{alertname="StintIdHeadroomLow",severity="ticket"}', value: 1}

  # Normally, only first requests wait, and attempts every 3 s to use a source that is down. 20 a second are too many.
  - name: StintIdStalls
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_id_stalls_total{job="stint-shortener",instance="s1:9464"}', values: '0+5x60 300+300x60 18300x100'}
    promql_expr_test:
      - {expr: *firing, eval_time: 15m, exp_samples: []}
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="StintIdStalls",severity="ticket"}', value: 1}
      - {expr: *firing, eval_time: 45m, exp_samples: []}

  # The first switch begins a new series with 1. The second one happens half an hour later.
  - name: StintIdSourceSwitched
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_id_source_switches_total{job="stint-shortener",instance="s1:9464",from="raft",to="redis"}', values: '_x40 1x80 2x200'}
      - {series: 'stint_id_source_switches_total{job="stint-shortener",instance="s1:9464",from="redis",to="raft"}', values: '_x44 1x280'}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - expr: *firing
        eval_time: 10m30s
        exp_samples:
          - {labels: '{alertname="StintIdSourceSwitched",severity="ticket"}', value: 1}
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="StintIdSourceSwitched",severity="ticket"}', value: 2}
      - {expr: *firing, eval_time: 28m, exp_samples: []}
      - expr: *firing
        eval_time: 32m
        exp_samples:
          - {labels: '{alertname="StintIdSourceSwitched",severity="ticket"}', value: 1}

  - name: StintIdSourceRepaired
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_id_source_repairs_total{job="stint-shortener",instance="s1:9464",source="redis"}', values: '0x40 1x300'}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="StintIdSourceRepaired",severity="info"}', value: 1}
      - {expr: *firing, eval_time: 30m, exp_samples: []}

  # First 79 % are used up, then 81 %, then all. After that, new codes have 8 characters, and the alert ends.
  - name: StintLaneNearlyUsed
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_id_lane_used_ratio{job="stint-shortener",instance="s1:9464",lane="raft"}', values: '0.79x60 0.81x60 1.01x60'}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - expr: *firing
        eval_time: 22m
        exp_samples:
          - {labels: '{alertname="StintLaneNearlyUsed",severity="ticket"}', value: 1}
      - {expr: *firing, eval_time: 32m, exp_samples: []}

  # The lease is always renewed with 22 s left, except once, when it is a little late. From 10 min on, it isn't renewed.
  - name: StintSnowflakeLeaseLow
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_snowflake_lease_remaining_seconds{job="stint-shortener",instance="s1:9464"}', values: '52 37 23 52 37 23 52 37 23 52 37 23 52 37 23 52 37 23 8 52 37 23 52 37 23 52 37 23 52 37 23 52 37 23 52 37 23 52 37 23 52 8 0x60'}
    promql_expr_test:
      - {expr: *firing, eval_time: 4m30s, exp_samples: []}
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - expr: *firing
        eval_time: 11m30s
        exp_samples:
          - {labels: '{alertname="StintSnowflakeLeaseLow",severity="page"}', value: 1}

  # At 5 min, the clock jumps. At 10 min, the node generates invalid IDs.
  - name: StintSnowflakeDiscarded
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_snowflake_discarded_total{job="stint-shortener",instance="s1:9464",reason="window"}', values: '0x20 9x220'}
      - {series: 'stint_snowflake_discarded_total{job="stint-shortener",instance="s1:9464",reason="layout"}', values: '0x40 3x200'}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="StintSnowflakeDiscarded",severity="ticket"}', value: 1}
      - {expr: *firing, eval_time: 25m, exp_samples: []}

  # Many are blocked for a minute during a rolling restart, and later permanently. Only one of them is leased.
  - name: StintWorkerIdsLow
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_id_worker_leases{job="stint-allocator",instance="a1:9464"}', values: '1x120'}
      - {series: 'stint_id_pool_workers{job="stint-allocator",instance="a1:9464",pool="billing"}', values: '32x120'}
      - {series: 'stint_id_pool_blocked_workers{job="stint-allocator",instance="a1:9464",pool="billing"}', values: '27x20 32x4 27x28 28x60'}
    promql_expr_test:
      - {expr: *firing, eval_time: 6m, exp_samples: []}
      - {expr: *firing, eval_time: 13m, exp_samples: []}
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="StintWorkerIdsLow",severity="ticket"}', value: 1}

  # The quota is doubled after 20 minutes.
  - name: StintNamespaceNearlyUsed
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_id_namespace_used_ratio{job="stint-allocator",instance="a1:9464",namespace="orders"}', values: '0.79x40 0.8x40 0.4x40'}
    promql_expr_test:
      - {expr: *firing, eval_time: 8m30s, exp_samples: []}
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="StintNamespaceNearlyUsed",severity="ticket"}', value: 1}
      - {expr: *firing, eval_time: 25m, exp_samples: []}

  # A typo is corrected within a minute, and a second one after ten.
  - name: StintKeysFileBroken
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_keys_file_broken{job="stint-shortener",instance="s1:9464"}', values: '0x30 1x4 0x4 1x40 0x40'}
    promql_expr_test:
      - {expr: *firing, eval_time: 8m30s, exp_samples: []}
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="StintKeysFileBroken",severity="ticket"}', value: 1}
      - {expr: *firing, eval_time: 25m, exp_samples: []}

  # From 5 to 25 min, a service is refused six times a minute, spread over two nodes and both ports.
  - name: StintEndedKeyInUse, six refusals a minute
    interval: 20s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x120'}
      - {series: 'stint_ended_key_refusals_total{job="stint-shortener",instance="s1:9464",port="http"}', values: '0x15 1+1x59 60x44'}
      - {series: 'stint_ended_key_refusals_total{job="stint-shortener",instance="s2:9464",port="resp"}', values: '0x15 1+1x59 60x44'}
    promql_expr_test:
      - {expr: *firing, eval_time: 13m, exp_samples: []}
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="StintEndedKeyInUse",severity="ticket"}', value: 1}
      - {expr: *firing, eval_time: 27m, exp_samples: []}

  # A deployment is refused 500 times at 5 min. From 15 min on, a forgotten script asks four times a minute.
  - name: StintEndedKeyInUse, a burst and a trickle
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x160'}
      - {series: 'stint_ended_key_refusals_total{job="stint-shortener",instance="s1:9464",port="http"}', values: '0x19 500x40 501+1x99'}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m30s, exp_samples: []}
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - {expr: *firing, eval_time: 35m, exp_samples: []}

  # Invented keys get 401 too, but don't count as ended.
  - name: StintEndedKeyInUse, invented keys
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x80'}
      - {series: 'stint_ended_key_refusals_total{job="stint-shortener",instance="s1:9464",port="http"}', values: '0x80'}
      - {series: 'stint_http_requests_total{job="stint-shortener",instance="s1:9464",route="/api/v1/ids",status="401"}', values: '0+1000x80'}
      - {series: 'stint_resp_commands_total{job="stint-shortener",instance="s1:9464",outcome="refused"}', values: '0+1000x80'}
    promql_expr_test:
      - {expr: *firing, eval_time: 20m, exp_samples: []}
