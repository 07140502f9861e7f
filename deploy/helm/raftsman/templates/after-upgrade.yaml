{{- /* Applies the Secret with the users, and unregisters the brokers that were scaled away. */}}
{{- $hooks := "post-upgrade,post-rollback" }}
{{- $arguments := include "raftsman.release" . | fromYamlArray }}
{{- if .Values.users.existingSecret }}
  {{- $arguments = concat $arguments (list "--users=/etc/secrets/users" (ternary "--delete-other-users" "" .Values.users.deleteOthers) | compact) }}
{{- end }}
{{- if (.Values.apply).file }}
  {{- $arguments = append $arguments "--await-brokers" }}
{{- end }}
{{- if or .Values.users.existingSecret (.Values.apply).file }}
  {{- /* Kept volumes may have other users than the Secret, and `apply` needs the brokers. */}}
  {{- $hooks = print "post-install," $hooks }}
{{- end }}
{{- include "raftsman.job" (dict "root" . "name" "after-upgrade" "command" (list "kubernetes" "after-upgrade") "hooks" $hooks "arguments" $arguments) }}
