# Ratios that both the alerts and the dashboards use: the share of requests that fail or are slow, in different time
# windows. dashboards/README.md lists the objectives. Without requests, a ratio is NaN, so no alert fires and graphs
# have no line.
#
# Failures are taken from stint_redirects_total and stint_links_created_total, because their series exist from a node's
# start. A series of stint_http_requests_total begins with its first response, which rate() would not count.

groups:
  # Requests that got a 5xx, or whose caller gave up. The alerts use these. The two metrics have different labels, so `or`
  # keeps both, and works without the second on nodes before 0.1.9.
  - name: stint-unserved
    interval: 15s
    rules:
      - record: stint:redirects_unserved:ratio_rate5m
        expr: >-
          sum(rate(stint_redirects_total{outcome="failed"}[5m]) or rate(stint_requests_abandoned_total{use="redirects"}[5m]))
          / sum(rate(stint_redirects_total[5m]) or rate(stint_requests_abandoned_total{use="redirects"}[5m]))
      - record: stint:redirects_unserved:ratio_rate30m
        expr: >-
          sum(rate(stint_redirects_total{outcome="failed"}[30m]) or rate(stint_requests_abandoned_total{use="redirects"}[30m]))
          / sum(rate(stint_redirects_total[30m]) or rate(stint_requests_abandoned_total{use="redirects"}[30m]))
      - record: stint:redirects_unserved:ratio_rate1h
        expr: >-
          sum(rate(stint_redirects_total{outcome="failed"}[1h]) or rate(stint_requests_abandoned_total{use="redirects"}[1h]))
          / sum(rate(stint_redirects_total[1h]) or rate(stint_requests_abandoned_total{use="redirects"}[1h]))
      - record: stint:redirects_unserved:increase1h
        expr: >-
          sum(increase(stint_redirects_total{outcome="failed"}[1h]) or increase(stint_requests_abandoned_total{use="redirects"}[1h]))
      - record: stint:creates_unserved:ratio_rate5m
        expr: >-
          sum(rate(stint_links_created_total{outcome="failed"}[5m]) or rate(stint_requests_abandoned_total{use="new-links"}[5m]))
          / sum(rate(stint_links_created_total[5m]) or rate(stint_requests_abandoned_total{use="new-links"}[5m]))
      - record: stint:creates_unserved:ratio_rate30m
        expr: >-
          sum(rate(stint_links_created_total{outcome="failed"}[30m]) or rate(stint_requests_abandoned_total{use="new-links"}[30m]))
          / sum(rate(stint_links_created_total[30m]) or rate(stint_requests_abandoned_total{use="new-links"}[30m]))
      - record: stint:creates_unserved:ratio_rate1h
        expr: >-
          sum(rate(stint_links_created_total{outcome="failed"}[1h]) or rate(stint_requests_abandoned_total{use="new-links"}[1h]))
          / sum(rate(stint_links_created_total[1h]) or rate(stint_requests_abandoned_total{use="new-links"}[1h]))
      - record: stint:creates_unserved:increase1h
        expr: >-
          sum(increase(stint_links_created_total{outcome="failed"}[1h]) or increase(stint_requests_abandoned_total{use="new-links"}[1h]))

  # Long windows change slowly and are expensive to compute, so their interval is longer.
  - name: stint-unserved-long
    interval: 1m
    rules:
      - record: stint:redirects_unserved:ratio_rate2h
        expr: >-
          sum(rate(stint_redirects_total{outcome="failed"}[2h]) or rate(stint_requests_abandoned_total{use="redirects"}[2h]))
          / sum(rate(stint_redirects_total[2h]) or rate(stint_requests_abandoned_total{use="redirects"}[2h]))
      - record: stint:redirects_unserved:ratio_rate6h
        expr: >-
          sum(rate(stint_redirects_total{outcome="failed"}[6h]) or rate(stint_requests_abandoned_total{use="redirects"}[6h]))
          / sum(rate(stint_redirects_total[6h]) or rate(stint_requests_abandoned_total{use="redirects"}[6h]))
      - record: stint:redirects_unserved:ratio_rate1d
        expr: >-
          sum(rate(stint_redirects_total{outcome="failed"}[1d]) or rate(stint_requests_abandoned_total{use="redirects"}[1d]))
          / sum(rate(stint_redirects_total[1d]) or rate(stint_requests_abandoned_total{use="redirects"}[1d]))
      - record: stint:redirects_unserved:ratio_rate3d
        expr: >-
          sum(rate(stint_redirects_total{outcome="failed"}[3d]) or rate(stint_requests_abandoned_total{use="redirects"}[3d]))
          / sum(rate(stint_redirects_total[3d]) or rate(stint_requests_abandoned_total{use="redirects"}[3d]))
      - record: stint:creates_unserved:ratio_rate2h
        expr: >-
          sum(rate(stint_links_created_total{outcome="failed"}[2h]) or rate(stint_requests_abandoned_total{use="new-links"}[2h]))
          / sum(rate(stint_links_created_total[2h]) or rate(stint_requests_abandoned_total{use="new-links"}[2h]))
      - record: stint:creates_unserved:ratio_rate6h
        expr: >-
          sum(rate(stint_links_created_total{outcome="failed"}[6h]) or rate(stint_requests_abandoned_total{use="new-links"}[6h]))
          / sum(rate(stint_links_created_total[6h]) or rate(stint_requests_abandoned_total{use="new-links"}[6h]))
      - record: stint:creates_unserved:ratio_rate1d
        expr: >-
          sum(rate(stint_links_created_total{outcome="failed"}[1d]) or rate(stint_requests_abandoned_total{use="new-links"}[1d]))
          / sum(rate(stint_links_created_total[1d]) or rate(stint_requests_abandoned_total{use="new-links"}[1d]))
      - record: stint:creates_unserved:ratio_rate3d
        expr: >-
          sum(rate(stint_links_created_total{outcome="failed"}[3d]) or rate(stint_requests_abandoned_total{use="new-links"}[3d]))
          / sum(rate(stint_links_created_total[3d]) or rate(stint_requests_abandoned_total{use="new-links"}[3d]))

  # The next four groups count only 5xx, for your own dashboards and alerts.
  # Requests for links that got a 5xx. Missing, expired and deleted links don't count as failures.
  - name: stint-redirects-failed
    interval: 15s
    rules:
      - record: stint:redirects_failed:ratio_rate5m
        expr: >-
          sum(rate(stint_redirects_total{outcome="failed"}[5m]))
          / sum(rate(stint_redirects_total[5m]))
      - record: stint:redirects_failed:ratio_rate30m
        expr: >-
          sum(rate(stint_redirects_total{outcome="failed"}[30m]))
          / sum(rate(stint_redirects_total[30m]))
      - record: stint:redirects_failed:ratio_rate1h
        expr: >-
          sum(rate(stint_redirects_total{outcome="failed"}[1h]))
          / sum(rate(stint_redirects_total[1h]))
      - record: stint:redirects_failed:increase1h
        expr: sum(increase(stint_redirects_total{outcome="failed"}[1h]))

  # Long windows change slowly and are expensive to compute, so their interval is longer.
  - name: stint-redirects-failed-long
    interval: 1m
    rules:
      - record: stint:redirects_failed:ratio_rate2h
        expr: >-
          sum(rate(stint_redirects_total{outcome="failed"}[2h]))
          / sum(rate(stint_redirects_total[2h]))
      - record: stint:redirects_failed:ratio_rate6h
        expr: >-
          sum(rate(stint_redirects_total{outcome="failed"}[6h]))
          / sum(rate(stint_redirects_total[6h]))
      - record: stint:redirects_failed:ratio_rate1d
        expr: >-
          sum(rate(stint_redirects_total{outcome="failed"}[1d]))
          / sum(rate(stint_redirects_total[1d]))
      - record: stint:redirects_failed:ratio_rate3d
        expr: >-
          sum(rate(stint_redirects_total{outcome="failed"}[3d]))
          / sum(rate(stint_redirects_total[3d]))

  # Requests to create links that got a 5xx. Each line of a bulk request counts. Rejected requests (4xx) aren't
  # failures.
  - name: stint-creates-failed
    interval: 15s
    rules:
      - record: stint:creates_failed:ratio_rate5m
        expr: >-
          sum(rate(stint_links_created_total{outcome="failed"}[5m]))
          / sum(rate(stint_links_created_total[5m]))
      - record: stint:creates_failed:ratio_rate30m
        expr: >-
          sum(rate(stint_links_created_total{outcome="failed"}[30m]))
          / sum(rate(stint_links_created_total[30m]))
      - record: stint:creates_failed:ratio_rate1h
        expr: >-
          sum(rate(stint_links_created_total{outcome="failed"}[1h]))
          / sum(rate(stint_links_created_total[1h]))
      - record: stint:creates_failed:increase1h
        expr: sum(increase(stint_links_created_total{outcome="failed"}[1h]))

  # Long windows change slowly and are expensive to compute, so their interval is longer.
  - name: stint-creates-failed-long
    interval: 1m
    rules:
      - record: stint:creates_failed:ratio_rate2h
        expr: >-
          sum(rate(stint_links_created_total{outcome="failed"}[2h]))
          / sum(rate(stint_links_created_total[2h]))
      - record: stint:creates_failed:ratio_rate6h
        expr: >-
          sum(rate(stint_links_created_total{outcome="failed"}[6h]))
          / sum(rate(stint_links_created_total[6h]))
      - record: stint:creates_failed:ratio_rate1d
        expr: >-
          sum(rate(stint_links_created_total{outcome="failed"}[1d]))
          / sum(rate(stint_links_created_total[1d]))
      - record: stint:creates_failed:ratio_rate3d
        expr: >-
          sum(rate(stint_links_created_total{outcome="failed"}[3d]))
          / sum(rate(stint_links_created_total[3d]))

  # Responses from /api/v1/links that took longer than 250 ms. This includes lists of links, which have the same route.
  - name: stint-creates-slow
    interval: 15s
    rules:
      - record: stint:creates_slow:ratio_rate5m
        expr: >-
          1 - sum(rate(stint_http_request_duration_seconds_bucket{route="/api/v1/links",le="0.25"}[5m]))
          / sum(rate(stint_http_request_duration_seconds_count{route="/api/v1/links"}[5m]))
      - record: stint:creates_slow:ratio_rate1h
        expr: >-
          1 - sum(rate(stint_http_request_duration_seconds_bucket{route="/api/v1/links",le="0.25"}[1h]))
          / sum(rate(stint_http_request_duration_seconds_count{route="/api/v1/links"}[1h]))
