{{/* Every template begins with this. */}}
{{- define "bayou.completeValues" -}}
{{- if .Values.minio.enabled }}{{ include "bayou.useMinio" . }}{{ end -}}
{{- end -}}

{{- define "bayou.store" -}}
{{- default "/var/lib/bayou/store" .Values.store.url -}}
{{- end -}}

{{/* The volume source for the object store's CA certificate. Empty if there is none. */}}
{{- define "bayou.caVolume" -}}
{{- $ca := .Values.store.ca -}}
{{- $items := list (dict "key" $ca.key "path" "ca.crt") -}}
{{- if $ca.existingSecret -}}
secret: {{ dict "secretName" $ca.existingSecret "items" $items | toJson }}
{{- else if $ca.existingConfigMap -}}
configMap: {{ dict "name" $ca.existingConfigMap "items" $items | toJson }}
{{- end -}}
{{- end -}}

{{/* The Secret with the S3 access keys. Empty if there is none. */}}
{{- define "bayou.keysSecret" -}}
{{- if not (hasPrefix "az://" .Values.store.url) -}}
{{- include "bayou.credentialsSecret" . -}}
{{- end -}}
{{- end -}}

{{/* The environment variables with which the brokers connect to the object store. */}}
{{- define "bayou.storeEnv" -}}
{{- $secret := include "bayou.credentialsSecret" . -}}
{{- $isAzure := hasPrefix "az://" .Values.store.url -}}
{{- with .Values.store.account }}
- name: AZURE_STORAGE_ACCOUNT_NAME
  value: {{ . | quote }}
{{- end }}
{{- with .Values.store.endpoint }}
- name: {{ ternary "AZURE_STORAGE_ENDPOINT" "AWS_ENDPOINT_URL" $isAzure }}
  value: {{ . | quote }}
{{- end }}
{{- with .Values.store.region }}
- name: AWS_REGION
  value: {{ . | quote }}
{{- end }}
{{- if include "bayou.caVolume" . }}
- name: {{ hasPrefix "s3://" .Values.store.url | ternary "AWS_CA_BUNDLE" "NODE_EXTRA_CA_CERTS" }}
  value: /etc/bayou-store-ca/ca.crt
{{- end }}
{{- with .Values.store.advertisedEndpoint }}
- name: BAYOU_STORE_S3_ADVERTISED_ENDPOINT
  value: {{ . | quote }}
{{- end }}
{{- with .Values.tableCredentials }}
{{- if .enabled }}
{{- range $name, $value := dict "BAYOU_TABLE_CREDENTIALS_ENABLE" "true" "BAYOU_TABLE_CREDENTIALS_ROLE" .roleArn "AWS_ENDPOINT_URL_STS" .stsEndpoint }}
{{- if $value }}
- name: {{ $name }}
  value: {{ $value | quote }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- if and $secret $isAzure }}
- name: AZURE_STORAGE_ACCOUNT_KEY
  valueFrom:
    secretKeyRef: { name: {{ $secret | quote }}, key: AZURE_STORAGE_ACCOUNT_KEY }
{{- else if $secret }}
- name: AWS_ACCESS_KEY_ID
  valueFrom:
    secretKeyRef: { name: {{ $secret | quote }}, key: AWS_ACCESS_KEY_ID }
- name: AWS_SECRET_ACCESS_KEY
  valueFrom:
    secretKeyRef: { name: {{ $secret | quote }}, key: AWS_SECRET_ACCESS_KEY }
- name: AWS_SESSION_TOKEN
  valueFrom:
    secretKeyRef: { name: {{ $secret | quote }}, key: AWS_SESSION_TOKEN, optional: true }
{{- /* Brokers prefer these files, which are updated when the Secret changes. The variables above keep a pod from starting while the Secret lacks a key. */}}
{{- range list "AWS_ACCESS_KEY_ID" "AWS_SECRET_ACCESS_KEY" "AWS_SESSION_TOKEN" }}
- name: {{ . }}_FILE
  value: /etc/bayou-store-keys/{{ . }}
{{- end }}
{{- end }}
{{- end -}}

{{/* The service account annotations for each cloud provider's workload identity. */}}
{{- define "bayou.identityAnnotations" -}}
{{- with .Values.store.identity.aws.roleArn }}
eks.amazonaws.com/role-arn: {{ . | quote }}
{{- end }}
{{- with .Values.store.identity.gcp.serviceAccount }}
iam.gke.io/gcp-service-account: {{ . | quote }}
{{- end }}
{{- with .Values.store.identity.azure.clientId }}
azure.workload.identity/client-id: {{ . | quote }}
{{- end }}
{{- with .Values.store.identity.azure.tenantId }}
azure.workload.identity/tenant-id: {{ . | quote }}
{{- end }}
{{- end -}}

{{/* Azure mounts a token only into pods with this label. */}}
{{- define "bayou.identityLabels" -}}
{{- if .Values.store.identity.azure.clientId }}
azure.workload.identity/use: "true"
{{- end }}
{{- end -}}

{{/* Rejects values that apply to a different type of store, or that would have no effect. */}}
{{- define "bayou.checkStore" -}}
{{- $store := .Values.store -}}
{{- with get .Values.config "lane.store" -}}
{{- if not (and $store.url (regexMatch "^(s3|gs|az)://" .)) -}}
{{- fail "config: lane.store must be a bucket (s3://, gs:// or az://), and requires store.url. A write-ahead log in a pod's directory would lose acknowledged records" -}}
{{- end -}}
{{- end -}}
{{- with get .Values.config "backup.target" -}}
{{- if not (regexMatch "^(s3|gs|az)://" .) -}}
{{- fail "config: backup.target must be a bucket (s3://, gs:// or az://). Backups in a pod's directory would be lost with the pod" -}}
{{- end -}}
{{- end -}}
{{- $secret := include "bayou.credentialsSecret" . -}}
{{- if and $store.ca.existingSecret $store.ca.existingConfigMap -}}
{{- fail "store.ca: set either existingSecret or existingConfigMap, not both" -}}
{{- end -}}
{{- if and (include "bayou.caVolume" .) (or (not $store.url) (hasPrefix "http://" $store.endpoint)) -}}
{{- fail "store.ca requires a bucket in store.url that is accessed over https://" -}}
{{- end -}}
{{- if ne (hasPrefix "az://" $store.url) (not (empty $store.account)) -}}
{{- fail "store.account is required if store.url starts with az://, and not allowed otherwise" -}}
{{- end -}}
{{- if and (hasPrefix "az://" $store.url) (or $store.region $store.credentials.accessKeyId) -}}
{{- fail "store.region and store.credentials.accessKeyId apply only to s3://, but store.url starts with az://" -}}
{{- end -}}
{{- if and (hasPrefix "gs://" $store.url) (or $store.endpoint $store.region $secret) -}}
{{- fail "store.endpoint, store.region and store.credentials are not supported with a gs:// store.url. Remove them, and use a workload identity" -}}
{{- end -}}
{{- if and $store.advertisedEndpoint (not (hasPrefix "s3://" $store.url)) -}}
{{- fail "store.advertisedEndpoint requires a store.url that starts with s3://" -}}
{{- end -}}
{{- if .Values.tableCredentials.enabled -}}
{{- if not (hasPrefix "s3://" $store.url) -}}
{{- fail "tableCredentials requires a store.url that starts with s3://" -}}
{{- else if not (or $store.endpoint .Values.tableCredentials.roleArn) -}}
{{- fail "tableCredentials requires tableCredentials.roleArn on AWS, or store.endpoint for other S3 servers" -}}
{{- end -}}
{{- end -}}
{{- range $cloud, $scheme := dict "aws" "s3://" "gcp" "gs://" "azure" "az://" -}}
{{- if compact (values (get $store.identity $cloud)) -}}
{{- if not (hasPrefix $scheme $store.url) -}}
{{- fail (printf "store.identity.%s requires a store.url that starts with %s" $cloud $scheme) -}}
{{- else if $secret -}}
{{- fail "set either store.identity or store.credentials, not both" -}}
{{- else if not $.Values.serviceAccount.create -}}
{{- fail "store.identity requires serviceAccount.create=true. To use your own service account, annotate it yourself instead, and on Azure also set podLabels" -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* For the spec of the StatefulSet that has the data volume. */}}
{{- define "bayou.volumeClaims" -}}
volumeClaimTemplates:
  - metadata:
      name: data
      {{- with .Values.persistence.annotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      accessModes:
        {{- toYaml .Values.persistence.accessModes | nindent 8 }}
      {{- with .Values.persistence.storageClass }}
      storageClassName: {{ ternary "" . (eq . "-") | quote }}
      {{- end }}
      resources:
        requests:
          storage: {{ .Values.persistence.size }}
{{- end -}}
