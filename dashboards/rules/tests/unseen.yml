# Trouble without a single error: callers who give up, a process that stands still, and a member that is cut off.

rule_files: [../recording.yml, ../alerts.yml]
evaluation_interval: 30s

tests:
  # From 5 min on, a table is locked. No create is answered, and half of the visitors give up.
  - name: StintCreatesFailing and StintRedirectsFailing, for callers who give up
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1"}', values: '1x40'}
      - {series: 'stint_links_created_total{instance="s1",outcome="created"}', values: '0+100x20 2000x19'}
      - {series: 'stint_links_created_total{instance="s1",outcome="failed"}', values: '0x40'}
      - {series: 'stint_redirects_total{instance="s1",tier="l1",outcome="found"}', values: '0+100x40'}
      - {series: 'stint_redirects_total{instance="s1",tier="",outcome="failed"}', values: '0x40'}
      - {series: 'stint_requests_abandoned_total{instance="s1",use="new-links",port="http"}', values: '0x20 100+100x19'}
      - {series: 'stint_requests_abandoned_total{instance="s1",use="redirects",port="http"}', values: '0x20 100+100x19'}
    promql_expr_test:
      - expr: &firing count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - expr: *firing
        eval_time: 7m
        exp_samples:
          - {labels: '{alertname="StintCreatesFailing",severity="page"}', value: 1}
          - {labels: '{alertname="StintRedirectsFailing",severity="page"}', value: 1}
      # The released ratios still count only 5xx.
      - expr: stint:redirects_failed:ratio_rate5m + stint:creates_failed:ratio_rate5m
        eval_time: 7m
        exp_samples: [{labels: '{}', value: 0}]

  # From 2 min on, half of the callers give up on each port.
  - name: StintIdsFailing, for callers who give up
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1"}', values: '1x40'}
      - {series: 'stint_http_requests_total{instance="s1",route="/api/v1/ids",status="200"}', values: '0+100x40'}
      - {series: 'stint_resp_commands_total{instance="s1",outcome="ok"}', values: '0+200x40'}
      - {series: 'stint_resp_commands_total{instance="s1",outcome="failed"}', values: '0x40'}
      - {series: 'stint_requests_abandoned_total{instance="s1",use="ids",port="http"}', values: '0x8 100+100x31'}
      - {series: 'stint_requests_abandoned_total{instance="s1",use="ids",port="resp"}', values: '0x8 100+100x31'}
    promql_expr_test:
      - {expr: *firing, eval_time: 2m, exp_samples: []}
      - expr: *firing
        eval_time: 7m
        exp_samples:
          - {labels: '{alertname="StintIdsFailing",severity="page"}', value: 2}
          - {labels: '{alertname="StintApiFailing",severity="ticket"}', value: 1}
          - {labels: '{alertname="StintRedisPortFailing",severity="ticket"}', value: 1}

  - name: StintApiFailing, not for people who leave a slow page
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1"}', values: '1x40'}
      - {series: 'stint_requests_abandoned_total{instance="s1",use="other",port="http"}', values: '0+100x40'}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}

  - name: StintProcessStalls, at the third stall
    interval: 1m
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1"}', values: '1x60'}
      - {series: 'stint_process_stalled_seconds_total{job="stint-shortener",instance="s1"}', values: '0x4 1.5x4 3x4 15x45'}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - expr: *firing
        eval_time: 16m
        exp_samples:
          - {labels: '{alertname="StintProcessStalls",severity="ticket"}', value: 1}
      - {expr: *firing, eval_time: 40m, exp_samples: []}

  - name: StintProcessStalls, not for two stalls and a restart
    interval: 1m
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1"}', values: '1x20'}
      - {series: 'stint_process_stalled_seconds_total{job="stint-shortener",instance="s1"}', values: '0x4 12x4 0x4 2x5'}
    promql_expr_test:
      - {expr: *firing, eval_time: 20m, exp_samples: []}

  # From 2 min on, m2 hears no leader, and m3 hears it but can't call it. Only the node's own view says so for n1.
  - name: StintMemberCutOff, in both directions and in one
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="m1"}', values: '1x40'}
      - {series: 'stint_raft_voters{job="stint-shortener",instance="m1"}', values: '5x40'}
      - {series: 'stint_raft_has_leader{job="stint-shortener",instance="m1"}', values: '1x40'}
      - {series: 'stint_raft_has_leader{job="stint-shortener",instance="m2"}', values: '1x8 0x31'}
      - {series: 'stint_raft_has_leader{job="stint-shortener",instance="m3"}', values: '1x40'}
      - {series: 'stint_raft_has_leader{job="stint-shortener",instance="m4"}', values: '1x40'}
      - {series: 'stint_raft_has_leader{job="stint-shortener",instance="m5"}', values: '1x40'}
      - {series: 'stint_component_ok{job="stint-shortener",instance="m2",component="member"}', values: '1x8 0x31'}
      - {series: 'stint_component_ok{job="stint-shortener",instance="m3",component="member"}', values: '1x8 0x31'}
      - {series: 'stint_component_ok{job="stint-shortener",instance="n1",component="allocator"}', values: '1x8 0x31'}
    promql_expr_test:
      - {expr: *firing, eval_time: 5m, exp_samples: []}
      - expr: *firing
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="StintMemberCutOff",severity="ticket"}', value: 2}

  - name: StintMemberCutOff, not for a member that is back after two minutes
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="m1"}', values: '1x40'}
      - {series: 'stint_raft_voters{job="stint-shortener",instance="m1"}', values: '2x40'}
      - {series: 'stint_raft_has_leader{job="stint-shortener",instance="m1"}', values: '1x40'}
      - {series: 'stint_raft_has_leader{job="stint-shortener",instance="m2"}', values: '1x8 0x7 1x23'}
    promql_expr_test:
      - {expr: *firing, eval_time: 4m, exp_samples: []}
      - {expr: *firing, eval_time: 6m, exp_samples: []}
