{{/* Takes (context, listener name). Whether clients of that listener must authenticate. A setting from valueFrom is not known, and does not count. */}}
{{- define "bayou.authenticates" -}}
{{- $context := first . -}}
{{- $name := lower (last .) -}}
{{- $map := include "bayou.setting" (list $context "listener.security.protocol.map") -}}
{{- $entry := regexFind (printf `(^|[\s,])%s:\w+` $name) $map -}}
{{- $protocol := splitList ":" $entry | last | default (lower $context.Values.listeners.kafka.protocol) -}}
{{- /* In YAML, each dot of a name can also be a nested map. */ -}}
{{- $key := printf "%s.ssl.client.auth" $name | replace "." `(\.|:map\[([^\]]*\s)?)` -}}
{{- $override := include "bayou.setting" (list $context "listener.name") | regexFind (printf `\b%s\W+\w+` $key) | regexFind `\w+$` -}}
{{- $clientAuth := $override | default (include "bayou.setting" (list $context "ssl.client.auth")) | default (ternary "required" "none" (not (empty $context.Values.tls.clientCertificates))) -}}
{{- if or (hasPrefix "sasl" $protocol) (and (eq $protocol "ssl") (eq $clientAuth "required")) }}true{{ end -}}
{{- end -}}

{{/* Whether clients of the Kafka port must authenticate. */}}
{{- define "bayou.isKafkaSecured" -}}
{{- include "bayou.authenticates" (list . .Values.listeners.kafka.protocol) -}}
{{- end -}}

{{/* The keys of the object store open all records, so they must not be public if the brokers protect the records. */}}
{{- define "bayou.checkPublicKeys" -}}
{{- $listeners := include "bayou.setting" (list . "listeners") -}}
{{- $hasAcls := or .Values.authorization.enabled (include "bayou.setting" (list . "authorizer.class.name")) -}}
{{- if or (include "bayou.isKafkaSecured" .) (contains "sasl" $listeners) $hasAcls (and (not (include "bayou.isKafkaOpen" .)) (eq .Values.listeners.kafka.protocol "PLAINTEXT")) -}}
{{- fail "Set store.credentials.existingSecret, or store.credentials.accessKeyId and secretAccessKey. Otherwise minio.enabled uses publicly known keys, with which every pod could bypass the authentication and ACLs of the brokers" -}}
{{- end -}}
{{- end -}}

{{/* Takes (context, name of the values, listener name). A load balancer is often reachable from the internet. */}}
{{- define "bayou.checkLoadBalancer" -}}
{{- $context := first . -}}
{{- $key := index . 1 -}}
{{- $service := get $context.Values $key -}}
{{- $ranges := or $service.loadBalancerSourceRanges (get ($service.annotations | default dict) "service.beta.kubernetes.io/load-balancer-source-ranges") -}}
{{- if and (eq $service.type "LoadBalancer") (not $ranges) (not (include "bayou.authenticates" (list $context (last .)))) -}}
{{- fail (printf "%s.type is LoadBalancer, and Kafka clients need no authentication, so anyone who reaches it could read and delete all topics. Set %s.loadBalancerSourceRanges to the networks of your clients (0.0.0.0/0 allows all), or set listeners.kafka.protocol to SASL_SSL" $key $key) -}}
{{- end -}}
{{- end -}}
