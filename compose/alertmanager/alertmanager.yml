# Sends alerts to receivers. The receivers below are empty, so you only see alerts on Alertmanager's own page. To get
# notifications, configure the receivers. The rules for grouping and repeating don't need changes.

route:
  receiver: ticket
  # One message for each kind of alert, however many nodes have it.
  group_by: [alertname, severity]
  # Long enough for the same alerts from other nodes.
  group_wait: 30s
  group_interval: 5m
  repeat_interval: 12h
  routes:
    - matchers: ['severity="page"']
      receiver: page
      # Urgent, so this waits less for other alerts, and repeats the message more often.
      group_wait: 10s
      repeat_interval: 1h
    - matchers: ['severity="info"']
      receiver: info
      repeat_interval: 3d

# Each receiver can have several of these configurations. Keep secrets in files: most keys also exist as `…_file`.
#
#   webhook_configs:
#     - url: http://pager.example.com/hook
#   email_configs:
#     - to: on-call@example.com
#       from: stint@example.com
#       smarthost: mail.example.com:587
#       auth_username: stint
#       auth_password_file: /run/secrets/smtp_password
receivers:
  - name: page
  - name: ticket
  - name: info

# Suppresses alerts that another alert explains.
inhibit_rules:
  # If no shortener answers, it doesn't matter that some are down or missing.
  - source_matchers: ['alertname="StintNoShortener"']
    target_matchers: ['alertname=~"StintNodeDown|StintShortenersFewer"']
  # Members that are down or behind are the reason why the group has no leader.
  - source_matchers: ['alertname="StintNoLeader"']
    target_matchers: ['alertname=~"StintNodeDown|StintQuorumAtRisk|StintMemberBehind|StintElectionsFrequent|StintAllocatorSlow"']
  # Without a leader, IDs fail.
  - source_matchers: ['alertname="StintNoLeader"']
    target_matchers: ['alertname=~"StintNoIds|StintIdsFailing"']
  # A member that is cut off is also not ready.
  - source_matchers: ['alertname="StintMemberCutOff"']
    target_matchers: ['alertname="StintNodeNotReady"']
    equal: [instance]
  # If a member is down, one alert about it is enough.
  - source_matchers: ['alertname="StintQuorumAtRisk"']
    target_matchers: ['alertname=~"StintMemberBehind|StintElectionsFrequent"']
  - source_matchers: ['alertname="StintQuorumAtRisk"']
    target_matchers: ['alertname="StintNodeDown"', 'job="stint-allocator"']
  # If a node is down, its other alerts are a consequence. Those that page somebody are never suppressed.
  - source_matchers: ['alertname="StintNodeDown"']
    target_matchers: ['alertname!="StintNodeDown"', 'severity!="page"']
    equal: [instance]
  # Without a primary, creates fail, and nodes can't read the latest changes.
  - source_matchers: ['alertname="StintNoPrimary"']
    target_matchers: ['alertname=~"StintChangesBehind|StintReplicaLag|StintReplicaOut|StintCreatesFailing|StintCreatesSlow"']
  # The primary answers, so this alert names the real cause.
  - source_matchers: ['alertname="StintWritesBlocked"']
    target_matchers: ['alertname=~"StintNoPrimary|StintCreatesFailing|StintCreatesSlow|StintIdHeadroomLow|StintIdStalls"']
  # These alerts exist as a page and as a ticket about the same problem.
  - source_matchers: ['severity="page"', 'alertname=~"Stint(RedirectsFailing|CreatesFailing|(Cluster|Port)?CertificateEnds)"']
    target_matchers: ['severity="ticket"', 'alertname=~"Stint(RedirectsFailing|CreatesFailing|(Cluster|Port)?CertificateEnds)"']
    equal: [alertname, instance, port]
  # If Redis is down, nodes can't use it.
  - source_matchers: ['alertname="StintRedisDown"']
    target_matchers: ['alertname="StintRedisNotTrusted"']
