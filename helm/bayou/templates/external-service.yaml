{{- include "bayou.completeValues" . -}}
{{- $external := .Values.external }}
{{- if and $external.enabled $external.address }}
# The single address for clients outside the cluster. It routes to any ready broker, which forwards requests to the partition leaders.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "bayou.fullname" . }}-external
  labels:
    {{- include "bayou.labels" . | nindent 4 }}
    app.kubernetes.io/component: external
  {{- with $external.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- include "bayou.externalSpec" $external | nindent 2 }}
  {{- if ne $external.externalTrafficPolicy "Local" }}
  {{- include "bayou.trafficDistribution" . }}
  {{- end }}
  selector:
    {{- include "bayou.selectorLabels" . | nindent 4 }}
  ports:
    - name: external
      port: {{ include "bayou.portOf" $external.address }}
      targetPort: external
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ $external.firstNodePort }}
      {{- end }}
{{- end }}
