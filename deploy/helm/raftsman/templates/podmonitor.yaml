{{- if .Values.podMonitor.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- include "raftsman.metadata" (list . "") | nindent 2 }}
    {{- with .Values.podMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "raftsman.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
      interval: {{ .Values.podMonitor.interval }}
      {{- with .Values.metrics.existingSecret }}
      authorization:
        credentials: {name: {{ quote . }}, key: token}
      {{- end }}
      relabelings:
        # The alerts of deploy/metrics expect this job.
        - {action: replace, targetLabel: job, replacement: raftsman}
        # Names the cluster in alerts and the dashboard. The label `cluster` commonly names the Kubernetes cluster.
        - {action: replace, targetLabel: raftsman_cluster, replacement: {{ printf "%s/%s" .Release.Namespace .Release.Name | quote }}}
        # Unlike its address, a pod's name outlasts a restart.
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
