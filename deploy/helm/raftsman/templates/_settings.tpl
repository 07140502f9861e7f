{{/* Settings that `config` may replace. */}}
{{- define "raftsman.defaultSettings" -}}
{{- $copies := min 3 .Values.replicas }}
{{- $inSync := max 1 (sub $copies 1) }}
default.replication.factor: {{ $copies }}
offsets.topic.replication.factor: {{ $copies }}
transaction.state.log.replication.factor: {{ $copies }}
share.coordinator.state.topic.replication.factor: {{ $copies }}
min.insync.replicas: {{ $inSync }}
transaction.state.log.min.isr: {{ $inSync }}
share.coordinator.state.topic.min.isr: {{ $inSync }}
{{- if .Values.tls.existingSecret }}
ssl.allow.san.changes: true
{{- end }}
{{- if .Values.users.existingSecret }}
sasl.enabled.mechanisms: SCRAM-SHA-512,SCRAM-SHA-256
{{- end }}
{{- end }}

{{/* Settings that follow from other values. */}}
{{- define "raftsman.ownSettings" -}}
{{- $clients := include "raftsman.clientProtocol" . }}
{{- $nodes := trimPrefix "SASL_" $clients }}
{{- $name := include "raftsman.name" . }}
{{- $inNamespace := print $name "." .Release.Namespace }}
log.dirs: /var/lib/raftsman
listener.security.protocol.map: CLIENTS:{{ $clients }},EXTERNAL:{{ $clients }},NODES:{{ $nodes }},CONTROLLER:{{ $nodes }}
inter.broker.listener.name: NODES
controller.listener.names: CONTROLLER
config.providers: env,dir
config.providers.env.class: org.apache.kafka.common.config.provider.EnvVarConfigProvider
config.providers.dir.class: org.apache.kafka.common.config.provider.DirectoryConfigProvider
health.listener: ":8080"
schema.registry.listener: "{{ ternary ":8081" "none" .Values.registry.enabled }}"
http.proxy.listener: "{{ ternary ":8082" "none" .Values.restProxy.enabled }}"
{{- with .Values.console }}
console.listener: "{{ ternary (ternary ":7092" "127.0.0.1:7092" .expose) "none" .enabled }}"
console.host.names: {{ toJson (concat (list $name $inNamespace (print $inNamespace ".svc") (include "raftsman.host" $)) .hostNames) }}
{{- end }}
{{- with (.Values.bucket).url }}
remote.log.storage.system.enable: true
remote.storage.url: {{ quote . }}
{{- end }}
{{- if .Values.metrics.existingSecret }}
metrics.bearer.token: ${dir:/etc/secrets/metrics:token}
{{- end }}
{{- if .Values.tls.existingSecret }}
ssl.keystore.location: /etc/secrets/tls
ssl.truststore.location: /etc/secrets/tls/ca.crt
listener.name.nodes.ssl.client.auth: required
listener.name.controller.ssl.client.auth: required
{{- range $listener, $values := dict "console" .Values.console "registry" .Values.registry "proxy" .Values.restProxy }}
{{- if $values.enabled }}
listener.name.{{ $listener }}.ssl.keystore.location: /etc/secrets/tls
{{- end }}
{{- end }}
{{- end }}
{{- if .Values.users.existingSecret }}
authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
{{- end }}
{{- end }}

{{/*
Copies the settings `from` a map `into` another, as text and with a `prefix`. `--set config.num.partitions=6` makes nested maps.
They are copied last, so that they win over the same setting in a file.
*/}}
{{- define "raftsman.flatten" -}}
{{- range $key, $value := .from }}
  {{- $key = print $.prefix $key }}
  {{- if not (regexMatch "^[-._a-zA-Z0-9]+$" $key) }}
    {{- fail (printf "config: %q is not the name of a setting; write NAME: VALUE" $key) }}
  {{- else if kindIs "string" $value }}
    {{- $_ := set $.into $key $value }}
  {{- else if kindIs "slice" $value }}
    {{- $_ := set $.into $key (join (eq $key "super.users" | ternary ";" ",") $value) }}
  {{- else if and (kindIs "float64" $value) (gt (float64 $value) 9007199254740992.0) }}
    {{- fail (printf "config: Helm would round the value of %s; put it in quotation marks" $key) }}
  {{- else if not (or (kindIs "map" $value) (kindIs "invalid" $value)) }}
    {{- /* Unlike toString, toJson writes large numbers without an exponent. */}}
    {{- $_ := set $.into $key (toJson $value) }}
  {{- end }}
{{- end }}
{{- range $key, $value := .from }}
  {{- if kindIs "map" $value }}
    {{- include "raftsman.flatten" (dict "from" $value "into" $.into "prefix" (print $.prefix $key ".")) }}
  {{- end }}
{{- end }}
{{- end }}

{{/* The server.properties of all pods. `raftsman kubernetes node` adds what differs between them. */}}
{{- define "raftsman.serverProperties" -}}
{{- $all := dict }}
{{- $own := include "raftsman.ownSettings" . | fromYaml }}
{{- range list (include "raftsman.defaultSettings" . | fromYaml) .Values.config }}
  {{- include "raftsman.flatten" (dict "from" . "into" $all "prefix" "") }}
{{- end }}
{{- if .Values.users.existingSecret }}
  {{- range .Values.users.admins }}
    {{- $_ := set $all "super.users" (print "User:" . ";" (get $all "super.users")) }}
  {{- end }}
{{- else if and .Values.tls.existingSecret (not (regexMatch "(?i)ssl.client.auth|authorizer.class" (toJson (list (keys $all) .Values.env)))) }}
  {{- /* Only nodes have certificates. Their listener would turn on logins that no client can pass. */}}
  {{- $_ := merge $all (dict "console.login.enable" "false" "schema.registry.login.enable" "false" "http.proxy.login.enable" "false") }}
{{- end }}
{{- $derived := list "node.id" "broker.id" "process.roles" "listeners" "advertised.listeners" "controller.quorum.voters" }}
{{- range concat $derived (keys $own | sortAlpha) }}
  {{- if hasKey $all . }}
    {{- fail (printf "config: remove %s, which the chart sets from its other values (see `helm show values`)" .) }}
  {{- end }}
{{- end }}
{{- include "raftsman.flatten" (dict "from" $own "into" $all "prefix" "") }}
{{- range $key, $value := $all }}
{{ $key }}={{ $value | trim | replace "\\" "\\\\" | replace "\n" "\\n" | replace "\r" "\\r" }}
{{- end }}
{{- end }}
