{{- /* Refuses upgrades that have invalid settings, or would stop writes, lose replicas or split the cluster. */}}
{{- $hooks := "pre-upgrade,pre-rollback" }}
{{- $job := dict "root" . "name" "before-upgrade" "hooks" $hooks "command" (list "kubernetes" "before-upgrade") }}
{{- $_ := set $job "account" (print (include "raftsman.name" .) "-before-upgrade") }}
{{- $arguments := print (include "raftsman.release" .) "\n" (include "raftsman.target" .) | fromYamlArray }}
{{- $arguments = append $arguments (print "--fixed=" (include "raftsman.fixed" .)) }}
{{- with .Values.allowDegradedUpgrade }}
  {{- $arguments = append $arguments (print "--allow-degraded=" .) }}
{{- end }}
{{- if ne (toString .Values.checkSettings) "false" }}
  {{- $arguments = concat $arguments (list "--properties=/etc/raftsman-pod/server.properties") (include "raftsman.nodeFlags" . | fromYamlArray) }}
  {{- /* The pod has to start although a Secret is missing, or a claim is attached elsewhere. */}}
  {{- $env := include "raftsman.nodeEnv" . | fromYamlArray }}
  {{- range $env }}
    {{- range pick (.valueFrom | default dict) "secretKeyRef" "configMapKeyRef" }}{{ $_ := set . "optional" true }}{{ end }}
  {{- end }}
  {{- /* A cloud injects these only into the nodes' pods. Validation needs them to be set, but does not use them. */}}
  {{- if regexMatch `(?i)"\s*(web-identity|container)\s*"` (print (include "raftsman.settings" .) (toJson $env)) }}
    {{- $aws := list "AWS_ROLE_ARN" "AWS_WEB_IDENTITY_TOKEN_FILE" "AWS_CONTAINER_CREDENTIALS_FULL_URI" "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE" }}
    {{- $injected := concat $aws (list "AZURE_CLIENT_ID" "AZURE_TENANT_ID" "AZURE_FEDERATED_TOKEN_FILE") }}
    {{- range $env }}{{ $injected = without $injected .name }}{{ end }}
    {{- range $injected }}{{ $env = append $env (dict "name" . "value" "unused") }}{{ end }}
  {{- end }}
  {{- $volumes := list }}
  {{- range deepCopy (.Values.extraVolumes | default list) }}
    {{- range append ((.projected).sources | default list) . }}
      {{- range pick . "secret" "configMap" }}{{ $_ := set . "optional" true }}{{ end }}
    {{- end }}
    {{- $volumes = append $volumes (hasKey . "persistentVolumeClaim" | ternary (dict "name" .name "emptyDir" dict) .) }}
  {{- end }}
  {{- /* A resourceFieldRef may name the nodes' container. */}}
  {{- range $key, $list := dict "env" $env "volumes" $volumes }}
    {{- $_ := set $job $key (toJson $list | replace `"containerName":"raftsman"` `"containerName":"before-upgrade"` | fromJsonArray) }}
  {{- end }}
  {{- $_ := set $job "mounts" .Values.extraVolumeMounts }}
{{- end }}
{{- $annotations := dict "helm.sh/hook" $hooks "helm.sh/hook-weight" "-1" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- include "raftsman.jobAccount" (dict "root" . "name" "before-upgrade" "annotations" $annotations "verbs" (list "get")) }}
---
{{ include "raftsman.job" (set $job "arguments" $arguments) }}
