{{- include "bayou.completeValues" . -}}
{{- $name := include "bayou.fullname" . }}
{{- $scheme := ternary "https" "http" (eq (get .Values.config "http.tls" | toString) "true") }}
{{- $ports := .Values.listeners }}
apiVersion: v1
kind: Pod
metadata:
  name: {{ $name }}-test
  labels:
    {{- merge (include "bayou.testLabels" . | fromYaml) (include "bayou.labels" . | fromYaml) (.Values.podLabels | default dict) | toYaml | nindent 4 }}
  annotations:
    helm.sh/hook: test
    # The pod is kept after the test, so that its log can be read.
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  restartPolicy: Never
  serviceAccountName: {{ include "bayou.serviceAccountName" . }}
  automountServiceAccountToken: false
  {{- include "bayou.podSpec" . | nindent 2 }}
  containers:
    - name: test
      {{- include "bayou.waitFor" . | nindent 6 }}
      args:
        {{- range until (int .Values.replicas) }}
        {{- $pod := printf "%s-%d.%s" $name . (include "bayou.podDomain" $) }}
        - {{ $scheme }}://{{ $pod }}:{{ $ports.http.port }}/health/ready
        - tcp://{{ $pod }}:{{ $ports.kafka.port }}
        {{- end }}
        - tcp://{{ $name }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}:{{ $ports.kafka.port }}
