# Nodes that are down, certificates that expire, and a healthy fleet.

rule_files: [../recording.yml, ../alerts.yml]
evaluation_interval: 30s

tests:
  # Two shorteners, three allocators, a primary, a replica and Redis under load.
  - name: no alert for a healthy fleet
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'up{job="stint-shortener",instance="s2:9464"}', values: '1x400'}
      - {series: 'up{job="stint-allocator",instance="a1:9464"}', values: '1x400'}
      - {series: 'up{job="stint-allocator",instance="a2:9464"}', values: '1x400'}
      - {series: 'up{job="stint-allocator",instance="a3:9464"}', values: '1x400'}
      - {series: 'up{job="postgres",instance="p:9187"}', values: '1x400'}
      - {series: 'up{job="redis",instance="r:9121"}', values: '1x400'}
      - {series: 'redis_up{job="redis",instance="r:9121"}', values: '1x400'}
      - {series: 'stint_redirects_total{job="stint-shortener",instance="s1:9464",tier="l1",outcome="found"}', values: '0+1500x400'}
      - {series: 'stint_redirects_total{job="stint-shortener",instance="s1:9464",tier="",outcome="failed"}', values: '0x400'}
      - {series: 'stint_links_created_total{job="stint-shortener",instance="s1:9464",outcome="created"}', values: '0+150x400'}
      - {series: 'stint_links_created_total{job="stint-shortener",instance="s1:9464",outcome="failed"}', values: '0x400'}
      - {series: 'stint_raft_has_leader{job="stint-allocator",instance="a1:9464"}', values: '1x400'}
      - {series: 'stint_raft_has_leader{job="stint-allocator",instance="a2:9464"}', values: '1x400'}
      - {series: 'stint_raft_has_leader{job="stint-allocator",instance="a3:9464"}', values: '1x400'}
      - {series: 'stint_raft_voters{job="stint-allocator",instance="a1:9464"}', values: '3x400'}
      - {series: 'stint_raft_voters{job="stint-allocator",instance="a2:9464"}', values: '3x400'}
      - {series: 'stint_raft_voters{job="stint-allocator",instance="a3:9464"}', values: '3x400'}
      - {series: 'stint_raft_replication_lag_entries{job="stint-allocator",instance="a1:9464",member="2"}', values: '0x400'}
      - {series: 'stint_raft_elections_total{job="stint-allocator",instance="a1:9464"}', values: '2x400'}
      - {series: 'stint_id_audit_violations_total{job="stint-allocator",instance="a1:9464"}', values: '0x400'}
      - {series: 'stint_raft_stamps_refused_total{job="stint-allocator",instance="a1:9464"}', values: '0x400'}
      - {series: 'stint_id_headroom_seconds{job="stint-shortener",instance="s1:9464",namespace="links",source="raft"}', values: '600x400'}
      - {series: 'stint_id_stalls_total{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_id_lane_used_ratio{job="stint-shortener",instance="s1:9464",lane="raft"}', values: '0.01x400'}
      - {series: 'stint_id_source_repairs_total{job="stint-shortener",instance="s1:9464",source="raft"}', values: '0x400'}
      - {series: 'stint_db_primary_timeline{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_db_primary_changes_total{job="stint-shortener",instance="s1:9464"}', values: '0x400'}
      - {series: 'stint_db_replica_lag_seconds{job="stint-shortener",instance="s1:9464",replica="1"}', values: '0.2x400'}
      - {series: 'stint_db_replica_in_rotation{job="stint-shortener",instance="s1:9464",replica="1"}', values: '1x400'}
      - {series: 'stint_changes_lag_seconds{job="stint-shortener",instance="s1:9464"}', values: '0.004x400'}
      - {series: 'stint_cache_trusted{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'pg_stat_activity_count{job="postgres",instance="p:9187",server="db:5432",datname="links",state="idle"}', values: '40x400'}
      - {series: 'pg_settings_max_connections{job="postgres",instance="p:9187",server="db:5432"}', values: '100x400'}
      - {series: 'stint_clicks_total{job="stint-shortener",instance="s1:9464",outcome="shed"}', values: '0x400'}
      - {series: 'stint_click_stream_entries{job="stint-shortener",instance="s1:9464"}', values: '3x400'}
      - {series: 'stint_click_chunks_total{job="stint-shortener",instance="s1:9464",outcome="streamed"}', values: '0+150x400'}
      - {series: 'stint_click_chunks_total{job="stint-shortener",instance="s1:9464",outcome="damaged"}', values: '0x400'}
    promql_expr_test:
      - expr: &firing count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples: []
      - {expr: *firing, eval_time: 50m, exp_samples: []}
      - {expr: *firing, eval_time: 90m, exp_samples: []}

  # At the beginning, the certificate expires in 14 days and 30 minutes. At 110 min, it is replaced by one for 60 days.
  - name: StintCertificateEnds
    interval: 1m
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x140'}
      - series: 'stint_proxy_certificate_expiry_timestamp_seconds{job="nginx",instance="nginx:9113"}'
        values: '1211400x109 5184000x20'
    promql_expr_test:
      - {expr: *firing, eval_time: 80m, exp_samples: []}
      - expr: *firing
        eval_time: 100m
        exp_samples: [{labels: '{alertname="StintCertificateEnds",severity="ticket"}', value: 1}]
      - {expr: *firing, eval_time: 112m, exp_samples: []}

  # The certificate expires in 2 days and 10 minutes, and is not renewed.
  - name: StintCertificateEnds, in the last two days
    interval: 1m
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x70'}
      - {series: 'stint_proxy_certificate_expiry_timestamp_seconds{job="nginx",instance="nginx:9113"}', values: '173400x70'}
    promql_expr_test:
      - {expr: *firing, eval_time: 8m, exp_samples: []}
      - expr: *firing
        eval_time: 30m
        exp_samples: [{labels: '{alertname="StintCertificateEnds",severity="page"}', value: 1}]

  # 14 days and half an hour are left. The allocator is restarted with a new certificate after 110 minutes.
  - name: StintClusterCertificateEnds
    interval: 1m
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x140'}
      - series: 'stint_cluster_certificate_expiry_timestamp_seconds{job="stint-allocator",instance="a1:9464"}'
        values: '1211400x109 5184000x20'
    promql_expr_test:
      - {expr: *firing, eval_time: 80m, exp_samples: []}
      - expr: *firing
        eval_time: 100m
        exp_samples: [{labels: '{alertname="StintClusterCertificateEnds",severity="ticket"}', value: 1}]
      - {expr: *firing, eval_time: 112m, exp_samples: []}

  - name: StintClusterCertificateEnds, in the last two days
    interval: 1m
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x70'}
      - series: 'stint_cluster_certificate_expiry_timestamp_seconds{job="stint-allocator",instance="a1:9464"}'
        values: '173400x70'
    promql_expr_test:
      - {expr: *firing, eval_time: 8m, exp_samples: []}
      - expr: *firing
        eval_time: 30m
        exp_samples: [{labels: '{alertname="StintClusterCertificateEnds",severity="page"}', value: 1}]

  # Certificates for 12 hours, with 6 hours left. They should be renewed after 2 hours, but that takes until 5.
  - name: StintPortCertificateEnds
    interval: 1m
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - series: 'stint_cluster_certificate_expiry_timestamp_seconds{job="stint-shortener",instance="s1:9464"}'
        values: &short '21600x300 61200x100'
      - series: 'stint_tls_certificate_expiry_timestamp_seconds{job="stint-shortener",instance="s1:9464",port="cluster"}'
        values: *short
      - series: 'stint_tls_certificate_lifetime_seconds{job="stint-shortener",instance="s1:9464",port="cluster"}'
        values: '43200x400'
      - series: 'stint_tls_certificate_expiry_timestamp_seconds{job="stint-shortener",instance="s1:9464",port="https"}'
        values: *short
      - series: 'stint_tls_certificate_lifetime_seconds{job="stint-shortener",instance="s1:9464",port="https"}'
        values: '43200x400'
    promql_expr_test:
      - {expr: *firing, eval_time: 179m, exp_samples: []}
      - expr: *firing
        eval_time: 250m
        exp_samples:
          - {labels: '{alertname="StintClusterCertificateEnds",severity="ticket"}', value: 1}
          - {labels: '{alertname="StintPortCertificateEnds",severity="ticket"}', value: 1}
      - expr: *firing
        eval_time: 290m
        exp_samples:
          - {labels: '{alertname="StintClusterCertificateEnds",severity="ticket"}', value: 1}
          - {labels: '{alertname="StintClusterCertificateEnds",severity="page"}', value: 1}
          - {labels: '{alertname="StintPortCertificateEnds",severity="ticket"}', value: 1}
          - {labels: '{alertname="StintPortCertificateEnds",severity="page"}', value: 1}
      - {expr: *firing, eval_time: 305m, exp_samples: []}

  # The files don't fit together for two minutes, and then from 10 to 40 min.
  - name: StintCertificateRefused
    interval: 1m
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x60'}
      - series: 'stint_tls_certificate_refused{job="stint-shortener",instance="s1:9464",port="https"}'
        values: '0 1 1 0x6 1x30 0x20'
    promql_expr_test:
      - {expr: *firing, eval_time: 20m, exp_samples: []}
      - expr: *firing
        eval_time: 30m
        exp_samples: [{labels: '{alertname="StintCertificateRefused",severity="ticket"}', value: 1}]
      - {expr: *firing, eval_time: 45m, exp_samples: []}

  # nginx restarts at 5 min, which takes seconds. From 10 min on, it is down.
  - name: StintProxyDown
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x80'}
      - {series: 'up{job="nginx",instance="nginx:9113"}', values: '1x19 0x1 1x19 0x40'}
    promql_expr_test:
      - {expr: *firing, eval_time: 6m, exp_samples: []}
      - expr: *firing
        eval_time: 12m
        exp_samples: [{labels: '{alertname="StintProxyDown",severity="page"}', value: 1}]

  # Both shorteners crash at 5 min. The DNS forgets their addresses at 7 min. One of them is back at 10 min.
  - name: StintNoShortener
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x20 0x8 stale _x11 1x60'}
      - {series: 'up{job="stint-shortener",instance="s2:9464"}', values: '1x20 0x8 stale'}
    promql_expr_test:
      - {expr: *firing, eval_time: 5m30s, exp_samples: []}
      - expr: *firing
        eval_time: 6m45s
        exp_samples:
          - {labels: '{alertname="StintNoShortener",severity="page"}', value: 1}
      - expr: *firing
        eval_time: 9m
        exp_samples:
          - {labels: '{alertname="StintNoShortener",severity="page"}', value: 1}
      - {expr: *firing, eval_time: 11m, exp_samples: []}

  # An allocator is down for a minute, and later permanently. Then an exporter is down. Prometheus itself doesn't count.
  - name: StintNodeDown
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'up{job="stint-allocator",instance="a1:9464"}', values: '1x20 0x4 1x36 0x340'}
      - {series: 'stint_raft_has_leader{job="stint-allocator",instance="a2:9464"}', values: '1x400'}
      - {series: 'up{job="redis",instance="r:9121"}', values: '1x80 0x320'}
      - {series: 'up{job="prometheus",instance="localhost:9090"}', values: '0x400'}
    promql_expr_test:
      - {expr: *firing, eval_time: 6m15s, exp_samples: []}
      - {expr: *firing, eval_time: 16m, exp_samples: []}
      - expr: *firing
        eval_time: 18m
        exp_samples:
          - {labels: '{alertname="StintNodeDown",severity="ticket"}', value: 1}
      - expr: *firing
        eval_time: 25m
        exp_samples:
          - {labels: '{alertname="StintNodeDown",severity="ticket"}', value: 2}

  # The node isn't ready for a minute while it starts, and later permanently.
  - name: StintNodeNotReady
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_ready{job="stint-shortener",instance="s1:9464"}', values: '0x4 1x76 0x320'}
      - {series: 'stint_ready{job="stint-shortener",instance="s2:9464"}', values: '1x400'}
    promql_expr_test:
      - {expr: *firing, eval_time: 6m, exp_samples: []}
      - {expr: *firing, eval_time: 24m, exp_samples: []}
      - expr: *firing
        eval_time: 26m
        exp_samples:
          - {labels: '{alertname="StintNodeNotReady",severity="ticket"}', value: 1}

  # One of three shorteners is removed at 20 min. An hour later, two are the normal number.
  - name: StintShortenersFewer
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'up{job="stint-shortener",instance="s2:9464"}', values: '1x400'}
      - {series: 'up{job="stint-shortener",instance="s3:9464"}', values: '1x80 stale'}
    promql_expr_test:
      - {expr: *firing, eval_time: 20m, exp_samples: []}
      - expr: *firing
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="StintShortenersFewer",severity="info"}', value: 1}
      - {expr: *firing, eval_time: 90m, exp_samples: []}

  - name: StintRulesFailing
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'prometheus_rule_evaluation_failures_total{job="prometheus",instance="localhost:9090",rule_group="/etc/prometheus/rules/alerts.yml;stint-ids"}', values: '0x80 0+1x20 20x300'}
    promql_expr_test:
      - {expr: *firing, eval_time: 20m, exp_samples: []}
      - expr: *firing
        eval_time: 26m
        exp_samples:
          - {labels: '{alertname="StintRulesFailing",severity="ticket"}', value: 1}
      - {expr: *firing, eval_time: 50m, exp_samples: []}

  # The first node crashes every 45 s. The second is upgraded, and rolled back five minutes later.
  - name: StintNodeRestarting
    interval: 15s
    input_series:
      - {series: 'process_start_time_seconds{job="stint-shortener",instance="s1"}', values: '1x2 46x2 91x2 136x2 181x100'}
      - {series: 'process_start_time_seconds{job="stint-shortener",instance="s2"}', values: '1x4 _ 80x19 _ 390x100'}
      - {series: 'stint_host_fingerprint{job="stint-shortener",instance="s1"}', values: '7x112'}
      # Three rolls, whose new containers get the same address.
      - {series: 'process_start_time_seconds{job="stint-shortener",instance="s3"}', values: '1x8 136x8 271x8 406x100'}
      - {series: 'stint_host_fingerprint{job="stint-shortener",instance="s3"}', values: '1x8 2x8 3x8 4x100'}
      - {series: 'process_start_time_seconds{job="postgres",instance="p"}', values: '0+15x100'}
    promql_expr_test:
      - expr: &restarting count by (alertname, severity, instance) (ALERTS{alertname="StintNodeRestarting",alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="StintNodeRestarting",severity="ticket",instance="s1"}', value: 1}
      - {expr: *restarting, eval_time: 20m, exp_samples: []}
