{{- include "bayou.completeValues" . -}}
{{- if .Values.minio.enabled }}
{{- $name := include "bayou.minio" . }}
{{- $selector := include "bayou.minioLabels" . | fromYaml }}
{{- $labels := merge (deepCopy $selector) (include "bayou.labels" . | fromYaml) }}
{{- $secret := include "bayou.credentialsSecret" . }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{ toJson $labels }}
spec:
  selector: {{ toJson $selector }}
  ports:
    - { name: s3, port: 9000, targetPort: s3 }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{ toJson $labels }}
spec:
  replicas: 1
  podManagementPolicy: Parallel
  serviceName: {{ $name }}
  selector:
    matchLabels: {{ toJson $selector }}
  template:
    metadata:
      labels: {{ merge (deepCopy $selector) (.Values.podLabels | default dict) | toJson }}
      annotations:
        checksum/credentials: {{ toJson .Values.store.credentials | sha256sum }}
    spec:
      serviceAccountName: {{ include "bayou.serviceAccountName" . }}
      automountServiceAccountToken: false
      {{- include "bayou.podSpec" . | nindent 6 }}
      containers:
        - name: minio
          image: {{ .Values.minio.image | quote }}
          imagePullPolicy: {{ contains "/" .Values.minio.image | ternary "IfNotPresent" "Never" }}
          command: [sh, -c]
          # Each folder of the volume is a bucket.
          args: ["mkdir -p /data/bayou && exec minio server --quiet --address 0.0.0.0:9000 /data"]
          env:
            - name: MINIO_ROOT_USER
              valueFrom:
                secretKeyRef: { name: {{ $secret | quote }}, key: AWS_ACCESS_KEY_ID }
            - name: MINIO_ROOT_PASSWORD
              valueFrom:
                secretKeyRef: { name: {{ $secret | quote }}, key: AWS_SECRET_ACCESS_KEY }
            - { name: MINIO_BROWSER, value: "off" }
            - { name: MINIO_UPDATE, value: "off" }
            - { name: HOME, value: /tmp }
          ports:
            - { name: s3, containerPort: 9000 }
          readinessProbe:
            httpGet: { path: /minio/health/cluster, port: s3 }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 15
          resources:
            {{- toYaml .Values.minio.resources | nindent 12 }}
          securityContext:
            {{- toYaml .Values.securityContext | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: scratch, mountPath: /tmp }
      volumes:
        - { name: scratch, emptyDir: {} }
        {{- with .Values.persistence.existingClaim }}
        - { name: data, persistentVolumeClaim: { claimName: {{ quote . }} } }
        {{- end }}
  {{- if not .Values.persistence.existingClaim }}
  {{- include "bayou.volumeClaims" . | nindent 2 }}
  {{- end }}
{{- if .Values.networkPolicy.enabled }}
---
# The access keys may be the publicly known defaults, so only the brokers are allowed to connect.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
  labels: {{ toJson $labels }}
spec:
  podSelector:
    matchLabels: {{ toJson $selector }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              {{- include "bayou.selectorLabels" . | nindent 14 }}
{{- end }}
{{- end }}
