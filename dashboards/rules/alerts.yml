# The alerts. Their `severity` says what to do. page: users are affected, or will be within minutes, so wake somebody.
# ticket: fix it during working hours. info: no action needed.
# Each alert links to its section in docs/runbook.md, or at the address in the external label `runbooks`. Each one has
# tests in tests/ for when it must fire and when it must not. `dashboards/check` runs them.
#
# Gauges are read with last_over_time(…[45s]), and `for` is longer than that window. A plain query returns samples that
# are up to five minutes old. If Prometheus and its targets were stopped together, these include samples of containers
# that no longer exist. The allocators' own gauges (stint_raft_…) don't need this: members keep their names, so new
# samples replace the old ones.

groups:
  # --- What users see ---------------------------------------------------------------------------------------------------
  # Burn rates: at a rate of 1, the error budget for 30 days lasts 30 days. Each alert checks two windows: the long one
  # shows that the problem is serious, and the short one that it still exists. A rate of 14.4 uses up 2 % of the budget
  # in an hour, 6 uses up 5 % in six hours, and 3 uses up 10 % in a day.
  - name: stint-slo
    rules:
      # Budget: 0.05 % of redirects. At least ten must have failed, so that two failures on a quiet night don't wake
      # anybody.
      - alert: StintRedirectsFailing
        expr: >-
          (
            (stint:redirects_unserved:ratio_rate1h > 14.4 * 0.0005 and stint:redirects_unserved:ratio_rate5m > 14.4 * 0.0005)
            or
            (stint:redirects_unserved:ratio_rate6h > 6 * 0.0005 and stint:redirects_unserved:ratio_rate30m > 6 * 0.0005)
          )
          and stint:redirects_unserved:increase1h > 10
        labels: {severity: page}
        annotations:
          summary: "{{ $value | humanizePercentage }} of redirects fail"
          description: >-
            Visitors get 503 instead of a redirect, or give up waiting. At this rate, the error budget for a month lasts
            five days at most. `stint doctor` names the cause.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintredirectsfailing'

      - alert: StintRedirectsFailing
        expr: >-
          (stint:redirects_unserved:ratio_rate1d > 3 * 0.0005 and stint:redirects_unserved:ratio_rate2h > 3 * 0.0005)
          or
          (stint:redirects_unserved:ratio_rate3d > 0.0005 and stint:redirects_unserved:ratio_rate6h > 0.0005)
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanizePercentage }} of redirects have been failing for hours"
          description: >-
            Some visitors get 503 instead of a redirect, or give up waiting. If this continues, more redirects fail in a
            month than allowed (0.05 %).
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintredirectsfailing'

      # Budget: 0.1 % of creates.
      - alert: StintCreatesFailing
        expr: >-
          (
            (stint:creates_unserved:ratio_rate1h > 14.4 * 0.001 and stint:creates_unserved:ratio_rate5m > 14.4 * 0.001)
            or
            (stint:creates_unserved:ratio_rate6h > 6 * 0.001 and stint:creates_unserved:ratio_rate30m > 6 * 0.001)
          )
          and stint:creates_unserved:increase1h > 10
        labels: {severity: page}
        annotations:
          summary: "{{ $value | humanizePercentage }} of creates fail"
          description: >-
            Requests to create links get 503, or their callers give up waiting. At this rate, the error budget for a month
            lasts five days at most. `stint doctor` names the cause.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintcreatesfailing'

      - alert: StintCreatesFailing
        expr: >-
          (stint:creates_unserved:ratio_rate1d > 3 * 0.001 and stint:creates_unserved:ratio_rate2h > 3 * 0.001)
          or
          (stint:creates_unserved:ratio_rate3d > 0.001 and stint:creates_unserved:ratio_rate6h > 0.001)
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanizePercentage }} of creates have been failing for hours"
          description: >-
            Some requests to create links get 503, or their callers give up waiting. If this continues, more of them fail
            in a month than allowed (0.1 %).
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintcreatesfailing'

      # Budget: 1 % of the responses may take longer than 250 ms. At 6 times that, the budget for a month lasts five
      # days.
      - alert: StintCreatesSlow
        expr: stint:creates_slow:ratio_rate1h > 6 * 0.01 and stint:creates_slow:ratio_rate5m > 6 * 0.01
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanizePercentage }} of creates take longer than 250 ms"
          description: >-
            Creating links is slow, but nothing fails yet. The usual cause is a slow disk of the primary, or a slow
            synchronous replica.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintcreatesslow'

      # All other routes: IDs, lists, edits. Single failures are ignored.
      - alert: StintApiFailing
        expr: >-
          sum by (route) (rate(stint_http_requests_total{route!~"/\\{code\\}|/api/v1/links|/health",status=~"5.."}[10m]))
          / sum by (route) (rate(stint_http_requests_total[10m])) > 0.01
          and
          sum by (route) (increase(stint_http_requests_total{status=~"5.."}[10m])) > 5
          or label_replace(
            sum(rate(stint_requests_abandoned_total{use="ids",port="http"}[10m]))
            / sum(rate(stint_http_requests_total{route=~"/api/v1/(ids|namespaces/.name./next)"}[10m])
              or rate(stint_requests_abandoned_total{use="ids",port="http"}[10m])) > 0.01
            and sum(increase(stint_requests_abandoned_total{use="ids",port="http"}[10m])) > 5,
            "route", "/api/v1/ids", "", "")
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests to {{ $labels.route }} fail"
          description: >-
            Requests to this route get a server error (5xx). For /api/v1/ids, this can also mean that callers give up
            waiting for IDs. Redirects and the creation of links have their own alerts.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintapifailing'

      # The same for the port for the Redis protocol. There, an abandoned command is also among the answered ones.
      - alert: StintRedisPortFailing
        expr: >-
          sum(rate(stint_resp_commands_total{outcome="failed"}[10m]) or rate(stint_requests_abandoned_total{use="ids",port="resp"}[10m]))
          / sum(rate(stint_resp_commands_total[10m])) > 0.01
          and
          sum(increase(stint_resp_commands_total{outcome="failed"}[10m])
            or increase(stint_requests_abandoned_total{use="ids",port="resp"}[10m])) > 5
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the commands on the Redis port fail"
          description: >-
            Services that get their IDs with INCR get errors instead, or give up waiting. `stint doctor` names the cause.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintredisportfailing'

      # The errors of an election leave the window before `for` has passed. A quota or a pause is no server error.
      # Strangers are subtracted: while the database is down, any key that somebody has made up gets 503.
      - alert: StintIdsFailing
        expr: >-
          label_replace(
            sum(rate(stint_http_requests_total{route=~"/api/v1/(ids|namespaces/.name./next)",status=~"5.."}[2m])
              or rate(stint_requests_abandoned_total{use="ids",port="http"}[2m])
              or -rate(stint_id_stranger_failures_total{port="http"}[2m]))
            / sum(rate(stint_http_requests_total{route=~"/api/v1/(ids|namespaces/.name./next)"}[2m])
              or rate(stint_requests_abandoned_total{use="ids",port="http"}[2m])) > 0.05
            and sum(increase(stint_http_requests_total{route=~"/api/v1/(ids|namespaces/.name./next)",status=~"5.."}[10m])
              or increase(stint_requests_abandoned_total{use="ids",port="http"}[10m])
              or -increase(stint_id_stranger_failures_total{port="http"}[10m])) > 5,
            "port", "http", "", "")
          or label_replace(
            sum(rate(stint_resp_commands_total{outcome="failed"}[2m]) or rate(stint_requests_abandoned_total{use="ids",port="resp"}[2m])
              or -rate(stint_id_stranger_failures_total{port="resp"}[2m]))
            / sum(rate(stint_resp_commands_total[2m])) > 0.05
            and sum(increase(stint_resp_commands_total{outcome="failed"}[10m])
              or increase(stint_requests_abandoned_total{use="ids",port="resp"}[10m])
              or -increase(stint_id_stranger_failures_total{port="resp"}[10m])) > 5,
            "port", "resp", "", "")
        for: 3m
        labels: {severity: page}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests for IDs fail ({{ $labels.port }})"
          description: >-
            For minutes, services have been getting server errors instead of IDs, or have given up waiting. `stint doctor`
            names the cause.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintidsfailing'

      # This needs no requests. A node that still has reserved IDs reports 0.5, and one without allocators nothing.
      - alert: StintNoIds
        expr: max(last_over_time(stint_works{use="ids"}[45s])) == 0
        for: 2m
        labels: {severity: page}
        annotations:
          summary: No node can issue IDs
          description: >-
            The nodes run, but get no IDs from the allocators, and have none in reserve.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintnoids'

  # --- Nodes ------------------------------------------------------------------------------------------------------------
  - name: stint-nodes
    rules:
      # The job has all nodes that answer clients: shorteners, ID nodes, and allocators with `--serve-ids`.
      # Prometheus forgets the targets of removed containers, so having no targets counts as 0.
      - alert: StintNoShortener
        expr: (sum(up{job="stint-shortener"} and last_over_time(up[45s])) or vector(0)) == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: No node responds
          description: >-
            Prometheus can't reach the admin port of any node that answers clients. Users get errors for every request,
            unless only Prometheus is cut off.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintnoshortener'

      # A restart takes seconds. Users don't notice if one node is down, so this is a ticket.
      - alert: StintNodeDown
        expr: last_over_time(up{job=~"stint-.+|postgres|redis"}[45s]) == 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.job }} {{ $labels.instance }} does not respond"
          description: >-
            Prometheus can't scrape this node. The other nodes continue. If it is an exporter (postgres, redis), only
            the metrics of its server are missing.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintnodedown'

      # A node that is back within seconds escapes StintNodeDown. A rolling upgrade and its rollback restart it only twice.
      # A new container often gets the address of a removed one, which is no restart.
      - alert: StintNodeRestarting
        expr: >-
          (
            changes(process_start_time_seconds{job=~"stint-.+"}[15m]) - changes(stint_host_fingerprint[15m])
            or changes(process_start_time_seconds{job=~"stint-.+"}[15m])
          ) >= 3
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.job }} {{ $labels.instance }} has restarted {{ $value }} times in 15 minutes"
          description: >-
            The node probably crashes, or is killed for lack of memory. Each time, its open requests fail, and its
            reserved IDs are skipped.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintnoderestarting'

      # While a node starts, stops or looks for a new primary, it isn't ready for some seconds.
      - alert: StintNodeNotReady
        expr: last_over_time(stint_ready[45s]) == 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.job }} {{ $labels.instance }} is not ready"
          description: >-
            The node is running, but its /readyz returns 503. The response says what is missing. Proxies that check
            /readyz send no requests to this node.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintnodenotready'

      # certbot and nginx renew their certificates 30 days before they expire. So with 14 days left, renewal doesn't
      # work.
      - alert: StintCertificateEnds
        expr: last_over_time(stint_proxy_certificate_expiry_timestamp_seconds[45s]) - time() < 14 * 86400
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "The proxy's certificate expires in {{ $value | humanizeDuration }}"
          description: >-
            After that, all clients refuse to connect. The certificate should have been renewed already.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintcertificateends'

      - alert: StintCertificateEnds
        expr: last_over_time(stint_proxy_certificate_expiry_timestamp_seconds[45s]) - time() < 2 * 86400
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "The proxy's certificate expires in {{ $value | humanizeDuration }} (negative: it has expired)"
          description: >-
            After that, all clients refuse to connect. The certificate should have been renewed already.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintcertificateends'

      # Tools renew a certificate when a third of its lifetime is left, so short-lived ones have lower thresholds.
      - alert: StintPortCertificateEnds
        expr: >-
          last_over_time(stint_tls_certificate_expiry_timestamp_seconds{port!="cluster"}[45s]) - time()
          < clamp_max(last_over_time(stint_tls_certificate_lifetime_seconds[45s]) / 4, 14 * 86400)
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "The certificate in {{ $labels.port }}.cert of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: >-
            After that, clients refuse new connections to this port. The certificate should have been renewed already.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintportcertificateends'

      - alert: StintPortCertificateEnds
        expr: >-
          last_over_time(stint_tls_certificate_expiry_timestamp_seconds{port!="cluster"}[45s]) - time()
          < clamp_max(last_over_time(stint_tls_certificate_lifetime_seconds[45s]) / 8, 2 * 86400)
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "The certificate in {{ $labels.port }}.cert of {{ $labels.instance }} expires in {{ $value | humanizeDuration }} (negative: it has expired)"
          description: >-
            After that, clients refuse new connections to this port. The certificate should have been renewed already.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintportcertificateends'

      # Only with `cluster.tls`. Nodes before 0.1.2 report no lifetime, and keep the fixed thresholds.
      - alert: StintClusterCertificateEnds
        expr: >-
          last_over_time(stint_cluster_certificate_expiry_timestamp_seconds[45s]) - time() < 14 * 86400
          unless ignoring (port)
          last_over_time(stint_tls_certificate_expiry_timestamp_seconds{port="cluster"}[45s]) - time()
          >= last_over_time(stint_tls_certificate_lifetime_seconds[45s]) / 4
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "The cluster certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: >-
            After that, allocators and other nodes refuse this node. If all certificates expire together, nodes get no
            new IDs.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintclustercertificateends'

      - alert: StintClusterCertificateEnds
        expr: >-
          last_over_time(stint_cluster_certificate_expiry_timestamp_seconds[45s]) - time() < 2 * 86400
          unless ignoring (port)
          last_over_time(stint_tls_certificate_expiry_timestamp_seconds{port="cluster"}[45s]) - time()
          >= last_over_time(stint_tls_certificate_lifetime_seconds[45s]) / 8
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "The cluster certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }} (negative: it has expired)"
          description: >-
            After that, allocators and other nodes refuse this node. If all certificates expire together, nodes get no
            new IDs.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintclustercertificateends'

      # Tools that replace the certificate and then the key cause a refusal for a moment.
      - alert: StintCertificateRefused
        expr: last_over_time(stint_tls_certificate_refused[45s]) == 1
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} refuses the new certificate for its port {{ $labels.port }}"
          description: >-
            The previous certificate is still in use. The next start takes the refused files, and may fail or cut off
            the clients.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintcertificaterefused'

      # In the Compose fleet, all requests come through nginx. If you have another proxy, monitor it in the same way.
      - alert: StintProxyDown
        expr: last_over_time(up{job="nginx"}[45s]) == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: nginx does not respond
          description: >-
            Prometheus can't reach nginx. Nobody can use the nodes without it, even if they work, unless only
            Prometheus is cut off.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintproxydown'

      # StintNodeDown doesn't notice a crashed container, because the DNS no longer has its address. If you scale down
      # on purpose, this alert ends after an hour. During a rolling restart, there is briefly one more node than
      # usual, so only a number that lasted for five minutes counts.
      - alert: StintShortenersFewer
        expr: >-
          sum(last_over_time(up{job="stint-shortener"}[45s]))
          < max_over_time(min_over_time(sum(last_over_time(up{job="stint-shortener"}[45s]))[5m:1m])[1h:1m])
        for: 5m
        labels: {severity: info}
        annotations:
          summary: "Only {{ $value }} nodes are running, fewer than during the last hour"
          description: >-
            If you did not scale down, a node has stopped and was not restarted.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintshortenersfewer'

      # Some tasks try again only after an hour. A single outage of the primary is over before this fires.
      - alert: StintTaskFailing
        expr: sum by (task) (increase(stint_task_failures_total[65m])) > 0
        for: 3h
        labels: {severity: ticket}
        annotations:
          summary: "The background task {{ $labels.task }} has been failing for hours"
          description: Old data isn't deleted, or searches get slow. The log of a node has the reason.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stinttaskfailing'

      # One pause can be a migration of a virtual machine. The counter also changes when a restart resets it.
      - alert: StintProcessStalls
        expr: changes(stint_process_stalled_seconds_total[30m]) - resets(stint_process_stalled_seconds_total[30m]) >= 3
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.job }} {{ $labels.instance }} stood still {{ $value }} times in half an hour"
          description: >-
            Each time, it lost more than a second, which the metrics of requests don't show. The usual causes
            are a CPU limit, swapping, and pauses of its virtual machine.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintprocessstalls'

      # An alert whose rule fails never fires.
      - alert: StintRulesFailing
        expr: sum by (rule_group) (increase(prometheus_rule_evaluation_failures_total[15m])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Prometheus can't evaluate {{ $labels.rule_group }}"
          description: Alerts of this group may be missing.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintrulesfailing'

  # --- IDs --------------------------------------------------------------------------------------------------------------
  - name: stint-ids
    rules:
      # Normally, a node's reserved IDs last between half and one and a half times ids.headroom, which is 10 min. 150 s
      # are half of this minimum, so the node has received no block for minutes. Small blocks last for less, which is fine
      # while new ones arrive. If a node has several sources, the best one counts.
      - alert: StintIdHeadroomLow
        expr: >-
          max by (job, instance, namespace) (last_over_time(stint_id_headroom_seconds{namespace="links"}[45s])) < 150
          unless min by (job, instance, namespace) (max_over_time(stint_id_refill_failing[45s])) == 0
        for: 90s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} has link keys for only {{ $value | humanizeDuration }}"
          description: >-
            The node receives no new IDs and is using up its reserved ones. After that, requests to create links get
            503. Redirects work.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintidheadroomlow'

      # Other namespaces may have reached their quota, which is not urgent.
      - alert: StintIdHeadroomLow
        expr: >-
          max by (job, instance, namespace) (last_over_time(stint_id_headroom_seconds{namespace!="links"}[45s])) < 150
          unless min by (job, instance, namespace) (max_over_time(stint_id_refill_failing[45s])) == 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has IDs of {{ $labels.namespace }} for only {{ $value | humanizeDuration }}"
          description: >-
            The node receives no new IDs of this namespace. Either its quota or all its IDs are used up, or the
            allocators are unreachable. Once the reserved IDs are used up, requests for more get 409 or 503.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintidheadroomlow'

      # Some waiting is normal: the first request of a namespace waits, and nodes with several sources try one that is
      # down every few seconds. If more than one request a second waits, users notice.
      - alert: StintIdStalls
        expr: sum by (job, instance) (rate(stint_id_stalls_total[5m])) > 1
        labels: {severity: ticket}
        annotations:
          summary: '{{ $value | printf "%.1f" }} requests a second wait for IDs at {{ $labels.instance }}'
          description: >-
            The node has no IDs left. Requests that need one wait for a new block for up to 2 s, then get 503. Blocks
            arrive too slowly, or are too small for bursts of requests.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintidstalls'

      # increase() doesn't see the first switch, because the series begins with it. The second half of the query does.
      - alert: StintIdSourceSwitched
        expr: >-
          sum by (job, instance, from, to) (increase(stint_id_source_switches_total[15m])) > 0
          or
          sum by (job, instance, from, to) (stint_id_source_switches_total unless stint_id_source_switches_total offset 15m)
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} now gets link keys from {{ $labels.to }} instead of {{ $labels.from }}"
          description: >-
            A source of IDs failed, and the node uses the next one in its list. Or an earlier source has recovered.
            Users notice nothing.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintidsourceswitched'

      - alert: StintIdSourceRepaired
        expr: sum by (source) (increase(stint_id_source_repairs_total[15m])) > 0
        labels: {severity: info}
        annotations:
          summary: "The {{ $labels.source }} source was behind the database's count of IDs, and was corrected"
          description: >-
            Redis was behind the mark in the database and now continues from there. No link key was issued twice. This
            is expected after a restart, restore or promotion of the database. Otherwise Redis lost data.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintidsourcerepaired'

      # At a steady rate, the last fifth lasts a quarter of the time that has passed so far. Once all codes are used up,
      # the alert ends.
      - alert: StintLaneNearlyUsed
        expr: max by (lane) (last_over_time(stint_id_lane_used_ratio[45s])) > 0.8 < 1
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the 7-character codes of lane {{ $labels.lane }} are used"
          description: Nothing will fail. Once all are used up, new codes have 8 characters.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintlanenearlyused'

      # A new lease lasts for 52 s and is renewed when 22 s are left. With less than 15 s, several renewals have failed.
      # This alert can't wait for a minute, so its window is shorter than usual.
      - alert: StintSnowflakeLeaseLow
        expr: last_over_time(stint_snowflake_lease_remaining_seconds[25s]) < 15
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} is about to lose its Snowflake worker ID, or has none"
          description: >-
            The node can't renew the lease of its worker ID. Without it, requests for Snowflake IDs get 503. If
            ids.source is snowflake, this includes requests to create links.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintsnowflakeleaselow'

      # The reasons `window` and `order` mean that the node's clock jumped. The node then issues no IDs until it is
      # right.
      - alert: StintSnowflakeDiscarded
        expr: sum by (job, instance, reason) (increase(stint_snowflake_discarded_total{reason!~"window|order"}[10m])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} discarded invalid Snowflake IDs ({{ $labels.reason }})"
          description: >-
            None of them was issued, so no ID is repeated. But a wrong clock can't be the reason, so this is a bug in
            Stint.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintsnowflakediscarded'

      # Released worker IDs count until their lease would have ended: for a node, that is a minute.
      - alert: StintWorkerIdsLow
        expr: >-
          max by (pool) (last_over_time(stint_id_pool_blocked_workers[45s]) / last_over_time(stint_id_pool_workers[45s]))
          > 0.85
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the worker IDs in the pool {{ $labels.pool }} are blocked"
          description: Once all are blocked, new nodes and services that use this pool can't create Snowflake IDs.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintworkeridslow'

      # The page "IDs" warns at the same share.
      - alert: StintNamespaceNearlyUsed
        expr: max by (namespace) (last_over_time(stint_id_namespace_used_ratio[45s])) >= 0.8
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the namespace {{ $labels.namespace }} is used"
          description: Once its range or its quota is used up, requests for its IDs get 409.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintnamespacenearlyused'

      # Two minutes are enough to correct a typo.
      - alert: StintKeysFileBroken
        expr: max(last_over_time(stint_keys_file_broken[45s])) > 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: Nodes can't use the file of API keys
          description: The previous keys stay valid, even those that you removed. New nodes don't start.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintkeysfilebroken'

      # Six refusals a minute are enough. The threshold is lower, because a window can end just before a refusal.
      # A single burst has left the window before the alert fires. Keys that never worked aren't in this metric.
      - alert: StintEndedKeyInUse
        expr: sum(rate(stint_ended_key_refusals_total[5m])) * 60 > 5
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $value | printf "%.0f" }} requests a minute are refused because their API key has ended'
          description: >-
            A service still uses a key that is revoked, expired or removed. Its calls fail once its reserved IDs are
            used up. The nodes' logs name the key, in the line "a service was refused".
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintendedkeyinuse'

  # --- Allocators -------------------------------------------------------------------------------------------------------
  - name: stint-allocator
    rules:
      # An election takes half a second. So a minute without a leader is an outage. If all members are down, there are
      # no samples of stint_raft_has_leader. Then the evidence is the job of the allocators, or what the other nodes say,
      # or a target that is down and was a member.
      - alert: StintNoLeader
        expr: >-
          (
            max(stint_raft_has_leader)
            or 0 * max(last_over_time(up{job="stint-allocator"}[45s]))
            or max(last_over_time(stint_component_ok{component="allocator"}[45s]))
            or 0 * max(last_over_time(up[45s]) == 0 and last_over_time(stint_raft_has_leader[1d]))
          ) == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: The allocators have no leader that can commit
          description: >-
            Ordered, compact and periodic namespaces get 503. Other IDs and new links work while reserved IDs last, which
            can be less than a minute. Redirects work.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintnoleader'

      # If one more member fails, there is no majority. Users notice nothing yet, so this is a ticket.
      - alert: StintQuorumAtRisk
        expr: >-
          count(stint_raft_has_leader == 1) < floor(max(stint_raft_voters) / 2) + 2
          and max(stint_raft_voters) >= 3
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Only {{ $value }} allocators are working: the group can't survive another failure"
          description: >-
            An allocator is down, cut off, or was never added to the group. Nodes still receive new IDs. If one more
            allocator fails, they don't.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintquorumatrisk'

      # The member runs and is scraped, so StintNodeDown doesn't fire. If only its own calls fail, it still hears the
      # leader, and reports the component `member`, or without `--serve-ids` the component `allocator`.
      - alert: StintMemberCutOff
        expr: >-
          max by (job, instance) (
            stint_raft_has_leader == 0
            or last_over_time(stint_component_ok{component=~"member|allocator"}[45s]) == 0
            and on (job, instance) stint_raft_has_leader
          )
          and on () (max(stint_raft_has_leader) == 1 and max(stint_raft_voters) > 1)
        for: 3m
        labels: {severity: ticket}
        annotations:
          summary: "Allocator {{ $labels.instance }} is cut off from its leader"
          description: >-
            The other allocators have a leader, but this one doesn't hear it, or can't call it. It issues no ordered IDs,
            and can't replace a member that fails.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintmembercutoff'

      # Sending a snapshot takes less than five minutes. `stint cluster status` reports a member as behind from 100
      # entries on.
      - alert: StintMemberBehind
        expr: max by (member) (stint_raft_replication_lag_entries > 1000)
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Allocator {{ $labels.member }} is {{ $value }} entries behind"
          description: >-
            This allocator is down, cut off, or has a slow disk. Until it has caught up, it can't replace another one
            that fails.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintmemberbehind'

      # Each restart of a leader causes an election, so a rolling restart can cause three. (increase() returns slightly
      # more than 3 for these.)
      - alert: StintElectionsFrequent
        expr: max(increase(stint_raft_elections_total[10m])) > 3.5
        labels: {severity: ticket}
        annotations:
          summary: 'The allocators held {{ $value | printf "%.0f" }} elections in 10 minutes'
          description: >-
            Leaders are replaced too often. The usual cause is an unreliable network between the allocators, or that
            their disks or CPUs are overloaded. During an election, nodes get no new IDs for half a second. Users notice
            nothing.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintelectionsfrequent'

      # Each grant waits for a write of the log. There are few writes, so a single slow one can raise the
      # percentile. At least three must be slow.
      - alert: StintAllocatorSlow
        expr: >-
          histogram_quantile(0.99, sum by (job, instance, le) (rate(stint_raft_fsync_duration_seconds_bucket[10m]))) > 0.14
          and
          sum by (job, instance) (increase(stint_raft_fsync_duration_seconds_count[10m]))
          - sum by (job, instance) (increase(stint_raft_fsync_duration_seconds_bucket{le="0.1"}[10m])) > 3
        labels: {severity: ticket}
        annotations:
          summary: "Writing the log takes {{ $value | humanizeDuration }} at {{ $labels.instance }} (p99)"
          description: >-
            The allocator's disk is too slow. If this allocator is the leader, nodes get new IDs slowly. If it is a
            follower, it may fall behind.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintallocatorslow'

      # Normally, there are far fewer entries between snapshots. Without snapshots, the log grows until the disk is
      # full.
      - alert: StintSnapshotBehind
        expr: max by (job, instance) (stint_raft_last_log_index - stint_raft_snapshot_index) > 250000
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has written {{ $value }} log entries since its last snapshot"
          description: >-
            The allocator takes no snapshots, so its log grows and a restart takes longer. Once its disk is full, it
            stops.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintsnapshotbehind'

      # The doctor warns from the same size on. The forecast needs six hours of samples.
      - alert: StintAllocatorDiskFilling
        expr: >-
          stint_raft_disk_free_bytes < 200e6
          or stint_raft_disk_free_bytes
            and predict_linear(stint_raft_disk_free_bytes[6h], 86400) < 0 and stint_raft_disk_free_bytes offset 6h
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "The disk of {{ $labels.instance }} is filling up: {{ $value | humanize }}B are free"
          description: >-
            The disk is nearly full, or will be within a day. The allocator then stops, and so does a database on the
            same disk.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintallocatordiskfilling'

      - alert: StintStampsRefused
        expr: sum by (job, instance) (increase(stint_raft_stamps_refused_total[15m])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "The clock of {{ $labels.instance }} jumped ahead"
          description: >-
            The leader's clock was more than 5 s ahead, and the leader didn't use this time. Nodes may have to wait
            before they can use a new Snowflake worker ID. Correct the clock.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintstampsrefused'

      - alert: StintClockWrong
        expr: abs(stint_raft_clock_offset_seconds) > 5
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "The clock of {{ $labels.instance }} differs from the majority's by {{ $value | humanizeDuration }}"
          description: >-
            The allocators follow the clocks of their majority. If another one goes wrong, Snowflake IDs may stop.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintclockwrong'

      - alert: StintTimeAhead
        expr: max(stint_raft_time_ahead_seconds) > 5
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "The allocators' time is {{ $value | humanizeDuration }} ahead of their clocks"
          description: >-
            New worker leases begin in the future, so they give no Snowflake IDs. Other IDs work.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stinttimeahead'

      - alert: StintNamespacePaused
        expr: max(last_over_time(stint_id_namespaces_paused[45s])) > 0
        labels: {severity: page}
        annotations:
          summary: "Namespaces that are paused after a restore: {{ $value }}"
          description: >-
            Requests for their IDs get 409, until an operator resumes them above all IDs that were issued.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintnamespacepaused'

      # One daily export was missed.
      - alert: StintExportOld
        expr: time() - (max(last_over_time(stint_raft_exported_timestamp_seconds[45s])) > 0) > 36 * 3600
        labels: {severity: ticket}
        annotations:
          summary: "The allocators were last exported {{ $value | humanizeDuration }} ago"
          description: >-
            After a loss of data, a restore would lack the namespaces and settings of that time.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintexportold'

      # A group doesn't know its age, so Prometheus must have seen it two days ago. The backups of `stint dev` include
      # its allocator.
      - alert: StintNeverExported
        expr: >-
          max(max_over_time(stint_raft_exported_timestamp_seconds[2d])) == 0
          and max(last_over_time(stint_raft_exported_timestamp_seconds[1d] offset 2d))
          and max(stint_raft_exported_timestamp_seconds unless stint_raft_is_embedded)
        labels: {severity: ticket}
        annotations:
          summary: The allocators have run for two days, and were never exported
          description: >-
            If most of their disks are lost, all namespaces and their settings must be rebuilt by hand, and scrambled
            ones can't be continued.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintneverexported'

      # The allocators report a rollback for a day, also after its repair. It pages for the first half hour in which
      # Prometheus sees it, which is one notification, and is a ticket afterwards.
      - alert: StintRollbackNoticed
        expr: >-
          max(last_over_time(stint_raft_rollback_noticed_timestamp_seconds[45s])) > 0
          and max(last_over_time(stint_raft_rollback_noticed_timestamp_seconds[45s]))
            == max(max_over_time(stint_raft_rollback_noticed_timestamp_seconds[1d] offset 30m))
        labels: {severity: ticket}
        annotations:
          summary: "The allocators were rolled back, and recovered at {{ $value | humanizeTimestamp }}"
          description: >-
            If you have restarted the services and looked for duplicates, nothing is left to do. This ends a day after
            the rollback.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintrollbacknoticed'

      - alert: StintRollbackNoticed
        expr: >-
          max(last_over_time(stint_raft_rollback_noticed_timestamp_seconds[45s])) > 0
          unless max(last_over_time(stint_raft_rollback_noticed_timestamp_seconds[45s]))
            == max(max_over_time(stint_raft_rollback_noticed_timestamp_seconds[1d] offset 30m))
        labels: {severity: page}
        annotations:
          summary: "The allocators were rolled back, and recovered at {{ $value | humanizeTimestamp }}"
          description: >-
            IDs may have been repeated. `stint doctor` names the period to check, and the paused namespaces.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintrollbacknoticed'

      # Looks back a day, because the counter starts again at 0 when the member restarts. The alert has no label
      # `instance`, so that it isn't suppressed when the member is stopped (StintNodeDown).
      - alert: StintAuditViolation
        expr: max(max_over_time(stint_id_audit_violations_total[1d])) > 0
        labels: {severity: page}
        annotations:
          summary: "The audit found {{ $value }} contradictions: IDs may have been granted twice"
          description: >-
            An allocator's log contradicts an earlier entry. Either an allocator ran with an old copy of its data, or
            Stint has a bug. Read the runbook before you restart or change anything.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintauditviolation'

  # --- Database, cache --------------------------------------------------------------------------------------------------
  - name: stint-data
    rules:
      # Nodes find a promoted replica within a second, so no successful failover takes a minute. If the primary
      # answers all nodes, and only the allocators can't confirm it, StintWritesBlocked fires instead.
      - alert: StintNoPrimary
        expr: >-
          max(last_over_time(stint_db_primary_timeline[45s])) == 0
          unless min(last_over_time(stint_db_writes_blocked{cause="primary-unconfirmed"}[45s])) == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: No node can write to a Postgres primary
          description: >-
            Requests to create or edit links get 503, and so do visits of links with max_visits and of links that no
            cache or replica has. Other redirects work. Before you promote a replica, let `stint doctor` check that the
            primary is the cause.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintnoprimary'

      # This needs no failed requests, so it also fires on a quiet night.
      - alert: StintWritesBlocked
        expr: >-
          min by (cause) (
            last_over_time(stint_db_writes_blocked{cause!~"no-primary|primary-too-slow|primary-replaced"}[45s])
          ) == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The database answers, but no node can write to it: {{ $labels.cause }}"
          description: >-
            Requests to create or edit links get 503, and so do visits of links with max_visits. A failover won't help.
            `stint doctor` names the next step.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintwritesblocked'

      # Proxies don't repeat these requests at another node, so some creates fail.
      - alert: StintNodeWithoutPrimary
        expr: last_over_time(stint_db_primary_timeline[45s]) == 0 and on () max(last_over_time(stint_db_primary_timeline[45s])) > 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has no primary, but other nodes do"
          description: >-
            This node answers creates with 503, and can't read the latest changes of links. It can't reach the primary,
            or the servers that store the newest timeline (the allocators or Redis).
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintnodewithoutprimary'

      # The server with the lower timeline was replaced, so everything that nodes write to it is lost.
      - alert: StintPrimariesDiffer
        expr: >-
          max(last_over_time(stint_db_primary_timeline[45s]) > 0) > min(last_over_time(stint_db_primary_timeline[45s]) > 0)
        for: 1m
        labels: {severity: page}
        annotations:
          summary: Nodes write to primaries of different timelines
          description: >-
            A node still writes to a primary that was replaced, because it can't reach the new one. The links that are
            created there will be lost. Stop the old primary now.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintprimariesdiffer'

      - alert: StintPrimaryChanged
        expr: max(increase(stint_db_primary_changes_total[15m])) > 0
        labels: {severity: info}
        annotations:
          summary: The database has a new primary
          description: >-
            Nodes now write to a replica that was promoted. With asynchronous replication, the last changes before the
            promotion may be lost.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintprimarychanged'

      # Other setups may choose asynchronous replication. So this needs a target with the label `replication`, which
      # the Compose fleet has.
      - alert: StintReplicationAsynchronous
        expr: >-
          max(last_over_time(stint_db_synchronous[45s])) == 0
          and count(last_over_time(up{replication="synchronous"}[45s]))
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: The primary confirms changes without a replica
          description: If the primary is lost now, so are the latest links, although their creation was confirmed.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintreplicationasynchronous'

      # Nodes stop reading from a replica that is 30 s behind, so 10 s leave time to act. The lag of a replica that
      # isn't read is outdated, so it doesn't count.
      - alert: StintReplicaLag
        expr: >-
          max by (replica, server) (
            last_over_time(stint_db_replica_lag_seconds[45s])
            and on (job, instance, replica) last_over_time(stint_db_replica_in_rotation[45s]) == 1
          ) > 10
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "Replica {{ or $labels.server $labels.replica }} is {{ $value | humanizeDuration }} behind"
          description: >-
            Users notice nothing, because nodes read missing links from the primary. From 30 s on, they stop reading
            from this replica.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintreplicalag'

      # Restarts and base backups take some minutes.
      - alert: StintReplicaOut
        expr: max by (replica, server) (last_over_time(stint_db_replica_in_rotation[45s])) == 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "No node reads from replica {{ or $labels.server $labels.replica }}"
          description: >-
            The replica is down, too far behind, or follows an old primary. The other replicas or the primary handle its
            requests. Without any synchronous replica, new links stop.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintreplicaout'

      # Nodes read the changes every half second, which takes milliseconds. So after 5 s, ten attempts have failed.
      - alert: StintChangesBehind
        expr: last_over_time(stint_changes_lag_seconds[45s]) > 5
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has not read the latest changes for {{ $value | humanizeDuration }}"
          description: >-
            The node can't read the change record from the primary. It may still redirect edited or deleted links to
            their old target.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintchangesbehind'

      # The metric is also 0 if no Redis is configured. So the alert only fires if a node has used Redis within three
      # days. After a restart, a node needs only seconds to check the cached values.
      - alert: StintRedisNotTrusted
        expr: last_over_time(stint_cache_trusted[45s]) == 0 and on () max(max_over_time(stint_cache_trusted[3d])) == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} doesn't use Redis"
          description: >-
            Redis is down or rejects the node, or the node can't check the cached values against recent changes. Users
            notice nothing, but the database has more work.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintredisnottrusted'

      - alert: StintRedisDown
        expr: last_over_time(redis_up[45s]) == 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: Redis does not respond to its exporter
          description: >-
            Nodes use their memory and the database instead. If ids.source is redis, requests to create links get 503
            once the reserved IDs are used up.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintredisdown'

      # With 90 % in use, a few more nodes or a failover can use up the rest. Then the server refuses connections.
      - alert: StintDatabaseConnectionsLow
        expr: >-
          sum by (job, instance) (last_over_time(pg_stat_activity_count[45s]))
          / max by (job, instance) (last_over_time(pg_settings_max_connections[45s])) > 0.9
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the database connections are in use, according to {{ $labels.instance }}"
          description: >-
            Nothing fails yet. Each node uses up to database.pool_size connections and one more. After a failover, all
            nodes connect to the new primary.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintdatabaseconnectionslow'

  # --- Clicks -----------------------------------------------------------------------------------------------------------
  - name: stint-clicks
    rules:
      # Nodes never drop clicks during normal operation.
      - alert: StintClicksShed
        expr: sum by (job, instance) (increase(stint_clicks_total{outcome="shed"}[10m])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} dropped {{ $value | humanize }} clicks"
          description: >-
            Redirects worked, but these clicks will never be counted. Either clicks of too many links were waiting in
            memory, or the node had to stop while Redis and the database were both down.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintclicksshed'

      # A tenth of the 10,000 entries that the stream can have. Four busy nodes add this many in 25 s.
      - alert: StintClicksBacklog
        expr: max(last_over_time(stint_click_stream_entries[45s])) > 1000
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value }} chunks of clicks are waiting in Redis"
          description: >-
            Clicks arrive in Redis faster than nodes can write them to the database, so statistics are late. Nothing is
            lost. From 10,000 chunks on, nodes write new clicks directly to the database.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintclicksbacklog'

      # Under load, up to 30 s are normal.
      - alert: StintStatisticsLate
        expr: max by (stage) (last_over_time(stint_click_delay_seconds[45s])) > 60
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Clicks have been waiting in the {{ $labels.stage }} for {{ $value | humanizeDuration }}"
          description: >-
            Redirects work, but the statistics lack these clicks until they are counted. Either the primary is down or
            too slow, or it refuses some of them.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintstatisticslate'

      - alert: StintClicksMovedAside
        expr: sum by (outcome) (increase(stint_click_chunks_total{outcome=~"damaged|stale"}[1h])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Some chunks of clicks could not be counted ({{ $labels.outcome }})"
          description: >-
            Entries of the click stream were unreadable or older than 6 days. The last 100 are in stint:clicks:aside.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintclicksmovedaside'

  # --- Limits -----------------------------------------------------------------------------------------------------------
  - name: stint-limits
    rules:
      # Lost clicks have their own alerts. A single burst has left the window before the alert fires.
      - alert: StintWorkDropped
        expr: sum by (job, instance, what) (increase(stint_dropped_total{what!~"clicks|click-chunks"}[2m])) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} keeps dropping work ({{ $labels.what }})"
          description: >-
            A limit that all callers share is reached, or a server fails. `stint doctor --server` says what to do.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintworkdropped'

      # These responses only exist if a rate limit is set. Normal visitors hardly ever exceed it.
      - alert: StintVisitorsRefused
        expr: >-
          sum(rate(stint_http_requests_total{route="/{code}",status="429"}[3m]) or rate(stint_proxy_refusals_total{use="redirects"}[3m]))
            / sum(rate(stint_http_requests_total{route="/{code}"}[3m]) or rate(stint_proxy_refusals_total{use="redirects"}[3m])) > 0.05
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests for links exceed a rate limit"
          description: >-
            These requests get 429, from a node or from nginx. Either somebody is guessing codes, or many clients have the same address, for
            example because their proxy isn't in http.trusted_proxies.
          runbook_url: '{{ or $externalLabels.runbooks "docs/runbook.md" }}#stintvisitorsrefused'
