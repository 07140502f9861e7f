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
{{- if (.Values.dedicatedControllers).enabled }}
- --dedicated-controllers
{{- end }}
{{- end }}

{{- define "raftsman.image" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{- end }}

{{/* The Secrets that are mounted in /etc/secrets, by directory. */}}
{{- define "raftsman.secrets" -}}
{{- $secrets := dict }}
{{- range $name, $values := pick .Values "tls" "users" "metrics" }}
  {{- with $values.existingSecret }}{{ $_ := set $secrets $name . }}{{ end }}
{{- end }}
{{- range $listener, $values := include "raftsman.listeners" . | fromYaml }}
  {{- with $values.caSecret }}{{ $_ := set $secrets (print $listener "-ca") . }}{{ end }}
{{- end }}
{{- with and .Values.external.enabled .Values.external.tlsSecret }}{{ $_ := set $secrets "external-tls" . }}{{ end }}
{{- with (.Values.oauth).caSecret }}{{ $_ := set $secrets "oauth-ca" . }}{{ end }}
{{- with (.Values.console.oidc).existingSecret }}{{ $_ := set $secrets "console-oidc" . }}{{ end }}
{{- with (.Values.console.oidc).caSecret }}{{ $_ := set $secrets "console-oidc-ca" . }}{{ end }}
{{- toJson $secrets }}
{{- end }}

{{- define "raftsman.program" -}}
{{ include "raftsman.image" . }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* The mounts come last, so that more can be added. */}}
{{- define "raftsman.container" -}}
{{ include "raftsman.program" . }}
volumeMounts:
  - {name: config, mountPath: /etc/raftsman, readOnly: true}
  - {name: pod-config, mountPath: /etc/raftsman-pod, readOnly: true}
  {{- range $name, $_ := include "raftsman.secrets" . | fromJson }}
  - {name: {{ $name }}, mountPath: /etc/secrets/{{ $name }}, readOnly: true}
  {{- end }}
{{- end }}

{{/* Takes the context, and whether the pod starts if the ConfigMap or a Secret is missing. */}}
{{- define "raftsman.volumes" -}}
- name: config
  configMap: {name: {{ include "raftsman.name" (first .) }}, optional: {{ last . }}}
- name: pod-config
  downwardAPI:
    items:
      {{- range list "server.properties" "revision" }}
      - {path: {{ . }}, fieldRef: {fieldPath: "metadata.annotations['raftsman/{{ . }}']"}}
      {{- end }}
{{- range $name, $secret := include "raftsman.secrets" (first .) | fromJson }}
- name: {{ $name }}
  secret: {secretName: {{ quote $secret }}, optional: {{ last $ }}}
{{- end }}
{{- end }}

{{/* The annotations of the pods of the hooks and the test. */}}
{{- define "raftsman.jobAnnotations" -}}
{{ include "raftsman.settingsAnnotations" . }}
{{- with .Values.jobAnnotations }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* The flags with which `raftsman kubernetes COMMAND` reaches the cluster. */}}
{{- define "raftsman.release" -}}
{{ include "raftsman.layout" . }}
- --command-config=/etc/raftsman/admin.properties
- --replicas={{ .Values.replicas }}
{{- end }}

{{/*
A Job that runs `raftsman` with the words `command` and `arguments`. It takes root and name, and optionally hooks, weight,
retries, env, volumes, mounts, and an account if it asks Kubernetes.
Before an upgrade its volumes are optional, because Argo CD runs such hooks before the first installation, too.
*/}}
{{- define "raftsman.job" -}}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "raftsman.metadata" (list .root (print "-" .name)) | nindent 2 }}
  {{- if .hooks }}
  annotations:
    helm.sh/hook: {{ .hooks }}
    helm.sh/hook-weight: {{ .weight | default 0 | quote }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
  {{- end }}
spec:
  backoffLimit: {{ .retries | default 0 }}
  activeDeadlineSeconds: 900
  {{- if .hooks }}
  ttlSecondsAfterFinished: 86400
  {{- end }}
  template:
    metadata:
      labels:
        {{- include "raftsman.releaseLabels" .root | nindent 8 }}
      annotations:
        {{- include "raftsman.jobAnnotations" .root | nindent 8 }}
    spec:
      restartPolicy: Never
      {{- with .account }}
      serviceAccountName: {{ . }}
      {{- else }}
      automountServiceAccountToken: false
      {{- end }}
      {{- include "raftsman.pod" .root | nindent 6 }}
      containers:
        - name: {{ .name }}
          command: {{ prepend .command "/usr/local/bin/raftsman" | toJson }}
          args: {{ toJson .arguments }}
          {{- with .env }}
          env: {{ toJson . }}
          {{- end }}
          resources: {{ toJson .root.Values.jobResources }}
          {{- include "raftsman.container" .root | nindent 10 }}
            {{- range .mounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        {{- include "raftsman.volumes" (list .root (hasPrefix "pre-" (.hooks | default ""))) | nindent 8 }}
        {{- range .volumes }}
        - {{ toJson . }}
        {{- end }}
{{- end }}

{{/* A service account that may read the StatefulSets. Takes root, name, annotations, and the verbs for the nodes' pods. */}}
{{- define "raftsman.jobAccount" -}}
{{- $name := include "raftsman.name" .root }}
{{- $account := print $name "-" .name }}
{{- $metadata := print (include "raftsman.metadata" (list .root (print "-" .name))) "\nannotations: " (toJson .annotations) }}
{{- $pods := list }}
{{- range until (int .root.Values.replicas) }}{{ $pods = append $pods (print $name "-" .) }}{{ end }}
{{- if (.root.Values.dedicatedControllers).enabled }}
  {{- range until (int .root.Values.controllers) }}{{ $pods = append $pods (print $name "-controller-" .) }}{{ end }}
{{- end -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- $metadata | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- $metadata | nindent 2 }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ $name }}, {{ $name }}-controller], verbs: [get]}
  - {apiGroups: [""], resources: [pods], resourceNames: {{ toJson $pods }}, verbs: {{ toJson .verbs }}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- $metadata | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $account }}}
subjects:
  - {kind: ServiceAccount, name: {{ $account }}, namespace: {{ quote .root.Release.Namespace }}}
{{- end }}
