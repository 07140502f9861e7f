{{/* What the pods of the nodes, the hooks and the test have in common. */}}
{{- define "raftsman.pod" -}}
enableServiceLinks: false
securityContext: {{ toJson .Values.podSecurityContext }}
{{- range $key, $value := pick .Values "nodeSelector" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ $key }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- end }}

{{/* The flags of all commands of `raftsman kubernetes`. */}}
{{- define "raftsman.layout" -}}
- --stateful-set={{ include "raftsman.name" . }}
- --domain={{ include "raftsman.podDomain" . }}
- --controllers={{ .Values.controllers }}
{{- end }}

{{- define "raftsman.image" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{- end }}

{{/* The mounts come last, so that more can be added. */}}
{{- define "raftsman.container" -}}
{{ include "raftsman.image" . }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
volumeMounts:
  - {name: config, mountPath: /etc/raftsman, readOnly: true}
  {{- range $name, $values := pick .Values "tls" "users" "metrics" }}
  {{- if $values.existingSecret }}
  - {name: {{ $name }}, mountPath: /etc/secrets/{{ $name }}, readOnly: true}
  {{- end }}
  {{- end }}
{{- end }}

{{/* Takes the context, and whether the pod starts if one is missing. */}}
{{- define "raftsman.volumes" -}}
- name: config
  configMap: {name: {{ include "raftsman.name" (first .) }}, optional: {{ last . }}}
{{- range $name, $values := pick (first .).Values "tls" "users" "metrics" }}
{{- with $values.existingSecret }}
- name: {{ $name }}
  secret: {secretName: {{ quote . }}, optional: {{ last $ }}}
{{- end }}
{{- end }}
{{- end }}

{{/*
A Job that runs `raftsman kubernetes COMMAND`. Takes root, command, hooks, arguments, and an account if it asks Kubernetes.
Before an upgrade its volumes are optional, because Argo CD runs such hooks before the first installation, too.
*/}}
{{- define "raftsman.hook" -}}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "raftsman.metadata" (list .root (print "-" .command)) | nindent 2 }}
  annotations:
    helm.sh/hook: {{ .hooks }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 900
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      labels:
        {{- include "raftsman.releaseLabels" .root | nindent 8 }}
      annotations: {{ toJson .root.Values.jobAnnotations }}
    spec:
      restartPolicy: Never
      {{- with .account }}
      serviceAccountName: {{ . }}
      {{- else }}
      automountServiceAccountToken: false
      {{- end }}
      {{- include "raftsman.pod" .root | nindent 6 }}
      containers:
        - name: {{ .command }}
          command: [/usr/local/bin/raftsman, kubernetes, {{ .command }}]
          args:
            {{- include "raftsman.layout" .root | nindent 12 }}
            - --command-config=/etc/raftsman/admin.properties
            - --replicas={{ .root.Values.replicas }}
            {{- range .arguments }}
            - {{ quote . }}
            {{- end }}
          resources: {{ toJson .root.Values.jobResources }}
          {{- include "raftsman.container" .root | nindent 10 }}
      volumes:
        {{- include "raftsman.volumes" (list .root (hasPrefix "pre-" .hooks)) | nindent 8 }}
{{- end }}
