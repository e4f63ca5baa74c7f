{{- /*
Invariant: no node starts before the group's ID is recorded, and no group is founded while an ID is recorded.

The record is the ConfigMap NAME-group, which the first node creates in its init container. It must never become a
template or a hook: Helm and GitOps tools would reset or delete it, and Argo CD can't tell a first sync from a later one.
With allocators.serveIds, there are no nodes, and allocators.clusterId is the record.
*/}}
{{- if not (or .Values.allocators.clusterId .Values.allocators.serveIds) }}
{{- $metadata := include "stint.metadata" (list . "-record" "node") -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- $metadata | nindent 2 }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- $metadata | nindent 2 }}
rules:
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [{{ .Release.Name }}-group]
    verbs: [create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- $metadata | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ .Release.Name }}-record
subjects:
  - kind: ServiceAccount
    name: {{ .Release.Name }}-record
    namespace: {{ .Release.Namespace | quote }}
{{- end }}
