{{- /*
A pod applies the differences between server.properties and original.properties to its own settings: see files/start.sh.
*/}}
{{- $header := "# Rendered by Helm. Edits apply when a pod restarts. Unedited lines follow its annotation raftsman/server.properties.\n" }}
{{- $settings := print $header (include "raftsman.serverProperties" . | replace "\r\n" "\n" | trim) -}}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "raftsman.metadata" (list . "") | nindent 2 }}
data:
  server.properties: |
    {{- $settings | nindent 4 }}
  admin.properties: |
    {{- include "raftsman.adminProperties" . | nindent 4 }}
  revisions: |
    {{ include "raftsman.revision" (list . "broker") }}
    {{- if (.Values.dedicatedControllers).enabled }}
    {{ include "raftsman.revision" (list . "controller") }}
    {{- end }}
# Encoded, so that a search and replace in the manifest changes only server.properties.
binaryData:
  original.properties: {{ print $settings "\n" | b64enc }}
