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
  # No pod is ready before a majority of the controllers runs.
  podManagementPolicy: Parallel
  # See rollout.yaml. Since Kubernetes 1.37, RollingUpdate deletes all outdated pods that are not ready at once.
  updateStrategy: {type: OnDelete}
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
