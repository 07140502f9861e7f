{{/* Settings that `config` may replace. */}}
{{- define "raftsman.defaultSettings" -}}
{{- $copies := min 3 .Values.replicas }}
{{- $inSync := max 1 (sub $copies 1) }}
default.replication.factor: {{ $copies }}
offsets.topic.replication.factor: {{ $copies }}
transaction.state.log.replication.factor: {{ $copies }}
share.coordinator.state.topic.replication.factor: {{ $copies }}
transaction.state.log.min.isr: {{ $inSync }}
share.coordinator.state.topic.min.isr: {{ $inSync }}
{{- /* A broker can be in sync while its clients still have its previous address. */}}
leader.imbalance.check.interval.seconds: {{ max 10 (add .Values.dnsCacheSeconds 5) }}
{{- if or .Values.tls.existingSecret .Values.external.tlsSecret }}
ssl.allow.san.changes: true
{{- end }}
{{- if .Values.users.existingSecret }}
sasl.enabled.mechanisms: SCRAM-SHA-512,SCRAM-SHA-256
{{- end }}
{{- if eq (toString (.Values.clients).authentication) "mtls" }}
{{- range $listener, $values := dict "console" .Values.console "registry" .Values.registry "proxy" .Values.restProxy }}
{{- if $values.enabled }}
listener.name.{{ $listener }}.ssl.client.auth: requested
listener.name.{{ $listener }}.ssl.truststore.location: /etc/secrets/clients-ca/ca.crt
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* Settings that follow from other values. */}}
{{- define "raftsman.ownSettings" -}}
{{- $listeners := include "raftsman.listeners" . | fromYaml }}
{{- $clients := $listeners.clients.protocol }}
{{- $external := ($listeners.external).protocol | default $clients }}
{{- $nodes := include "raftsman.defaultProtocol" . | trimPrefix "SASL_" }}
{{- $name := include "raftsman.name" . }}
{{- $inNamespace := print $name "." .Release.Namespace }}
log.dirs: /var/lib/raftsman
listener.security.protocol.map: CLIENTS:{{ $clients }},EXTERNAL:{{ $external }},NODES:{{ $nodes }},CONTROLLER:{{ $nodes }}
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
{{- if values (.Values.console.oidc | default dict) | compact }}
{{- with .Values.console.oidc }}
{{- $_ := required "console.oidc needs console.oidc.existingSecret" .existingSecret }}
console.url: {{ required "console.oidc needs console.oidc.url" .url | quote }}
console.oidc.issuer: {{ required "console.oidc needs console.oidc.issuer" .issuer | quote }}
console.oidc.client.id: {{ required "console.oidc needs console.oidc.clientId" .clientId | quote }}
console.oidc.client.secret: ${dir:/etc/secrets/console-oidc:client-secret}
{{- if .caSecret }}
console.oidc.ca.location: /etc/secrets/console-oidc-ca/ca.crt
{{- end }}
{{- with .scopes }}
console.oidc.scopes: {{ join "," . | quote }}
{{- end }}
{{- with .userClaim }}
console.oidc.user.claim.name: {{ quote . }}
{{- end }}
{{- with .groupsClaim }}
console.oidc.groups.claim.name: {{ quote . }}
{{- end }}
{{- end }}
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
{{- if and .Values.external.enabled .Values.external.tlsSecret }}
listener.name.external.ssl.keystore.location: /etc/secrets/external-tls
{{- end }}
{{- $hasOauth := false }}
{{- range $listener, $values := $listeners }}
{{- if eq $values.authentication "mtls" }}
listener.name.{{ $listener }}.ssl.client.auth: required
listener.name.{{ $listener }}.ssl.truststore.location: /etc/secrets/{{ $listener }}-ca/ca.crt
{{- else if eq $values.authentication "oauth" }}
{{- $hasOauth = true }}
listener.name.{{ $listener }}.sasl.enabled.mechanisms: OAUTHBEARER
{{- if ($.Values.oauth).caSecret }}
listener.name.{{ $listener }}.oauthbearer.sasl.jaas.config: org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required ssl.truststore.location="/etc/secrets/oauth-ca/ca.crt";
{{- end }}
{{- end }}
{{- end }}
{{- if $hasOauth }}
sasl.oauthbearer.jwks.endpoint.url: {{ required "authentication=oauth needs oauth.jwksUrl" (.Values.oauth).jwksUrl | quote }}
sasl.oauthbearer.expected.issuer: {{ required "authentication=oauth needs oauth.issuer" (.Values.oauth).issuer | quote }}
sasl.oauthbearer.expected.audience: {{ required "authentication=oauth needs oauth.audience" (.Values.oauth).audience | quote }}
{{- with .Values.oauth.userClaim }}
sasl.oauthbearer.sub.claim.name: {{ quote . }}
{{- end }}
{{- with .Values.oauth.groupsClaim }}
sasl.oauthbearer.groups.claim.name: {{ quote . }}
{{- end }}
{{- else if values (.Values.oauth | default dict) | compact }}
  {{- fail "oauth protects no listener: set clients.authentication or external.authentication to oauth" }}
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

{{/* The settings of all pods, as JSON. `raftsman kubernetes node` adds what differs between them. */}}
{{- define "raftsman.settings" -}}
{{- $all := dict }}
{{- $isInsideOpen := and (or .Values.tls.existingSecret .Values.external.authentication) (not (.Values.clients).authentication) }}
{{- $own := include "raftsman.ownSettings" . | fromYaml }}
{{- range list (include "raftsman.defaultSettings" . | fromYaml) .Values.config }}
  {{- include "raftsman.flatten" (dict "from" . "into" $all "prefix" "") }}
{{- end }}
{{- if .Values.users.existingSecret }}
  {{- range .Values.users.admins }}
    {{- $_ := set $all "super.users" (print "User:" . ";" (get $all "super.users")) }}
  {{- end }}
{{- else if and $isInsideOpen (not (regexMatch "(?i)ssl.client.auth|authorizer.class" (toJson (list (keys $all) .Values.env)))) }}
  {{- /* The listeners for nodes and for external clients would turn on logins that no client in Kubernetes can pass. */}}
  {{- $_ := merge $all (dict "console.login.enable" "false" "schema.registry.login.enable" "false" "http.proxy.login.enable" "false") }}
{{- end }}
{{- $derived := list "node.id" "broker.id" "process.roles" "listeners" "advertised.listeners" "controller.quorum.voters" }}
{{- range concat $derived (keys $own | sortAlpha) }}
  {{- if hasKey $all . }}
    {{- fail (printf "config: remove %s, which the chart sets from its other values (see `helm show values`)" .) }}
  {{- end }}
{{- end }}
{{- include "raftsman.flatten" (dict "from" $own "into" $all "prefix" "") }}
{{- toJson $all }}
{{- end }}

{{/* Takes settings, and writes them as a file. */}}
{{- define "raftsman.properties" -}}
{{- range $key, $value := . }}
{{ $key }}={{ $value | trim | replace "\\" "\\\\" | replace "\n" "\\n" | replace "\r" "\\r" }}
{{- end }}
{{- end }}

{{- define "raftsman.serverProperties" -}}
{{ include "raftsman.properties" (include "raftsman.settings" . | fromJson) }}
{{- end }}

{{/*
The pods' `settings`, and the `env` that they refer to. Log collectors copy a pod's annotations into every record, so a
password that is written out in `config` goes into a variable.
*/}}
{{- define "raftsman.podSettings" -}}
{{- $settings := include "raftsman.settings" . | fromJson }}
{{- $passwords := `[.](password|secret|token|key|key.id|jaas.config|scram.users|credentials.json|storage.proxy|oauthbearer.proxy.url|certificates|chain)$` }}
{{- $env := list }}
{{- range $key, $value := $settings }}
  {{- if and (regexMatch $passwords $key) (trim $value) (not (contains "${" $value)) }}
    {{- $variable := print "SETTING_" (len $env) }}
    {{- /* Kubernetes would expand $(NAME), and shorten $$. */}}
    {{- $env = append $env (dict "name" $variable "value" (trim $value | replace "$" "$$")) }}
    {{- $_ := set $settings $key (printf "${env:%s}" $variable) }}
  {{- end }}
{{- end }}
{{- $allowlist := "config.providers.env.param.allowlist.pattern" }}
{{- with and $env (get $settings $allowlist) }}{{ $_ := set $settings $allowlist (print "SETTING_[0-9]+|" (trim .)) }}{{ end }}
{{- toJson (dict "settings" $settings "env" $env) }}
{{- end }}

{{/* For tools in the pods, at port 9094. */}}
{{- define "raftsman.adminProperties" -}}
{{- if .Values.tls.existingSecret -}}
security.protocol=SSL
ssl.keystore.location=/etc/secrets/tls
ssl.truststore.location=/etc/secrets/tls/ca.crt
{{- else -}}
security.protocol=PLAINTEXT
{{- end }}
{{- end }}

{{/* A pod mounts its own annotations, so that it keeps its settings until it is replaced. */}}
{{- define "raftsman.settingsAnnotations" -}}
{{- $settings := (include "raftsman.podSettings" . | fromJson).settings -}}
raftsman/server.properties: {{ print (include "raftsman.properties" $settings | trim) "\n" | toJson }}
{{- end }}
