# Rate limits: visitors are refused.

rule_files: [../recording.yml, ../alerts.yml]
evaluation_interval: 30s

tests:
  # Many requests are refused for eight minutes. Then 4 % are refused for an hour, then 25 % for half an hour.
  - name: StintVisitorsRefused
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x600'}
      - {series: 'stint_http_requests_total{job="stint-shortener",instance="s1:9464",route="/{code}",method="GET",status="302"}', values: '0+150x600'}
      - {series: 'stint_http_requests_total{job="stint-shortener",instance="s1:9464",route="/{code}",method="GET",status="429"}', values: '0x20 0+50x32 1600x48 1600+6x240 3046+50x120 9046x140'}
      - {series: 'stint_http_requests_total{job="stint-shortener",instance="s1:9464",route="/api/v1/links",method="POST",status="429"}', values: '0+900x600'}
    promql_expr_test:
      - expr: &firing count by (alertname, severity) (ALERTS{alertstate="firing"})
        eval_time: 12m30s
        exp_samples: []
      - {expr: *firing, eval_time: 16m, exp_samples: []}
      - {expr: *firing, eval_time: 84m, exp_samples: []}
      - expr: *firing
        eval_time: 110m
        exp_samples:
          - {labels: '{alertname="StintVisitorsRefused",severity="ticket"}', value: 1}
      - {expr: *firing, eval_time: 140m, exp_samples: []}

  - name: StintVisitorsRefused counts what nginx refuses
    interval: 15s
    input_series:
      - {series: 'up{job="stint-shortener",instance="s1:9464"}', values: '1x80'}
      - {series: 'stint_http_requests_total{job="stint-shortener",instance="s1:9464",route="/{code}",method="GET",status="302"}', values: '0+150x80'}
      - {series: 'stint_proxy_refusals_total{job="nginx",instance="nginx:9113",use="redirects"}', values: '0+90x80'}
    promql_expr_test:
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="StintVisitorsRefused",severity="ticket"}', value: 1}
