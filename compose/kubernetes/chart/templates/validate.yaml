{{- /* Refuses values that the schema can't describe, or not with a helpful message. This renders nothing. */}}
{{- $database := .Values.database }}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,39}$" .Release.Name) }}
  {{- fail "the name of the release becomes part of host names: use at most 40 letters, digits and hyphens, and begin with a letter" }}
{{- end }}
{{- if not .Values.image.repository }}
  {{- fail "image.repository is missing: set it to Stint's image without a tag, such as ghcr.io/OWNER/REPO" }}
{{- end }}
{{- if and (eq .Values.mode "shortener") (not .Values.publicUrl) }}
  {{- fail "publicUrl is missing: set it to the beginning of short URLs, such as https://sho.rt, or set mode to ids-only" }}
{{- end }}
{{- if and (eq .Values.mode "ids-only") (or $database.cloudNativePG $database.secret $database.ownerKey) }}
  {{- fail "ID-only nodes have no database: remove `database`, or set mode to shortener" }}
{{- end }}
{{- if and $database.cloudNativePG (or $database.secret $database.ownerKey (ne $database.key "DATABASE_URL")) }}
  {{- fail "database.cloudNativePG brings its own address: remove it, or remove database.secret, key and ownerKey" }}
{{- end }}
{{- if and .Values.ingress.enabled (not .Values.ingress.host) (not .Values.publicUrl) }}
  {{- fail "the Ingress has no host: set ingress.host or publicUrl" }}
{{- end }}
{{- if and .Values.ingress.enabled (regexMatch "://[^/]+/." .Values.publicUrl) }}
  {{- fail "publicUrl has a path, which the chart's Ingress can't strip: turn ingress.enabled off, and write your own" }}
{{- end }}
{{- if and (.Values.https).only (not (.Values.https).tlsSecret) }}
  {{- fail "https.only needs a certificate: set https.tlsSecret" }}
{{- end }}
{{- if and (.Values.https).only .Values.ingress.enabled }}
  {{- fail "the chart's Ingress needs port 80: turn https.only or ingress.enabled off" }}
{{- end }}
{{- if eq (mod (len .Values.allocators.members) 2) 0 }}
  {{- fail "allocators.members: use an odd number of members, because an even one survives no more failures" }}
{{- end }}
{{- if .Values.allocators.serveIds }}
  {{- if ne .Values.mode "ids-only" }}
    {{- fail "allocators.serveIds: allocators serve only IDs, no links; set mode to ids-only" }}
  {{- end }}
  {{- if .Values.nodes.settings }}
    {{- fail "nodes.settings: with allocators.serveIds, there are no nodes; use allocators.settings" }}
  {{- end }}
  {{- if .Values.nodes.repairIds }}
    {{- fail "nodes.repairIds needs a node: turn allocators.serveIds off for the repair" }}
  {{- end }}
{{- end }}
{{- if and .Values.nodes.repairIds (ne (toString .Values.nodes.replicas) "1") }}
  {{- fail "nodes.repairIds: set nodes.replicas to 1, because each node that starts with it skips many IDs" }}
{{- end }}
{{- $elsewhere := dict "STINT_CLUSTER__ID" "allocators.clusterId" "STINT_CLUSTER__NODE_ID" "allocators.members" "STINT_CLUSTER__PEERS" "allocators.members" "STINT_IDS__ONLY" "mode" "STINT_CLUSTER__SERVE_IDS" "allocators.serveIds" }}
{{- range list "STINT_CLUSTER_SECRET" "STINT_ADMIN_KEY" "STINT_CODE_KEY" "DATABASE_URL" "DATABASE_REPLICA_URLS" "REDIS_URL" }}
  {{- $_ := set $elsewhere . "the Secret" }}
{{- end }}
{{- range $role := list "nodes" "allocators" }}
  {{- range $name, $_ := (get $.Values $role).settings }}
    {{- if not (regexMatch "^[A-Z][A-Z0-9_]*$" $name) }}
      {{- fail (printf "%s.settings: write %s as an environment variable, as in STINT_IDS__MIN_BLOCK for ids.min_block" $role $name) }}
    {{- end }}
    {{- with get $elsewhere (trimSuffix "_FILE" $name) }}
      {{- fail (printf "%s.settings: %s can't be set here; use %s" $role $name .) }}
    {{- end }}
  {{- end }}
{{- end }}
