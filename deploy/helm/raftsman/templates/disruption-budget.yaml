{{- /* One budget covers brokers and dedicated controllers, because a broker cannot hand over its partitions without a quorum. */ -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "raftsman.metadata" (list . "") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "raftsman.selector" . | nindent 6 }}
