{{/*
Per-broker environment variables. Kubernetes fills them in for each pod, so the pod template does not depend on the replica count, and
scaling does not restart any pod.
*/}}
{{- define "bayou.brokerEnv" -}}
- name: POD_NAME
  valueFrom:
    fieldRef: { fieldPath: metadata.name }
- name: POD_INDEX
  valueFrom:
    fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" }
- name: NODE_IP
  valueFrom:
    fieldRef: { fieldPath: status.hostIP }
{{- if not (hasKey .Values.config "node.id") }}
- name: BAYOU_NODE_ID
  value: $(POD_INDEX)
{{- end }}
{{- if and .Values.zones.rackLabel (not (hasKey .Values.config "broker.rack")) }}
- name: BAYOU_BROKER_RACK
  valueFrom:
    fieldRef: { fieldPath: "metadata.labels['{{ .Values.zones.rackLabel }}']" }
{{- end }}
{{- $inside := default (printf "$(POD_NAME).%s:%d" (include "bayou.ownDomain" .) (int .Values.listeners.kafka.port)) .Values.advertise }}
{{- $protocol := .Values.listeners.kafka.protocol }}
{{- if .Values.external.enabled }}
- name: BAYOU_ADVERTISED_LISTENERS
  value: {{ printf "%s://%s,EXTERNAL://%s" $protocol $inside (include "bayou.externalAddress" .) | quote }}
{{- else if ne $protocol "PLAINTEXT" }}
- name: BAYOU_ADVERTISED_LISTENERS
  value: {{ printf "%s://%s" $protocol $inside | quote }}
{{- else }}
- name: BAYOU_ADVERTISE
  value: {{ $inside | quote }}
{{- end }}
{{- end -}}

{{/*
The StatefulSet's replicas field, or nothing. Kubernetes resets it to 1 when it is removed from a manifest, so each revision of a release
includes it, with the count that the autoscaler has chosen. `helm template` cannot read that count, and any other value would undo the
autoscaler's work at each sync. In that case the field is omitted, unless autoscaling.keepReplicas is set.
*/}}
{{- define "bayou.replicas" -}}
{{- if not .Values.autoscaling.enabled -}}
{{- .Values.replicas -}}
{{- else -}}
{{- $running := include "bayou.running" . | fromJson -}}
{{- if $running -}}
{{- if not (include "bayou.isCountForeign" $running) }}{{ max $running.spec.replicas .Values.replicas }}{{ end -}}
{{- else if or .Values.autoscaling.keepReplicas (include "bayou.seesCluster" .) -}}
{{- .Values.replicas -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "bayou.replicasMax" -}}
{{- ternary .Values.autoscaling.maxReplicas .Values.replicas .Values.autoscaling.enabled | int -}}
{{- end -}}

{{- define "bayou.podDomain" -}}
{{- printf "%s.%s.svc.%s" (include "bayou.headless" .) .Release.Namespace .Values.clusterDomain -}}
{{- end -}}

{{/* A rendered chart can be applied in any namespace, so environment variables use the pod's. The usual name, POD_NAMESPACE, may be in extraEnv. */}}
{{- define "bayou.namespaceEnv" -}}
- name: NAMESPACE_OF_POD
  valueFrom:
    fieldRef: { fieldPath: metadata.namespace }
{{- end -}}

{{/* Like bayou.podDomain, for use in environment variables. */}}
{{- define "bayou.ownDomain" -}}
{{- printf "%s.$(NAMESPACE_OF_POD).svc.%s" (include "bayou.headless" .) .Values.clusterDomain -}}
{{- end -}}

{{/*
The advertised address of a broker whose store is a volume. Empty if the address is in the settings file, which cannot refer to the pod's
namespace. It becomes BAYOU_FALLBACK_ADVERTISE, which other variables override just as they override the file.
That variable has no effect on listeners with TLS or SASL.
*/}}
{{- define "bayou.fallbackAdvertise" -}}
{{- if not (or .Values.store.url .Values.advertise (ne .Values.listeners.kafka.protocol "PLAINTEXT") (include "bayou.seesCluster" .)) -}}
{{- printf "%s-0.%s:%d" (include "bayou.fullname" .) (include "bayou.ownDomain" .) (int .Values.listeners.kafka.port) -}}
{{- end -}}
{{- end -}}

{{/* The address of one broker on the external listener. With external.address, it is not advertised to clients. */}}
{{- define "bayou.externalAddress" -}}
{{- $external := .Values.external -}}
{{- if $external.address -}}
{{- printf "$(POD_NAME).%s:%d" (include "bayou.ownDomain" .) (int $external.port) -}}
{{- else -}}
{{- /* Kubernetes cannot add numbers, so the index of a pod is the last digit of its node port. */ -}}
{{- $port := ternary (printf "%d$(POD_INDEX)" (div $external.firstNodePort 10)) (toString $external.port) (eq $external.type "NodePort") -}}
{{- printf "%s:%s" (default "$(NODE_IP)" $external.host | replace "{id}" "$(POD_INDEX)") $port -}}
{{- end -}}
{{- end -}}

{{/* Spec fields that all Services of the external listener share. Takes .Values.external. */}}
{{- define "bayou.externalSpec" -}}
type: {{ .type }}
{{- with .externalTrafficPolicy }}
externalTrafficPolicy: {{ . }}
{{- end }}
{{- if eq .type "LoadBalancer" }}
{{- with .loadBalancerClass }}
loadBalancerClass: {{ . | quote }}
{{- end }}
{{- with .loadBalancerSourceRanges }}
loadBalancerSourceRanges:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
{{- end -}}

{{/* These take host:port. */}}
{{- define "bayou.hostOf" -}}
{{- regexReplaceAll ":[0-9]+$" . "" | trimAll "[]" -}}
{{- end -}}
{{- define "bayou.portOf" -}}
{{- splitList ":" . | last | atoi -}}
{{- end -}}

{{- define "bayou.validateBrokers" -}}
{{- $several := gt (int (include "bayou.replicasMax" .)) 1 -}}
{{- $external := .Values.external -}}
{{- if and (or $several $external.enabled) (not .Values.store.url) -}}
{{- fail "multiple replicas and external.enabled require a bucket in store.url, because pods cannot share a directory" -}}
{{- end -}}
{{- if and .Values.autoscaling.enabled (or (lt (int .Values.replicas) 1) (gt (int .Values.replicas) (int .Values.autoscaling.maxReplicas))) -}}
{{- fail (printf "with autoscaling, replicas (%d) must be between 1 and autoscaling.maxReplicas (%d)" (int .Values.replicas) (int .Values.autoscaling.maxReplicas)) -}}
{{- end -}}
{{- if eq (toString (get .Values.config "node.id")) "auto" -}}
{{- fail "config: node.id must be a number, not auto, because a pod uses the id to drain and replace its broker. Omit node.id to use the pod index" -}}
{{- end -}}
{{- if and $several (or .Values.advertise (hasKey .Values.config "node.id")) -}}
{{- fail "advertise and node.id can be set only for a single broker. With multiple replicas, remove them, and use external.address for clients outside the cluster" -}}
{{- end -}}
{{- if and (or $several $external.enabled) (semverCompare "<1.28.0-0" .Capabilities.KubeVersion.Version) -}}
{{- fail (printf "multiple replicas and external.enabled require Kubernetes 1.28 or later, which labels StatefulSet pods with their index, but the version is %s" .Capabilities.KubeVersion.Version) -}}
{{- end -}}
{{- if and $external.address (not $external.enabled) -}}
{{- fail "external.address requires external.enabled=true" -}}
{{- end -}}
{{- if $external.enabled -}}
{{- if has (int $external.port) (list (int .Values.listeners.kafka.port) (int .Values.listeners.http.port)) -}}
{{- fail (printf "external.port (%d) must differ from listeners.kafka.port and listeners.http.port" (int $external.port)) -}}
{{- end -}}
{{- if and (eq $external.type "ClusterIP") $external.externalTrafficPolicy -}}
{{- fail "external.externalTrafficPolicy requires external.type NodePort or LoadBalancer" -}}
{{- end -}}
{{- if $external.address -}}
{{- $port := include "bayou.portOf" $external.address | atoi -}}
{{- if or $external.host (contains "{id}" $external.address) -}}
{{- fail "external.address is a single address for all brokers. Remove external.host, and do not use {id} in the address" -}}
{{- else if or (lt $port 1) (gt $port 65535) -}}
{{- fail (printf "external.address (%s) must have a port between 1 and 65535" $external.address) -}}
{{- end -}}
{{- else if eq $external.type "ClusterIP" -}}
{{- fail "external.type ClusterIP requires external.address" -}}
{{- else if and (eq $external.type "LoadBalancer") (not (contains "{id}" $external.host)) -}}
{{- fail "external.host must contain {id} with external.type LoadBalancer, because each broker has its own address. To use a single address, set external.address" -}}
{{- else if and (eq $external.type "NodePort") (gt (int (include "bayou.replicasMax" .)) 10) -}}
{{- fail "external.type NodePort supports at most ten replicas. Use the LoadBalancer type, or set external.address" -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* For the spec of a Service that routes to any broker. Before Kubernetes 1.31, the field is missing or disabled. */}}
{{- define "bayou.trafficDistribution" -}}
{{- if and .Values.zones.trafficDistribution (semverCompare ">=1.31.0-0" .Capabilities.KubeVersion.Version) }}
  {{- /* PreferClose is the older name of PreferSameZone. */}}
  trafficDistribution: {{ semverCompare "<1.35.0-0" .Capabilities.KubeVersion.Version | ternary "PreferClose" .Values.zones.trafficDistribution | quote }}
{{- end }}
{{- end -}}
