{{- range $role := (.Values.dedicatedControllers).enabled | default false | ternary (list "broker" "controller") (list "broker") }}
{{- $isBroker := eq $role "broker" }}
{{- with $ }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "raftsman.metadata" (list . (ternary "" "-controller" $isBroker)) | nindent 2 }}
  annotations:
    raftsman/fixed: {{ include "raftsman.fixed" . | quote }}
spec:
  replicas: {{ ternary .Values.replicas .Values.controllers $isBroker }}
  serviceName: {{ include "raftsman.name" . }}-nodes
  # No pod is ready before a majority of the controllers runs. Updates still take one pod at a time.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
    {{- if .Values.allowDegradedUpgrade }}
    # Without this, a deleted pod that the update has not reached may come back with its old template.
    rollingUpdate: {partition: 0}
    {{- end }}
  selector:
    matchLabels: {{ include "raftsman.roleSelector" (list . $role) | fromYaml | toJson }}
  template:
    {{- include "raftsman.nodePod" (list . $role) | nindent 4 }}
        raftsman/revision: {{ include "raftsman.revision" (list . $role) | quote }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ if $isBroker }}{{ .Values.storage.size }}{{ else }}{{ .Values.dedicatedControllers.storageSize | default "5Gi" }}{{ end }}}
{{- end }}
{{- end }}
