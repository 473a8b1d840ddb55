{{- include "bayou.completeValues" . -}}
{{- include "bayou.validateDeclarations" . -}}
# Exists also without declarations, so that the first one restarts no pod.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "bayou.fullname" . }}-declarations
  labels:
    {{- include "bayou.labels" . | nindent 4 }}
data:
  {{- if include "bayou.declaresAcls" . }}
  # For pods from before authorization was enabled, which would refuse ACLs.
  declarations.yaml: "{}"
  {{- end }}
  {{ include "bayou.declarationsKey" . }}: |
    {{- include "bayou.declarations" . | trim | default "{}" | nindent 4 }}
