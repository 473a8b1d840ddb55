{{- include "bayou.completeValues" . -}}
{{- with .Values.external }}
{{- range $id := until (ternary (int (include "bayou.replicasMax" $)) 0 (and .enabled (not .address))) }}
{{- $external := $.Values.external }}
{{- $pod := printf "%s-%d" (include "bayou.fullname" $) $id }}
---
# The address of one broker for clients outside the cluster. A draining broker is not ready, but must stay reachable to redirect its clients.
apiVersion: v1
kind: Service
metadata:
  name: {{ $pod }}
  labels:
    {{- include "bayou.labels" $ | nindent 4 }}
    app.kubernetes.io/component: external
  {{- with $external.annotations }}
  annotations:
    {{- toYaml . | replace "{id}" (toString $id) | nindent 4 }}
  {{- end }}
spec:
  {{- include "bayou.externalSpec" $external | nindent 2 }}
  publishNotReadyAddresses: true
  selector:
    {{- include "bayou.selectorLabels" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $pod }}
  ports:
    - name: external
      port: {{ $external.port }}
      targetPort: external
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ add $external.firstNodePort $id }}
      {{- end }}
{{- end }}
{{- end }}
