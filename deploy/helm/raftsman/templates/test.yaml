apiVersion: v1
kind: Pod
metadata:
  {{- include "raftsman.metadata" (list . "-test") | nindent 2 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
    {{- include "raftsman.jobAnnotations" . | nindent 4 }}
spec:
  restartPolicy: Never
  activeDeadlineSeconds: 280
  automountServiceAccountToken: false
  {{- include "raftsman.pod" . | nindent 2 }}
  containers:
    - name: test
      command: [/bin/sh, -ec]
      args:
        - |
          servers={{ if or .Values.users.existingSecret (.Values.clients).authentication }}{{ include "raftsman.adminServer" . }}{{ else }}{{ include "raftsman.host" . }}:9092{{ end }}
          run() { raftsman "$@" --bootstrap-server $servers --command-config /etc/raftsman/admin.properties; }
          until run health; do sleep 5; done
          topic=helm-test-$(cat /proc/sys/kernel/random/uuid)
          run kafka-topics --create --topic $topic --partitions 1
          trap 'run kafka-topics --delete --topic $topic' EXIT
          record='This record was written and read.'
          echo "$record" | run kafka-console-producer --topic $topic
          run kafka-console-consumer --topic $topic --partition 0 --offset 0 --max-messages 1 --timeout-ms 60000 | grep -x "$record"
      resources: {{ toJson .Values.jobResources }}
      {{- include "raftsman.container" . | nindent 6 }}
  volumes:
    {{- include "raftsman.volumes" (list . false) | nindent 4 }}
