apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "raftsman.metadata" (list . "") | nindent 2 }}
data:
  server.properties: |
    {{- include "raftsman.serverProperties" . | trim | nindent 4 }}
  # For tools in the pods, at port 9094.
  admin.properties: |
    {{- if .Values.tls.existingSecret }}
    security.protocol=SSL
    ssl.keystore.location=/etc/secrets/tls
    ssl.truststore.location=/etc/secrets/tls/ca.crt
    {{- else }}
    security.protocol=PLAINTEXT
    {{- end }}
