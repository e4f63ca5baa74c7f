# The configuration of Prometheus in the Compose fleet. The dashboards and alerts depend on the job names and on the
# interval. If you change the interval, also change it in compose/grafana/provisioning/datasources/prometheus.yml.

global:
  # A rate needs four samples, so problems become visible within a minute.
  scrape_interval: 10s
  scrape_timeout: 5s
  evaluation_interval: 15s
  # The links in alerts lead to docs/runbook.md. If your team reads the runbook elsewhere, set its address here, so that
  # people can click the links:
  # external_labels:
  #   runbooks: https://wiki.example.com/stint/runbook

rule_files:
  - /etc/prometheus/rules/*.yml

alerting:
  alertmanagers:
    - static_configs:
        - targets: ["alertmanager:9093"]

scrape_configs:
  # Docker's DNS returns one address for each running container, so this also works after scaling.
  - job_name: stint-shortener
    dns_sd_configs:
      - names: [shortener]
        type: A
        port: 9464
        refresh_interval: 5s

  # Listed one by one, so that an allocator that is down is still a target. Otherwise no alert would notice it.
  - job_name: stint-allocator
    static_configs:
      - targets: ["allocator-1:9464", "allocator-2:9464", "allocator-3:9464"]

  # One exporter for each server.
  - job_name: postgres
    static_configs:
      - targets:
          - postgres-exporter-primary:9187
          - postgres-exporter-replica-1:9187
          - postgres-exporter-replica-2:9187

  - job_name: redis
    static_configs:
      - targets: ["redis-exporter:9121"]

  # When its certificate expires, and how many requests exceed its limits.
  - job_name: nginx
    static_configs:
      - targets: ["nginx:9113"]

  - job_name: prometheus
    static_configs:
      - targets: ["localhost:9090"]
        # With this label on any target, asynchronous replication causes a ticket (StintReplicationAsynchronous).
        labels: { replication: synchronous }
