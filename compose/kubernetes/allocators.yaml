# Three allocators, which give blocks of IDs to the nodes. To found the group, follow "First start" in manifests.md.

# The member number of each pod. A number belongs to one volume: if a pod loses its volume, give it a number that was
# never used.
apiVersion: v1
kind: ConfigMap
metadata:
  name: allocator-numbers
data:
  allocator-1: "1"
  allocator-2: "2"
  allocator-3: "3"
---
# Gives each pod a host name that never changes, such as allocator-1.allocator.
apiVersion: v1
kind: Service
metadata:
  name: allocator
spec:
  clusterIP: None
  # Allocators must find each other before they are ready.
  publishNotReadyAddresses: true
  selector:
    app: allocator
  ports:
    - name: cluster
      port: 7101
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: allocator
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app: allocator
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: allocator
spec:
  serviceName: allocator
  replicas: 3
  ordinals:
    start: 1
  # No allocator is ready without a majority, so they can't start one after the other. Updates still replace one at a
  # time.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      app: allocator
  template:
    metadata:
      labels:
        app: allocator
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 40
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app: allocator
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app: allocator
      containers:
        - name: allocator
          image: stint:0.1
          args:
            - allocator
            - --peers=1=allocator-1.allocator:7101,2=allocator-2.allocator:7101,3=allocator-3.allocator:7101
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: STINT_CLUSTER__NODE_ID_FILE
              value: /etc/stint/$(POD_NAME)
            - name: STINT_CLUSTER__LISTEN
              value: 0.0.0.0:7101
            - name: STINT_CLUSTER__DATA_DIR
              value: /var/lib/stint
            # Optional. With it, empty allocators refuse `stint cluster init`.
            - name: STINT_CLUSTER__ID
              valueFrom:
                configMapKeyRef:
                  name: stint-group
                  key: STINT_CLUSTER__ID
                  optional: true
            - name: STINT_CLUSTER_SECRET
              valueFrom:
                secretKeyRef:
                  name: stint
                  key: STINT_CLUSTER_SECRET
          ports:
            - name: cluster
              containerPort: 7101
            - name: admin
              containerPort: 9464
          startupProbe:
            httpGet:
              path: /livez
              port: admin
            periodSeconds: 2
            timeoutSeconds: 3
            failureThreshold: 60
          livenessProbe:
            httpGet:
              path: /livez
              port: admin
            periodSeconds: 10
            timeoutSeconds: 3
          # The next allocator is replaced once this one has been ready for ten seconds, so that it has caught up. Some
          # versions of Kubernetes ignore minReadySeconds here.
          readinessProbe:
            httpGet:
              path: /readyz
              port: admin
            periodSeconds: 2
            timeoutSeconds: 3
            successThreshold: 5
          # There is no limit for the CPU, because a throttled allocator sends its heartbeats too late.
          resources:
            requests:
              cpu: 250m
              memory: 256Mi
            limits:
              memory: 256Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /var/lib/stint
            - name: numbers
              mountPath: /etc/stint
      volumes:
        - name: numbers
          configMap:
            name: allocator-numbers
  volumeClaimTemplates:
    - metadata:
        name: data
        labels:
          # An allocator must never start with old data, so Velero doesn't back it up.
          velero.io/exclude-from-backup: "true"
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 2Gi
