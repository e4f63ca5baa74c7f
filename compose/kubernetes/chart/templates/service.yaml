apiVersion: v1
kind: Service
metadata:
  {{- include "stint.metadata" (list . "" "node") | nindent 2 }}
  {{- with .Values.service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "stint.labels" (list . (ternary "node" "allocator" (not .Values.allocators.serveIds))) | nindent 4 }}
  ports:
    {{- if not (.Values.https).only }}
    - {name: http, port: 80, targetPort: http}
    {{- end }}
    {{- if (.Values.https).tlsSecret }}
    - {name: https, port: 443, targetPort: https}
    {{- end }}
    {{- if .Values.redisPort.enabled }}
    - {name: redis, port: 6379, targetPort: redis}
    {{- end }}
{{- if .Values.ingress.enabled }}
{{- $ingress := .Values.ingress }}
{{- $host := $ingress.host | default (urlParse .Values.publicUrl).hostname }}
{{- $hosts := prepend ($ingress.moreHosts | default list) (dict "host" $host) }}
{{- $tls := list }}
{{- range $hosts }}
  {{- $name := .host }}
  {{- with .tlsSecret | default $ingress.tlsSecret }}
    {{- $tls = append $tls (dict "hosts" (list $name) "secretName" .) }}
  {{- end }}
{{- end }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  {{- include "stint.metadata" (list . "" "node") | nindent 2 }}
  {{- with $ingress.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  {{- with $ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with $tls }}
  tls: {{ toJson . }}
  {{- end }}
  rules:
    {{- range $hosts }}
    - host: {{ quote .host }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: {{ $.Release.Name | quote }}
                port:
                  name: http
    {{- end }}
{{- end }}
