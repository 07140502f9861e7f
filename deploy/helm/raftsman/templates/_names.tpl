{{/* `helm upgrade --reuse-values` does not add the defaults of newer values, so templates read those as in (.Values.a).b. */}}

{{- define "raftsman.name" -}}
{{- $usual := contains .Chart.Name .Release.Name | ternary .Release.Name (printf "%s-%s" .Release.Name .Chart.Name) -}}
{{- .Values.fullnameOverride | default $usual -}}
{{- end }}

{{/* The host of the Service for clients. */}}
{{- define "raftsman.host" -}}
{{ include "raftsman.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* A pod's host is its name in this domain. */}}
{{- define "raftsman.podDomain" -}}
{{ include "raftsman.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* A listener for nodes, which accepts admin.properties. */}}
{{- define "raftsman.adminServer" -}}
{{ include "raftsman.name" . }}-0.{{ include "raftsman.podDomain" . }}:9094
{{- end }}

{{/* The protocol of a listener for clients that has no `authentication`. */}}
{{- define "raftsman.defaultProtocol" -}}
{{ if .Values.users.existingSecret }}SASL_SSL{{ else if .Values.tls.existingSecret }}SSL{{ else }}PLAINTEXT{{ end }}
{{- end }}

{{/* Takes the context, and "clients" or "external". Returns that listener's protocol, authentication and caSecret. */}}
{{- define "raftsman.listener" -}}
{{- $values := (first .).Values }}
{{- $own := get $values (last .) | default dict }}
{{- $chosen := empty $own.authentication | ternary ($values.clients | default dict) $own }}
{{- $protocol := include "raftsman.defaultProtocol" (first .) }}
{{- if $chosen.authentication }}
  {{- $protocol = eq $chosen.authentication "oauth" | ternary "SASL_SSL" "SSL" }}
{{- else if and $own.tlsSecret (eq $protocol "PLAINTEXT") }}
  {{- $protocol = "SSL" }}
{{- end }}
{{- toJson (dict "protocol" $protocol "authentication" ($chosen.authentication | default "") "caSecret" ($chosen.caSecret | default "")) }}
{{- end }}

{{/* The enabled listeners for clients, by name. */}}
{{- define "raftsman.listeners" -}}
clients: {{ include "raftsman.listener" (list . "clients") }}
{{- if .Values.external.enabled }}
external: {{ include "raftsman.listener" (list . "external") }}
{{- end }}
{{- end }}

{{/* What a rolling update cannot change. The hook before an upgrade compares it with the StatefulSet's annotation. */}}
{{- define "raftsman.fixed" -}}
controllers={{ .Values.controllers }}{{ if (.Values.dedicatedControllers).enabled }} (dedicated){{ end -}}
, security.protocol={{ include "raftsman.defaultProtocol" . }}
{{- end }}

{{- define "raftsman.releaseLabels" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "raftsman.selector" -}}
{{ include "raftsman.releaseLabels" . }}
app.kubernetes.io/component: node
{{- end }}

{{/* Takes the context, and "broker" or "controller". A StatefulSet's selector cannot change, so only dedicated pods have a role. */}}
{{- define "raftsman.roleSelector" -}}
{{ include "raftsman.selector" (first .) }}
{{- if ((first .).Values.dedicatedControllers).enabled }}
raftsman/role: {{ last . }}
{{- end }}
{{- end }}

{{/* Takes the context and what follows the name. The labels come last, so that more can be added. */}}
{{- define "raftsman.metadata" -}}
{{- $root := first . -}}
name: {{ include "raftsman.name" $root }}{{ last . }}
namespace: {{ $root.Release.Namespace | quote }}
labels:
  {{- include "raftsman.releaseLabels" $root | nindent 2 }}
  app.kubernetes.io/version: {{ $root.Chart.AppVersion | quote }}
  app.kubernetes.io/managed-by: {{ $root.Release.Service }}
{{- end }}

{{/* The ports of the Service for clients, by name. */}}
{{- define "raftsman.ports" -}}
kafka: 9092
{{ if .Values.registry.enabled }}registry: 8081{{ end }}
{{ if .Values.restProxy.enabled }}rest-proxy: 8082{{ end }}
{{ if and .Values.console.enabled .Values.console.expose }}console: 7092{{ end }}
{{- end }}
