{{- include "bayou.completeValues" . -}}
{{- with .Values.autoscaling }}
{{- if .enabled }}
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: {{ include "bayou.fullname" $ }}
  labels:
    {{- include "bayou.labels" $ | nindent 4 }}
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: StatefulSet, name: {{ include "bayou.fullname" $ }} }
  minReplicas: {{ $.Values.replicas }}
  maxReplicas: {{ .maxReplicas }}
  metrics:
    - type: Pods
      pods:
        metric: { name: {{ .metric | quote }} }
        target: { type: AverageValue, averageValue: {{ mul .busyPercent 10 }}m }
  # The metric is a five-minute average, and topics take time to move, so each scaling step must take effect before the next one.
  behavior:
    scaleUp:
      policies: [{ type: Percent, value: 100, periodSeconds: 300 }]
    scaleDown:
      stabilizationWindowSeconds: 900
      policies: [{ type: Pods, value: 1, periodSeconds: 300 }]
{{- end }}
{{- end }}
