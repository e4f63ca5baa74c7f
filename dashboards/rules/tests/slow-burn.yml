# What users see over days: failures that use up an error budget slowly.

rule_files: [../recording.yml, ../alerts.yml]
# An alert may read the ratios of the evaluation before. Prometheus 3 no longer finds them after five minutes.
evaluation_interval: 4m

tests:
  # 0.2 % of the requests fail, which is four times the budget. This is no reason to wake anybody.
  - name: StintRedirectsFailing, slow
    interval: 1m
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x1800'}
      - {series: 'stint_redirects_total{job="stint-shortener",instance="s1:9464",tier="l1",outcome="found"}', values: '0+10000x1800'}
      - {series: 'stint_redirects_total{job="stint-shortener",instance="s1:9464",tier="",outcome="failed"}', values: '0+20x1800'}
    promql_expr_test:
      - expr: &firing count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: []
      - expr: *firing
        eval_time: 30h
        exp_samples:
          - {labels: '{alertname="StintRedirectsFailing",severity="ticket"}', value: 1}

  # The same, but the failures ended hours ago.
  - name: StintRedirectsFailing, not after the failures have ended
    interval: 1m
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x2400'}
      - {series: 'stint_redirects_total{job="stint-shortener",instance="s1:9464",tier="l1",outcome="found"}', values: '0+10000x2400'}
      - {series: 'stint_redirects_total{job="stint-shortener",instance="s1:9464",tier="",outcome="failed"}', values: '0+20x1200 24000x1200'}
    promql_expr_test:
      - expr: *firing
        eval_time: 19h
        exp_samples:
          - {labels: '{alertname="StintRedirectsFailing",severity="ticket"}', value: 1}
      - {expr: *firing, eval_time: 27h, exp_samples: []}

  # 0.4 % of the requests fail, which is four times the budget.
  - name: StintCreatesFailing, slow
    interval: 1m
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x1800'}
      - {series: 'stint_links_created_total{job="stint-shortener",instance="s1:9464",outcome="created"}', values: '0+10000x1800'}
      - {series: 'stint_links_created_total{job="stint-shortener",instance="s1:9464",outcome="failed"}', values: '0+40x1800'}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - expr: *firing
        eval_time: 30h
        exp_samples:
          - {labels: '{alertname="StintCreatesFailing",severity="ticket"}', value: 1}

  # 0.09 % of the requests fail.
  - name: StintCreatesFailing, not within the budget
    interval: 1m
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x1800'}
      - {series: 'stint_links_created_total{job="stint-shortener",instance="s1:9464",outcome="created"}', values: '0+10000x1800'}
      - {series: 'stint_links_created_total{job="stint-shortener",instance="s1:9464",outcome="failed"}', values: '0+9x1800'}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - {expr: *firing, eval_time: 30h, exp_samples: []}
