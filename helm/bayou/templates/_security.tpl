{{/* Takes (result, prefix, map). Copies the map into the result as a broker reads it: nested keys are joined by dots. All is in lower case. */}}
{{- define "bayou.flatten" -}}
{{- range $key, $value := last . -}}
{{- $name := print (index $ 1) (lower $key) -}}
{{- if kindIs "map" $value -}}
{{- include "bayou.flatten" (list (first $) (print $name ".") $value) -}}
{{- else -}}
{{- $_ := set (first $) $name (toString $value | lower) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/*
Takes (settings file, variables, listener name). Whether clients of that listener must authenticate. A protocol or an override from
valueFrom is not known, and does not count.
*/}}
{{- define "bayou.authenticatesWith" -}}
{{- $file := first . | fromYaml -}}
{{- $brokers := dict "Values" (dict "config" $file "extraEnv" (index . 1)) -}}
{{- $name := lower (last .) -}}
{{- $protocol := $name -}}
{{- $mapName := "listener.security.protocol.map" -}}
{{- range printf "%s,%s" (get $file $mapName | lower) (include "bayou.setting" (list $brokers $mapName)) | nospace | splitList "," -}}
{{- if hasPrefix (print $name ":") . }}{{ $protocol = splitList ":" . | last }}{{ end -}}
{{- end -}}
{{- /* A variable overrides the file key by key. Both can be JSON text. */ -}}
{{- $overrides := dict -}}
{{- range list (get $file "listener.name") (include "bayou.setting" (list $brokers "listener.name")) -}}
{{- include "bayou.flatten" (list $overrides "" (kindIs "string" . | ternary . (toJson .) | fromJson)) -}}
{{- end -}}
{{- $clientAuth := get $overrides (print $name ".ssl.client.auth") | default (include "bayou.setting" (list $brokers "ssl.client.auth")) -}}
{{- $hasListeners := include "bayou.setting" (list $brokers "listeners") -}}
{{- if and $hasListeners (or (hasPrefix "sasl_" $protocol) (and (eq $protocol "ssl") (eq $clientAuth "required"))) }}true{{ end -}}
{{- end -}}

{{/* Takes (context, "service" or "external"). The same for the listener behind that Service. A variable can give it another name. */}}
{{- define "bayou.authenticates" -}}
{{- $context := first . -}}
{{- $kafka := $context.Values.listeners.kafka -}}
{{- $isExternal := eq (last .) "external" -}}
{{- $name := ternary "EXTERNAL" $kafka.protocol $isExternal -}}
{{- $port := ternary $context.Values.external.port $kafka.port $isExternal | int -}}
{{- range include "bayou.setting" (list $context "listeners") | nospace | splitList "," -}}
{{- if hasSuffix (printf ":%d" $port) . }}{{ $name = splitList ":" . | first }}{{ end -}}
{{- end -}}
{{- include "bayou.authenticatesWith" (list (include "bayou.settings" $context) $context.Values.extraEnv $name) -}}
{{- end -}}

{{/* Whether clients of the Kafka port must authenticate. */}}
{{- define "bayou.isKafkaSecured" -}}
{{- include "bayou.authenticates" (list . "service") -}}
{{- end -}}

{{/* The keys of the object store open all records, so they must not be public if the brokers protect the records. */}}
{{- define "bayou.checkPublicKeys" -}}
{{- $listeners := include "bayou.setting" (list . "listeners") -}}
{{- $hasAcls := or .Values.authorization.enabled (include "bayou.setting" (list . "authorizer.class.name")) -}}
{{- if or (include "bayou.isKafkaSecured" .) (contains "sasl" $listeners) $hasAcls (and (not (include "bayou.isKafkaOpen" .)) (eq .Values.listeners.kafka.protocol "PLAINTEXT")) -}}
{{- fail "Set store.credentials.existingSecret, or store.credentials.accessKeyId and secretAccessKey. Otherwise minio.enabled uses publicly known keys, with which every pod could bypass the authentication and ACLs of the brokers" -}}
{{- end -}}
{{- end -}}

{{/* Takes (context, name of the values). A load balancer is often reachable from the internet. */}}
{{- define "bayou.checkLoadBalancer" -}}
{{- $context := first . -}}
{{- $key := index . 1 -}}
{{- $service := get $context.Values $key -}}
{{- $ranges := or $service.loadBalancerSourceRanges (get ($service.annotations | default dict) "service.beta.kubernetes.io/load-balancer-source-ranges") -}}
{{- if and (eq $service.type "LoadBalancer") (not $ranges) (not (include "bayou.authenticates" .)) -}}
{{- fail (printf "%s.type is LoadBalancer, and Kafka clients need no authentication, so anyone who reaches it could read and delete all topics. Set %s.loadBalancerSourceRanges to the networks of your clients (0.0.0.0/0 allows all), or set listeners.kafka.protocol to SASL_SSL" $key $key) -}}
{{- end -}}
{{- end -}}

{{/* With external.enabled, the chart sets listeners even for its default protocol, so brokers cannot tell that the secure one is missing. */}}
{{- define "bayou.checkAuthenticationKept" -}}
{{- $isSet := or (include "bayou.setting" (list . "listeners")) (include "bayou.setting" (list . "listener.security.protocol.map")) -}}
{{- $isChosen := or (ne .Values.listeners.kafka.protocol "PLAINTEXT") $isSet -}}
{{- if and .Values.external.enabled (not $isChosen) -}}
{{- $file := include "bayou.runningSettings" . -}}
{{- $env := include "bayou.runningEnv" . | fromJsonArray -}}
{{- range include "bayou.setting" (list (dict "Values" (dict "config" (fromYaml $file) "extraEnv" $env)) "listeners") | nospace | splitList "," -}}
{{- if include "bayou.authenticatesWith" (list $file $env (splitList ":" . | first)) -}}
{{- fail (printf "this upgrade would turn off the authentication of Kafka clients. Set listeners.kafka.protocol and the other security values again. If that is intended, set BAYOU_LISTENERS in extraEnv to %s for one rollout" (include "bayou.settings" $ | fromYaml).listeners) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
