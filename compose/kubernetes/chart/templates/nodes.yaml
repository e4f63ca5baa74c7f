{{- if not .Values.allocators.serveIds }}
{{- $nodes := .Values.nodes }}
{{- $records := not .Values.allocators.clusterId }}
{{- $labels := include "stint.labels" (list . "node") }}
{{- $files := include "stint.sharedFiles" . | fromJson }}
{{- $https := (.Values.https).tlsSecret }}
{{- $tls := and .Values.redisPort.enabled .Values.redisPort.tlsSecret }}

{{- $addresses := list }}
{{- range $position, $_ := .Values.allocators.members }}
  {{- $addresses = append $addresses (include "stint.allocatorAddress" (list $ $position)) }}
{{- end }}
{{- $settings := include "stint.nodeSettings" . | fromJson }}
{{- $_ := set $settings "STINT_CLUSTER__ALLOCATORS" (join "," $addresses) }}
{{- $settings = include "stint.settings" (mergeOverwrite $settings ($nodes.settings | default dict)) | trim -}}

{{ include "stint.disruptionBudget" (list . "" "node") }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "stint.metadata" (list . "" "node") | nindent 2 }}
spec:
  {{- if not (kindIs "invalid" $nodes.replicas) }}
  replicas: {{ $nodes.replicas }}
  {{- end }}
  selector:
    matchLabels:
      {{- $labels | nindent 6 }}
  template:
    metadata:
      labels:
        {{- $labels | nindent 8 }}
      {{- with $nodes.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- include "stint.pod" (list . $nodes) | nindent 6 }}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- $labels | nindent 14 }}
      {{- /* Always named: if the field is only removed, Kubernetes restores it from its old alias `serviceAccount`. */}}
      serviceAccountName: {{ ternary (print .Release.Name "-record") "default" $records }}
      {{- if $records }}
      initContainers:
        # Once the group is recorded, this ends at once, even if the allocators are down. Only it has the token.
        - name: record
          {{- include "stint.container" (list . $nodes) | nindent 10 }}
          args:
            - cluster
            - record
            - {{ .Release.Name }}-group
            - --kubernetes=https://kubernetes.default.svc:443
            - --account=/etc/stint/account
          env:
            {{- include "stint.group" (list . true) | nindent 12 }}
            {{- $settings | nindent 12 }}
            - name: SSL_CERT_FILE
              value: /etc/stint/account/ca.crt
          volumeMounts:
            - {name: account, mountPath: /etc/stint/account}
            {{- range $nodes.volumeMounts }}
            - {{ toJson . }}
            {{- end }}
      {{- end }}
      containers:
        - name: stint
          {{- include "stint.container" (list . $nodes) | nindent 10 }}
          args: [serve{{ if $nodes.repairIds }}, --repair-ids{{ end }}{{ if $nodes.adoptDatabase }}, --adopt-database{{ end }}]
          env:
            {{- include "stint.group" (list . false) | nindent 12 }}
            {{- include "stint.fromSecret" (list . "STINT_ADMIN_KEY" true) | nindent 12 }}
            {{- if eq .Values.mode "shortener" }}
            {{- include "stint.fromSecret" (list . "STINT_CODE_KEY" false) | nindent 12 }}
            {{- include "stint.database" (list . .Values.database.key) | nindent 12 }}
            {{- include "stint.fromSecret" (list . "DATABASE_REPLICA_URLS" true) | nindent 12 }}
            {{- include "stint.fromSecret" (list . "REDIS_URL" true) | nindent 12 }}
            {{- end }}
            {{- $settings | nindent 12 }}
          ports:
            - {name: http, containerPort: 8080}
            - {name: admin, containerPort: 9464}
            {{- if $https }}
            - {name: https, containerPort: 8443}
            {{- end }}
            {{- if .Values.redisPort.enabled }}
            - {name: redis, containerPort: 6379}
            {{- end }}
          {{- include "stint.probes" 1 | nindent 10 }}
          volumeMounts:
            - {name: keys, mountPath: /etc/stint/keys}
            {{- if $https }}
            - {name: https, mountPath: /etc/stint/https}
            {{- end }}
            {{- if $tls }}
            - {name: redis, mountPath: /etc/stint/redis}
            {{- end }}
            {{- range $files.mounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - name: keys
          configMap:
            name: {{ .Release.Name }}-keys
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
        {{- if $records }}
        - name: account
          projected:
            sources:
              - serviceAccountToken: {path: token, expirationSeconds: 600}
              - configMap:
                  name: kube-root-ca.crt
                  items: [{key: ca.crt, path: ca.crt}]
              - downwardAPI:
                  items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]
        {{- end }}
        {{- range $files.volumes }}
        - {{ toJson . }}
        {{- end }}
{{- end }}
