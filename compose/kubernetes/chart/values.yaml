# The values of Stint's chart. ../README.md shows how to use them.

image:
  # Required, such as ghcr.io/OWNER/REPO.
  repository: ""
  # Such as sha-COMMIT. To pin a digest, write TAG@sha256:….
  # Default: the chart's appVersion. The workflows push that tag only for a tagged release.
  tag: ""
  pullPolicy: IfNotPresent
  # The names of Secrets for the registry.
  pullSecrets: []

# shortener: links and IDs, with Postgres. ids-only: only IDs, without a database.
mode: shortener

# The name of a Secret that you create. Default: the name of the release. The chart generates no secrets, because GitOps
# tools would generate new ones at each sync. Its keys:
#   STINT_CLUSTER_SECRET               always
#   STINT_CLUSTER__PREVIOUS_SECRET     while you change that secret
#   STINT_ADMIN_KEY                    unless `keys` has an admin key
#   STINT_CODE_KEY                     for shorteners
#   DATABASE_URL                       for shorteners, unless `database` names another source
#   DATABASE_REPLICA_URLS, REDIS_URL   optional, for shorteners
secret: ""

# The beginning of all short URLs, such as https://sho.rt. Required for shorteners.
publicUrl: ""

# The networks of your ingress controller's pods, such as [10.244.0.0/16]. Nodes trust their X-Forwarded-For header.
trustedProxies: []

database:
  # The name of a CloudNativePG Cluster in this namespace. Nodes then use its Secrets NAME-app and NAME-ca.
  cloudNativePG: ""
  # Otherwise: the Secret and its key that contain the address, postgres://…. Default: the Secret above.
  secret: ""
  key: DATABASE_URL
  # Another key of that Secret, if the tables have another owner than the nodes' role. Only the migration reads it.
  ownerKey: ""

# API keys that work without a database. Each item is a line that `stint keys create --file` has written. It contains
# only a hash, so you can keep it in Git:
#   - {"name": "order-service", "sha256": "9f86d0…", "scopes": ["ids"], "namespaces": ["orders"]}
keys: []

ids:
  # Namespaces of which each node reserves IDs when it starts. ID-only nodes are ready only once these exist.
  warm: []

# HTTPS, as port 443 of the Service. Pods load a renewed certificate by themselves.
https:
  # The name of a Secret of the type kubernetes.io/tls. Without it, there is no such port.
  tlsSecret: ""
  # Closes port 80. The pods then accept plain HTTP only through `kubectl port-forward`.
  only: false

# The port on which INCR issues IDs, as port 6379 of the Service.
redisPort:
  enabled: false
  # The name of a Secret of the type kubernetes.io/tls. Without it, API keys cross the network as plain text.
  tlsSecret: ""

service:
  type: ClusterIP
  annotations: {}

ingress:
  enabled: false
  className: ""
  # Default: the host of publicUrl.
  host: ""
  # The name of a Secret with the certificate.
  tlsSecret: ""
  # Further short domains, such as [{host: go.example.com, tlsSecret: go}]. Without `tlsSecret`, the one above is used.
  moreHosts: []
  annotations: {}

# Each has `labels`, by which your Prometheus or Grafana selects it.
monitoring:
  # These two need the Prometheus Operator.
  serviceMonitor:
    enabled: false
    labels: {}
  rules:
    enabled: false
    labels: {}
  # A ConfigMap for the sidecar of Grafana's chart.
  dashboards:
    enabled: false
    labels:
      grafana_dashboard: "1"

nodes:
  # Set this to null if a HorizontalPodAutoscaler decides.
  replicas: 2
  # Starts the node with --repair-ids. Only for a restore without an export, with `replicas: 1`: it skips many IDs.
  repairIds: false
  # Starts the nodes with --adopt-database. Only for one rollout, after a major upgrade, move or restore of Postgres.
  adoptDatabase: false
  # Any other settings, as environment variables: STINT_IDS__MIN_BLOCK: 50000
  settings: {}
  resources:
    requests: {cpu: 500m, memory: 512Mi}
    limits: {memory: 512Mi}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  # For files that settings name, such as certificates and blocklists. The migration gets them too.
  volumes: []
  volumeMounts: []

allocators:
  # The member number of each pod: the first is that of NAME-allocator-1. A number belongs to one volume. If a pod loses
  # its volume, give it a number that was never used.
  members: [1, 2, 3]
  # The ID of the group, after it was founded. With this in Git, not even a new Kubernetes cluster founds another group.
  clusterId: ""
  # With `mode: ids-only`: the allocators answer clients themselves, and there are no nodes. They begin once clusterId is
  # set.
  serveIds: false
  # Default: image.tag. Set it to upgrade the allocators before the nodes.
  imageTag: ""
  # Whether two allocators never share a machine. Turn this off only to try Stint on a small cluster.
  separateMachines: true
  # Kubernetes doesn't allow changing these later. Fast local disks are best.
  storage:
    className: ""
    size: 2Gi
  # Any other settings, such as STINT_CLUSTER__ORDERED_WINDOW: 10000 for faster ordered IDs.
  settings: {}
  # There is no limit for the CPU, because a throttled allocator sends its heartbeats too late.
  resources:
    requests: {cpu: 250m, memory: 256Mi}
    limits: {memory: 256Mi}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  volumes: []
  volumeMounts: []
