{{/* The flags of a node that the hook before an upgrade also gets. */}}
{{- define "raftsman.nodeFlags" -}}
{{- if .Values.external.enabled }}
- --external-host={{ .Values.external.host | default "$(MACHINE_ADDRESS)" }}
{{- if eq .Values.external.type "NodePort" }}
- --first-node-port={{ .Values.external.firstNodePort }}
{{- end }}
{{- end }}
{{- if .Values.users.existingSecret }}
- --users=/etc/secrets/users
{{- end }}
{{- end }}

{{- define "raftsman.nodeEnv" -}}
- {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
- {name: MACHINE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
- {name: MACHINE_ADDRESS, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
{{- with (.Values.bucket).existingSecret }}
- {name: KAFKA_REMOTE_STORAGE_SECRET_KEY, valueFrom: {secretKeyRef: {name: {{ quote . }}, key: secret-key}}}
- name: KAFKA_REMOTE_STORAGE_ACCESS_KEY_ID
  valueFrom: {secretKeyRef: {name: {{ quote . }}, key: access-key-id, optional: true}}
{{- end }}
{{- range concat (include "raftsman.podSettings" . | fromJson).env (.Values.env | default list) }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{/* The template of the nodes' pods. Takes the context, and "broker" or "controller". Annotations come last. */}}
{{- define "raftsman.nodePod" -}}
{{- $isBroker := eq (last .) "broker" }}
{{- $selector := include "raftsman.roleSelector" . | fromYaml }}
{{- with first . }}
{{- $name := include "raftsman.name" . }}
{{- $rackLabel := and $isBroker .Values.rackLabel -}}
spec:
  serviceAccountName: {{ $name }}
  automountServiceAccountToken: {{ not (empty $rackLabel) }}
  terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
  {{- include "raftsman.pod" . | nindent 2 }}
  {{- with .Values.topologySpreadConstraints }}
  topologySpreadConstraints: {{ toJson . }}
  {{- end }}
  {{- with .Values.affinity }}
  affinity: {{ toJson . }}
  {{- else }}
  # Unlike spread constraints, this also works where machines have no zone.
  affinity:
    podAntiAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
        {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
        - weight: 100
          podAffinityTerm:
            topologyKey: {{ . }}
            labelSelector:
              matchLabels: {{ toJson $selector }}
        {{- end }}
  {{- end }}
  {{- if .Values.storage.changeOwner }}
  {{- $user := required "storage.changeOwner needs podSecurityContext.runAsUser" .Values.podSecurityContext.runAsUser }}
  initContainers:
    - name: change-owner
      {{- include "raftsman.image" . | nindent 6 }}
      command: [/bin/chown, -hR, "{{ int $user }}", /var/lib/raftsman]
      resources: {{ toJson .Values.jobResources }}
      securityContext:
        runAsNonRoot: false
        runAsUser: 0
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: {drop: [ALL], add: [CHOWN, DAC_OVERRIDE]}
      volumeMounts:
        - {name: data, mountPath: /var/lib/raftsman}
  {{- end }}
  containers:
    - name: raftsman
      command: [/bin/bash, -ec, {{ .Files.Get "files/start.sh" | replace "\r" "" | toJson }}, start]
      args:
        - --pod=$(POD_NAME)
        {{- include "raftsman.layout" . | nindent 8 }}
        {{- range include "raftsman.nodeFlags" . | fromYamlArray }}
        - {{ quote . }}
        {{- end }}
        {{- with $rackLabel }}
        - --rack-label={{ . }}
        - --machine=$(MACHINE_NAME)
        {{- end }}
      env:
        {{- include "raftsman.nodeEnv" . | nindent 8 }}
      ports:
        {{- if $isBroker }}
        {{- range $port, $number := include "raftsman.ports" . | fromYaml }}
        - {name: {{ $port }}, containerPort: {{ $number }}}
        {{- end }}
        {{- end }}
        - {name: controller, containerPort: 9093}
        {{- if $isBroker }}
        - {name: nodes, containerPort: 9094}
        {{- if .Values.external.enabled }}
        - {name: external, containerPort: 9095}
        {{- end }}
        {{- end }}
        - {name: metrics, containerPort: 8080}
      # An hour, to wait for the other controllers or to check large logs after a crash.
      startupProbe:
        httpGet: {path: /health, port: metrics}
        periodSeconds: 2
        timeoutSeconds: 5
        failureThreshold: 1800
      livenessProbe:
        httpGet: {path: /health, port: metrics}
        timeoutSeconds: 5
        failureThreshold: 6
      # An update or an eviction stops another pod only while this one is in sync, and everybody can find its address.
      # Two unready pods block all of them, so the limit keeps the other brokers in the Service.
      readinessProbe:
        httpGet: {path: "/in-sync?limit=2", port: metrics}
        # A broker that is ready only because this pod was gone needs the additional seconds to become unready.
        initialDelaySeconds: {{ add .Values.dnsCacheSeconds 10 }}
        periodSeconds: 1
        timeoutSeconds: 2
      resources: {{ and (not $isBroker) .Values.dedicatedControllers.resources | default .Values.resources | toJson }}
      {{- include "raftsman.container" . | nindent 6 }}
        - {name: data, mountPath: /var/lib/raftsman}
        - {name: tmp, mountPath: /tmp}
        {{- range .Values.extraVolumeMounts }}
        - {{ toJson . }}
        {{- end }}
  volumes:
    {{- include "raftsman.volumes" (list . false) | nindent 4 }}
    - {name: tmp, emptyDir: {}}
    {{- range .Values.extraVolumes }}
    - {{ toJson . }}
    {{- end }}
metadata:
  labels: {{ merge dict $selector (.Values.podLabels | default dict) | toJson }}
  annotations:
    checksum/config: {{ include "raftsman.serverProperties" . | sha256sum | quote }}
    {{- with .Values.podAnnotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    {{- include "raftsman.settingsAnnotations" . | nindent 4 }}
{{- end }}
{{- end }}

{{/* Tells the hooks which pods an upgrade restarts. Takes the same as raftsman.nodePod. */}}
{{- define "raftsman.revision" -}}
{{ include "raftsman.nodePod" . | fromYaml | toJson | sha256sum | trunc 16 }}
{{- end }}

{{/* The flags that describe the new pods to the hooks. */}}
{{- define "raftsman.target" -}}
- --namespace={{ .Release.Namespace }}
- --revision={{ include "raftsman.revision" (list . "broker") }}
{{- if (.Values.dedicatedControllers).enabled }}
- --controller-revision={{ include "raftsman.revision" (list . "controller") }}
{{- end }}
{{- end }}
