{{- define "bayou.minio" -}}
{{- include "bayou.fullname" . | trunc 46 | trimSuffix "-" }}-minio
{{- end -}}

{{- define "bayou.minioLabels" -}}
app.kubernetes.io/name: {{ include "bayou.name" . | trunc 57 }}-minio
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end -}}

{{/* Points the store values at the release's own MinIO server, so that other templates see an ordinary bucket. */}}
{{- define "bayou.useMinio" -}}
{{- $store := .Values.store -}}
{{- /* With a cluster connection, the namespace is known, and bayou.checkStoreChange compares this endpoint with that of the running brokers. */ -}}
{{- $isKnown := or (include "bayou.seesCluster" .) (contains (printf "-minio.%s.svc." .Release.Namespace) $store.endpoint) -}}
{{- $namespace := ternary .Release.Namespace "$(NAMESPACE_OF_POD)" (not (empty $isKnown)) -}}
{{- $endpoint := printf "http://%s.%s.svc.%s:9000" (include "bayou.minio" .) $namespace .Values.clusterDomain -}}
{{- range $name, $value := dict "url" "s3://bayou/data" "endpoint" $endpoint "region" "us-east-1" -}}
{{- if ne (get $store $name | default $value) $value -}}
{{- fail (printf "minio.enabled deploys a MinIO server for evaluation, and sets store.%s itself. To use an existing MinIO server, remove minio.enabled" $name) -}}
{{- end -}}
{{- $_ := set $store $name $value -}}
{{- end -}}
{{- if not (compact (values $store.credentials)) -}}
{{- include "bayou.checkPublicKeys" . -}}
{{- $_ := set $store "credentials" (dict "accessKeyId" "bayou" "secretAccessKey" "bayou-secret") -}}
{{- end -}}
{{- end -}}
