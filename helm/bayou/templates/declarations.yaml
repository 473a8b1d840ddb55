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
  {{- with include "bayou.declarations" . | trim }}
  declarations.yaml: |
    {{- . | nindent 4 }}
  {{- else }}
  declarations.yaml: ""
  {{- end }}
