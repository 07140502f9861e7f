{{- /* Rules between values, which values.schema.json could not explain. */}}
{{- $name := include "raftsman.name" . }}
{{- if not (regexMatch "^[a-z][-a-z0-9]{0,47}$" $name) }}
  {{- fail (printf "the name %s must begin with a letter and have at most 48 lowercase letters, digits and dashes: set fullnameOverride" $name) }}
{{- end }}
{{- /* The hook before an upgrade knows only the new name, and would take this for a first installation. */}}
{{- if .Release.IsUpgrade }}
{{- $selector := include "raftsman.selector" . | fromYaml }}
{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
  {{- if and (deepEqual .spec.selector.matchLabels $selector) (ne .metadata.name $name) }}
    {{- fail (printf "these values would replace the cluster %s with an empty one named %s: pass all values again, with fullnameOverride=%[1]s" .metadata.name $name) }}
  {{- end }}
{{- end }}
{{- end }}
{{- with .Values }}
{{- if lt (int .replicas) (int .controllers) }}
  {{- fail (printf "replicas=%v is less than controllers=%v. For a new cluster with one or two pods, set controllers=1" .replicas .controllers) }}
{{- end }}
{{- if and .users.existingSecret (not .tls.existingSecret) }}
  {{- fail "users.existingSecret needs tls.existingSecret, because nodes authenticate each other with mTLS" }}
{{- end }}
{{- if and (.bucket).existingSecret (not (.bucket).url) }}
  {{- fail "bucket.existingSecret needs bucket.url" }}
{{- end }}
{{- if and .users.existingSecret .podMonitor.enabled (not .metrics.existingSecret) }}
  {{- fail "with users, Prometheus needs a token: set metrics.existingSecret to a Secret with the key `token`" }}
{{- end }}
{{- if and .external.enabled (eq .external.type "LoadBalancer") (not (contains "{index}" .external.host)) }}
  {{- fail "each pod's load balancer needs a name: set external.host, as in kafka-{index}.example.com" }}
{{- end }}
{{- if and .external.enabled (eq .external.type "NodePort") .external.loadBalancerSourceRanges }}
  {{- fail "external.loadBalancerSourceRanges does not protect a NodePort: remove it, or set external.type=LoadBalancer" }}
{{- end }}
{{- end }}
