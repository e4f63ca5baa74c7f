{{- $allocators := .Values.allocators }}
{{- $name := print .Release.Name "-allocator" }}
{{- $labels := include "stint.labels" (list . "allocator") }}
{{- $serves := include "stint.allocatorsServe" . }}
{{- $https := and $serves (.Values.https).tlsSecret }}
{{- $tls := and $serves .Values.redisPort.enabled .Values.redisPort.tlsSecret }}
{{- $metadata := include "stint.metadata" (list . "-allocator" "allocator") -}}
# The member number of each pod. They are not in the pods' template, so that a new number restarts no other allocator.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- $metadata | nindent 2 }}
data:
  {{- $peers := list }}
  {{- range $position, $number := $allocators.members }}
  {{ $name }}-{{ add1 $position }}: "{{ int64 $number }}"
  {{- $peers = append $peers (printf "%d=%s" (int64 $number) (include "stint.allocatorAddress" (list $ $position))) }}
  {{- end }}
  peers: {{ join "," $peers | quote }}
---
# Gives each pod a host name that never changes.
apiVersion: v1
kind: Service
metadata:
  {{- $metadata | nindent 2 }}
    {{- /* The alerts expect the first name of processes that answer clients. */}}
    stint/job: {{ if $serves }}stint-shortener{{ else }}stint-allocator{{ end }}
spec:
  clusterIP: None
  # Allocators must find each other before they are ready.
  publishNotReadyAddresses: true
  selector:
    {{- $labels | nindent 4 }}
  ports:
    - {name: cluster, port: 7101}
    - {name: admin, port: 9464}
---
{{ include "stint.disruptionBudget" (list . "-allocator" "allocator") }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- $metadata | nindent 2 }}
spec:
  serviceName: {{ $name }}
  replicas: {{ len $allocators.members }}
  ordinals:
    start: 1
  # No allocator is ready without a majority, so they can't start one after the other. Updates still replace one at a
  # time.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- $labels | nindent 6 }}
  template:
    metadata:
      labels:
        {{- $labels | nindent 8 }}
      {{- with $allocators.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- include "stint.pod" (list . $allocators) | nindent 6 }}
      {{- if $allocators.separateMachines }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  {{- $labels | nindent 18 }}
      {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- $labels | nindent 14 }}
      containers:
        - name: allocator
          {{- include "stint.container" (list . $allocators) | nindent 10 }}
          # They found a group only while no group is recorded: see record.yaml.
          args: [allocator, --bootstrap-once{{ if $serves }}, --serve-ids{{ end }}]
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            {{- include "stint.group" (list . true) | nindent 12 }}
            {{- $settings := dict
              "STINT_CLUSTER__NODE_ID_FILE" "/etc/stint/members/$(POD_NAME)"
              "STINT_CLUSTER__PEERS_FILE" "/etc/stint/members/peers"
              "STINT_CLUSTER__LISTEN" "0.0.0.0:7101"
              "STINT_CLUSTER__DATA_DIR" "/var/lib/stint" }}
            {{- if $serves }}
            {{- include "stint.fromSecret" (list . "STINT_ADMIN_KEY" true) | nindent 12 }}
            {{- $settings = merge $settings (include "stint.nodeSettings" . | fromJson) (dict "STINT_HTTP__LISTEN" "0.0.0.0:8080") }}
            {{- end }}
            {{- include "stint.settings" (mergeOverwrite $settings ($allocators.settings | default dict)) | trim | nindent 12 }}
          ports:
            - {name: cluster, containerPort: 7101}
            - {name: admin, containerPort: 9464}
            {{- if $serves }}
            - {name: http, containerPort: 8080}
            {{- if $https }}
            - {name: https, containerPort: 8443}
            {{- end }}
            {{- if .Values.redisPort.enabled }}
            - {name: redis, containerPort: 6379}
            {{- end }}
            {{- end }}
          # The next allocator is replaced once this one has been ready for ten seconds, so that it has caught up.
          {{- include "stint.probes" 5 | nindent 10 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/stint}
            - {name: members, mountPath: /etc/stint/members}
            {{- if $serves }}
            - {name: keys, mountPath: /etc/stint/keys}
            {{- end }}
            {{- if $https }}
            - {name: https, mountPath: /etc/stint/https}
            {{- end }}
            {{- if $tls }}
            - {name: redis, mountPath: /etc/stint/redis}
            {{- end }}
            {{- range $allocators.volumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - name: members
          configMap:
            name: {{ $name }}
        {{- if $serves }}
        - name: keys
          configMap:
            name: {{ .Release.Name }}-keys
        {{- end }}
        {{- if $https }}
        - name: https
          secret:
            secretName: {{ quote $https }}
        {{- end }}
        {{- if $tls }}
        - name: redis
          secret:
            secretName: {{ quote $tls }}
        {{- end }}
        {{- range $allocators.volumes }}
        - {{ toJson . }}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        labels:
          # An allocator must never start with old data, so Velero doesn't back it up.
          velero.io/exclude-from-backup: "true"
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $allocators.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ $allocators.storage.size }}
