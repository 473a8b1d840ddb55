{{/*
What differs between the brokers. Kubernetes fills it in for each pod, so the template of the pods does not depend on their number, and
scaling restarts none of them.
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
The field replicas of the StatefulSet, or nothing. Kubernetes sets it to 1 when it leaves a manifest, so the revisions of a release have it,
with the number that the autoscaler has chosen. `helm template` cannot read that number, and any other would undo the autoscaler's work at
each sync. There the field is left out, unless autoscaling.keepReplicas is set.
*/}}
{{- define "bayou.replicas" -}}
{{- if not .Values.autoscaling.enabled -}}
{{- .Values.replicas -}}
{{- else -}}
{{- $running := include "bayou.running" . | fromJson -}}
{{- if $running -}}
{{- /* Server-side apply, as in Helm 4, keeps a field that the autoscaler has written, and would refuse another number. */ -}}
{{- $isApplied := false -}}
{{- $isScaled := false -}}
{{- range $running.metadata.managedFields -}}
{{- if and (eq .manager "helm") (eq .operation "Apply") }}{{ $isApplied = true }}{{ end -}}
{{- if eq (get . "subresource") "scale" }}{{ $isScaled = true }}{{ end -}}
{{- end -}}
{{- if not (and $isApplied $isScaled) }}{{ max $running.spec.replicas .Values.replicas }}{{ end -}}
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

{{/* A rendered chart can be applied in any namespace, so variables take that of the pod. The usual name, POD_NAMESPACE, may be in extraEnv. */}}
{{- define "bayou.namespaceEnv" -}}
- name: NAMESPACE_OF_POD
  valueFrom:
    fieldRef: { fieldPath: metadata.namespace }
{{- end -}}

{{/* Like bayou.podDomain, for variables. */}}
{{- define "bayou.ownDomain" -}}
{{- printf "%s.$(NAMESPACE_OF_POD).svc.%s" (include "bayou.headless" .) .Values.clusterDomain -}}
{{- end -}}

{{/*
The address of a broker on a volume, or nothing if it is in the settings file, which cannot refer to the namespace of the pod. It becomes
BAYOU_FALLBACK_ADVERTISE, which other variables override as they override the file. That has no effect on listeners with TLS or SASL.
*/}}
{{- define "bayou.fallbackAdvertise" -}}
{{- if not (or .Values.store.url .Values.advertise (ne .Values.listeners.kafka.protocol "PLAINTEXT") (include "bayou.seesCluster" .)) -}}
{{- printf "%s-0.%s:%d" (include "bayou.fullname" .) (include "bayou.ownDomain" .) (int .Values.listeners.kafka.port) -}}
{{- end -}}
{{- end -}}

{{/* The address of one broker on the external listener. With external.address, clients are not told of it. */}}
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

{{/* What the Services of the external listener have in common. Takes the values of external. */}}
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
{{- fail "replicas and external need store.url: pods cannot share a directory" -}}
{{- end -}}
{{- if and .Values.autoscaling.enabled (or (lt (int .Values.replicas) 1) (gt (int .Values.replicas) (int .Values.autoscaling.maxReplicas))) -}}
{{- fail "autoscaling needs replicas from 1 to autoscaling.maxReplicas" -}}
{{- end -}}
{{- if eq (toString (get .Values.config "node.id")) "auto" -}}
{{- fail "node.id must be a number, because a pod drains and replaces its broker by the id: leave it out to use the index of the pod" -}}
{{- end -}}
{{- if and $several (or .Values.advertise (hasKey .Values.config "node.id")) -}}
{{- fail "advertise and node.id are for one broker: with more replicas, use external.address for clients outside the cluster" -}}
{{- end -}}
{{- if and (or $several $external.enabled) (semverCompare "<1.28.0-0" .Capabilities.KubeVersion.Version) -}}
{{- fail "replicas and external need Kubernetes 1.28, which labels the pods of a StatefulSet with their index" -}}
{{- end -}}
{{- if and $external.address (not $external.enabled) -}}
{{- fail "external.address needs external.enabled" -}}
{{- end -}}
{{- if $external.enabled -}}
{{- if has (int $external.port) (list (int .Values.listeners.kafka.port) (int .Values.listeners.http.port)) -}}
{{- fail "external.port must differ from the ports of listeners" -}}
{{- end -}}
{{- if and (eq $external.type "ClusterIP") $external.externalTrafficPolicy -}}
{{- fail "external.externalTrafficPolicy needs external.type NodePort or LoadBalancer" -}}
{{- end -}}
{{- if $external.address -}}
{{- $port := include "bayou.portOf" $external.address | atoi -}}
{{- if or $external.host (contains "{id}" $external.address) -}}
{{- fail "external.address is one for all brokers: leave out external.host and {id}" -}}
{{- else if or (lt $port 1) (gt $port 65535) -}}
{{- fail "external.address needs a port from 1 to 65535" -}}
{{- end -}}
{{- else if eq $external.type "ClusterIP" -}}
{{- fail "external.type ClusterIP needs external.address" -}}
{{- else if and (eq $external.type "LoadBalancer") (not (contains "{id}" $external.host)) -}}
{{- fail "external.host needs {id} for the type LoadBalancer, because each broker has an address of its own. For one address, set external.address" -}}
{{- else if and (eq $external.type "NodePort") (gt (int (include "bayou.replicasMax" .)) 10) -}}
{{- fail "external.type NodePort is for up to ten replicas: use LoadBalancer or external.address" -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* For the spec of a Service that leads to any broker. Earlier versions of Kubernetes lack the field or have it turned off. */}}
{{- define "bayou.trafficDistribution" -}}
{{- if and .Values.zones.trafficDistribution (semverCompare ">=1.31.0-0" .Capabilities.KubeVersion.Version) }}
  {{- /* The same under its former name. */}}
  trafficDistribution: {{ semverCompare "<1.35.0-0" .Capabilities.KubeVersion.Version | ternary "PreferClose" .Values.zones.trafficDistribution | quote }}
{{- end }}
{{- end -}}
