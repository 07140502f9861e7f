{{- /* A copy of the pods' settings. Pods of the chart 0.3.0 mount it, so it does not change while one of them exists. */}}
{{- $name := include "raftsman.name" . }}
{{- $inUse := "" }}
{{- range $index := until (int .Values.replicas) }}
  {{- range ((lookup "v1" "Pod" $.Release.Namespace (print $name "-" $index)).spec).volumes }}
    {{- if and (eq .name "config") .configMap }}
      {{- $inUse = get ((lookup "v1" "ConfigMap" $.Release.Namespace $name).data | default dict) "server.properties" }}
    {{- end }}
  {{- end }}
{{- end -}}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "raftsman.metadata" (list . "") | nindent 2 }}
  annotations:
    kubernetes.io/description: Each pod's settings are in its annotation raftsman/server.properties. This copy may be older.
data:
  server.properties: |
    {{- $inUse | default (include "raftsman.serverProperties" .) | trim | nindent 4 }}
  admin.properties: |
    {{- include "raftsman.adminProperties" . | nindent 4 }}
