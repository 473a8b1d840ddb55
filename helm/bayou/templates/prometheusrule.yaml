{{- include "bayou.completeValues" . -}}
{{- if .Values.prometheusRule.enabled }}
{{- $file := .Files.Get "files/alerts.yaml" | replace `job="bayou"` (include "bayou.seriesSelector" .) | fromYaml }}
{{- $group := first $file.groups }}
{{- $unknown := .Values.prometheusRule.without }}
{{- $rules := list }}
{{- range $group.rules }}
{{- $unknown = without $unknown .alert }}
{{- if not (has .alert $.Values.prometheusRule.without) }}
{{- $rules = append $rules . }}
{{- end }}
{{- end }}
{{- if $unknown }}
{{- fail (printf "prometheusRule.without: unknown alert %s. See files/alerts.yaml for the alert names" (join ", " $unknown)) }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "bayou.fullname" . }}
  labels:
    {{- include "bayou.labels" . | nindent 4 }}
    {{- with .Values.prometheusRule.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  groups:
    - name: {{ $group.name }}
      rules:
        {{- toYaml $rules | nindent 8 }}
{{- end }}
