{{- /* Rules between values, which values.schema.json could not explain. */}}
{{- $name := include "raftsman.name" . }}
{{- if not (regexMatch "^[a-z][-a-z0-9]{0,47}$" $name) }}
  {{- fail (printf "the name %s must begin with a letter and have at most 48 lowercase letters, digits and dashes: set fullnameOverride" $name) }}
{{- end }}
{{- $isDedicated := (.Values.dedicatedControllers).enabled | default false }}
{{- if and $isDedicated (gt (len $name) 41) }}
  {{- fail (printf "with dedicatedControllers, the name %s may have at most 41 characters: set fullnameOverride" $name) }}
{{- end }}
{{- /* A claim has the labels of its StatefulSet's selector, and outlasts `helm uninstall`. */}}
{{- with ((lookup "v1" "PersistentVolumeClaim" .Release.Namespace (print "data-" $name "-0")).metadata).labels }}
  {{- if and (eq (get . "app.kubernetes.io/component") "node") (ne (hasKey . "raftsman/role") $isDedicated) }}
    {{- fail (printf "the volumes of %s belong to a cluster with dedicatedControllers.enabled=%v, which cannot be changed: keep that value, or install another cluster and copy the data" $name (not $isDedicated)) }}
  {{- end }}
{{- end }}
{{- /* The hook before an upgrade knows only the new name, and would take this for a first installation. */}}
{{- if .Release.IsUpgrade }}
{{- $selector := include "raftsman.selector" . | fromYaml }}
{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
  {{- $labels := .spec.selector.matchLabels | default dict }}
  {{- if and (deepEqual (omit $labels "raftsman/role") $selector) (ne (get $labels "raftsman/role") "controller") (ne .metadata.name $name) }}
    {{- fail (printf "these values would replace the cluster %s with an empty one named %s: pass all values again, with fullnameOverride=%[1]s" .metadata.name $name) }}
  {{- end }}
{{- end }}
{{- end }}
{{- with .Values }}
{{- if regexMatch "^v?0[.][0-6]([^0-9]|$)" (and .image.tag .image.version | default .image.tag | toString) }}
  {{- fail (printf "this chart needs an image of 0.7.0 or later: remove image.tag, or use the chart of the release %v" .image.tag) }}
{{- end }}
{{- range $listener := list "clients" "external" }}
  {{- $values := get $.Values $listener | default dict }}
  {{- if and $values.authentication (not (or $.Values.tls.existingSecret $values.tlsSecret)) }}
    {{- fail (printf "%s.authentication needs tls.existingSecret%s" $listener (eq $listener "external" | ternary " or external.tlsSecret" "")) }}
  {{- end }}
  {{- if ne (eq ($values.authentication | default "") "mtls") (not (empty $values.caSecret)) }}
    {{- fail (printf "%s.authentication=mtls and %[1]s.caSecret need each other" $listener) }}
  {{- end }}
{{- end }}
{{- if or (.console.oidc).issuer (.oauth).groupsClaim }}
  {{- if not (hasKey (include "raftsman.settings" $ | fromJson) "authorizer.class.name") }}
    {{- fail "console.oidc and oauth.groupsClaim need users.existingSecret, which enables ACLs" }}
  {{- end }}
{{- end }}
{{- /* Helm has parsed a map already, by the rules of YAML 1.1. */}}
{{- if kindIs "map" (.apply).file }}
  {{- with regexFind `"[^"]*":-?([0-9]{17}|9[0-9]{15}|[0-9.]+e[+])` (toJson .apply.file) }}
    {{- fail (printf "apply.file: Helm would round the value of %s; put it in quotation marks" (regexFind `"[^"]*"` .)) }}
  {{- end }}
  {{- with regexFind `"(name|topic|group|user|client-id|transactional-id)":(true|false|-?[0-9][0-9.]*)` (toJson .apply.file) }}
    {{- fail (printf "apply.file: Helm has read %s, which may not be what you wrote; put the name in quotation marks" .) }}
  {{- end }}
{{- end }}
{{- $volumes := concat (list "config" "pod-config" "data" "tmp") (include "raftsman.secrets" $ | fromJson | keys) }}
{{- $extra := list }}
{{- range .extraVolumes }}
  {{- if has .name (concat $volumes $extra) }}
    {{- fail (printf "extraVolumes: the name %s is taken; choose another" .name) }}
  {{- end }}
  {{- $extra = append $extra .name }}
{{- end }}
{{- range .extraVolumeMounts }}
  {{- if not (has .name $extra) }}
    {{- fail (printf "extraVolumeMounts: extraVolumes has no volume %s" .name) }}
  {{- end }}
{{- end }}
{{- if and (not $isDedicated) (lt (int .replicas) (int .controllers)) }}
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
