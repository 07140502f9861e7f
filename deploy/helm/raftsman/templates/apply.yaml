{{- /* Runs `raftsman apply`. Pods may be restarting meanwhile, so it is retried. */}}
{{- with (.Values.apply).file }}
{{- $name := include "raftsman.name" $ }}
{{- $servers := list }}
{{- range until (int (min 3 $.Values.replicas)) }}
  {{- $servers = append $servers (printf "%s-%d.%s:9094" $name . (include "raftsman.podDomain" $)) }}
{{- end -}}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "raftsman.metadata" (list $ "-apply") | nindent 2 }}
data:
  cluster.yaml: {{ if kindIs "string" . }}{{ toJson . }}{{ else }}{{ toYaml . | toJson }}{{ end }}
---
{{- $arguments := list (print "--bootstrap-server=" (join "," $servers)) "--command-config=/etc/raftsman/admin.properties" }}
{{- $job := dict "root" $ "name" "apply" "hooks" "post-install,post-upgrade" "weight" 1 "retries" 2 }}
{{- $_ := set $job "command" (list "apply" "/etc/apply/cluster.yaml") }}
{{- $_ := set $job "arguments" (concat $arguments ($.Values.apply.flags | default list)) }}
{{- $_ := set $job "volumes" (list (dict "name" "apply" "configMap" (dict "name" (print $name "-apply")))) }}
{{- $_ := set $job "mounts" (list (dict "name" "apply" "mountPath" "/etc/apply" "readOnly" true)) }}
{{ include "raftsman.job" $job }}
{{- end }}
