# What users see: failures that use up an error budget fast, slow creates, and failing routes. slow-burn.yml tests
# failures that use up a budget slowly.
#
# Fast failures trigger both the page and the ticket. Alertmanager suppresses the ticket while the page fires.

rule_files: [../recording.yml, ../alerts.yml]
evaluation_interval: 1m

tests:
  # From 1 h to 2 h, 1 % of 100 requests a second fail, which is 20 times the budget. The page ends soon after that.
  - name: StintRedirectsFailing, fast
    interval: 1m
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x240'}
      - {series: 'stint_redirects_total{job="stint-shortener",instance="s1:9464",tier="l1",outcome="found"}', values: '0+6000x240'}
      - {series: 'stint_redirects_total{job="stint-shortener",instance="s1:9464",tier="",outcome="failed"}', values: '0x60 0+60x60 3600x120'}
    promql_expr_test:
      - expr: &firing count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 60m
        exp_samples: []
      - expr: *firing
        eval_time: 119m
        exp_samples:
          - {labels: '{alertname="StintRedirectsFailing",severity="page"}', value: 1}
          - {labels: '{alertname="StintRedirectsFailing",severity="ticket"}', value: 1}
      - expr: *firing
        eval_time: 180m
        exp_samples:
          - {labels: '{alertname="StintRedirectsFailing",severity="ticket"}', value: 1}

  # 0.04 % of the requests fail for four hours.
  - name: StintRedirectsFailing, not for a share within the budget
    interval: 1m
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x240'}
      - {series: 'stint_redirects_total{job="stint-shortener",instance="s1:9464",tier="l1",outcome="found"}', values: '0+10000x240'}
      - {series: 'stint_redirects_total{job="stint-shortener",instance="s1:9464",tier="",outcome="failed"}', values: '0+4x240'}
    promql_expr_test:
      - {expr: *firing, eval_time: 30m, exp_samples: []}
      - {expr: *firing, eval_time: 4h, exp_samples: []}

  # Within minutes, 9 of 30 requests fail. This is a large share, but nine failures are no reason to wake anybody.
  - name: StintRedirectsFailing, no page for nine failures on a quiet night
    interval: 1m
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x120'}
      - {series: 'stint_redirects_total{job="stint-shortener",instance="s1:9464",tier="l1",outcome="found"}', values: '0x60 0+3x10 30x50'}
      - {series: 'stint_redirects_total{job="stint-shortener",instance="s1:9464",tier="",outcome="failed"}', values: '0x60 0+1x9 9x51'}
    promql_expr_test:
      - {expr: *firing, eval_time: 60m, exp_samples: []}
      - {expr: *firing, eval_time: 68m, exp_samples: []}
      - expr: *firing
        eval_time: 90m
        exp_samples:
          - {labels: '{alertname="StintRedirectsFailing",severity="ticket"}', value: 1}

  - name: StintRedirectsFailing, not for missing and expired links
    interval: 1m
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x120'}
      - {series: 'stint_redirects_total{job="stint-shortener",instance="s1:9464",tier="l1",outcome="found"}', values: '0+4x120'}
      - {series: 'stint_redirects_total{job="stint-shortener",instance="s1:9464",tier="",outcome="failed"}', values: '0x120'}
      - {series: 'stint_redirects_total{job="stint-shortener",instance="s1:9464",tier="",outcome="missing"}', values: '0+900x120'}
      - {series: 'stint_redirects_total{job="stint-shortener",instance="s1:9464",tier="",outcome="gone"}', values: '0+900x120'}
    promql_expr_test:
      - {expr: *firing, eval_time: 2h, exp_samples: []}

  # From 1 h to 2 h, 2 % of 100 requests a second fail, which is 20 times the budget.
  - name: StintCreatesFailing, fast
    interval: 1m
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x240'}
      - {series: 'stint_links_created_total{job="stint-shortener",instance="s1:9464",outcome="created"}', values: '0+6000x240'}
      - {series: 'stint_links_created_total{job="stint-shortener",instance="s1:9464",outcome="failed"}', values: '0x60 0+120x60 7200x120'}
    promql_expr_test:
      - {expr: *firing, eval_time: 60m, exp_samples: []}
      - expr: *firing
        eval_time: 119m
        exp_samples:
          - {labels: '{alertname="StintCreatesFailing",severity="page"}', value: 1}
          - {labels: '{alertname="StintCreatesFailing",severity="ticket"}', value: 1}
      - expr: *firing
        eval_time: 180m
        exp_samples:
          - {labels: '{alertname="StintCreatesFailing",severity="ticket"}', value: 1}

  # Invalid requests are not Stint's fault.
  - name: StintCreatesFailing, not for refusals
    interval: 1m
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x120'}
      - {series: 'stint_links_created_total{job="stint-shortener",instance="s1:9464",outcome="created"}', values: '0+10x120'}
      - {series: 'stint_links_created_total{job="stint-shortener",instance="s1:9464",outcome="failed"}', values: '0x120'}
      - {series: 'stint_links_created_total{job="stint-shortener",instance="s1:9464",outcome="refused"}', values: '0+90x120'}
    promql_expr_test:
      - {expr: *firing, eval_time: 2h, exp_samples: []}

  # In the first hour, 4 % of the requests are slow, then 10 %. The limit is 6 %.
  - name: StintCreatesSlow
    interval: 1m
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x180'}
      - {series: 'stint_http_request_duration_seconds_bucket{job="stint-shortener",instance="s1:9464",route="/api/v1/links",le="0.25"}', values: '0+960x60 57600+900x120'}
      - {series: 'stint_http_request_duration_seconds_count{job="stint-shortener",instance="s1:9464",route="/api/v1/links"}', values: '0+1000x180'}
    promql_expr_test:
      - {expr: *firing, eval_time: 60m, exp_samples: []}
      - expr: *firing
        eval_time: 150m
        exp_samples:
          - {labels: '{alertname="StintCreatesSlow",severity="ticket"}', value: 1}

  # From 10 to 20 min, half of the requests for IDs fail. Three failures of another route in ten minutes don't count,
  # and neither do those of /health.
  - name: StintApiFailing
    interval: 1m
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x400'}
      - {series: 'stint_http_requests_total{job="stint-shortener",instance="s1:9464",route="/api/v1/ids",method="POST",status="200"}', values: '0+40x60'}
      - {series: 'stint_http_requests_total{job="stint-shortener",instance="s1:9464",route="/api/v1/ids",method="POST",status="503"}', values: '0x10 0+40x10 400x40'}
      - {series: 'stint_http_requests_total{job="stint-shortener",instance="s1:9464",route="/api/v1/keys",method="GET",status="200"}', values: '0+4x60'}
      - {series: 'stint_http_requests_total{job="stint-shortener",instance="s1:9464",route="/api/v1/keys",method="GET",status="500"}', values: '0x15 3x45'}
      - {series: 'stint_http_requests_total{job="stint-shortener",instance="s1:9464",route="/health",method="GET",status="503"}', values: '0+40x60'}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="StintApiFailing",severity="ticket"}', value: 1}
          - {labels: '{alertname="StintIdsFailing",severity="page"}', value: 1}
      - {expr: *firing, eval_time: 40m, exp_samples: []}

  # From 10 to 20 min, every INCR fails. Refused commands don't count, and neither do three failures in ten minutes.
  - name: StintRedisPortFailing
    interval: 1m
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x60'}
      - {series: 'stint_resp_commands_total{job="stint-shortener",instance="s1:9464",outcome="ok"}', values: '0+10x10 100x9 100+10x40'}
      - {series: 'stint_resp_commands_total{job="stint-shortener",instance="s1:9464",outcome="refused"}', values: '0+10x60'}
      - {series: 'stint_resp_commands_total{job="stint-shortener",instance="s1:9464",outcome="failed"}', values: '0x5 3x4 13+10x9 103x40'}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="StintRedisPortFailing",severity="ticket"}', value: 1}
      - {expr: *firing, eval_time: 40m, exp_samples: []}
