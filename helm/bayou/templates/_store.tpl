{{- define "bayou.store" -}}
{{- default "/var/lib/bayou/store" .Values.store.url -}}
{{- end -}}

{{/* The source of the volume with the authority of the store. Empty without one. */}}
{{- define "bayou.caVolume" -}}
{{- $ca := .Values.store.ca -}}
{{- $items := list (dict "key" $ca.key "path" "ca.crt") -}}
{{- if $ca.existingSecret -}}
secret: {{ dict "secretName" $ca.existingSecret "items" $items | toJson }}
{{- else if $ca.existingConfigMap -}}
configMap: {{ dict "name" $ca.existingConfigMap "items" $items | toJson }}
{{- end -}}
{{- end -}}

{{/* The Secret with the keys of S3. Empty without one. */}}
{{- define "bayou.keysSecret" -}}
{{- if not (hasPrefix "az://" .Values.store.url) -}}
{{- include "bayou.credentialsSecret" . -}}
{{- end -}}
{{- end -}}

{{/* The variables that lead the brokers to the store. */}}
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
{{- /* Not in the settings file, which pods of an earlier release read during a rollout. */}}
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
{{- /* Brokers prefer these files, which follow the Secret. The variables above serve older images. */}}
{{- range list "AWS_ACCESS_KEY_ID" "AWS_SECRET_ACCESS_KEY" "AWS_SESSION_TOKEN" }}
- name: {{ . }}_FILE
  value: /etc/bayou-store-keys/{{ . }}
{{- end }}
{{- end }}
{{- end -}}

{{/* What the clouds read from the service account. */}}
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

{{/* Refuses values that belong to another kind of store, or that would have no effect. */}}
{{- define "bayou.checkStore" -}}
{{- $store := .Values.store -}}
{{- with get .Values.config "lane.store" -}}
{{- if not (and $store.url (regexMatch "^(s3|gs|az)://" .)) -}}
{{- fail "config: lane.store must be a bucket, and needs store.url: a directory in a pod would lose acknowledged records" -}}
{{- end -}}
{{- end -}}
{{- with get .Values.config "backup.target" -}}
{{- if not (regexMatch "^(s3|gs|az)://" .) -}}
{{- fail "config: backup.target must be a bucket: a directory in a pod would be lost with it" -}}
{{- end -}}
{{- end -}}
{{- $secret := include "bayou.credentialsSecret" . -}}
{{- if and $store.ca.existingSecret $store.ca.existingConfigMap -}}
{{- fail "store.ca: give existingSecret or existingConfigMap, not both" -}}
{{- end -}}
{{- if and (include "bayou.caVolume" .) (or (not $store.url) (hasPrefix "http://" $store.endpoint)) -}}
{{- fail "store.ca is for a bucket in store.url that is reached by https://" -}}
{{- end -}}
{{- if ne (hasPrefix "az://" $store.url) (not (empty $store.account)) -}}
{{- fail "store.account belongs to az:// in store.url, which needs it" -}}
{{- end -}}
{{- if and (hasPrefix "az://" $store.url) (or $store.region $store.credentials.accessKeyId) -}}
{{- fail "store: region and accessKeyId are for s3://" -}}
{{- end -}}
{{- if and (hasPrefix "gs://" $store.url) (or $store.endpoint $store.region $secret) -}}
{{- fail "store: gs:// takes no endpoint, region or credentials, but a workload identity" -}}
{{- end -}}
{{- if and $store.advertisedEndpoint (not (hasPrefix "s3://" $store.url)) -}}
{{- fail "store.advertisedEndpoint is for s3:// in store.url" -}}
{{- end -}}
{{- if .Values.tableCredentials.enabled -}}
{{- if not (hasPrefix "s3://" $store.url) -}}
{{- fail "tableCredentials is for s3:// in store.url" -}}
{{- else if not (or $store.endpoint .Values.tableCredentials.roleArn) -}}
{{- fail "tableCredentials needs roleArn on AWS, or store.endpoint for another server" -}}
{{- end -}}
{{- end -}}
{{- range $cloud, $scheme := dict "aws" "s3://" "gcp" "gs://" "azure" "az://" -}}
{{- if compact (values (get $store.identity $cloud)) -}}
{{- if not (hasPrefix $scheme $store.url) -}}
{{- fail (printf "store.identity.%s is for %s in store.url" $cloud $scheme) -}}
{{- else if $secret -}}
{{- fail "store: give an identity or credentials, not both" -}}
{{- else if not $.Values.serviceAccount.create -}}
{{- fail "store.identity needs serviceAccount.create: annotate your own service account instead, and for Azure set podLabels" -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* For the spec of the StatefulSet that has the volume data. */}}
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
