{{- /* files/ is a copy of dashboards/, which `make chart` renews. Flux would leave out symbolic links. */}}
{{- $monitoring := .Values.monitoring }}
{{- if $monitoring.serviceMonitor.enabled }}
{{- if not .Values.allocators.serveIds }}
---
# The admin port has no authentication, so it is not in the Service for clients, which may be public.
apiVersion: v1
kind: Service
metadata:
  {{- include "stint.metadata" (list . "-admin" "node") | nindent 2 }}
    # The alerts expect this name, also for ID-only nodes.
    stint/job: stint-shortener
spec:
  clusterIP: None
  selector:
    {{- include "stint.labels" (list . "node") | nindent 4 }}
  ports:
    - {name: admin, port: 9464}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "stint.metadata" (list . "" "monitoring") | nindent 2 }}
    {{- with $monitoring.serviceMonitor.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  jobLabel: stint/job
  selector:
    matchLabels:
      stint/release: {{ .Release.Name | quote }}
    matchExpressions:
      - {key: stint/job, operator: Exists}
  endpoints:
    - port: admin
      # Alerts use the last 45 s.
      interval: 10s
      # Otherwise the namespace of Kubernetes replaces Stint's label `namespace`, which alerts and dashboards use.
      honorLabels: true
{{- end }}
{{- if $monitoring.rules.enabled }}
{{- $groups := list }}
{{- range $path, $_ := .Files.Glob "files/rules/*.yml" }}
  {{- $groups = concat $groups ($.Files.Get $path | fromYaml).groups }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "stint.metadata" (list . "" "monitoring") | nindent 2 }}
    {{- with $monitoring.rules.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  groups:
    {{- toYaml $groups | nindent 4 }}
{{- end }}
{{- if $monitoring.dashboards.enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "stint.metadata" (list . "-dashboards" "monitoring") | nindent 2 }}
    {{- with $monitoring.dashboards.labels }}{{ toYaml . | nindent 4 }}{{ end }}
data:
  {{- /* Grafana's sidecar puts the files of all programs into one directory. */}}
  {{- range $path, $_ := .Files.Glob "files/*.json" }}
  stint-{{ base $path }}: {{ $.Files.Get $path | toJson }}
  {{- end }}
{{- end }}
