{{- /* Applies the Secret with the users, and unregisters the brokers that were scaled away. */}}
{{- $hooks := "post-upgrade,post-rollback" }}
{{- $arguments := list }}
{{- if .Values.users.existingSecret }}
  {{- /* Kept volumes may have other users than the Secret. */}}
  {{- $hooks = print "post-install," $hooks }}
  {{- $arguments = list "--users=/etc/secrets/users" (ternary "--delete-other-users" "" .Values.users.deleteOthers) | compact }}
{{- end }}
{{- include "raftsman.hook" (dict "root" . "command" "after-upgrade" "hooks" $hooks "arguments" $arguments) }}
