{{/* Environment variables. Each definition is a list of items for `env`. */}}

{{/* Takes a map of settings. Numbers go through JSON, because Helm would write a million as 1e+06. */}}
{{- define "stint.settings" -}}
{{- range $name, $value := . }}
- name: {{ $name }}
  value: {{ kindIs "string" $value | ternary $value (toJson $value) | quote }}
{{- end }}
{{- end }}

{{/* Takes the chart's context, a key of the Secret, and whether it may be missing. */}}
{{- define "stint.fromSecret" -}}
{{- $root := index . 0 -}}
- name: {{ index . 1 }}
  valueFrom:
    secretKeyRef:
      name: {{ $root.Values.secret | default $root.Release.Name | quote }}
      key: {{ index . 1 }}
      {{- if index . 2 }}
      optional: true
      {{- end }}
{{- end }}

{{/* The group's ID and secret. Takes the chart's context, and whether the container may start before the ID is recorded. */}}
{{- define "stint.group" -}}
{{- $root := index . 0 -}}
- name: STINT_CLUSTER__ID
  {{- with $root.Values.allocators.clusterId }}
  value: {{ quote . }}
  {{- else }}
  valueFrom:
    configMapKeyRef:
      name: {{ $root.Release.Name }}-group
      key: STINT_CLUSTER__ID
      {{- if index . 1 }}
      optional: true
      {{- end }}
  {{- end }}
{{ include "stint.fromSecret" (list $root "STINT_CLUSTER_SECRET" false) }}
{{ include "stint.fromSecret" (list $root "STINT_CLUSTER__PREVIOUS_SECRET" true) }}
{{- end }}

{{/* DATABASE_URL. Takes the chart's context, and the key of the address in its Secret. */}}
{{- define "stint.database" -}}
{{- $root := index . 0 -}}
{{- with $root.Values.database.cloudNativePG -}}
# This leads to the Service of the primary, and has no parameters.
- name: POSTGRES_URI
  valueFrom:
    secretKeyRef:
      name: {{ . }}-app
      key: uri
- name: DATABASE_URL
  value: $(POSTGRES_URI)?sslmode=verify-full&sslrootcert=/etc/stint/postgres/ca.crt
{{- else -}}
- name: DATABASE_URL
  valueFrom:
    secretKeyRef:
      name: {{ coalesce $root.Values.database.secret $root.Values.secret $root.Release.Name | quote }}
      key: {{ index . 1 | quote }}
{{- end }}
{{- end }}

{{/* The `volumes` and `mounts` that nodes and the migration share, as JSON. */}}
{{- define "stint.sharedFiles" -}}
{{- $volumes := .Values.nodes.volumes | default list }}
{{- $mounts := .Values.nodes.volumeMounts | default list }}
{{- with .Values.database.cloudNativePG }}
{{- /* Only the certificate: this Secret also has the authority's private key. */}}
{{- $secret := dict "secretName" (print . "-ca") "items" (list (dict "key" "ca.crt" "path" "ca.crt")) }}
{{- $volumes = append $volumes (dict "name" "postgres" "secret" $secret) }}
{{- $mounts = append $mounts (dict "name" "postgres" "mountPath" "/etc/stint/postgres") }}
{{- end }}
{{- dict "volumes" $volumes "mounts" $mounts | toJson }}
{{- end }}

{{/* The address of an allocator. Takes the chart's context, and its position in allocators.members. */}}
{{- define "stint.allocatorAddress" -}}
{{- $name := print (index . 0).Release.Name "-allocator" -}}
{{ $name }}-{{ index . 1 | add1 }}.{{ $name }}:7101
{{- end }}

{{/* The settings of a process that answers clients, as JSON. */}}
{{- define "stint.nodeSettings" -}}
{{- $tls := and .Values.redisPort.enabled .Values.redisPort.tlsSecret }}
{{- /* After `helm upgrade --reuse-values` from an older chart, .Values.https is missing. */}}
{{- $https := .Values.https | default dict }}
{{- /* The timeout is longer than ingress controllers keep idle connections (ingress-nginx: 60 s). */}}
{{- $settings := dict "STINT_HTTP__HEADER_TIMEOUT" "75s" }}
{{- range $name, $value := dict
  "STINT_IDS__ONLY" (eq .Values.mode "ids-only")
  "STINT_IDS__WARM" (join "," .Values.ids.warm)
  "STINT_HTTP__PUBLIC_URL" .Values.publicUrl
  "STINT_HTTP__TRUSTED_PROXIES" (join "," .Values.trustedProxies)
  "STINT_AUTH__KEYS_PATH" (and .Values.keys "/etc/stint/keys/keys.jsonl")
  "STINT_HTTP__LISTEN" (and $https.only "127.0.0.1:8080")
  "STINT_HTTPS__LISTEN" (and $https.tlsSecret "0.0.0.0:8443")
  "STINT_HTTPS__CERT" (and $https.tlsSecret "/etc/stint/https/tls.crt")
  "STINT_HTTPS__KEY" (and $https.tlsSecret "/etc/stint/https/tls.key")
  "STINT_RESP__LISTEN" (and .Values.redisPort.enabled "0.0.0.0:6379")
  "STINT_RESP__CERT" (and $tls "/etc/stint/redis/tls.crt")
  "STINT_RESP__KEY" (and $tls "/etc/stint/redis/tls.key") }}
  {{- if $value }}{{ $_ := set $settings $name $value }}{{ end }}
{{- end }}
{{- toJson $settings }}
{{- end }}

{{/*
Not empty if the allocators answer clients now. No init container can record a group that its own pod must found, so
they do this only once the values have the group's ID: see record.yaml.
*/}}
{{- define "stint.allocatorsServe" -}}
{{- if and .Values.allocators.serveIds .Values.allocators.clusterId }}true{{ end }}
{{- end }}
