{{/* Takes (context, name). The value of a setting in extraEnv or else in config, in lower case. It is "unknown" if it comes from valueFrom. */}}
{{- define "bayou.setting" -}}
{{- $values := (first .).Values -}}
{{- $env := dict -}}
{{- range $values.extraEnv }}{{ $_ := set $env .name (or .value (and .valueFrom "unknown") "") }}{{ end -}}
{{- $name := last . | upper | replace "." "_" -}}
{{- $readsKafka := or (get $env "BAYOU_KAFKA_VARIABLES_ENABLE") (get $values.config "kafka.variables.enable") | toString -}}
{{- $ofKafka := and (has $readsKafka (list "true" "unknown")) (or (get $env (print "KAFKA_" $name)) (get $env (print "KAFKA_CFG_" $name))) -}}
{{- or (get $env (print "BAYOU_" $name)) $ofKafka (get $values.config (last .)) | toString | lower -}}
{{- end -}}

{{/* Whether the Kafka port has neither authentication nor encryption. The settings in config and extraEnv can override listeners.kafka. */}}
{{- define "bayou.isKafkaOpen" -}}
{{- $listeners := values (pick .Values.config "listener.security.protocol.map") -}}
{{- range .Values.extraEnv -}}
{{- if regexMatch "^(BAYOU|KAFKA)_(LISTENERS|LISTENER_SECURITY_PROTOCOL_MAP)$" .name }}{{ $listeners = append $listeners (dig "value" "SASL or unknown" .) }}{{ end -}}
{{- end -}}
{{- if and (eq .Values.listeners.kafka.protocol "PLAINTEXT") (not (regexMatch "(?i)ssl|sasl" (toJson $listeners))) }}true{{ end -}}
{{- end -}}

{{/* The trial value must not allow clients to bypass the authentication or encryption of the Kafka port. */}}
{{- define "bayou.isOpenTrial" -}}
{{- if and .Values.trial (include "bayou.isKafkaOpen" .) }}true{{ end -}}
{{- end -}}

{{/* Whether a pod that reaches the HTTP port could do there what the network policy or the Kafka port would refuse it. */}}
{{- define "bayou.isHttpShortcut" -}}
{{- $auth := include "bayou.setting" (list . "http.auth") -}}
{{- $protocol := .Values.listeners.kafka.protocol -}}
{{- $isGuarded := or (has $auth (list "basic" "bearer")) (and (has $auth (list "" "auto")) (hasPrefix "SASL" $protocol)) -}}
{{- $isRestricted := or .Values.networkPolicy.kafka (not (include "bayou.isKafkaOpen" .)) -}}
{{- /* The sources of the HTTP port also get the ports of a mesh, which lead to the Kafka port too. */ -}}
{{- if or (and $isRestricted (not $isGuarded)) (and .Values.networkPolicy.kafka .Values.networkPolicy.meshPorts) }}true{{ end -}}
{{- end -}}

{{/* The sources that may reach the HTTP port, as JSON. Any pod can take the labels of the operator's Prometheus, so they count only where that is harmless. */}}
{{- define "bayou.httpSources" -}}
{{- if and .Values.serviceMonitor.enabled (not .Values.networkPolicy.http) (not (include "bayou.isHttpShortcut" .)) -}}
{{- $names := dict "key" "app.kubernetes.io/name" "operator" "In" "values" (list "prometheus" "prometheus-agent") -}}
{{- list (dict "namespaceSelector" dict "podSelector" (dict "matchExpressions" (list $names))) | toJson -}}
{{- else -}}
{{- .Values.networkPolicy.http | default list | toJson -}}
{{- end -}}
{{- end -}}

{{/* The reason why the brokers would reject the ServiceMonitor's scrapes. Empty if they would accept them. */}}
{{- define "bayou.scrapeProblem" -}}
{{- $auth := include "bayou.setting" (list . "http.auth") -}}
{{- $isPublic := not (has (include "bayou.setting" (list . "http.metrics.public")) (list "" "false" "0")) -}}
{{- with .Values.serviceMonitor -}}
{{- if and .enabled (not .addsCredentialsElsewhere) (has $auth (list "basic" "bearer")) (not (or $isPublic .basicAuth .authorization)) -}}
http.auth is {{ $auth }}, so Prometheus gets status 401 when it scrapes the brokers. Set serviceMonitor.{{ ternary "basicAuth" "authorization" (eq $auth "basic") }}, or http.metrics.public in config (docs/KUBERNETES.md).
{{- else if and .enabled $.Values.networkPolicy.enabled (not (include "bayou.httpSources" $ | fromJsonArray)) -}}
the network policy blocks the scrapes of the ServiceMonitor. The chart does not open the HTTP port by itself, because that would bypass a restriction of the Kafka port: list the namespace of Prometheus in networkPolicy.http (docs/KUBERNETES.md).
{{- end -}}
{{- end -}}
{{- end -}}

{{/* A release that already has this problem can still be upgraded, and NOTES.txt reports the problem. */}}
{{- define "bayou.checkScrapes" -}}
{{- if and .Values.serviceMonitor.basicAuth .Values.serviceMonitor.authorization -}}
{{- fail "serviceMonitor: set either basicAuth or authorization, not both" -}}
{{- end -}}
{{- with $problem := include "bayou.scrapeProblem" . -}}
{{- $endpoints := list -}}
{{- if $.Capabilities.APIVersions.Has "monitoring.coreos.com/v1" -}}
{{- $endpoints = lookup "monitoring.coreos.com/v1" "ServiceMonitor" $.Release.Namespace (include "bayou.fullname" $) | dig "spec" "endpoints" list -}}
{{- end -}}
{{- $monitor := set (first $endpoints | default dict) "enabled" (not (empty $endpoints)) -}}
{{- $former := dict "serviceMonitor" $monitor "config" (include "bayou.runningSettings" $ | fromYaml) "extraEnv" (include "bayou.runningEnv" $ | fromJsonArray) -}}
{{- $hadPolicy := lookup "networking.k8s.io/v1" "NetworkPolicy" $.Release.Namespace (include "bayou.fullname" $) -}}
{{- $_ := set $former "networkPolicy" (set (omit $.Values.networkPolicy "enabled") "enabled" (not (empty $hadPolicy))) -}}
{{- $_ = set $former "listeners" $.Values.listeners -}}
{{- if not (include "bayou.scrapeProblem" (dict "Values" $former)) }}{{ fail $problem }}{{ end -}}
{{- end -}}
{{- end -}}
