{{/* Helpers that look up the installed release in the cluster. helm template and Argo CD cannot do such lookups. */}}

{{/* The StatefulSet of the brokers as JSON, or {}. */}}
{{- define "bayou.running" -}}
{{- lookup "apps/v1" "StatefulSet" .Release.Namespace (include "bayou.fullname" .) | toJson -}}
{{- end -}}

{{/* Empty when rendering without a cluster connection. With one, a list lookup returns fields even if the list has no items. */}}
{{- define "bayou.seesCluster" -}}
{{- if lookup "apps/v1" "StatefulSet" .Release.Namespace "" }}true{{ end -}}
{{- end -}}

{{/*
Takes the running StatefulSet. Whether the autoscaler or kubectl scale has written its replicas field, and Helm applies on the server, as
Helm 4 does. Kubernetes then keeps that value, and rejects another one without --force-conflicts. A chart cannot see that flag.
*/}}
{{- define "bayou.isCountForeign" -}}
{{- $isApplied := false -}}
{{- $isScaled := false -}}
{{- range .metadata.managedFields -}}
{{- if and (eq .manager "helm") (eq .operation "Apply") }}{{ $isApplied = true }}{{ end -}}
{{- if eq (get . "subresource") "scale" }}{{ $isScaled = true }}{{ end -}}
{{- end -}}
{{- if and $isApplied $isScaled }}true{{ end -}}
{{- end -}}

{{/* Takes (running StatefulSet, count). The flags with which an upgrade sets that number of brokers. */}}
{{- define "bayou.scaleFlags" -}}
--set replicas={{ last . }},autoscaling.enabled=false{{ if include "bayou.isCountForeign" (first .) }} --force-conflicts{{ end }}
{{- end -}}

{{- define "bayou.runningSettings" -}}
{{- lookup "v1" "ConfigMap" .Release.Namespace (include "bayou.fullname" .) | dig "data" "bayou.yaml" "{}" -}}
{{- end -}}

{{/* The environment variables of the running brokers as a JSON list. */}}
{{- define "bayou.runningEnv" -}}
{{- $env := list -}}
{{- range include "bayou.running" . | fromJson | dig "spec" "template" "spec" "containers" list -}}
{{- if eq .name "bayou" }}{{ $env = .env | default list }}{{ end -}}
{{- end -}}
{{- toJson $env -}}
{{- end -}}

{{- define "bayou.parallelIgnoresMinReady" -}}
{{- if and .Values.minReadySeconds (semverCompare "<1.34.0-0" .Capabilities.KubeVersion.Version) }}true{{ end -}}
{{- end -}}

{{/*
With OrderedReady, a pod that is not ready keeps the others from being created, and is not replaced when its values are corrected.
Without a cluster connection this is empty: a manifest without the field keeps the policy that Helm has set, and a new StatefulSet gets OrderedReady.
*/}}
{{- define "bayou.podManagementPolicy" -}}
{{- $running := include "bayou.running" . | fromJson | dig "spec" "podManagementPolicy" "" -}}
{{- $new := include "bayou.parallelIgnoresMinReady" . | empty | ternary "Parallel" "OrderedReady" -}}
{{- or .Values.podManagementPolicy $running (and (include "bayou.seesCluster" .) $new) -}}
{{- end -}}

{{- define "bayou.podChecksum" -}}
{{- include "bayou.podTemplate" . | fromYaml | toJson | sha256sum -}}
{{- end -}}

{{/*
With Parallel, Kubernetes immediately removes surplus pods and replaces the pod with the highest index, even if no other pod is ready.
Each later step waits for the pods above it, so only this first step can stop the last ready broker.
*/}}
{{- define "bayou.checkRollout" -}}
{{- with $running := include "bayou.running" . | fromJson -}}
{{- $count := int $running.spec.replicas -}}
{{- $wanted := include "bayou.replicas" $ | default $count | int -}}
{{- if and (eq $running.spec.podManagementPolicy "Parallel") $wanted (lt (dig "status" "readyReplicas" 0 $running | int) $count) (gt $count 1) -}}
{{- $ready := list -}}
{{- range $index := until $count -}}
{{- $pod := lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $running.metadata.name $index) -}}
{{- range dig "status" "conditions" list $pod -}}
{{- if and (eq .type "Ready") (eq .status "True") (not $pod.metadata.deletionTimestamp) }}{{ $ready = append $ready $index }}{{ end -}}
{{- end -}}
{{- end -}}
{{- $restarts := ne (dig "metadata" "annotations" "checksum/pods" "" $running) (include "bayou.podChecksum" $) -}}
{{- /* A user who asks for one broker accepts its restart. */ -}}
{{- $untouched := ternary (max 1 (sub $wanted 1)) $wanted $restarts | int -}}
{{- if and $ready (ge (first $ready | int) $untouched) -}}
{{- fail (printf "this upgrade would stop every ready broker, because no pod before %s-%d is ready. Wait until a pod with a lower index is ready, or add %s, so that a new broker starts first. To accept downtime, first upgrade with %s" $running.metadata.name (first $ready) (include "bayou.scaleFlags" (list $running (add1 $count))) (include "bayou.scaleFlags" (list $running 0))) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "bayou.canonicalEndpoint" -}}
{{- regexReplaceAll `^(http://[^/]+):80$|^(https://[^/]+):443$` (lower . | trimAll "/") "${1}${2}" -}}
{{- end -}}

{{/* Takes (url, variables). Returns the store's endpoint and account as JSON. A value from valueFrom is unknown, and returned empty. */}}
{{- define "bayou.serverOf" -}}
{{- $env := dict -}}
{{- range last . }}{{ if or .value .valueFrom }}{{ $_ := set $env .name (get . "value") }}{{ end }}{{ end -}}
{{- $scheme := first . | splitList "://" | first -}}
{{- $variables := dict "s3" (list "AWS_ENDPOINT_URL" "AWS_ENDPOINT_URL_S3") "az" (list "AZURE_STORAGE_ENDPOINT") "gs" (list "STORAGE_EMULATOR_HOST") -}}
{{- $endpoint := "default" -}}
{{- range dig $scheme list $variables }}{{ $endpoint = dig . $endpoint $env }}{{ end -}}
{{- dict "endpoint" (include "bayou.canonicalEndpoint" $endpoint) "account" (ternary (get $env "AZURE_STORAGE_ACCOUNT_NAME") "" (eq $scheme "az")) | toJson -}}
{{- end -}}

{{/*
Rejects a change of store before Helm updates the ConfigMap. Kubernetes would reject changed volume claims only afterwards, and a rolling
restart would put two clusters behind one Service. The store can change while no broker is ready, for example to correct a wrong first value.
*/}}
{{- define "bayou.checkStoreChange" -}}
{{- with $running := include "bayou.running" . | fromJson -}}
{{- $name := $running.metadata.name -}}
{{- $hasClaims := not (empty $running.spec.volumeClaimTemplates) -}}
{{- if ne $hasClaims (not (or $.Values.store.url $.Values.persistence.existingClaim)) -}}
{{- fail (printf "this upgrade would change the store %s the volume of the StatefulSet, which Kubernetes does not allow. Existing topics are not migrated to the new store. To start over on the new store, install a separate release, or first run: kubectl -n %s delete statefulset %s" (ternary "from" "to" $hasClaims) $.Release.Namespace $name) -}}
{{- else if and (not $hasClaims) (dig "status" "readyReplicas" 0 $running) -}}
{{- $url := include "bayou.store" $ | trimSuffix "/" -}}
{{- $env := concat (include "bayou.storeEnv" $ | fromYamlArray) ($.Values.extraEnv | default list) -}}
{{- $wanted := include "bayou.serverOf" (list $url $env) | fromJson | merge (dict "store" $url "volume" $.Values.persistence.existingClaim) -}}
{{- $current := include "bayou.serverOf" (list $url (include "bayou.runningEnv" $ | replace "$(NAMESPACE_OF_POD)" $.Release.Namespace | fromJsonArray)) | fromJson -}}
{{- $_ := set $current "store" (include "bayou.runningSettings" $ | fromYaml | dig "store" "" | trimSuffix "/") -}}
{{- range $running.spec.template.spec.volumes -}}
{{- if eq .name "data" }}{{ $_ := set $current "volume" (dig "persistentVolumeClaim" "claimName" "" .) }}{{ end -}}
{{- end -}}
{{- if eq (include "bayou.canonicalEndpoint" $.Values.store.sameStoreAt) (get $wanted "endpoint") }}{{ $_ := unset $wanted "endpoint" }}{{ end -}}
{{- range $part := list "store" "volume" "account" "endpoint" -}}
{{- $from := get $current $part -}}
{{- $to := get $wanted $part -}}
{{- if and $from $to (ne $from $to) -}}
{{- $orElse := ternary (printf ". If both endpoints point to the same store, and not to a copy, add --set store.sameStoreAt=%s" $to) "" (eq $part "endpoint") -}}
{{- fail (printf "this upgrade would change the %s of running brokers from %s to %s. Existing topics are not migrated to the new store. To start over on the new store, install a separate release, or first stop the brokers by upgrading with the old store and %s%s" $part $from $to (include "bayou.scaleFlags" (list $running 0)) $orElse) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
