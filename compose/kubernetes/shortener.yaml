# Settings for nodes with links, and the job that creates or updates the schema of their database.

apiVersion: v1
kind: ConfigMap
metadata:
  name: stint
data:
  # The beginning of all short URLs.
  STINT_HTTP__PUBLIC_URL: https://sho.rt
  # The networks of your ingress controller's pods. Nodes trust their X-Forwarded-For header.
  STINT_HTTP__TRUSTED_PROXIES: 10.0.0.0/8
  # Longer than your ingress controller keeps idle connections to the nodes (ingress-nginx: 60 s).
  STINT_HTTP__HEADER_TIMEOUT: 75s
  STINT_CLUSTER__ALLOCATORS: allocator-1.allocator:7101,allocator-2.allocator:7101,allocator-3.allocator:7101
---
apiVersion: batch/v1
kind: Job
metadata:
  name: migrate
spec:
  template:
    spec:
      automountServiceAccountToken: false
      restartPolicy: OnFailure
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: migrate
          image: stint:0.1
          args: [migrate]
          env:
            - name: DATABASE_URL
              valueFrom:
                secretKeyRef:
                  name: stint
                  key: DATABASE_URL
          resources:
            requests:
              cpu: 100m
              memory: 256Mi
            limits:
              memory: 256Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
