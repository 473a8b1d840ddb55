{{- include "bayou.completeValues" . -}}
{{- include "bayou.validateDeclarations" . -}}
# Created even if there are no declarations, so that adding the first one does not restart any pod.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "bayou.fullname" . }}-declarations
  labels:
    {{- include "bayou.labels" . | nindent 4 }}
data:
  {{- if include "bayou.declaresAcls" . }}
  # For pods that started before authorization was enabled, which would reject ACLs.
  declarations.yaml: "{}"
  {{- end }}
  {{ include "bayou.declarationsKey" . }}: |
    {{- include "bayou.declarations" . | trim | default "{}" | nindent 4 }}
