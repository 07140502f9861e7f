{{- /*
Restarts the outdated pods. It is a Deployment, and ready only after the last pod, so that `helm upgrade --wait` waits for it.
Unlike a Job, it also serves `helm rollback --no-hooks` and `kubectl rollout restart`.
*/}}
{{- $arguments := print (include "raftsman.layout" .) "\n" (include "raftsman.target" .) | fromYamlArray }}
{{- $arguments = concat $arguments (list (print "--replicas=" .Values.replicas) "--ready-file=/tmp/ready") }}
{{- with .Values.allowDegradedUpgrade }}
  {{- $arguments = append $arguments (print "--allow-degraded=" .) }}
{{- end }}
{{- $labels := merge (dict "app.kubernetes.io/component" "rollout") (include "raftsman.releaseLabels" . | fromYaml) }}
{{- include "raftsman.jobAccount" (dict "root" . "name" "rollout" "annotations" dict "verbs" (list "get" "delete")) }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "raftsman.metadata" (list . "-rollout") | nindent 2 }}
spec:
  # The previous pod ignores a template that is not its own, and may be stuck on a lost machine.
  strategy:
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  # A pod can take an hour to start.
  progressDeadlineSeconds: 86400
  selector:
    matchLabels: {{ toJson $labels }}
  template:
    metadata:
      labels: {{ toJson $labels }}
      annotations: {{ toJson (.Values.jobAnnotations | default dict) }}
    spec:
      serviceAccountName: {{ include "raftsman.name" . }}-rollout
      {{- include "raftsman.pod" . | nindent 6 }}
      containers:
        - name: rollout
          command: [/usr/local/bin/raftsman, kubernetes, rollout]
          args: {{ toJson $arguments }}
          readinessProbe:
            exec: {command: [/bin/bash, -c, "[ -e /tmp/ready ]"]}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 1
          resources: {{ toJson .Values.jobResources }}
          {{- include "raftsman.program" . | nindent 10 }}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: tmp, emptyDir: {}}
