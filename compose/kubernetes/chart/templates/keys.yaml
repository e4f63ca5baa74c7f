# Nodes read this file again when it changes, so a new or revoked key needs no restart.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "stint.metadata" (list . "-keys" "node") | nindent 2 }}
data:
  keys.jsonl: |
    # From the chart's value `keys`.
    {{- range .Values.keys }}
    {{ toJson . }}
    {{- end }}
