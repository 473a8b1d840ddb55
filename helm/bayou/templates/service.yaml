{{- include "bayou.completeValues" . -}}
# The bootstrap address for clients. The broker then returns its advertised address.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "bayou.fullname" . }}
  labels:
    {{- include "bayou.labels" . | nindent 4 }}
    app.kubernetes.io/component: broker
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  {{- include "bayou.trafficDistribution" . }}
  {{- if eq .Values.service.type "LoadBalancer" }}
  {{- with .Values.service.loadBalancerClass }}
  loadBalancerClass: {{ . | quote }}
  {{- end }}
  {{- with .Values.service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- end }}
  selector:
    {{- include "bayou.selectorLabels" . | nindent 4 }}
  ports:
    - name: kafka
      port: {{ .Values.listeners.kafka.port }}
      targetPort: kafka
      {{- with .Values.service.kafkaNodePort }}
      nodePort: {{ . }}
      {{- end }}
    {{- if eq .Values.service.type "ClusterIP" }}
    - name: http
      port: {{ .Values.listeners.http.port }}
      targetPort: http
    {{- end }}
---
# A headless Service, which gives each pod the name that it advertises, and an endpoint for metrics. The name must resolve before the pod is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "bayou.headless" . }}
  labels:
    {{- include "bayou.labels" . | nindent 4 }}
    app.kubernetes.io/component: headless
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "bayou.selectorLabels" . | nindent 4 }}
  ports:
    - name: kafka
      port: {{ .Values.listeners.kafka.port }}
      targetPort: kafka
    - name: http
      port: {{ .Values.listeners.http.port }}
      targetPort: http
