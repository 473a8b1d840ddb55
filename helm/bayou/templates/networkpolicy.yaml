{{- include "bayou.completeValues" . -}}
{{- if .Values.networkPolicy.enabled }}
{{- $mesh := list }}
{{- range .Values.networkPolicy.meshPorts }}{{ $mesh = append $mesh (dict "port" .) }}{{ end }}
{{- $kafka := list (dict "port" "kafka") }}
{{- if .Values.external.enabled }}{{ $kafka = append $kafka (dict "port" "external") }}{{ end }}
{{- $http := list (dict "port" "http") }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "bayou.fullname" . }}
  labels:
    {{- include "bayou.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "bayou.selectorLabels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: {{ concat $kafka $mesh | toJson }}
      {{- with .Values.networkPolicy.kafka }}
      from:
        {{- toYaml . | nindent 8 }}
        # The brokers connect to each other.
        - podSelector:
            matchLabels:
              {{- include "bayou.selectorLabels" $ | nindent 14 }}
      {{- end }}
    {{- with include "bayou.httpSources" . | fromJsonArray }}
    - ports: {{ concat $http $mesh | toJson }}
      from:
        {{- toYaml . | nindent 8 }}
    {{- end }}
    - ports: {{ concat $kafka $http $mesh | toJson }}
      from:
        - podSelector:
            matchLabels:
              {{- include "bayou.testLabels" . | nindent 14 }}
{{- end }}
