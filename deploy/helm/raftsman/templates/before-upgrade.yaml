{{- /* Refuses upgrades that would lose replicas or split the cluster. Its account may only read the StatefulSet. */}}
{{- define "raftsman.hookAccountMetadata" -}}
{{ include "raftsman.metadata" (list . "-before-upgrade") }}
annotations:
  helm.sh/hook: pre-upgrade,pre-rollback
  helm.sh/hook-weight: "-1"
  helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}
{{- $account := print (include "raftsman.name" .) "-before-upgrade" -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "raftsman.hookAccountMetadata" . | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "raftsman.hookAccountMetadata" . | nindent 2 }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ include "raftsman.name" . }}], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "raftsman.hookAccountMetadata" . | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $account }}}
subjects:
  - {kind: ServiceAccount, name: {{ $account }}, namespace: {{ quote .Release.Namespace }}}
---
{{- $arguments := list (print "--namespace=" .Release.Namespace) (print "--fixed=" (include "raftsman.fixed" .)) }}
{{ include "raftsman.hook" (dict "root" . "command" "before-upgrade" "hooks" "pre-upgrade,pre-rollback" "arguments" $arguments "account" $account) }}
