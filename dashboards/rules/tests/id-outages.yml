# Who is woken when IDs fail, in each setup of the manual. Tickets are left out.

rule_files: [../recording.yml, ../alerts.yml]
evaluation_interval: 30s

tests:
  # The majority is lost at 2 min, and the last member dies at 5 min. The node's reserve ends at 10 min.
  - name: StintNoIds, three members and a separate node
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="node"}', values: '1x80'}
      - {series: 'up{job="stint-shortener",instance="last-member"}', values: '1x20 0x59'}
      - {series: 'stint_raft_has_leader{job="stint-shortener",instance="last-member"}', values: '1x8 0x11 stale'}
      - {series: 'stint_component_ok{job="stint-shortener",instance="node",component="allocator"}', values: '1x8 0x71'}
      - {series: 'stint_works{job="stint-shortener",instance="node",use="ids"}', values: '1x8 0.5x31 0x39'}
    promql_expr_test:
      - expr: &pages count by (alertname, severity) (ALERTS{alertstate="firing",severity="page"})
        eval_time: 2m
        exp_samples: []
      - expr: *pages
        eval_time: 4m
        exp_samples:
          - {labels: '{alertname="StintNoLeader",severity="page"}', value: 1}
      - expr: *pages
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="StintNoLeader",severity="page"}', value: 1}
      - expr: *pages
        eval_time: 13m
        exp_samples:
          - {labels: '{alertname="StintNoLeader",severity="page"}', value: 1}
          - {labels: '{alertname="StintNoIds",severity="page"}', value: 1}

  # The same, but Prometheus forgets the targets of deleted pods.
  - name: StintNoLeader, Kubernetes
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="node"}', values: '1x80'}
      - {series: 'up{job="stint-allocator",instance="last-member"}', values: '1x20 stale'}
      - {series: 'stint_raft_has_leader{job="stint-allocator",instance="last-member"}', values: '1x8 0x11 stale'}
      - {series: 'stint_component_ok{job="stint-shortener",instance="node",component="allocator"}', values: '1x8 0x71'}
    promql_expr_test:
      - expr: *pages
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="StintNoLeader",severity="page"}', value: 1}
      - expr: *pages
        eval_time: 19m
        exp_samples:
          - {labels: '{alertname="StintNoLeader",severity="page"}', value: 1}

  # No process is left.
  - name: StintNoLeader, only three members
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="last-member"}', values: '1x20 0x59'}
      - {series: 'stint_raft_has_leader{job="stint-shortener",instance="last-member"}', values: '1x8 0x11 stale'}
    promql_expr_test:
      - expr: *pages
        eval_time: 5m30s
        exp_samples:
          - {labels: '{alertname="StintNoLeader",severity="page"}', value: 1}
      - expr: *pages
        eval_time: 19m
        exp_samples:
          - {labels: '{alertname="StintNoLeader",severity="page"}', value: 1}
          - {labels: '{alertname="StintNoShortener",severity="page"}', value: 1}

  # The allocators have a job of their own.
  - name: StintNoLeader, Compose or several machines
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="node"}', values: '1x80'}
      - {series: 'up{job="stint-allocator",instance="last-member"}', values: '1x20 0x59'}
      - {series: 'stint_raft_has_leader{job="stint-allocator",instance="last-member"}', values: '1x8 0x11 stale'}
    promql_expr_test:
      - expr: *pages
        eval_time: 19m
        exp_samples:
          - {labels: '{alertname="StintNoLeader",severity="page"}', value: 1}

  # Link keys come from Redis or Postgres.
  - name: StintNoIds, a shortener without allocators
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="node"}', values: '1x80'}
      - {series: 'stint_works{job="stint-shortener",instance="node",use="redirects"}', values: '1x80'}
    promql_expr_test:
      - {expr: *pages, eval_time: 19m, exp_samples: []}

  # One node is cut off, and the other has a paused namespace and a full quota.
  - name: StintNoIds, refusals
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="node"}', values: '1x80'}
      - {series: 'stint_works{job="stint-shortener",instance="node",use="ids"}', values: '0.5x80'}
      - {series: 'stint_works{job="stint-shortener",instance="other",use="ids"}', values: '0x80'}
      - {series: 'stint_http_requests_total{job="stint-shortener",instance="node",route="/api/v1/ids",status="409"}', values: '0+100x80'}
      - {series: 'stint_resp_commands_total{job="stint-shortener",instance="node",outcome="refused"}', values: '0+100x80'}
      - {series: 'stint_resp_commands_total{job="stint-shortener",instance="node",outcome="failed"}', values: '0x80'}
    promql_expr_test:
      - {expr: *pages, eval_time: 19m, exp_samples: []}

  # Each restart fails the requests of two seconds.
  - name: StintIdsFailing, elections and a rolling restart
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="node"}', values: '1x80'}
      - {series: 'stint_works{job="stint-shortener",instance="node",use="ids"}', values: '1x4 0 1x2 0 1x2 0 1x60'}
      - {series: 'stint_http_requests_total{job="stint-shortener",instance="node",route="/api/v1/ids",status="200"}', values: '0+1500x80'}
      - {series: 'stint_http_requests_total{job="stint-shortener",instance="node",route="/api/v1/ids",status="503"}', values: '0x4 200x3 400x3 600x3 800x3 1000x50'}
    promql_expr_test:
      - {expr: *pages, eval_time: 3m, exp_samples: []}
      - {expr: *pages, eval_time: 5m, exp_samples: []}
      - {expr: *pages, eval_time: 6m, exp_samples: []}

  # All requests fail from 2 to 10 min.
  - name: StintIdsFailing, HTTP
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="node"}', values: '1x80'}
      - {series: 'stint_http_requests_total{job="stint-shortener",instance="node",route="/api/v1/namespaces/{name}/next",status="503"}', values: '0x7 0+10x32 320x40'}
    promql_expr_test:
      - {expr: *pages, eval_time: 5m, exp_samples: []}
      - expr: *pages
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="StintIdsFailing",severity="page"}', value: 1}
      - {expr: *pages, eval_time: 13m, exp_samples: []}

  # A tenth of the commands fails.
  - name: StintIdsFailing, the Redis port
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="node"}', values: '1x80'}
      - {series: 'stint_resp_commands_total{job="stint-shortener",instance="node",outcome="ok"}', values: '0+90x80'}
      - {series: 'stint_resp_commands_total{job="stint-shortener",instance="node",outcome="failed"}', values: '0+10x80'}
    promql_expr_test:
      - expr: *pages
        eval_time: 4m
        exp_samples:
          - {labels: '{alertname="StintIdsFailing",severity="page"}', value: 1}

  # Postgres is down. Services get their IDs, but strangers send invented keys to both ports.
  - name: StintIdsFailing, strangers
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="node"}', values: '1x80'}
      - {series: 'stint_http_requests_total{job="stint-shortener",instance="node",route="/api/v1/ids",status="200"}', values: '0+50x80'}
      - {series: 'stint_http_requests_total{job="stint-shortener",instance="node",route="/api/v1/ids",status="503"}', values: '_x7 50+50x72'}
      - {series: 'stint_resp_commands_total{job="stint-shortener",instance="node",outcome="failed"}', values: '0x6 50+50x72'}
      - {series: 'stint_id_stranger_failures_total{job="stint-shortener",instance="node",port="http"}', values: '0x6 50+50x72'}
      - {series: 'stint_id_stranger_failures_total{job="stint-shortener",instance="node",port="resp"}', values: '0x6 50+50x72'}
    promql_expr_test:
      - {expr: *pages, eval_time: 6m, exp_samples: []}
      - {expr: *pages, eval_time: 15m, exp_samples: []}

  # The only four requests fail.
  - name: StintIdsFailing, too few
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="node"}', values: '1x80'}
      - {series: 'stint_http_requests_total{job="stint-shortener",instance="node",route="/api/v1/ids",status="503"}', values: '0x3 1x3 2x3 3x3 4x60'}
    promql_expr_test:
      - {expr: *pages, eval_time: 5m, exp_samples: []}
