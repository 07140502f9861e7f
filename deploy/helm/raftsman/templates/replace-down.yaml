{{- /* It is no hook, because `helm upgrade --wait` would run a hook only after the update that waits for it. */}}
{{- if .Values.allowDegradedUpgrade }}
{{- /* A Job cannot be changed, so other values make another one. */}}
{{- $name := print "replace-" (list .Values .Chart.Version | toJson | sha256sum | trunc 6) }}
{{- $arguments := print (include "raftsman.release" .) "\n" (include "raftsman.target" .) | fromYamlArray }}
{{- $job := dict "root" . "name" $name "command" (list "kubernetes" "replace-down") "arguments" $arguments "retries" 2 }}
{{- include "raftsman.jobAccount" (dict "root" . "name" "replace-down" "annotations" dict "verbs" (list "get" "delete")) }}
---
{{ include "raftsman.job" (set $job "account" (print (include "raftsman.name" .) "-replace-down")) }}
{{- end }}
