# The values for shorteners, which .ci/kubernetes installs and .ci/chart validates.
publicUrl: https://sho.rt
trustedProxies: [10.244.0.0/16]
database:
  cloudNativePG: db
ingress:
  enabled: true
  tlsSecret: sho-rt
monitoring:
  serviceMonitor: {enabled: true, labels: {release: prometheus}}
  rules: {enabled: true, labels: {release: prometheus}}
  dashboards: {enabled: true}
